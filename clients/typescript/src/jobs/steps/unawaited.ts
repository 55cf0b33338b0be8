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

  /** The loser of a race does not count, because it was stopped before it could await its operation. */
  get first(): Dropped | undefined {
    return [...this.#operations.values()].find(
      ({ branch, isStep, failure }) => !branch?.hasLost && (!isStep || failure !== undefined),
    );
  }

  has(name: string): boolean {
    return this.#operations.has(name);
  }

  /** Returns the promise for the handler. */
  watch<Value>(operation: Dropped, result: Promise<Value>): Promise<Value> {
    const watched = new Watched<Value>((resolve, reject) => void result.then(resolve, reject));
    watched.catch(() => undefined); // the handler may await it after it has been rejected
    this.#operations.set(operation.name, operation);
    watched.onAwait = () => this.#operations.delete(operation.name);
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
