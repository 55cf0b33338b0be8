// Collects the jobs of one batch handler, decides when they are due, and cuts batches from them. `Batches` has one
// collector for each handler, in the application's thread.
//
// Jobs arrive in *sequences*: the jobs that a pop took from one ordered partition, or a single job. They are due when
// they fill a batch, or when one has waited for the handler's `waitMs`. The wait ends early if no more jobs can arrive,
// or if a job has used half of its lifetime.
import { now } from '../../base/time.js';
import type { BatchLimits, Handler } from '../../jobs/job.js';
import type { Envelope } from '../../jobs/task-queue.js';
import type { Delivery, Sequence } from '../common/delivery.js';
import { lifetimeMs } from '../common/expiry.js';
import type { Queue } from '../common/queue.js';
import type { Suspects } from './suspects.js';

/** Absorbs the rounding errors in a sum of fractions. */
const EPSILON = 1e-6;

/** What a collector needs from `Batches`. */
export interface Owner {
  /** Makes the batches smaller for jobs that have lost a lease. */
  readonly suspects: Suspects;
  /** Returns a job's batch handler, or `undefined` if the job does not belong in a batch. */
  handlerOf(delivery: Delivery): Handler | undefined;
  /** Whether a job has had its wait already, as in an earlier delivery, and is therefore due at once. */
  hasWaited(delivery: Delivery): boolean;
}

/** The jobs of one handler that wait for their batch. */
export class Collector {
  readonly limits: BatchLimits;
  /** How many batches the waiting jobs make. Half a batch is 0.5. */
  fill = 0;
  /** When the next batch is due. It is infinite if no job waits. */
  dueAt = Infinity;
  /** The partitions of earlier batches. The set stops growing once it has more than a batch has jobs. */
  readonly #knownPartitions = new Set<string>();
  #sequences: Sequence[] = [];

  constructor(
    readonly handler: Handler,
    readonly queue: Queue,
    readonly owner: Owner,
  ) {
    this.limits = handler.policy.batch!;
  }

  /** Whether earlier batches have had more partitions than one batch has jobs. */
  get hasManyPartitions(): boolean {
    return this.#knownPartitions.size > this.limits.size;
  }

  /**
   * Returns how many jobs like those of a sequence fill a batch. Large jobs, a limit on the queue's running jobs, and
   * lost leases all make it smaller than the handler's `size`.
   */
  sizeFor([first]: Sequence): number {
    const byBytes = Math.max(Math.floor(this.limits.maxBytes / first!.arrival!.meanBytes), 1);
    const size = Math.min(this.limits.size, byBytes, this.queue.settings.maxRunning || Infinity);
    return this.owner.suspects.shrink(size, first!);
  }

  /** Returns the time from a job's entry into the queue until it expires, or until the broker may remove it. */
  lifetimeMs({ message }: Delivery): number {
    const { subscription, settings } = this.queue;
    // Only the payload of a task, its *envelope*, can have deadlines. A consumer's subscription has no `taskOf`.
    const envelope = subscription.taskOf ? (message.data as Envelope) : {};
    return Math.min(lifetimeMs(message, envelope, this.handler.policy.expiresMs), settings.maxAgeMs ?? Infinity);
  }

  add(sequences: readonly Sequence[]): void {
    this.#sequences.push(...sequences);
    this.#update(sequences);
  }

  /** Makes the waiting jobs due now. */
  flush(): void {
    if (this.fill > 0) this.dueAt = Math.min(this.dueAt, now());
  }

  /** Removes and returns the waiting sequences, or only those of one partition. */
  remove(partition?: string): Sequence[] {
    const isKept = ([first]: Sequence) => partition !== undefined && first!.message.partition !== partition;
    const removed = this.#sequences.filter((each) => !isKept(each));
    this.#sequences = this.#sequences.filter(isKept);
    this.#update([]);
    return removed;
  }

  /**
   * Removes the jobs of one batch, oldest first. `tails` are the remainders of their sequences, which must run after
   * the batch.
   *
   * `onCut` receives the batch's jobs and how full it is, up to 1. It is called before the remaining jobs get their due
   * time, because it may change what `hasWaited` returns for them.
   */
  cut(onCut: (deliveries: Delivery[], fill: number) => void): { deliveries: Delivery[]; tails: Sequence[] } {
    const { handler, owner } = this;
    const deliveries: Delivery[] = [];
    const tails: Sequence[] = [];
    let room = 1 + EPSILON; // the free fraction of the batch
    let taken = 0;
    for (const sequence of this.#sequences) {
      const size = this.sizeFor(sequence);
      const most = Math.min(Math.floor(size * room), sequence.length);
      if (most === 0) break;
      if (!this.hasManyPartitions) this.#knownPartitions.add(sequence[0]!.message.partition);
      let count = 0;
      // An ordered partition can mix tasks, so the batch takes its jobs only up to the first of another handler.
      while (count < most && owner.handlerOf(sequence[count]!) === handler) deliveries.push(sequence[count++]!);
      if (count < sequence.length) tails.push(sequence.slice(count));
      room -= count / size;
      taken++;
    }
    this.#sequences.splice(0, taken);
    onCut(deliveries, Math.min(this.fill + EPSILON, 1));
    this.dueAt = Infinity;
    this.#update(this.#sequences);
    return { deliveries, tails };
  }

  /** Recomputes `fill` and `dueAt` after a change. `added` are the sequences that `dueAt` does not cover yet. */
  #update(added: readonly Sequence[]): void {
    const time = now();
    this.fill = this.#sequences.reduce((sum, each) => sum + each.length / this.sizeFor(each), 0);
    if (this.#sequences.length === 0) return void (this.dueAt = Infinity);
    const mayWait = this.fill + EPSILON < 1 && this.limits.waitMs > 0;
    const blocked = mayWait && this.#blocked();
    // The jobs are due now if they may not wait, or if no further job is likely to arrive.
    if (!blocked || this.#blocksAll(blocked)) return void (this.dueAt = Math.min(this.dueAt, time));
    for (const sequence of added) {
      const [first] = sequence;
      const { partition, createdAt } = first!.message;
      let since = this.owner.hasWaited(first!) ? -Infinity : first!.arrival!.at;
      // In a blocked partition, the wait counts from the push, because the job may have waited behind the last batch.
      if (blocked.has(partition)) since = Math.min(since, time - (Date.now() - Date.parse(createdAt)));
      // The wait also ends when any job has used half of its lifetime, so that none expires for it.
      const halfLives = sequence.map((each) => Date.parse(each.message.createdAt) + this.lifetimeMs(each) / 2);
      const spareMs = Math.min(...halfLives) - Date.now();
      this.dueAt = Math.min(this.dueAt, Math.max(Math.min(since + this.limits.waitMs, time + spareMs), time));
    }
  }

  /**
   * Returns the *blocked* partitions, which deliver no more jobs while the worker holds these. An ordered partition has
   * one lease at a time, and any other is limited by the queue's `maxInFlight`.
   */
  #blocked(): Set<string> {
    const { ordering, maxInFlight } = this.queue.settings;
    const most = ordering === 'none' ? maxInFlight : 1; // how many sequences block a partition
    if (!most) return new Set();
    const held = new Map<string, number>();
    for (const [first] of this.#sequences) {
      const { partition } = first!.message;
      held.set(partition, (held.get(partition) ?? 0) + 1);
    }
    return new Set([...held.keys()].filter((partition) => held.get(partition)! >= most));
  }

  /**
   * Whether the blocked partitions are exactly those of earlier batches, so that no further job is likely to arrive.
   * Before the first batch, the queue is assumed to have only its default partition.
   */
  #blocksAll(blocked: ReadonlySet<string>): boolean {
    const known = this.#knownPartitions.size > 0 ? this.#knownPartitions : new Set(['Default']);
    return blocked.size === known.size && this.#sequences.every(([first]) => known.has(first!.message.partition));
  }
}
