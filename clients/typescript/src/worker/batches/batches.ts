// Collects the jobs of a pool's batch handlers, and decides when each batch is due.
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

/** The size of its jobs is not known yet. A guess. */
const FIRST_POP = 32;
/** How many are remembered. */
const MAX_PARTITIONS = 10_000;

export class Batches implements Owner {
  dueAt = Infinity;
  /** Whether the last pop was the first, and would otherwise have had more jobs. */
  isCutShort = false;
  /** The batches that are between two calls. */
  plans: Plan[] = [];
  readonly gate: Gate;
  readonly suspects: Suspects;
  readonly #keeper: KeeperClient;
  readonly #queue: Queue;
  readonly #onDue: () => void;
  readonly #collectors = new Map<Handler, Collector>();
  /** The last offset of each partition that went back to the broker. */
  readonly #returned = new Map<string, number>();
  #possiblePacing?: Pacing;
  #jobsPerSlot: number;
  #maxPop?: number;
  #timer?: NodeJS.Timeout;

  /** `onDue` is called when a batch or a pop can start, and while a batch finds no slot. */
  constructor(keeper: KeeperClient, queue: Queue, onDue: () => void) {
    const limits = queue.subscription.handlers?.map(({ policy }) => policy.batch) ?? [undefined];
    this.gate = new Gate(keeper, queue, (...postponed) => this.noteEnd(...postponed));
    this.suspects = new Suspects(keeper, queue, (delivery) => this.handlerOf(delivery));
    this.#keeper = keeper;
    this.#queue = queue;
    this.#onDue = onDue;
    this.#jobsPerSlot = Math.min(...limits.map((each) => each?.size ?? 1));
    // A task's pop is never put off, because a job that is not here yet may expire at any time.
    if (!queue.subscription.taskOf && limits[0]?.waitMs) this.#possiblePacing = new Pacing(limits[0].waitMs);
  }

  get isDue(): boolean {
    return this.dueAt < Infinity && this.dueAt <= now();
  }

  /** The wait of the batch that is filling, here or in the broker, or else 0. */
  get fillingWaitMs(): number {
    if (this.#putsPopOff) return this.#pacing!.waitMs;
    const filling = [...this.#collectors.values()].filter(({ dueAt }) => dueAt > now() && dueAt < Infinity);
    return Math.max(0, ...filling.map(({ limits }) => limits.waitMs));
  }

  /** How many jobs would fill the slots, if they are like those of the last pop. */
  demand(freeSlots: number): number {
    if (this.isDue || this.#putsPopOff) return 0;
    const wanted = Math.min(freeSlots * this.#jobsPerSlot, this.#maxPop ?? FIRST_POP);
    const held = Math.round(
      [...this.#collectors.values()].reduce((sum, { fill }) => sum + fill, 0) * this.#jobsPerSlot,
    );
    return Math.max(Math.min(wanted - held, this.suspects.maxJobs), 1);
  }

  /** A pop has at most the bytes of one batch, which bounds those that each slot holds. */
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
    this.isCutShort = !this.#maxPop && jobs >= FIRST_POP;
    this.#pacing?.notePop(sequences, jobs >= requested || sequences.length === this.suspects.maxPartitions);
    this.#jobsPerSlot = Math.round(jobs / slots);
    this.#maxPop = Math.max(Math.floor(most / this.#jobsPerSlot), 1) * this.#jobsPerSlot;
  }

  /** Returns `undefined` unless the job can share a call with others. */
  handlerOf({ message: { data, lastDelivery }, arrival }: Delivery): Handler | undefined {
    const handler = arrival && this.#queue.subscription.handlerOf((data as Envelope | null)?.task, data);
    return handler?.policy.batch && !lastDelivery ? handler : undefined;
  }

  /** A job waits for a batch only once, and a backlog does not wait behind the first pop. */
  hasWaited({ message, arrival }: Delivery): boolean {
    const isRedelivered = message.deliveryAttempt > 1 || !!message.failures;
    if (isRedelivered || message.offset <= (this.#returned.get(message.partitionId) ?? -1)) return true;
    const isOrderedBacklog = this.isCutShort && this.#queue.settings.ordering !== 'none';
    return isOrderedBacklog || !!this.#pacing?.hasWaited(arrival!.at);
  }

  /** Returns those whose next job does not belong in a batch. */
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

  /** Returns a batch that is due. Those that have begun come first. */
  take(): Plan | undefined {
    if (!this.isDue) return undefined;
    const plan = this.plans.shift() ?? this.#cut([...this.#collectors.values()].sort((a, b) => a.dueAt - b.dueAt)[0]!);
    this.#update();
    return plan;
  }

  /** Takes a batch that needs further calls. */
  resume(plan: Plan): void {
    this.plans.push(plan);
    this.#update();
  }

  /** A job that has not completed, for whatever reason, may leave a backlog behind it. */
  noteProgress({ completed, deliveries }: Plan): void {
    const pacing = this.#pacing;
    if (pacing && completed < deliveries.length)
      for (const { message } of deliveries) pacing.expect(message.partitionId);
  }

  noteEnd(plan: Plan, delivery: Delivery, outcome: Outcome): void {
    this.#pacing?.noteEnd(delivery, outcome);
    if (outcome.status === 'completed') plan.completed++;
    else this.#noteReturn(delivery);
    if (outcome.status === 'failed' && !plan.isIsolated) this.suspects.noteFailure(delivery);
  }

  /** Makes the collected jobs due. */
  flush(): void {
    for (const each of this.#collectors.values()) each.flush();
    this.#update();
    this.#onDue();
  }

  release(partition?: string): void {
    for (const plan of this.plans) plan.release(partition === undefined ? undefined : new Set([partition]));
    this.plans = this.plans.filter(({ parts, tails }) => parts.length + tails.length > 0);
    for (const collector of this.#collectors.values()) this.#releaseCollected(collector, partition);
    this.#update();
  }

  /** Leaves the jobs that find no slot to other workers. */
  releaseStale(): void {
    for (const each of this.#collectors.values()) {
      if (each.dueAt + MAX_WAIT_MS <= now()) this.#releaseCollected(each);
    }
    this.#update();
  }

  /** Under a limit, a pop that is not full may still leave a backlog. */
  get #pacing(): Pacing | undefined {
    const { settings, limited, drains } = this.#queue;
    const mayPace = settings.ordering !== 'none' && !limited && !drains;
    return mayPace ? this.#possiblePacing : undefined;
  }

  get #putsPopOff(): boolean {
    const pacing = this.#pacing;
    return !!pacing && pacing.popsAt > now() && [...this.#collectors.values()].every(({ fill }) => fill === 0);
  }

  #noteReturn({ message: { partitionId, offset } }: Delivery): void {
    if (this.#returned.size >= MAX_PARTITIONS) this.#returned.clear();
    this.#returned.set(partitionId, Math.max(this.#returned.get(partitionId) ?? 0, offset));
  }

  #collectorOf(handler: Handler): Collector {
    if (!this.#collectors.has(handler)) this.#collectors.set(handler, new Collector(handler, this.#queue, this));
    return this.#collectors.get(handler)!;
  }

  #cut(collector: Collector): Plan {
    const { deliveries, tails } = collector.cut((jobs, fill) => {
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

  #update(): void {
    const collected = [...this.#collectors.values()].map(({ dueAt }) => dueAt);
    this.dueAt = this.plans.length > 0 ? 0 : Math.min(...collected);
    clearTimeout(this.#timer);
    const time = now();
    const dueAt = this.dueAt > time ? this.dueAt : time + MAX_WAIT_MS;
    const popsAt = this.#pacing && this.#pacing.nextPop > time ? this.#pacing.nextPop : Infinity;
    const delayMs = Math.min(dueAt, popsAt) - time;
    if (delayMs < Infinity) this.#timer = setTimeout(this.#onDue, Math.ceil(delayMs)).unref();
  }
}
