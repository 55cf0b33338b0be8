// Decides how a job ends once its call is over, and passes that outcome to the keeper, the thread that sends acks.
//
// The outcome starts as the handler's own (see results.ts), and a timeout can replace it. If a call with several jobs
// fails, none is acknowledged: they run again in smaller calls, until the bad job fails alone.
import type { Logger } from '../../base/logger.js';
import { now } from '../../base/time.js';
import type { Attempt } from '../../jobs/attempt.js';
import { isFailure, RELEASED, stillRunning, timedOut, withLeastDelay, type Outcome } from '../../jobs/outcome.js';
import { isCumulative } from '../../protocol/queues.js';
import type { Batches } from '../batches/batches.js';
import type { BatchCall } from '../batches/plan.js';
import type { Delivery, Sequence } from '../common/delivery.js';
import { retryLimitOf, type Queue } from '../common/queue.js';
import type { KeeperClient, Refill } from '../keeper/client.js';
import type { Call } from './call.js';
import { FailureLog } from './failure-log.js';

/** The count of failures for an outcome that is only logged. It would set the retry's delay, which the log omits. */
const ANY_FAILURES = 0;

/** Ends the jobs of one subscription. */
export class Endings {
  /** How many calls have failed since the last one that completed, for the heartbeat. */
  failedInARow = 0;
  readonly #keeper: KeeperClient;
  readonly #queue: Queue;
  readonly #batches: Batches;
  readonly #failures: FailureLog;
  readonly #onHold: (partition?: string) => void;

  /** `onHold` receives the name of a partition that a job has throttled, or nothing for the whole queue. */
  constructor(keeper: KeeperClient, queue: Queue, batches: Batches, log: Logger, onHold: (partition?: string) => void) {
    this.#keeper = keeper;
    this.#queue = queue;
    this.#batches = batches;
    this.#failures = new FailureLog(log);
    this.#onHold = onHold;
  }

  /** Ends a job that has not run, and releases the jobs that wait behind it. */
  refuse(delivery: Delivery, job: Attempt, outcome: Outcome, rest: Sequence = []): void {
    this.#keeper.finish(delivery, outcome, rest);
    this.#failures.refused(job, outcome);
  }

  /** Takes the handler's own outcome, and returns the one that counts. */
  decide({ job, policy }: Call, own: Outcome): Outcome {
    // A handler that completes after its timeout has still done its work. Any other outcome becomes a timeout.
    const isLate = job.interruption === 'timeout' && own.status !== 'completed';
    // `overrun` is the error of a step that has ignored its own timeout. `withLeastDelay` applies an error's lower
    // bound for the delay of the retry, as from an endpoint's `Retry-After`.
    const outcome = isLate
      ? timedOut(policy, job.failures, job.overrun)
      : withLeastDelay(own, job.failures, this.#queue.settings);
    this.failedInARow = outcome.status === 'completed' ? 0 : this.failedInARow + Number(isFailure(outcome));
    return outcome;
  }

  /**
   * Ends a single job. With `refill`, its ack also pops a job for its slot. Returns false if the keeper has *abandoned*
   * the job: its handler has ignored its timeout, so the keeper has already sent a failure.
   */
  endJob({ delivery, rest, job, policy }: Call, outcome: Outcome, durationMs: number, refill?: () => Refill): boolean {
    const isInTime = this.#keeper.finish(delivery, outcome, rest, durationMs, refill);
    if (isInTime) this.#afterAck(job, outcome);
    // The handler has blocked the event loop until now, so this thread has neither seen nor logged its timeout.
    else if (!job.interruption) this.#failures.failed(job, timedOut(policy, ANY_FAILURES));
    return isInTime;
  }

  /** Ends the call of a batch handler. If that has failed, its jobs run again in calls of `partSize`. */
  endBatch(call: Call, batch: BatchCall, outcome: Outcome, partSize = Math.ceil(batch.jobs.length / 2)): void {
    const { plan, deliveries, jobs } = batch;
    const { subscription, settings } = this.#queue;
    call.batch = undefined;
    this.#keeper.endCall(call.delivery);
    const durationMs = Math.round(now() - call.startedAt);
    this.#batches.gate.leave(plan, outcome);
    if (jobs.length > 1 && isFailure(outcome)) {
      this.#failures.failed(call.job, outcome);
      return plan.split(deliveries, partSize);
    }
    // In a cumulative queue, the first postponement ends its partition's lease. The other jobs there are only released.
    const postponesOnce = outcome.status === 'postponed' && isCumulative(settings);
    const stopped = new Set<string>(); // the partitions whose further jobs must not run
    const retryLimit = retryLimitOf(subscription, settings, call.policy);
    jobs.forEach((job, index) => {
      const isReleased = postponesOnce && stopped.has(job.partition);
      // A handler that has returned has an outcome for `each` job. An error applies to all of them.
      const ending = outcome.each?.[index] ?? outcome;
      const own = isReleased ? RELEASED : ending.status === 'failed' ? { ...ending, retryLimit } : ending;
      this.#batches.noteEnd(plan, deliveries[index]!, own);
      // Adding the index spreads the remainder, so that the shares add up to the call's duration.
      const shareMs = Math.floor((durationMs + index) / jobs.length);
      this.#keeper.finish(deliveries[index]!, own, /* rest */ [], shareMs);
      this.#afterAck(job, ending);
      if (stopsPartition(job, own)) stopped.add(job.partition);
    });
    plan.release(stopped);
  }

  /** Ends a call whose handler has ignored its timeout. The keeper has acknowledged a single job itself. */
  endAbandoned(call: Call): void {
    const { job, policy, batch } = call;
    // The jobs of a batch run singly, because each half with the job that never returns would take another slot.
    if (batch) this.endBatch(call, batch, timedOut(policy, job.failures), /* partSize */ 1);
    else this.#failures.failed(job, stillRunning(policy, ANY_FAILURES, job.overrun));
  }

  #afterAck(job: Attempt, outcome: Outcome): void {
    if (outcome.error !== undefined) this.#failures.failed(job, outcome);
    if (outcome.hold) this.#onHold(outcome.hold === 'queue' ? undefined : job.partition);
  }
}

/** Whether the later jobs of this job's partition must not run now. An outcome has `hold` if its job is throttled. */
function stopsPartition(job: Attempt, outcome: Outcome): boolean {
  return outcome.hold !== undefined || (job.isOrdered && outcome.status !== 'completed');
}
