// Guesses which receives have lost a race that does not use `job.race`, so that they take no message.
// The App option `guessRaces: false` switches this off.
//
// JavaScript does not tell a promise that its race is decided. `Promise.race` and `Promise.any` are therefore wrapped.
// The wrappers pass any other promise on unchanged.
import type { Warn } from '../../base/logger.js';
import type { Operation } from './states.js';

export class RaceGuesser {
  /** By topic, the turn in which the handler has reached its last receive. */
  readonly #turns = new Map<string, number>();
  readonly #promises = new Map<Operation, { readonly hasLost: boolean }>();
  readonly #warn: Warn;

  constructor(warn: Warn) {
    this.#warn = warn;
    watchRaces();
  }

  /** Returns the promise that the handler gets for a receive. */
  watch<Value>(message: Promise<Value>, topics: readonly string[], receive?: Operation): Promise<Value> {
    for (const topic of topics) this.#turns.set(topic, receive?.turn ?? 0);
    const needsWatching = receive?.sort === 'receive' && !receive.branch && !this.#promises.has(receive);
    if (!needsWatching) return message;
    if (unwatched)
      this.#warn(`${unwatched} cannot be wrapped, so a receive that loses it may take a message; use job.race`);
    unwatched = undefined;
    const promise = new WatchedPromise(message);
    this.#promises.set(receive, promise);
    return promise;
  }

  /**
   * Returns the waits that the broker may finish now.
   *
   * A receive that has lost its races takes no message. If only losers are left, the handler must be waiting for them
   * in some other way.
   *
   * A race is not visible through an async function. Any other receive may therefore have lost once the handler has had
   * another completion. It then takes no message while a step is unfinished, because the next receive may follow that
   * step. If later receives have had its topics, it also takes none while the handler has a later wait.
   */
  eligible(waits: Operation[], operations: Iterable<Operation>, turn: number): Operation[] {
    const hasWork = [...operations].some(({ state }) => state !== 'waiting');
    const awaited = waits.filter((each) => !this.#promises.get(each)?.hasLost);
    const candidates = awaited.length > 0 ? awaited : waits;
    const latest = candidates.at(-1)?.turn ?? 0;
    const chosen = candidates.filter((each) => {
      const mayHaveLost = each.sort === 'receive' && each.turn !== turn && !each.parent && !each.branch;
      if (!mayHaveLost) return true;
      const isReplaced = each.wait!.topics!.every((topic) => this.#turns.get(topic)! > each.turn);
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

interface Race {
  isDecided: boolean;
}

/** Settles like another promise, and records what waits for it. `await` calls `then`, because this is a subclass. */
class WatchedPromise<Value> extends Promise<Value> {
  static override readonly [Symbol.species] = Promise;
  readonly #source: Promise<Value>;
  readonly #onlyCatches: boolean;
  readonly #races: Race[] = [];
  readonly #derived: WatchedPromise<unknown>[] = [];

  constructor(source: Promise<Value>, onlyCatches = false) {
    super(() => undefined);
    this.#source = source;
    this.#onlyCatches = onlyCatches;
  }

  /** Whether its value would only reach races that are decided. */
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

  /** Returns the promise that takes its place in a race. */
  enter(race: Race): Promise<Value> {
    this.#races.push(race);
    return this.#source;
  }

  /** A callback at the end of a chain always wants the value, like a race that is never decided. */
  #uses(): Race[] {
    const uses = [...this.#races, ...this.#derived.flatMap((each) => each.#uses())];
    return uses.length > 0 || this.#onlyCatches ? uses : [{ isDecided: false }];
  }
}

let isWatching = false;
/** A method of `Promise` that is missing or read-only, until a receive has caused the warning about it. */
let unwatched: string | undefined;

/** It has no effect if `Promise` is frozen. No promise then counts as having lost. */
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
  const result = original.call(receiver, entrants());
  const decide = () => (race!.isDecided = true);
  if (race) result.then(decide, decide);
  return result;
}
