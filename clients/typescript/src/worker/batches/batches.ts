// Collects the jobs of a pool's batch handlers, and decides when each batch is due.
import { now } from '../../base/time.js';
import type { BatchLimits, Handler } from '../../jobs/job.js';
import type { Outcome } from '../../jobs/outcome.js';
import type { Envelope } from '../../jobs/task-queue.js';
import type { Delivery, Sequence } from '../common/delivery.js';
import { lifetimeMs } from '../common/expiry.js';
import { MAX_POP, MAX_WAIT_MS } from '../common/limits.js';
import type { Queue } from '../common/queue.js';
import type { KeeperClient } from '../keeper/client.js';
import { Gate } from './gate.js';
import { Pacing } from './pacing.js';
import { Plan } from './plan.js';
import { Suspects } from './suspects.js';

/** The size of its jobs is not known yet. A guess. */
const FIRST_POP = 32;
/** How many are remembered. */
const MAX_PARTITIONS = 10_000;
/** Absorbs the rounding errors in a sum of fractions. */
const EPSILON = 1e-6;

/** The jobs of one handler that wait for their batch. */
class Collector {
  readonly limits: BatchLimits;
  sequences: Sequence[] = [];
  /** How many batches they make. */
  fill = 0;
  dueAt = Infinity;
  /** Those of earlier batches, until they are more than a batch can hold. */
  readonly knownPartitions = new Set<string>();

  constructor(
    readonly handler: Handler,
    readonly queue: Queue,
    readonly suspects: Suspects,
  ) {
    this.limits = handler.policy.batch!;
  }

  /** How many jobs like these fill a batch. */
  sizeFor([first]: Sequence): number {
    const byBytes = Math.max(Math.floor(this.limits.maxBytes / first!.arrival!.meanBytes), 1);
    const size = Math.min(this.limits.size, byBytes, this.queue.settings.maxRunning || Infinity);
    return this.suspects.shrink(size, first!);
  }

  /** From its entry into the queue until a job expires, or may be removed. */
  lifetimeMs({ message }: Delivery): number {
    const { subscription, settings } = this.queue;
    const envelope = subscription.taskOf ? (message.data as Envelope) : {};
    return Math.min(lifetimeMs(message, envelope, this.handler.policy.expiresMs), settings.maxAgeMs ?? Infinity);
  }

  /** Follows each change of the sequences. `added` are those that `dueAt` does not cover. */
  update(added: readonly Sequence[], hasWaited: (delivery: Delivery) => boolean): void {
    const { sequences, limits } = this;
    const time = now();
    this.fill = sequences.reduce((sum, each) => sum + each.length / this.sizeFor(each), 0);
    if (sequences.length === 0) return void (this.dueAt = Infinity);
    const blocked = this.fill + EPSILON < 1 && limits.waitMs > 0 && this.#blocked();
    if (!blocked || this.#blocksAll(blocked)) return void (this.dueAt = Math.min(this.dueAt, time));
    for (const sequence of added) {
      const [first] = sequence;
      const { partition, createdAt } = first!.message;
      let since = hasWaited(first!) ? -Infinity : first!.arrival!.at;
      // It may have waited behind the last batch.
      if (blocked.has(partition)) since = Math.min(since, time - (Date.now() - Date.parse(createdAt)));
      const halfLives = sequence.map((each) => Date.parse(each.message.createdAt) + this.lifetimeMs(each) / 2);
      const spareMs = Math.min(...halfLives) - Date.now();
      this.dueAt = Math.min(this.dueAt, Math.max(Math.min(since + limits.waitMs, time + spareMs), time));
    }
  }

  /** A partition delivers no more while the worker holds all that it may. */
  #blocked(): Set<string> {
    const { ordering, maxInFlight } = this.queue.settings;
    const most = ordering === 'none' ? maxInFlight : 1;
    if (!most) return new Set();
    const held = new Map<string, number>();
    for (const [first] of this.sequences) {
      const { partition } = first!.message;
      held.set(partition, (held.get(partition) ?? 0) + 1);
    }
    return new Set([...held.keys()].filter((partition) => held.get(partition)! >= most));
  }

  #blocksAll(blocked: ReadonlySet<string>): boolean {
    const known = this.knownPartitions.size > 0 ? this.knownPartitions : new Set(['Default']);
    return blocked.size === known.size && this.sequences.every(([first]) => known.has(first!.message.partition));
  }
}

export class Batches {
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
    for (const [collector, own] of added) {
      collector.sequences.push(...own);
      collector.update(own, this.#hasWaited);
    }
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
    for (const each of this.#collectors.values()) if (each.fill > 0) each.dueAt = Math.min(each.dueAt, now());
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
    return settings.ordering === 'none' || limited || drains ? undefined : this.#possiblePacing;
  }

  get #putsPopOff(): boolean {
    const pacing = this.#pacing;
    return !!pacing && pacing.popsAt > now() && [...this.#collectors.values()].every(({ fill }) => fill === 0);
  }

  /** A job waits for a batch only once, and a backlog does not wait behind the first pop. */
  readonly #hasWaited = ({ message, arrival }: Delivery): boolean =>
    message.deliveryAttempt > 1 ||
    !!message.failures ||
    message.offset <= (this.#returned.get(message.partitionId) ?? -1) ||
    (this.isCutShort && this.#queue.settings.ordering !== 'none') ||
    !!this.#pacing?.hasWaited(arrival!.at);

  #noteReturn({ message: { partitionId, offset } }: Delivery): void {
    if (this.#returned.size >= MAX_PARTITIONS) this.#returned.clear();
    this.#returned.set(partitionId, Math.max(this.#returned.get(partitionId) ?? 0, offset));
  }

  #collectorOf(handler: Handler): Collector {
    if (!this.#collectors.has(handler))
      this.#collectors.set(handler, new Collector(handler, this.#queue, this.suspects));
    return this.#collectors.get(handler)!;
  }

  #cut(collector: Collector): Plan {
    const { handler, sequences, knownPartitions, limits } = collector;
    const deliveries: Delivery[] = [];
    const tails: Sequence[] = [];
    let room = 1 + EPSILON;
    let taken = 0;
    for (const sequence of sequences) {
      const size = collector.sizeFor(sequence);
      const most = Math.min(Math.floor(size * room), sequence.length);
      if (most === 0) break;
      if (knownPartitions.size <= limits.size) knownPartitions.add(sequence[0]!.message.partition);
      let count = 0;
      while (count < most && this.handlerOf(sequence[count]!) === handler) deliveries.push(sequence[count++]!);
      if (count < sequence.length) tails.push(sequence.slice(count));
      room -= count / size;
      taken++;
    }
    sequences.splice(0, taken);
    if (knownPartitions.size > limits.size) this.#possiblePacing = undefined; // one job of each fills a batch
    this.#pacing?.noteBatch(deliveries, Math.min(collector.fill + EPSILON, 1), collector.lifetimeMs(deliveries[0]!));
    collector.dueAt = Infinity;
    collector.update(sequences, this.#hasWaited);
    return new Plan(this.#keeper, handler, deliveries, tails);
  }

  #releaseCollected(collector: Collector, partition?: string): void {
    const isKept = ([first]: Sequence) => partition !== undefined && first!.message.partition !== partition;
    const released = collector.sequences.filter((each) => !isKept(each));
    for (const sequence of released) this.#noteReturn(sequence.at(-1)!);
    this.#keeper.release(released.flat());
    collector.sequences = collector.sequences.filter(isKept);
    collector.update([], this.#hasWaited);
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
