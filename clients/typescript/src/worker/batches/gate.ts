// Applies the rule for failing calls (see breaker.ts) to the batch handlers of one queue and consumer group.
//
// Every call of a batch passes through `enter` and `leave`, in the application's thread. The gate postpones the jobs of
// a call that must wait. It also postpones a *spared* job: one whose last retry has failed during a possible outage.
import { now } from '../../base/time.js';
import type { Handler } from '../../jobs/job.js';
import { RELEASED, type Outcome } from '../../jobs/outcome.js';
import type { Delivery } from '../common/delivery.js';
import type { Queue } from '../common/queue.js';
import type { KeeperClient } from '../keeper/client.js';
import { Breaker, heads } from './breaker.js';
import type { BatchCall, Plan } from './plan.js';

/** Receives each job that the gate has postponed with a delay, instead of letting its call start. */
type OnPostponed = (plan: Plan, delivery: Delivery, outcome: Outcome) => void;

/** Keeps a breaker for each handler, and carries out its decisions. */
export class Gate {
  readonly #keeper: KeeperClient;
  readonly #queue: Queue;
  readonly #onPostponed: OnPostponed;
  readonly #breakers = new Map<Handler, Breaker>();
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
    const { plan, deliveries, jobs } = call;
    const breaker = this.#breakerOf(plan.handler);
    const mayWait = !plan.isIsolated && !deliveries[0]!.message.lastDelivery;
    if (mayWait && breaker.mustWait(jobs, this.#queue.concurrency)) {
      this.#postpone(call, breaker.delayMs());
      return false;
    }
    plan.isSpared = breaker.startCall(jobs);
    if (plan.isSpared) jobs[0]!.lastAttempt = false; // the handler sees this, and a failure will not be the last
    return true;
  }

  /** Takes the outcome of a call, and returns that of each of its jobs. A spared job's failure is a postponement. */
  leave({ plan, jobs }: BatchCall, outcome: Outcome): readonly Outcome[] {
    // A handler that has returned has an outcome for `each` job. An error applies to all of them.
    const outcomes = outcome.each ?? jobs.map(() => outcome);
    const breaker = this.#breakerOf(plan.handler);
    breaker.endCall(jobs, outcome, plan.isSpared);
    return plan.isSpared && outcomes[0]!.status === 'failed' ? [this.#released(breaker.delayMs())] : outcomes;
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

  #breakerOf(handler: Handler): Breaker {
    if (!this.#breakers.has(handler)) this.#breakers.set(handler, new Breaker(this.#queue.drains, now, Math.random));
    return this.#breakers.get(handler)!;
  }

  /** Postpones the jobs of a call. In an ordered partition, the first gets the delay, and the others wait behind it. */
  #postpone({ plan, deliveries, jobs }: BatchCall, delayMs: number): void {
    const firsts = new Set(heads(jobs));
    if ([...firsts].some(({ failures }) => failures === 0))
      this.#longestDelayMs = Math.max(this.#longestDelayMs, delayMs);
    jobs.forEach((job, index) => {
      const outcome = this.#released(firsts.has(job) ? delayMs : undefined);
      this.#keeper.finish(deliveries[index]!, outcome, /* rest */ []);
      if (firsts.has(job)) this.#onPostponed(plan, deliveries[index]!, outcome);
    });
    // The batch's later calls must not overtake the postponed jobs of their partitions.
    if (jobs[0]!.isOrdered) plan.release(new Set(jobs.map(({ partition }) => partition)));
  }

  /**
   * Returns the outcome of a job that the gate holds back. It is marked as interrupted, which keeps the job from
   * expiring: it was ready to start in time.
   */
  #released(delayMs?: number): Outcome {
    return { ...RELEASED, delayMs, interrupted: true };
  }
}
