// A single job in a child process, whose cancellation also ends its waits for results.
//
// A job that went on waiting would be killed, without its `finally` blocks and the process's stop hooks.
import { AsyncResource } from 'node:async_hooks';
import { setMaxListeners } from 'node:events';
import { waitsEnd } from '../../client/waits-end.js';
import { Attempt } from '../../jobs/attempt.js';
import { Interrupted, type Interruption } from '../../jobs/job.js';
import type { Started } from '../../jobs/registry.js';

export class ChildAttempt extends Attempt {
  readonly #waits = new AbortController();
  readonly #store: { signal?: AbortSignal } = { signal: this.#waits.signal };

  /** Returns the context of the start hooks, extended so that a wait that begins in it belongs to `job`. */
  static contextOf(job: Attempt, { context }: Started): AsyncResource {
    // No cancellation interrupts a batch or an untracked job.
    if (!(#waits in job) || job.jobId === undefined) return context;
    setMaxListeners(0, job.#waits.signal);
    return context.runInAsyncScope(() => waitsEnd.run(job.#store, () => new AsyncResource('queen-broker.job')));
  }

  /** Call this when the handler has ended. A wait that begins later in its context no longer belongs to `job`. */
  static leaveContext(job: Attempt): void {
    if (#store in job) job.#store.signal = undefined;
  }

  override interrupt(interruption: Interruption): void {
    super.interrupt(interruption);
    if (interruption === 'cancelled') this.#waits.abort(new Interrupted(interruption));
  }
}
