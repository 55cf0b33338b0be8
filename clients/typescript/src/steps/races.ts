// JavaScript does not cancel the loser of a race, so this finds it by watching who subscribes to its promise.
// `Promise.race` and `Promise.any` give all their promises the same callback, and `await` only reads `constructor`.

type Callback = ((value: unknown) => unknown) | undefined;

/** The built-in callbacks that have been called. A further call has no effect. */
const spent = new WeakSet<object>();

function isBuiltIn(callback: Callback): callback is NonNullable<Callback> {
  return callback?.name === '' && callback.toString().includes('[native code]');
}

/** Returns a test of whether the promise is part of races that have been decided, and of nothing else. */
export function watchRaces(promise: Promise<unknown>): () => boolean {
  const subscribers: (() => boolean)[] = [];
  const subscribe = promise.then.bind(promise);
  let awaits = 0;
  const then = (onValue: Callback, onError: Callback) => {
    const before = awaits;
    const derived = subscribe(onValue, onError);
    if (isBuiltIn(onValue) && isBuiltIn(onError)) {
      void subscribe(
        () => spent.add(onValue),
        () => spent.add(onError),
      );
      subscribers.push(() => spent.has(onValue) || spent.has(onError));
      awaits = Math.max(before - 1, 0); // the race has read `constructor` too
    } else {
      subscribers.push(watchRaces(derived));
      awaits = before;
    }
    return derived;
  };
  void Object.defineProperties(promise, { then: { value: then }, constructor: { get: () => (awaits++, Promise) } });
  return () => awaits === 0 && subscribers.length > 0 && subscribers.every((hasLost) => hasLost());
}
