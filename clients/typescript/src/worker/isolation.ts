import { within } from '../base/time.js';
import type { Plan } from './batch-plan.js';
import { CRASHED_ALONE } from './batch-suspects.js';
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
    state.log.warn(`${nameOf(pool, delivery)} is on its last delivery and will run alone`);
    pool.isolating = true;
    pool.releaseWaiting();
    await this.#letOthersEnd(pool);
    while (this.#taken && !state.stopped) await state.until(() => state.stopped || !this.#taken);
    if (state.stopped) return keeper.release([delivery]);
    this.#taken = true;
    pool.add([[delivery]]);
    await state.until(() => state.stopped || !pool.holds(delivery));
    if (!state.stopped) await within(MAX_WAIT_MS, keeper.channel.call('flush'));
    this.#taken = pool.isolating = false;
    state.notify();
  }

  /** Makes each call of a suspected batch once the broker has all earlier acks. */
  async runBatch(pool: Pool, plan: Plan): Promise<void> {
    const { state, keeper } = this.#shared;
    const { queue, group } = pool.subscription;
    const first = plan.parts[0]?.[0];
    pool.isolating = true;
    pool.releaseWaiting();
    if (first && pool.batches.suspects.excessLosses(first) >= CRASHED_ALONE) {
      state.log.warn(`${nameOf(pool, first)} keeps losing its lease and will run alone`);
      await this.#letOthersEnd(pool);
    }
    while (!state.stopped) {
      await keeper.channel.call('flush', { queue, group });
      if (state.stopped || pool.paused || plan.parts.length === 0) break;
      pool.batches.resume(plan);
      pool.dispatch();
      await state.until(() => !pool.isCalling(plan));
    }
    pool.isolating = false;
    if (state.stopped || pool.paused) plan.release();
    else pool.add(plan.tails);
    state.notify();
  }

  async #letOthersEnd(pool: Pool): Promise<void> {
    const { state, keeper } = this.#shared;
    const emptied = state.until(() => state.stopped || pool.idle).then(() => keeper.channel.call('flush'));
    await within(MAX_WAIT_MS, emptied);
  }
}

function nameOf({ subscription }: Pool, { message }: Delivery): string {
  return `job ${message.jobId ?? message.transactionId} of queue ${subscription.queue}`;
}
