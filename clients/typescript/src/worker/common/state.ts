import { setMaxListeners } from 'node:events';
import type { Logger } from '../../base/logger.js';

/** What the parts of a worker share within one thread, and a way to wait for a change in any of them. */
export class WorkerState {
  /** Aborted when the worker must take no more jobs. */
  readonly stopping = controller();
  /** Aborted when the worker gives up its remaining requests. */
  readonly closed = controller();
  /** The same as `stopping.signal.aborted`, which is slower to read. */
  stopped = false;
  /** The first error that has stopped the worker. */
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

  /** Makes the failure of a background loop stop the worker. A stopping worker aborts its requests, which is none. */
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
  setMaxListeners(0, result.signal); // every request in flight listens
  return result;
}
