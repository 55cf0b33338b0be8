// The calls in which the jobs of one batch run: one if it succeeds, and otherwise its halves.
import { now } from '../base/time.js';
import type { Attempt } from '../jobs/attempt.js';
import type { Handler, Subscription } from '../jobs/job.js';
import { RELEASED, type Outcome } from '../jobs/outcome.js';
import type { Envelope } from '../jobs/task-queue.js';
import type { Probe } from './batch-breaker.js';
import type { Admission } from './execution.js';
import { expiryOf } from './expiry.js';
import type { Delivery, KeeperClient, Sequence } from './keeper/client.js';

export interface Call {
  readonly plan: Plan;
  readonly deliveries: Delivery[];
  readonly jobs: Attempt[];
  /** Missing if no job can run. */
  handler?: Handler;
}

/** The jobs of an ordered partition are adjacent, and are acknowledged in their order. */
export class Plan {
  /** Each is one call. */
  parts: Delivery[][];
  /** Whether its jobs are suspected of a crash, so that the pool runs nothing else. */
  isIsolated = false;
  /** How many of its deliveries have completed. */
  completed = 0;
  /** Its next or running call, if a breaker has chosen that. */
  probe?: Probe;
  readonly createdAt = now();
  readonly #keeper: KeeperClient;
  readonly #isOrdered: boolean;
  #mayExpire = true;

  /** `tails` are the further jobs of the batch's ordered partitions, which run after it. */
  constructor(
    keeper: KeeperClient,
    readonly handler: Handler,
    readonly deliveries: Delivery[],
    public tails: Sequence[],
    isOrdered: boolean,
  ) {
    this.#keeper = keeper;
    this.#isOrdered = isOrdered;
    this.parts = deliveries.length > 0 ? [deliveries] : [];
  }

  /** The jobs that may run next. In an ordered partition, only the first may. */
  get heads(): Delivery[] {
    const deliveries = this.parts.flat();
    if (!this.#isOrdered) return deliveries;
    return [...new Map(deliveries.reverse().map((each) => [each.message.partitionId, each])).values()];
  }

  /** Whether one of those has been cancelled, or has lost its lease. */
  get hasRevokedHead(): boolean {
    return this.heads.some((each) => !this.#keeper.hold(each));
  }

  /** The jobs count as started, because only a breaker keeps them from their call. */
  suspendExpiry(subscription: Subscription): void {
    if (!this.#mayExpire) return;
    this.#mayExpire = false;
    for (const { message } of this.parts.flat()) {
      const envelope = subscription.taskOf ? (message.data as Envelope) : {};
      if (!expiryOf(message, envelope, this.handler.policy.expiresMs)) message.interrupted = true;
    }
  }

  /** Passes the jobs of the next part that must not run to `refuse`, and returns the others. */
  nextCall(
    admit: (delivery: Delivery) => Admission,
    refuse: (delivery: Delivery, job: Attempt, outcome: Outcome) => void,
  ): Call {
    const call: Call = { plan: this, deliveries: [], jobs: [] };
    const stopped = new Set<string>();
    const part = this.parts.shift() ?? [];
    for (const delivery of part) {
      const { job, handler, outcome = RELEASED } = admit(delivery);
      const mayStart = this.#keeper.hold(delivery) && !(stopped.size > 0 && stopped.has(job.partition));
      if (mayStart && handler) {
        call.deliveries.push(delivery);
        call.jobs.push(job);
        call.handler = handler;
      } else if (job.isOrdered && call.jobs.at(-1)?.partition === job.partition) {
        this.parts.unshift(part.slice(part.indexOf(delivery))); // its nack must follow the acks before it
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

  /** Makes one of the heads the next call. Without ordering, the half around it follows: good jobs tend to be together. */
  singleOut(probe: Probe): void {
    const { delivery } = (this.probe = probe);
    let { parts } = this;
    if (!this.#isOrdered) {
      const part = parts.find((each) => each.includes(delivery))!;
      const halves = [part.slice(0, part.length >> 1), part.slice(part.length >> 1)];
      parts = [
        ...(halves[0]!.includes(delivery) ? halves : halves.reverse()),
        ...parts.filter((each) => each !== part),
      ];
    }
    const others = parts.map((part) => part.filter((each) => each !== delivery));
    this.parts = [[delivery], ...others.filter(({ length }) => length > 0)];
  }

  /** Schedules the jobs of a failed call again, in calls of `size`. */
  split(deliveries: readonly Delivery[], size: number): void {
    const renewed = deliveries.map((each) => {
      const { data, headers } = each.arrival!.original(each.index);
      return { ...each, message: { ...each.message, data, headers } };
    });
    const parts = [];
    while (renewed.length > 0) parts.push(renewed.splice(0, size));
    this.parts = [...parts, ...this.parts];
  }

  /** Gives up the jobs that are not running, or those of some partitions. */
  release(partitions?: ReadonlySet<string>): void {
    if (partitions?.size === 0) return;
    this.#keeper.release(this.#remove(({ message }) => partitions?.has(message.partition) === false));
  }

  /** Releases the jobs without an outcome, except `kept` and those that must follow it. */
  giveUp(outcomes: ReadonlyMap<Delivery, Outcome>, kept?: Delivery): void {
    const partitionId = this.#isOrdered ? kept?.message.partitionId : undefined;
    const removed = this.#remove((each) => each === kept || each.message.partitionId === partitionId);
    for (const [delivery, outcome] of outcomes) this.#keeper.finish(delivery, outcome, []);
    this.#keeper.release(removed.filter((each) => !outcomes.has(each)));
  }

  #remove(isKept: (delivery: Delivery) => boolean): Delivery[] {
    const removed = [...this.parts, ...this.tails].flat().filter((each) => !isKept(each));
    this.parts = this.parts.map((part) => part.filter(isKept)).filter(({ length }) => length > 0);
    this.tails = this.tails.filter(([first]) => isKept(first!));
    return removed;
  }
}
