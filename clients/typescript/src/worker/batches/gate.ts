// Leaves half of the slots to other handlers while the calls of a batch handler keep failing. The Python library does
// the same.
//
// A failed call is halved, so an outage of the handler's database multiplies its calls. The gate postpones the jobs of
// those that exceed the handler's share. Every call passes through `enter` and `leave`, in the application's thread.
import { now } from '../../base/time.js';
import type { Handler } from '../../jobs/job.js';
import { RELEASED, type Outcome } from '../../jobs/outcome.js';
import type { Delivery } from '../common/delivery.js';
import type { Queue } from '../common/queue.js';
import type { KeeperClient } from '../keeper/client.js';
import type { BatchCall, Plan } from './plan.js';

// All constants are guesses.
/** How many calls must fail in a row before slots are held back. */
const FAILED_CALLS = 5;
/** For how long they must have failed. This is also the first delay of a postponed job. */
const FAILING_MS = 1000;
const LONGEST_DELAY_MS = 10_000;

/** Receives each job that the gate has postponed with a delay, instead of letting its call start. */
type OnPostponed = (plan: Plan, delivery: Delivery, outcome: Outcome) => void;

/** Follows the calls of one subscription's batch handlers. */
export class Gate {
  readonly #keeper: KeeperClient;
  readonly #queue: Queue;
  readonly #onPostponed: OnPostponed;
  readonly #calls = new Map<Handler, { running: number; failedInARow: number; failingSince: number }>();
  /** The longest delay given to a job without failures since the last call of `expectsJobs`. */
  #longestDelayMs = 0;
  /** When the last of the postponed jobs without failures is due again. */
  #expectedUntil = 0;

  constructor(keeper: KeeperClient, queue: Queue, onPostponed: OnPostponed) {
    this.#keeper = keeper;
    this.#queue = queue;
    this.#onPostponed = onPostponed;
  }

  /**
   * Returns whether a call may start, and otherwise postpones its jobs. A call never waits if it runs alone because it
   * may crash the worker, as an isolated plan or a last delivery does.
   */
  enter(call: BatchCall): boolean {
    const { plan, deliveries } = call;
    const calls = this.#calls.get(plan.handler) ?? { running: 0, failedInARow: 0, failingSince: 0 };
    this.#calls.set(plan.handler, calls);
    const failingMs = now() - calls.failingSince;
    const keepsFailing = calls.failedInARow >= FAILED_CALLS && failingMs > FAILING_MS;
    const mayWait = !plan.isIsolated && !deliveries[0]!.message.lastDelivery;
    if (keepsFailing && mayWait && calls.running >= Math.max(Math.floor(this.#queue.concurrency / 2), 1)) {
      this.#postpone(call, this.#delayMs(Math.min(failingMs, LONGEST_DELAY_MS)));
      return false;
    }
    calls.running++;
    return true;
  }

  /** Records the end of a call. A permanent error or a postponement says nothing of an outage. */
  leave({ handler }: Plan, { status }: Outcome): void {
    const calls = this.#calls.get(handler)!;
    calls.running--;
    if (status === 'completed') calls.failedInARow = 0;
    else if (status === 'failed' && calls.failedInARow++ === 0) calls.failingSince = now();
  }

  /**
   * Whether a drain must still wait for postponed jobs that have never failed. It does not wait for the others, as for
   * any retry. Call this only when the broker has every ack, because a delay begins with its ack.
   */
  expectsJobs(): boolean {
    const time = now();
    this.#expectedUntil = Math.max(this.#expectedUntil, time + this.#longestDelayMs);
    this.#longestDelayMs = 0;
    return time < this.#expectedUntil;
  }

  /**
   * Returns a random delay, so that the same bad job does not always return first. A drain ends only after a second
   * without jobs, which scattered delays would prevent. There, all delays end at the next multiple of `longestMs`.
   */
  #delayMs(longestMs: number): number {
    return Math.round(this.#queue.drains ? longestMs - (now() % longestMs) : (longestMs * (1 + Math.random())) / 2);
  }

  /** Postpones the jobs of a call. In an ordered partition, the first gets the delay, and the others wait behind it. */
  #postpone({ plan, deliveries, jobs }: BatchCall, delayMs: number): void {
    // A map keeps the last value of each key, so the reversal makes it keep each partition's first job.
    const byPartition = new Map(jobs.toReversed().map((job) => [job.partition, job]));
    const firsts = new Set(jobs[0]!.isOrdered ? byPartition.values() : jobs);
    if ([...firsts].some(({ failures }) => failures === 0))
      this.#longestDelayMs = Math.max(this.#longestDelayMs, delayMs);
    jobs.forEach((job, index) => {
      // `interrupted` keeps the job from expiring, because it was ready to start in time.
      const outcome: Outcome = { ...RELEASED, delayMs: firsts.has(job) ? delayMs : undefined, interrupted: true };
      this.#keeper.finish(deliveries[index]!, outcome, /* rest */ []);
      if (firsts.has(job)) this.#onPostponed(plan, deliveries[index]!, outcome);
    });
    // The batch's later calls must not overtake the postponed jobs of their partitions.
    if (jobs[0]!.isOrdered) plan.release(new Set(byPartition.keys()));
  }
}
