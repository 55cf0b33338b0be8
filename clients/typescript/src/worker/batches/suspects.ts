// Finds the job that crashes its worker, among the jobs of a batch whose lease was lost. `Batches` and `Isolation` use
// this in the application's thread.
//
// A *loss* is a delivery whose lease ended without an ack. It usually means a kill or an outage, so a job's first two
// losses are tolerated, and only halve its batches. Further losses are *excess*, and make the job a *suspect*. After
// one excess loss, suspects run in small calls, and after two, one by one. The worker holds no other job of the queue
// meanwhile, so a further crash counts only against the jobs of that call.
//
// Jobs arrive in *sequences*: the jobs that a pop took from one ordered partition, or a single job.
//
// In a *cumulative* queue, an ack also covers the earlier messages of its partition, and the broker counts deliveries
// for the partition and not for each message.
import { now } from '../../base/time.js';
import type { Attempt } from '../../jobs/attempt.js';
import type { Handler, Policy } from '../../jobs/job.js';
import type { Outcome } from '../../jobs/outcome.js';
import { isCumulative, type QueueSettings } from '../../protocol/queues.js';
import type { Delivery, Sequence } from '../common/delivery.js';
import type { Queue } from '../common/queue.js';
import type { KeeperClient } from '../keeper/client.js';
import { Plan } from './plan.js';

/** How many leases a job may lose before it is a suspect. A guess. */
const TOLERATED = 2;
/** A job runs alone after its second excess loss, so with this many it has lost a lease in a call of its own. */
export const CRASHED_ALONE = 3;
/** The deliveries that a search needs: the batch whose loss makes a job a suspect, a small call, and a call alone. */
const SEARCH_DELIVERIES = 3;
/** During a search, a pop may have this many times the jobs or partitions that the last plan could take. A guess. */
const POP_FACTOR = 2;
/** How long a new worker postpones a job that has crashed alone, so that other jobs run first. A guess. */
const HEAD_START_MS = 2000;
/** The most partitions that `#failedAttempts` remembers. */
const MAX_PARTITIONS = 10_000;

/** Counts the losses of one queue's jobs, and plans the calls of the suspects among them. */
export class Suspects {
  // These two limit the next pop during a search, because most jobs of a larger one would only be released again.
  maxJobs = Infinity;
  maxPartitions = Infinity;
  readonly #keeper: KeeperClient;
  readonly #queue: Queue;
  readonly #handlerOf: (delivery: Delivery) => Handler | undefined;
  /** The delivery count at the last failure in each partition of a cumulative queue, by the partition's id. */
  readonly #failedAttempts = new Map<string, number>();
  #headStartEnds?: number;
  /** Whether the last suspects were released in order to pop them again. That is not done twice in a row. */
  #hasPoppedAgain = false;

  constructor(keeper: KeeperClient, queue: Queue, handlerOf: (delivery: Delivery) => Handler | undefined) {
    this.#keeper = keeper;
    this.#queue = queue;
    this.#handlerOf = handlerOf;
  }

  /**
   * Records a job's failure in a cumulative queue. The partition passes its delivery count on to the later jobs, where
   * that delivery would otherwise look like a loss.
   */
  noteFailure({ message }: Delivery): void {
    if (!isCumulative(this.#queue.settings)) return;
    if (this.#failedAttempts.size >= MAX_PARTITIONS) this.#failedAttempts.clear();
    this.#failedAttempts.set(message.partitionId, message.deliveryAttempt);
  }

  /** Returns how many leases a batch's job has lost: its earlier deliveries that did not end in a failure. */
  losses(delivery: Delivery): number {
    const { deliveryAttempt, partitionId, failures = 0 } = delivery.message;
    if (deliveryAttempt === 1 || !this.#handlerOf(delivery)) return 0;
    const failed = Math.max(failures, this.#failedAttempts.get(partitionId) ?? 0);
    return Math.max(deliveryAttempt - 1 - failed, 0);
  }

  /**
   * Returns a job's losses beyond the tolerated ones. With any, it is a suspect. A low `maxDeliveries` tolerates fewer,
   * so that the search ends by the last delivery. With 4, for example, only one loss is tolerated.
   */
  excessLosses(delivery: Delivery): number {
    const spare = Math.max((this.#queue.settings.maxDeliveries || Infinity) - SEARCH_DELIVERIES, 0);
    return Math.max(this.losses(delivery) - Math.min(spare, TOLERATED), 0);
  }

  /** Returns the size of a batch of jobs like this one: `size`, halved for each of the first two losses. */
  shrink(size: number, delivery: Delivery): number {
    return Math.max(size >> Math.min(this.losses(delivery), TOLERATED), 1);
  }

  /**
   * Returns `undefined` if a pop has no suspects. Otherwise it returns a plan with the suspects to run now, and
   * releases the other jobs. Those with the fewest losses run first. The plan is empty if the suspects must first be
   * postponed or popped again.
   *
   * A worker's first pop asks for only a few jobs, because their size is not known yet. `isCutShort` says that this was
   * that pop and that it was full, so it may have only a part of the lost batch.
   */
  screen(sequences: readonly Sequence[], isCutShort: boolean): Plan | undefined {
    const { settings, drains } = this.#queue;
    this.maxJobs = this.maxPartitions = Infinity;
    this.#headStartEnds ??= drains ? -Infinity : now() + HEAD_START_MS; // a drain would not wait for a postponed job
    const suspects = sequences.filter((each) => this.excessLosses(each[0]!) > 0);
    if (suspects.length === 0) return undefined;
    const first = suspects.reduce((a, b) => (this.losses(b[0]!) < this.losses(a[0]!) ? b : a));
    const [handler, losses] = [this.#handlerOf(first[0]!)!, this.losses(first[0]!)];
    const plan = new Plan(this.#keeper, handler, /* deliveries */ [], /* tails */ []); // `#take` fills it
    plan.isIsolated = true;
    const excess = this.excessLosses(first[0]!);
    const hasCrashed = excess >= CRASHED_ALONE;
    const delayMs = Math.ceil(this.#headStartEnds - now());
    // A cumulative lease cannot be released in part, so a job that must run alone needs a lease of its own.
    const hasTooManyJobs = hasCrashed && first.length > 1;
    // If the pop was cut short, the lease has too few jobs instead. Completing those would reset the partition's
    // delivery count, and the rest of the lost batch would no longer be suspects.
    const mustPopAgain = isCumulative(settings) && !this.#hasPoppedAgain && (isCutShort || hasTooManyJobs);
    if (hasCrashed && delayMs > 0) {
      // The job will probably crash this worker too, so other jobs run first. `hold` fails if it must not start anyway.
      const postponed: Outcome = { status: 'postponed', delayMs };
      if (this.#keeper.hold(first[0]!)) this.#keeper.finish(first.shift()!, postponed, /* rest */ []);
    } else if (mustPopAgain) {
      // The plan stays empty, so all jobs are released below, and the next pop gets the right number.
      this.#hasPoppedAgain = true;
      if (hasCrashed) this.maxJobs = 1;
    } else {
      this.#hasPoppedAgain = false;
      const alike = suspects.filter(([each]) => this.losses(each!) === losses && this.#handlerOf(each!) === handler);
      const { size, maxBytes } = handler.policy.batch!;
      const full = Math.min(size, maxBytes / first[0]!.arrival!.meanBytes);
      // A small call has the square root of a full batch. 100 suspects then take 10 calls, and those of the call that
      // crashes take 10 more, one by one.
      const small = Math.min(Math.floor(Math.sqrt(full)), this.shrink(full, first[0]!));
      this.#take(plan, alike, excess === 1 ? Math.max(small, 1) : 1);
    }
    this.#keeper.release(sequences.flat()); // the jobs that were planned or postponed have left their sequences
    return plan;
  }

  /**
   * Moves suspects from their sequences to the plan, in calls of `size`, and limits the next pop. The plan normally
   * gets one call. In a cumulative queue, it gets each partition as a whole, because releasing some jobs would end the
   * lease of all. The jobs that are not suspects become its `tails`, which run afterwards.
   */
  #take(plan: Plan, sequences: readonly Sequence[], size: number): void {
    const jobs: Delivery[] = [];
    const cumulative = isCumulative(this.#queue.settings);
    for (const [index, sequence] of sequences.entries()) {
      let most = size - jobs.length;
      if (most <= 0) break;
      if (cumulative) {
        // All jobs of the partition share its delivery count, so all are suspects, even if they need several calls. If
        // the first has failed before, the count says nothing about the later jobs, so only the first is a suspect.
        most = sequence[0]!.message.failures ? 1 : sequence.length;
        this.maxPartitions = POP_FACTOR * (index + 1);
      }
      while (most-- > 0 && sequence[0] && this.#handlerOf(sequence[0]) === plan.handler) jobs.push(sequence.shift()!);
      if (cumulative && sequence.length > 0) plan.tails.push(sequence.splice(0));
    }
    if (!cumulative) this.maxJobs = POP_FACTOR * size;
    for (const job of jobs) this.#keeper.hold(job);
    while (jobs.length > 0) plan.parts.push(jobs.splice(0, size));
  }
}

/**
 * Returns a job's outcome, changed so that the leases which its batches have lost do not cost it a retry.
 *
 * For example, a queue has `retryLimit` 3 and `maxDeliveries` 5. A job loses four leases to another job's crashes, and
 * then fails for the first time, which would make it a dead letter. The broker does not count a failure towards
 * `maxDeliveries` if its ack has a `retryLimit` of its own, so this adds the queue's limit to the ack.
 */
export function keepingRetries(outcome: Outcome, job: Attempt, { retries }: Policy, settings: QueueSettings): Outcome {
  // With the handler's own `retries`, the ack has a limit already. After the last attempt, no retry is left to keep.
  const usesQueueRetry = outcome.status === 'failed' && retries === undefined && !job.lastAttempt;
  if (!usesQueueRetry) return outcome;
  const { retryLimit, maxDeliveries } = settings;
  // Begin one delivery early, to keep that one for a crash in the job's last batch. There are two exceptions. If
  // `maxDeliveries` cuts `retryLimit` short, the job would gain a retry that the queue does not allow. In a cumulative
  // queue, the handler would see the same `attempt` twice.
  const spare = Number(retryLimit < maxDeliveries && !isCumulative(settings));
  const lacksDeliveries = maxDeliveries > 0 && maxDeliveries <= job.attempt + spare; // 0 means no limit
  return lacksDeliveries ? { ...outcome, retryLimit } : outcome;
}
