import { setMaxListeners } from 'node:events';
import type { Logger } from '../logger.js';
import type { Transport } from '../transport.js';

/** What the parts of one worker share, and a way to wait for a change in any of them. */
export class WorkerState {
  /** Aborted when the worker must start no more jobs. */
  readonly stopping = controller();
  /** Aborted when the worker gives up its remaining requests. */
  readonly closed = controller();
  /** Whether a job on its last delivery has the worker to itself. */
  isolating = false;

  readonly #waiters = new Map<() => void, () => boolean>();

  constructor(
    readonly transport: Transport,
    readonly log: Logger,
  ) {}

  get stopped(): boolean {
    return this.stopping.signal.aborted;
  }

  get acceptsJobs(): boolean {
    return !this.isolating && !this.stopped;
  }

  /** Waits until `condition` holds. Whoever changes one of its inputs must call `notify`. */
  async until(condition: () => boolean): Promise<void> {
    while (!condition()) await new Promise<void>((resolve) => this.#waiters.set(resolve, condition));
  }

  notify(): void {
    for (const [resolve, condition] of this.#waiters) {
      if (!condition()) continue;
      this.#waiters.delete(resolve);
      resolve();
    }
  }
}

function controller(): AbortController {
  const result = new AbortController();
  setMaxListeners(0, result.signal); // every request in flight listens
  return result;
}
