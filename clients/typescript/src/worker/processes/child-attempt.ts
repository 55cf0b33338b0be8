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

  /** Returns the context of the start hooks, extended so that a wait that begins in it belongs to `job`. */
  static contextOf(job: Attempt, { context }: Started): AsyncResource {
    if (!(#waits in job)) return context; // a cancellation does not interrupt a batch
    const { signal } = job.#waits;
    setMaxListeners(0, signal);
    return context.runInAsyncScope(() => waitsEnd.run(signal, () => new AsyncResource('queen-broker.job')));
  }

  override interrupt(interruption: Interruption): void {
    super.interrupt(interruption);
    if (interruption === 'cancelled') this.#waits.abort(new Interrupted(interruption));
  }
}
