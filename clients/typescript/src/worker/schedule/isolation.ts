// Runs a job that may have crashed an earlier worker without the other jobs of its queue.
//
// If the job crashes this worker too, it takes no other job of that queue along. The suspects are a job on its last
// delivery, and the jobs of a batch that has lost its lease several times. A worker with child processes needs none of
// this, because a crash there ends only one call.
import { within } from '../../base/time.js';
import type { Plan } from '../batches/plan.js';
import { CRASHED_ALONE } from '../batches/suspects.js';
import type { Delivery, Sequence } from '../common/delivery.js';
import type { Pool } from './pool.js';
import type { Shared } from './shared.js';

/** How long a suspect waits for the other jobs of its queue to end, before it starts anyway. A guess. */
const OTHER_JOBS_WAIT_MS = 10_000;
/** How long the next last delivery waits until the broker has the ack of the previous one. A guess. */
const ACK_WAIT_MS = 10_000;

/** Serves all pools of a worker. */
export class Isolation {
  readonly #shared: Shared;
  /** Whether a last delivery runs in any queue. Two never run together, or one's crash would make both dead letters. */
  #lastDeliveryRuns = false;

  constructor(shared: Shared) {
    this.#shared = shared;
  }

  /** If a pop has suspects, releases its other jobs, and returns a promise that resolves when the suspects have run. */
  screen(pool: Pool, sequences: Sequence[]): Promise<void> | undefined {
    const { subscription, batches } = pool;
    const suspect = sequences.find(([first]) => first!.message.lastDelivery)?.[0];
    if (suspect) {
      this.#shared.keeper.release(sequences.flat().filter((each) => each !== suspect));
      return this.#runJob(pool, suspect);
    }
    // The plan has the calls in which the suspects of a lost batch run next. It may have none.
    const plan = subscription.hasBatches && batches.suspects.screen(sequences);
    return plan ? this.#runBatch(pool, plan) : undefined;
  }

  async #runJob(pool: Pool, delivery: Delivery): Promise<void> {
    const { state, keeper } = this.#shared;
    const { scheduler, slots } = pool;
    const isOpen = () => scheduler.waiting.has(delivery) || slots.find(delivery.leaseId, delivery.index);
    state.log.warn(`${nameOf(pool, delivery)} is on its last delivery and will run alone`);
    scheduler.isIsolating = true;
    scheduler.releaseWaiting();
    await this.#letOthersEnd(pool);
    // Several pools may wake together, and only the first may go on, so each checks again.
    while (this.#lastDeliveryRuns && !state.stopped) await state.until(() => state.stopped || !this.#lastDeliveryRuns);
    if (state.stopped) return keeper.release([delivery]);
    this.#lastDeliveryRuns = true;
    scheduler.add([[delivery]]);
    await state.until(() => state.stopped || !isOpen());
    // `flush` waits for the job's ack. If the next suspect crashed the worker before that, this job would die too.
    if (!state.stopped) await within(ACK_WAIT_MS, keeper.channel.call('flush'));
    this.#lastDeliveryRuns = scheduler.isIsolating = false;
    state.notify();
  }

  /** Makes each call only when the broker has all earlier acks, which a crash would lose. */
  async #runBatch(pool: Pool, plan: Plan): Promise<void> {
    const { state, keeper } = this.#shared;
    const { scheduler, slots, batches } = pool;
    const { queue, group } = pool.subscription;
    const isOpen = () => batches.plans.includes(plan) || [...slots.running].some(({ batch }) => batch?.plan === plan);
    const mustEnd = () => state.stopped || scheduler.paused;
    const first = plan.parts[0]?.[0];
    scheduler.isIsolating = true;
    scheduler.releaseWaiting();
    // Only a job that has already crashed a worker in a call of its own waits for the queue's running jobs.
    if (first && batches.suspects.excessLosses(first) >= CRASHED_ALONE) {
      state.log.warn(`${nameOf(pool, first)} keeps losing its lease and will run alone`);
      await this.#letOthersEnd(pool);
    }
    while (!state.stopped) {
      await keeper.channel.call('flush', { queue, group });
      if (mustEnd() || plan.parts.length === 0) break;
      batches.resume(plan); // makes the plan's next call due
      scheduler.fill();
      await state.until(() => !isOpen());
    }
    scheduler.isIsolating = false;
    plan.release(); // it has calls left only if it had to end
    state.notify();
  }

  /** Waits until the pool's other jobs have ended and the broker has their acks, but only for a limited time. */
  async #letOthersEnd(pool: Pool): Promise<void> {
    const { state, keeper } = this.#shared;
    const emptied = state.until(() => state.stopped || pool.idle).then(() => keeper.channel.call('flush'));
    await within(OTHER_JOBS_WAIT_MS, emptied);
  }
}

function nameOf({ subscription }: Pool, { message }: Delivery): string {
  return `job ${message.jobId ?? message.transactionId} of queue ${subscription.queue}`;
}
