// The calls in which the jobs of one batch run: a single call if it succeeds, and otherwise its halves, until the bad
// job is alone. The pool runs these calls one at a time, in the application's thread.
import type { Attempt } from '../../jobs/attempt.js';
import type { Handler } from '../../jobs/job.js';
import { RELEASED, type Outcome } from '../../jobs/outcome.js';
import type { Admission, Delivery, Sequence } from '../common/delivery.js';
import type { KeeperClient } from '../keeper/client.js';

/** One call of a batch handler. `deliveries` and `jobs` have the same order. */
export interface BatchCall {
  readonly plan: Plan;
  readonly deliveries: Delivery[];
  readonly jobs: Attempt[];
  /** Missing if no job can run. */
  handler?: Handler;
}

/**
 * The jobs of one batch that have yet to run. Those of an ordered partition are adjacent, and are acknowledged in their
 * order.
 */
export class Plan {
  /** The remaining calls, each as the list of its jobs. */
  parts: Delivery[][];
  /** Whether the jobs are suspected of a crash, so that the pool runs nothing else. */
  isIsolated = false;
  /** How many of the batch's jobs have completed. */
  completed = 0;
  readonly #keeper: KeeperClient;

  /** `tails` are the further jobs of the batch's ordered partitions, which run after it. */
  constructor(
    keeper: KeeperClient,
    readonly handler: Handler,
    readonly deliveries: Delivery[],
    public tails: Sequence[],
  ) {
    this.#keeper = keeper;
    this.parts = deliveries.length > 0 ? [deliveries] : [];
  }

  /**
   * Removes the next part, and returns the call with those of its jobs that may run. `admit` finds a job's handler, or
   * an outcome without a run, as for an expired job. Such a job goes to `refuse`. A job that was cancelled or has lost
   * its lease is released. In an ordered partition, the jobs behind either are released too.
   */
  nextCall(
    admit: (delivery: Delivery) => Admission,
    refuse: (delivery: Delivery, job: Attempt, outcome: Outcome) => void,
  ): BatchCall {
    const call: BatchCall = { plan: this, deliveries: [], jobs: [] };
    const stopped = new Set<string>(); // the ordered partitions whose further jobs must not run
    const part = this.parts.shift() ?? [];
    for (const delivery of part) {
      const { job, handler, outcome = RELEASED } = admit(delivery);
      // `hold` returns false for a job that was cancelled or has lost its lease.
      const mayStart = this.#keeper.hold(delivery) && !(stopped.size > 0 && stopped.has(job.partition));
      if (mayStart && handler) {
        call.deliveries.push(delivery);
        call.jobs.push(job);
        call.handler = handler;
      } else if (job.isOrdered && call.jobs.at(-1)?.partition === job.partition) {
        // This job cannot run, but its ack must follow those of its partition's jobs in this call. It therefore begins
        // the next part.
        this.parts.unshift(part.slice(part.indexOf(delivery)));
        break;
      } else {
        if (mayStart) refuse(delivery, job, outcome);
        else this.#keeper.release([delivery]);
        if (job.isOrdered) stopped.add(job.partition);
      }
    }
    this.release(stopped);
    return call;
  }

  /**
   * Schedules the jobs of a failed call again, in calls of `size`. Each gets a fresh copy of its payload and headers,
   * because the handler may have changed them.
   */
  split(deliveries: readonly Delivery[], size: number): void {
    const renewed = deliveries.map((each) => {
      const { data, headers } = each.arrival!.original(each.index);
      return { ...each, message: { ...each.message, data, headers } };
    });
    const parts = [];
    while (renewed.length > 0) parts.push(renewed.splice(0, size));
    this.parts = [...parts, ...this.parts];
  }

  /** Releases the jobs that are not running, including the tails, or only those of some partitions. */
  release(partitions?: ReadonlySet<string>): void {
    if (partitions?.size === 0) return;
    const isKept = ({ message }: Delivery) => partitions?.has(message.partition) === false;
    this.#keeper.release([...this.parts, ...this.tails].flat().filter((each) => !isKept(each)));
    this.parts = this.parts.map((part) => part.filter(isKept)).filter(({ length }) => length > 0);
    this.tails = this.tails.filter(([first]) => isKept(first!));
  }
}
