// Holds the jobs of one subscription's batch handlers until their batches are due, and sizes the pops for them. A
// *subscription* is a queue with a consumer group. Its scheduler and its fetcher use this, in the application's thread.
//
// Jobs arrive in *sequences*: the jobs that a pop took from one ordered partition, or a single job. They wait in their
// handler's `Collector`, and leave as a `Plan`, which has the calls of one batch. `Pacing` delays the pops of an
// ordered queue, `Gate` holds calls back while they keep failing, and `Suspects` finds a job that crashes its worker.
import { now } from '../../base/time.js';
import type { Handler } from '../../jobs/job.js';
import type { Outcome } from '../../jobs/outcome.js';
import type { Envelope } from '../../jobs/task-queue.js';
import type { Delivery, Sequence } from '../common/delivery.js';
import { MAX_POP, MAX_WAIT_MS } from '../common/limits.js';
import type { Queue } from '../common/queue.js';
import type { KeeperClient } from '../keeper/client.js';
import { Collector, type Owner } from './collector.js';
import { Gate } from './gate.js';
import { Pacing } from './pacing.js';
import { Plan } from './plan.js';
import { Suspects } from './suspects.js';

/** The most jobs of the first pop, when the size of the jobs is not known yet. A guess. */
const FIRST_POP = 32;
/** The most partitions that `#returned` remembers. */
const MAX_PARTITIONS = 10_000;

/** Decides which of a subscription's batches starts next, and notifies the scheduler when one is due. */
export class Batches implements Owner {
  /** When the next batch is due. It is infinite if no job waits for a batch. */
  dueAt = Infinity;
  /** The batches that are between two calls, as after a failed call has been split into halves. */
  plans: Plan[] = [];
  readonly gate: Gate;
  readonly suspects: Suspects;
  readonly #keeper: KeeperClient;
  readonly #queue: Queue;
  readonly #onDue: () => void;
  readonly #collectors = new Map<Handler, Collector>();
  /**
   * The highest offset of each partition that has gone back to the broker, in a release or for a retry. Jobs up to that
   * offset have waited for a batch once, and do not wait again.
   */
  readonly #returned = new Map<string, number>();
  /** The pacing of pops, if the subscription can have any. `#pacing` says whether it applies now. */
  #possiblePacing?: Pacing;
  /** How many jobs one call takes on average, as estimated from the last pop. */
  #jobsPerSlot: number;
  /** The most jobs of a pop, from the size of those in the last one. It is missing until a pop has brought jobs. */
  #maxPop?: number;
  /** Whether the last pop was the first and has reached `FIRST_POP`, so that it has probably left jobs behind. */
  #isCutShort = false;
  #timer?: NodeJS.Timeout;

  /** `onDue` is called when a batch or a pop can start, and while a batch finds no slot. */
  constructor(keeper: KeeperClient, queue: Queue, onDue: () => void) {
    // The batch options of each handler. A handler of single jobs has `undefined`, and takes one job for each slot.
    const limits = queue.subscription.handlers?.map(({ policy }) => policy.batch) ?? [undefined];
    this.gate = new Gate(keeper, queue, (...postponed) => this.noteEnd(...postponed));
    this.suspects = new Suspects(keeper, queue, (delivery) => this.handlerOf(delivery));
    this.#keeper = keeper;
    this.#queue = queue;
    this.#onDue = onDue;
    this.#jobsPerSlot = Math.min(...limits.map((each) => each?.size ?? 1));
    // Only a consumer's pops are paced, and it has just one handler. A subscription with `taskOf` runs tasks instead,
    // whose jobs may expire at any time while they wait in the broker.
    if (!queue.subscription.taskOf && limits[0]?.waitMs) this.#possiblePacing = new Pacing(limits[0].waitMs);
  }

  get isDue(): boolean {
    return this.dueAt < Infinity && this.dueAt <= now();
  }

  /** The option `waitMs` of the batch that is filling, here or in the broker, or else 0. The heartbeat reports it. */
  get fillingWaitMs(): number {
    if (this.#putsPopOff) return this.#pacing!.waitMs;
    const filling = [...this.#collectors.values()].filter(({ dueAt }) => dueAt > now() && dueAt < Infinity);
    return Math.max(0, ...filling.map(({ limits }) => limits.waitMs));
  }

  /** Returns how many jobs to pop for the free slots. That is 0 while a batch is due, or the pop is put off. */
  demand(freeSlots: number): number {
    if (this.isDue || this.#putsPopOff) return 0;
    const wanted = Math.min(freeSlots * this.#jobsPerSlot, this.#maxPop ?? FIRST_POP);
    // The collected jobs already fill a part of those slots. `fill` counts them in batches.
    const held = Math.round(
      [...this.#collectors.values()].reduce((sum, { fill }) => sum + fill, 0) * this.#jobsPerSlot,
    );
    // No batch is due, so even with enough jobs for the free slots, some batch still has room for one more.
    return Math.max(Math.min(wanted - held, this.suspects.maxJobs), 1);
  }

  /**
   * Estimates from a pop how many jobs fill a slot, and how many the next pop may have. A pop gets at most the bytes of
   * one batch, which bounds the memory that each slot holds.
   */
  notePop(sequences: readonly Sequence[], requested: number): void {
    let [jobs, slots, most] = [0, 0, MAX_POP];
    for (const sequence of sequences) {
      const handler = this.handlerOf(sequence[0]!);
      const collector = handler && this.#collectorOf(handler);
      jobs += sequence.length;
      slots += sequence.length / (collector?.sizeFor(sequence) ?? 1);
      if (collector) most = Math.min(most, collector.limits.maxBytes / sequence[0]!.arrival!.meanBytes);
    }
    if (jobs === 0) return;
    this.#isCutShort = !this.#maxPop && jobs >= FIRST_POP;
    this.#pacing?.notePop(sequences, /* isFull */ jobs >= requested);
    this.#jobsPerSlot = Math.round(jobs / slots);
    // Round down to whole batches, but allow at least one.
    this.#maxPop = Math.max(Math.floor(most / this.#jobsPerSlot), 1) * this.#jobsPerSlot;
  }

  /** Returns a job's batch handler. Returns `undefined` if it has none, or must run alone as a last delivery. */
  handlerOf({ message: { data, lastDelivery }, arrival }: Delivery): Handler | undefined {
    // Only the jobs of a subscription with batch handlers have an `arrival`.
    const handler = arrival && this.#queue.subscription.handlerOf((data as Envelope | null)?.task, data);
    return handler?.policy.batch && !lastDelivery ? handler : undefined;
  }

  /**
   * Whether a job must not wait for its batch to fill. A job waits only once, so this holds if it has been delivered
   * before, or if its pop was put off.
   */
  hasWaited({ message, arrival }: Delivery): boolean {
    const isRedelivered = message.deliveryAttempt > 1 || !!message.failures;
    if (isRedelivered || message.offset <= (this.#returned.get(message.partitionId) ?? -1)) return true;
    // The small first pop has left jobs behind, and an ordered partition delivers none of them during this lease.
    const isOrderedBacklog = this.#isCutShort && this.#queue.settings.ordering !== 'none';
    return isOrderedBacklog || !!this.#pacing?.hasWaited(arrival!.at);
  }

  /**
   * Collects sequences for their batches, and returns those whose first job does not belong in a batch. A sequence is
   * released if `hold` says that its first job must no longer start, as after a cancellation.
   */
  add(sequences: readonly Sequence[]): Sequence[] {
    const others = [];
    const added = new Map<Collector, Sequence[]>();
    for (const sequence of sequences) {
      const handler = this.handlerOf(sequence[0]!);
      const collector = handler && this.#collectorOf(handler);
      if (!collector) others.push(sequence);
      else if (!this.#keeper.hold(sequence[0]!)) this.#keeper.release(sequence);
      else if (added.has(collector)) added.get(collector)!.push(sequence);
      else added.set(collector, [sequence]);
    }
    for (const [collector, own] of added) collector.add(own);
    this.#update();
    return others;
  }

  /** Removes and returns a batch that is due. One that is between two calls comes before a new one. */
  take(): Plan | undefined {
    if (!this.isDue) return undefined;
    const plan = this.plans.shift() ?? this.#cut([...this.#collectors.values()].sort((a, b) => a.dueAt - b.dueAt)[0]!);
    this.#update();
    return plan;
  }

  /** Takes back a batch that needs further calls, which are due at once. */
  resume(plan: Plan): void {
    this.plans.push(plan);
    this.#update();
  }

  /**
   * Notes the state of a batch after a call. Unless all its jobs have completed, its partitions may have a backlog, so
   * the next pop must not be put off.
   */
  noteProgress({ completed, deliveries }: Plan): void {
    const pacing = this.#pacing;
    if (pacing && completed < deliveries.length)
      for (const { message } of deliveries) pacing.expect(message.partitionId);
  }

  /** Records the outcome of one job of a batch. */
  noteEnd(plan: Plan, delivery: Delivery, outcome: Outcome): void {
    this.#pacing?.noteEnd(delivery, outcome);
    if (outcome.status === 'completed') plan.completed++;
    else this.#noteReturn(delivery);
  }

  /** Makes the collected jobs due. A drain calls this when no more jobs will come. */
  flush(): void {
    for (const each of this.#collectors.values()) each.flush();
    this.#update();
    this.#onDue();
  }

  /** Releases the jobs that wait for a call, or only those of one partition. */
  release(partition?: string): void {
    for (const plan of this.plans) plan.release(partition === undefined ? undefined : new Set([partition]));
    // Keep the plans that still have calls (`parts`), or jobs that wait behind those (`tails`).
    this.plans = this.plans.filter(({ parts, tails }) => parts.length + tails.length > 0);
    for (const collector of this.#collectors.values()) this.#releaseCollected(collector, partition);
    this.#update();
  }

  /** Releases the collected jobs that have been due for too long without a slot, so that other workers get them. */
  releaseStale(): void {
    for (const each of this.#collectors.values()) {
      if (each.dueAt + MAX_WAIT_MS <= now()) this.#releaseCollected(each);
    }
    this.#update();
  }

  /**
   * The pacing of pops, if it applies now. It is only for an ordered queue, and not in a drain. Under a limit it is off
   * too, because a pop that is not full may then still leave a backlog.
   */
  get #pacing(): Pacing | undefined {
    const { settings, limited, drains } = this.#queue;
    const mayPace = settings.ordering !== 'none' && !limited && !drains;
    return mayPace ? this.#possiblePacing : undefined;
  }

  /** Whether the next pop must wait, so that a batch can fill in the broker. */
  get #putsPopOff(): boolean {
    const pacing = this.#pacing;
    return !!pacing && pacing.popsAt > now() && [...this.#collectors.values()].every(({ fill }) => fill === 0);
  }

  /** Remembers that a job goes back to the broker, so that it does not wait for a batch again. */
  #noteReturn({ message: { partitionId, offset } }: Delivery): void {
    if (this.#returned.size >= MAX_PARTITIONS) this.#returned.clear();
    this.#returned.set(partitionId, Math.max(this.#returned.get(partitionId) ?? 0, offset));
  }

  #collectorOf(handler: Handler): Collector {
    if (!this.#collectors.has(handler)) this.#collectors.set(handler, new Collector(handler, this.#queue, this));
    return this.#collectors.get(handler)!;
  }

  /** Takes one batch from a collector, and updates the pacing. */
  #cut(collector: Collector): Plan {
    const { deliveries, tails } = collector.cut((jobs, fill) => {
      // With so many partitions, one job of each fills a batch, so no pop needs to be put off.
      if (collector.hasManyPartitions) this.#possiblePacing = undefined;
      this.#pacing?.noteBatch(jobs, fill, collector.lifetimeMs(jobs[0]!));
    });
    return new Plan(this.#keeper, collector.handler, deliveries, tails);
  }

  #releaseCollected(collector: Collector, partition?: string): void {
    const released = collector.remove(partition);
    for (const sequence of released) this.#noteReturn(sequence.at(-1)!);
    this.#keeper.release(released.flat());
  }

  /**
   * Recomputes `dueAt`, and sets the timer for the next batch or the next pop that has been put off. While a batch is
   * due and has no slot, the timer fires after `MAX_WAIT_MS`, so that its jobs can be released.
   */
  #update(): void {
    const collected = [...this.#collectors.values()].map(({ dueAt }) => dueAt);
    this.dueAt = this.plans.length > 0 ? 0 : Math.min(...collected); // a plan is due at once
    clearTimeout(this.#timer);
    const time = now();
    const dueAt = this.dueAt > time ? this.dueAt : time + MAX_WAIT_MS;
    const popsAt = this.#pacing && this.#pacing.nextPop > time ? this.#pacing.nextPop : Infinity;
    const delayMs = Math.min(dueAt, popsAt) - time;
    if (delayMs < Infinity) this.#timer = setTimeout(this.#onDue, Math.ceil(delayMs)).unref();
  }
}
