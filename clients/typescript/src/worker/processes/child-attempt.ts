// A single job in a child process, whose cancellation also ends its waits for results.
//
// A job that went on waiting would be killed, without its `finally` blocks and the process's stop hooks.
import { setMaxListeners } from 'node:events';
import { Attempt } from '../../jobs/attempt.js';
import { Interrupted, type Interruption } from '../../jobs/job.js';

export class ChildAttempt extends Attempt {
  readonly #waits = new AbortController();
  override readonly waitsEnd: AbortSignal = this.#waits.signal;

  constructor(...parts: ConstructorParameters<typeof Attempt>) {
    super(...parts);
    setMaxListeners(0, this.waitsEnd);
  }

  override interrupt(interruption: Interruption): void {
    super.interrupt(interruption);
    if (interruption === 'cancelled') this.#waits.abort(new Interrupted(interruption));
  }
}
