// Notices a step or a wait whose promise the handler has dropped. The job would otherwise complete although that step
// has failed, or without having waited.
import type { Branch } from './states.js';

/** A promise that reports when something awaits it. `await` calls `then` only on a subclass. */
class Watched<Value> extends Promise<Value> {
  onAwait?: () => void;

  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  override then<Fulfilled = Value, Rejected = never>(
    onFulfilled?: ((value: Value) => Fulfilled | PromiseLike<Fulfilled>) | null,
    onRejected?: ((reason: unknown) => Rejected | PromiseLike<Rejected>) | null,
  ): Promise<Fulfilled | Rejected> {
    this.onAwait?.();
    return super.then(onFulfilled, onRejected);
  }
}

interface Dropped {
  readonly name: string;
  readonly branch?: Branch;
  /** A step may run in the background, so only its failure counts. */
  readonly isStep: boolean;
  /** Describes its error, if it has failed. */
  failure?: string;
}

/** The operations of one attempt that nothing has awaited, and that have not succeeded. */
export class Unawaited {
  readonly #operations = new Map<string, Dropped>();
  /** The operations that have begun since the handler last awaited one that had already ended. */
  readonly #unrivalled = new Set<string>();

  /** The loser of a race does not count, because it was stopped before it could await its operation. */
  get first(): Dropped | undefined {
    return [...this.#operations.values()].find(
      ({ branch, isStep, failure }) => !branch?.hasLost && (!isStep || failure !== undefined),
    );
  }

  /** Whether an operation may have lost a `Promise.race` against one that had ended before it began. */
  hasEarlierRival(name: string): boolean {
    return !this.#unrivalled.has(name);
  }

  has(name: string): boolean {
    return this.#operations.has(name);
  }

  /** Returns the promise for the handler. */
  watch<Value>(operation: Dropped, result: Promise<Value>): Promise<Value> {
    const watched = new Watched<Value>((resolve, reject) => void result.then(resolve, reject));
    let hasEnded = false;
    const end = () => void (hasEnded = true);
    watched.then(end, end); // the handler may await it after it has been rejected
    this.#operations.set(operation.name, operation);
    this.#unrivalled.add(operation.name);
    watched.onAwait = () => {
      this.#operations.delete(operation.name);
      if (hasEnded) this.#unrivalled.clear();
    };
    return watched;
  }

  succeeded(name: string): void {
    this.#operations.delete(name);
  }

  failed(name: string, failure: string): void {
    const operation = this.#operations.get(name);
    if (operation) operation.failure = failure;
  }
}
