// Finds out whether a promise has lost a race, so that nothing waits for it any more.
//
// JavaScript does not tell a promise that its race is decided. `Promise.race` and `Promise.any` are therefore wrapped.
// The wrappers pass any other promise on unchanged. docs/internals/decisions.md has the alternatives.

interface Race {
  isDecided: boolean;
}

/** Settles like another promise, and records what waits for it. `await` calls `then`, because this is a subclass. */
export class WatchedPromise<Value> extends Promise<Value> {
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

/** It has no effect if `Promise` is frozen. No promise then counts as having lost. */
export function watchRaces(): void {
  if (isWatching) return;
  isWatching = true;
  for (const name of ['race', 'any'] as const) {
    Reflect.set(Promise, name, new Proxy(Reflect.get(Promise, name), { apply: runRace }));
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
