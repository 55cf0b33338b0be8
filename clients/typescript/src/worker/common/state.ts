// The state that all parts of a worker share within one thread: whether it has stopped or failed, and its logger. The
// application's thread has one such object, and the keeper, which is the thread for leases and acks, has another.
import { setMaxListeners } from 'node:events';
import type { Logger } from '../../base/logger.js';

/** A worker's stop and failure. It is also a condition variable: a part waits with `until`, and `notify` wakes it. */
export class WorkerState {
  /** Aborted when the worker must take no more jobs. */
  readonly stopping = controller();
  /** Aborted when the worker gives up its remaining requests. */
  readonly closed = controller();
  /** The same as `stopping.signal.aborted`, which is slower to read. */
  stopped = false;
  /** The first error that has stopped the worker. It is wrapped, because a thrown value may be `undefined`. */
  failure?: { error: unknown };

  readonly #waiters = new Set<{ condition(): boolean; resolve(): void }>();

  constructor(readonly log: Logger) {}

  stop(): void {
    this.stopped = true;
    this.stopping.abort();
    this.notify();
  }

  fail(error: unknown): void {
    this.failure ??= { error };
    this.stop();
  }

  /**
   * Awaits a background loop, and fails the worker if it throws. An error after the stop is ignored, because a stopping
   * worker aborts its own requests.
   */
  async supervise(loop: Promise<unknown>): Promise<void> {
    try {
      await loop;
    } catch (error) {
      if (!this.stopped) this.fail(error);
    }
  }

  /** Waits until `condition` holds. Whoever changes one of its inputs must call `notify`. */
  async until(condition: () => boolean): Promise<void> {
    while (!condition()) await new Promise<void>((resolve) => this.#waiters.add({ condition, resolve }));
  }

  /** Wakes the waiters whose condition now holds. */
  notify(): void {
    for (const waiter of this.#waiters) {
      if (!waiter.condition()) continue;
      this.#waiters.delete(waiter);
      waiter.resolve();
    }
  }
}

function controller(): AbortController {
  const result = new AbortController();
  setMaxListeners(0, result.signal); // 0 lifts Node's limit, because every request in flight listens
  return result;
}
