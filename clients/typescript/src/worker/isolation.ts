import { within } from '../base/time.js';
import type { Delivery } from './keeper/client.js';
import type { Pool, Shared } from './pool.js';

/** How long a last delivery waits for the other jobs of its queue to end. A guess. */
const MAX_WAIT_MS = 10_000;

/**
 * Runs a job on its last delivery with no other job of its queue, and no other last delivery. An earlier worker died
 * with this job. If it was the cause, it now takes few jobs along; if not, the job that was cannot run beside it.
 */
export class Isolation {
  readonly #shared: Shared;
  #taken = false;

  constructor(shared: Shared) {
    this.#shared = shared;
  }

  async run(pool: Pool, delivery: Delivery): Promise<void> {
    const { state, keeper } = this.#shared;
    const name = `job ${delivery.message.jobId ?? delivery.message.transactionId} of queue ${pool.subscription.queue}`;
    state.log.warn(`${name} is on its last delivery and will run alone`);
    pool.isolating = true;
    pool.releaseWaiting();
    const emptied = state.until(() => state.stopped || pool.idle).then(() => keeper.channel.call('flush'));
    await within(MAX_WAIT_MS, emptied);
    while (this.#taken && !state.stopped) await state.until(() => state.stopped || !this.#taken);
    if (state.stopped) return keeper.release([delivery]);
    this.#taken = true;
    pool.add([[delivery]]);
    await state.until(() => state.stopped || !pool.holds(delivery));
    if (!state.stopped) await within(MAX_WAIT_MS, keeper.channel.call('flush'));
    this.#taken = pool.isolating = false;
    state.notify();
  }
}
