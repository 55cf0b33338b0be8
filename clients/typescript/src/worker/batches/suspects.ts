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
// A cumulative lease cannot be released in part, but there the broker delivers each suspect without the rest of its
// partition.
import { now } from '../../base/time.js';
import type { Handler } from '../../jobs/job.js';
import type { Outcome } from '../../jobs/outcome.js';
import { lossesOf, type Delivery, type Sequence } from '../common/delivery.js';
import type { Queue } from '../common/queue.js';
import type { KeeperClient } from '../keeper/client.js';
import { Plan } from './plan.js';

/** How many leases a job may lose before it is a suspect. A guess. */
const TOLERATED = 2;
/** A job runs alone after its second excess loss, so with this many it has lost a lease in a call of its own. */
export const CRASHED_ALONE = 3;
/** The deliveries that a search needs: the batch whose loss makes a job a suspect, a small call, and a call alone. */
const SEARCH_DELIVERIES = 3;
/** During a search, a pop may have this many times the jobs that the last plan could take. A guess. */
const POP_FACTOR = 2;
/** How long a new worker postpones a job that has crashed alone, so that other jobs run first. A guess. */
const HEAD_START_MS = 2000;

/** Counts the losses of one queue's jobs, and plans the calls of the suspects among them. */
export class Suspects {
  /** Limits the next pop during a search, because most jobs of a larger one would only be released again. */
  maxJobs = Infinity;
  readonly #keeper: KeeperClient;
  readonly #queue: Queue;
  readonly #handlerOf: (delivery: Delivery) => Handler | undefined;
  #headStartEnds?: number;

  constructor(keeper: KeeperClient, queue: Queue, handlerOf: (delivery: Delivery) => Handler | undefined) {
    this.#keeper = keeper;
    this.#queue = queue;
    this.#handlerOf = handlerOf;
  }

  /** Returns how many leases a job has lost, or 0 if it does not belong in a batch. */
  losses(delivery: Delivery): number {
    const losses = lossesOf(delivery);
    return losses > 0 && this.#handlerOf(delivery) ? losses : 0;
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
   * releases the other jobs. Those with the fewest losses run first. The plan is empty if one is postponed instead.
   */
  screen(sequences: readonly Sequence[]): Plan | undefined {
    const { drains } = this.#queue;
    this.maxJobs = Infinity;
    this.#headStartEnds ??= drains ? -Infinity : now() + HEAD_START_MS; // a drain would not wait for a postponed job
    const suspects = sequences.filter((each) => this.excessLosses(each[0]!) > 0);
    if (suspects.length === 0) return undefined;
    const first = suspects.reduce((a, b) => (this.losses(b[0]!) < this.losses(a[0]!) ? b : a));
    const [handler, losses] = [this.#handlerOf(first[0]!)!, this.losses(first[0]!)];
    const plan = new Plan(this.#keeper, handler, /* deliveries */ [], /* tails */ []); // `#take` fills it
    plan.isIsolated = true;
    const excess = this.excessLosses(first[0]!);
    const delayMs = Math.ceil(this.#headStartEnds - now());
    if (excess >= CRASHED_ALONE && delayMs > 0) {
      // The job will probably crash this worker too, so other jobs run first. `hold` fails if it must not start anyway.
      const postponed: Outcome = { status: 'postponed', delayMs };
      if (this.#keeper.hold(first[0]!)) this.#keeper.finish(first.shift()!, postponed, /* rest */ []);
    } else {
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

  /** Moves up to `size` suspects from their sequences to the plan, as its only call, and limits the next pop. */
  #take(plan: Plan, sequences: readonly Sequence[], size: number): void {
    const jobs: Delivery[] = [];
    for (const each of sequences) {
      while (jobs.length < size && each[0] && this.#handlerOf(each[0]) === plan.handler) jobs.push(each.shift()!);
    }
    for (const job of jobs) this.#keeper.hold(job);
    plan.parts.push(jobs);
    this.maxJobs = POP_FACTOR * size;
  }
}
