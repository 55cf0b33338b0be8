// Guesses which receives have lost a race that was written without `job.race`, as in
// `Promise.race([job.receive(…), job.sleep(…)])`. If the sleep wins, the receive is still pending, and would take the
// next message although nobody reads it. `Steps` registers each receive here, and `Replay` asks which waits to send to
// the broker. The App option `guessRaces: false` switches this off.
//
// JavaScript does not notify a promise that its race is decided. `Promise.race` and `Promise.any` are therefore wrapped
// for the whole process. The wrappers pass any other promise on unchanged.
//
// An operation is one call such as a step or a receive. Its `turn` is the number of outcomes that the handler had got
// before it made that call, so calls that were made together have the same turn.
import type { Warn } from '../../base/logger.js';
import type { Operation } from './states.js';

/** Watches the receives of one attempt. */
export class RaceGuesser {
  /** For each topic, the `turn` of the latest receive that lists it. A higher turn means a later call. */
  readonly #turns = new Map<string, number>();
  /** The promise that the handler has got for each watched receive. */
  readonly #promises = new Map<Operation, { readonly hasLost: boolean }>();
  readonly #warn: Warn;

  constructor(warn: Warn) {
    this.#warn = warn;
    watchRaces();
  }

  /**
   * Registers a receive, and returns the promise that the handler gets for it. A receive inside `job.race` needs no
   * guess, and keeps its own promise.
   */
  watch<Value>(message: Promise<Value>, topics: readonly string[], receive?: Operation): Promise<Value> {
    for (const topic of topics) this.#turns.set(topic, receive?.turn ?? 0);
    // `receive` is looked up by name. For an invalid call it is missing, or an earlier operation with the same name.
    const needsWatching = receive?.sort === 'receive' && !receive.branch && !this.#promises.has(receive);
    if (!needsWatching) return message;
    if (unwatched)
      this.#warn(`${unwatched} cannot be wrapped, so a receive that loses it may take a message; use job.race`);
    unwatched = undefined;
    const promise = new WatchedPromise(message);
    this.#promises.set(receive, promise);
    return promise;
  }

  /** Returns the waits that the broker may finish now. `turn` is the attempt's current turn. */
  eligible(waits: Operation[], operations: Iterable<Operation>, turn: number): Operation[] {
    // `waiting` is the state of a pending wait, so any other state means unfinished work, such as a step.
    const hasWork = [...operations].some(({ state }) => state !== 'waiting');
    // A receive that has lost all its races is left out. If only such losers remain, they stay in, because the handler
    // must be waiting for them in some other way.
    const awaited = waits.filter((each) => !this.#promises.get(each)?.hasLost);
    const candidates = awaited.length > 0 ? awaited : waits;
    const latest = candidates.at(-1)?.turn ?? 0;
    const chosen = candidates.filter((each) => {
      // The wrappers cannot see a receive inside an async function that takes part in a race. Any receive outside steps
      // and `job.race` may therefore have lost, once the handler has had another outcome.
      const mayHaveLost = each.sort === 'receive' && each.turn !== turn && !each.parent && !each.branch;
      if (!mayHaveLost) return true;
      // Later receives have listed all its topics, as the next round of a loop does.
      const isReplaced = each.wait!.topics!.every((topic) => this.#turns.get(topic)! > each.turn);
      // It is left out while a step is unfinished, because the receive that should get the message may follow that
      // step. If it is replaced, it is also left out while the handler has a later wait.
      return !hasWork && !(isReplaced && latest > each.turn);
    });
    if (chosen.length < waits.length) {
      this.#warn(
        'a receive seems to have lost a race, and takes no message; write the race with job.race, ' +
          'and pass guessRaces: false to the App',
      );
    }
    return chosen;
  }
}

/** One call of `Promise.race` or `Promise.any` that includes a watched promise. */
interface Race {
  isDecided: boolean;
}

/**
 * A promise that settles like its source, and records the races and callbacks that wait for it. It also sees an
 * `await`, which calls `then` on a subclass of `Promise`.
 */
class WatchedPromise<Value> extends Promise<Value> {
  static override readonly [Symbol.species] = Promise;
  readonly #source: Promise<Value>;
  /** Whether this promise comes from a `catch`, which by itself does not use the value. */
  readonly #onlyCatches: boolean;
  readonly #races: Race[] = [];
  readonly #derived: WatchedPromise<unknown>[] = [];

  constructor(source: Promise<Value>, onlyCatches = false) {
    // The inherited promise never settles. `then` passes every callback on to `#source`.
    super(() => undefined);
    this.#source = source;
    this.#onlyCatches = onlyCatches;
  }

  /** Whether the promise's value would reach only races that are already decided. */
  get hasLost(): boolean {
    const uses = this.#uses();
    return uses.length > 0 && uses.every(({ isDecided }) => isDecided);
  }

  override then<Fulfilled = Value, Rejected = never>(
    onFulfilled?: ((value: Value) => Fulfilled | PromiseLike<Fulfilled>) | null,
    onRejected?: ((reason: unknown) => Rejected | PromiseLike<Rejected>) | null,
  ): Promise<Fulfilled | Rejected> {
    const derived = new WatchedPromise(this.#source.then(onFulfilled, onRejected), !onFulfilled);
    this.#derived.push(derived);
    return derived;
  }

  /** Records that this promise takes part in a race, and returns the plain promise that the race gets in its place. */
  enter(race: Race): Promise<Value> {
    this.#races.push(race);
    return this.#source;
  }

  /**
   * Returns the races that this promise and those derived from it take part in. A callback at the end of a chain always
   * wants the value, so it counts as a race that is never decided.
   */
  #uses(): Race[] {
    const uses = [...this.#races, ...this.#derived.flatMap((each) => each.#uses())];
    return uses.length > 0 || this.#onlyCatches ? uses : [{ isDecided: false }];
  }
}

let isWatching = false;
/**
 * The name of a method of `Promise` that could not be wrapped. The first watched receive warns of it, and clears it.
 */
let unwatched: string | undefined;

/**
 * Wraps `Promise.race` and `Promise.any`, once. If `Promise` is frozen, that fails, and no promise counts as a loser.
 */
function watchRaces(): void {
  if (isWatching) return;
  isWatching = true;
  for (const name of ['race', 'any'] as const) {
    const original = Reflect.get(Promise, name);
    const isWrapped =
      typeof original === 'function' && Reflect.set(Promise, name, new Proxy(original, { apply: runRace }));
    if (!isWrapped) unwatched ??= `Promise.${name}`;
  }
}

/** Calls the original `Promise.race` or `Promise.any`, and marks the race as decided when its result settles. */
function runRace(
  original: (values: Iterable<unknown>) => Promise<unknown>,
  receiver: unknown,
  [values]: [Iterable<unknown>],
): Promise<unknown> {
  let race: Race | undefined;
  function* entrants() {
    for (const each of values)
      yield each instanceof WatchedPromise ? each.enter((race ??= { isDecided: false })) : each;
  }
  // The original reads all entrants before it returns, so `race` is set by then if one of them is watched.
  const result = original.call(receiver, entrants());
  const decide = () => (race!.isDecided = true);
  if (race) result.then(decide, decide);
  return result;
}
