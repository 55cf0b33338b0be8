import type { Handler, Subscription } from '../job.js';
import { traced } from '../tracing.js';
import type { Delivery } from './delivery.js';
import { COMPLETED, outcomeOf, RELEASED, type Outcome } from './outcome.js';

/** One call of a handler. A function cannot be killed, so one that ignores its signal is left behind. */
export class Execution {
  /** Never rejects. */
  readonly outcome: Promise<Outcome>;
  #resolve!: (outcome: Outcome) => void;
  #timer?: NodeJS.Timeout;

  constructor(
    readonly job: Delivery,
    subscription: Subscription,
  ) {
    this.outcome = new Promise((resolve) => (this.#resolve = resolve));
    void this.#run(subscription);
  }

  /** Releases the job without waiting for the handler. */
  abandon(): void {
    this.#finish(RELEASED);
    this.job.interrupt('shutdown');
  }

  async #run(subscription: Subscription): Promise<void> {
    try {
      const handler = subscription.route(this.job.payload);
      this.#timer = setTimeout(() => this.#timeOut(handler), handler.timeoutMs);
      await traced(this.job, handler.run);
      this.#finish(COMPLETED);
    } catch (error) {
      // A handler that stops because its lease is lost has not failed.
      this.#finish(this.job.interruption ? RELEASED : outcomeOf(error));
    }
  }

  #timeOut({ timeoutMs }: Handler): void {
    this.#finish({ status: 'failed', error: `the job timed out after ${timeoutMs / 1000} s` });
    this.job.interrupt('timeout');
  }

  /** The first outcome counts. */
  #finish(outcome: Outcome): void {
    clearTimeout(this.#timer);
    this.#resolve(outcome);
  }
}
