// Collects the jobs of a pool's batch handlers, and decides when each batch is due.
import { now } from '../base/time.js';
import type { BatchLimits, Handler, Subscription } from '../jobs/job.js';
import type { Outcome } from '../jobs/outcome.js';
import type { Envelope } from '../jobs/task-queue.js';
import type { QueueSettings } from '../protocol/queues.js';
import { Plan, type Call } from './batch-plan.js';
import type { Delivery, KeeperClient, Sequence } from './keeper/client.js';
import { MAX_POP, MAX_WAIT_MS } from './prefetch.js';

/** The pause of a handler whose jobs all fail. Both are guesses. */
const PAUSE_MS = { first: 100, longest: 5000 };
/** For a paused handler's further jobs, so that the other tasks of its queue go on. A guess. */
const SET_ASIDE: Outcome = { status: 'postponed', delayMs: 10_000 };
/** Absorbs the rounding errors in a sum of fractions. */
const EPSILON = 1e-6;

interface Owner {
  readonly subscription: Subscription;
  readonly settings: QueueSettings;
}

/** The jobs of one handler that are not running. */
class Collector {
  readonly limits: BatchLimits;
  sequences: Sequence[] = [];
  /** How many batches they make. */
  fill = 0;
  dueAt = Infinity;
  /** The batches that are between two calls. */
  plans: Plan[] = [];
  pauseMs = 0;
  resumeAt = 0;
  /** Those of earlier batches, until they are more than a batch can hold. */
  readonly knownPartitions = new Set<string>();

  constructor(
    readonly handler: Handler,
    readonly owner: Owner,
  ) {
    this.limits = handler.policy.batch!;
  }

  get startsAt(): number {
    return Math.max(this.plans.length > 0 ? 0 : this.dueAt, this.resumeAt);
  }

  /** How many jobs like these fill a batch. */
  sizeFor([first]: Sequence): number {
    const byBytes = Math.max(Math.floor(this.limits.maxBytes / first!.arrival!.meanBytes), 1);
    return Math.min(this.limits.size, byBytes, this.owner.settings.maxRunning || Infinity);
  }

  /** Follows each change of the sequences. */
  update(): void {
    const { sequences } = this;
    this.fill = sequences.reduce((sum, each) => sum + each.length / this.sizeFor(each), 0);
    if (sequences.length === 0) {
      this.dueAt = Infinity;
    } else if (this.fill + EPSILON >= 1 || this.#blocksEveryPartition()) {
      this.dueAt = Math.min(this.dueAt, now());
    } else {
      const arrivedAt = Math.min(...sequences.map(([first]) => first!.arrival!.at));
      this.dueAt = Math.min(this.dueAt, Math.max(arrivedAt + this.limits.waitMs, now()));
    }
  }

  /** A partition delivers no more while the worker holds all that it may. */
  #blocksEveryPartition(): boolean {
    const { ordering, maxInFlight } = this.owner.settings;
    const most = ordering === 'none' ? maxInFlight : 1;
    if (!most) return false;
    const held = new Map<string, number>();
    for (const [first] of this.sequences) {
      const { partition } = first!.message;
      held.set(partition, (held.get(partition) ?? 0) + 1);
    }
    const known = this.knownPartitions.size > 0 ? this.knownPartitions : new Set(['Default']);
    return held.size === known.size && [...held].every(([name, count]) => known.has(name) && count >= most);
  }
}

export class Batches {
  dueAt = Infinity;
  readonly #keeper: KeeperClient;
  readonly #owner: Owner;
  readonly #onDue: () => void;
  readonly #collectors = new Map<Handler, Collector>();
  readonly #hasOneHandler: boolean;
  #jobsPerSlot: number;
  #maxPop: number;
  #timer?: NodeJS.Timeout;

  /** `onDue` is called when a batch can start, and again while it finds no slot. */
  constructor(keeper: KeeperClient, owner: Owner, onDue: () => void) {
    const sizes = owner.subscription.handlers?.map(({ policy }) => policy.batch?.size ?? 1) ?? [1];
    this.#keeper = keeper;
    this.#owner = owner;
    this.#onDue = onDue;
    this.#hasOneHandler = sizes.length === 1;
    this.#jobsPerSlot = Math.min(...sizes);
    this.#maxPop = this.#jobsPerSlot > 1 ? this.#jobsPerSlot : MAX_POP;
  }

  get isDue(): boolean {
    return this.dueAt < Infinity && this.dueAt <= now();
  }

  /** How many jobs would fill the slots, if they are like those of the last pop. */
  demand(freeSlots: number): number {
    const collectors = [...this.#collectors.values()];
    const isFailing = collectors.some(({ plans, resumeAt }) => plans.length > 0 || resumeAt > now());
    if (this.isDue || (this.#hasOneHandler && isFailing)) return 0;
    const held = Math.round(collectors.reduce((sum, { fill }) => sum + fill, 0) * this.#jobsPerSlot);
    return Math.max(Math.min(freeSlots * this.#jobsPerSlot, this.#maxPop) - held, 1);
  }

  /** A pop has at most the bytes of one batch, which bounds those that each slot holds. */
  notePop(sequences: readonly Sequence[]): void {
    let [jobs, slots, most] = [0, 0, MAX_POP];
    for (const sequence of sequences) {
      const handler = this.handlerOf(sequence[0]!);
      const collector = handler && this.#collectorOf(handler);
      jobs += sequence.length;
      slots += sequence.length / (collector?.sizeFor(sequence) ?? 1);
      if (collector) most = Math.min(most, collector.limits.maxBytes / sequence[0]!.arrival!.meanBytes);
    }
    if (jobs === 0) return;
    this.#jobsPerSlot = Math.round(jobs / slots);
    this.#maxPop = Math.max(Math.floor(most / this.#jobsPerSlot), 1) * this.#jobsPerSlot;
  }

  /** Returns `undefined` unless the job can share a call with others. */
  handlerOf({ message: { data, lastDelivery }, arrival }: Delivery): Handler | undefined {
    const handler = arrival && this.#owner.subscription.handlerOf((data as Envelope | null)?.task, data);
    return handler?.policy.batch && !lastDelivery ? handler : undefined;
  }

  /** Returns those whose next job does not belong in a batch. */
  add(sequences: readonly Sequence[]): Sequence[] {
    const others = [];
    const time = now();
    for (const sequence of sequences) {
      const handler = this.handlerOf(sequence[0]!);
      const collector = handler && this.#collectorOf(handler);
      if (!collector) others.push(sequence);
      else if (!this.#keeper.hold(sequence[0]!)) this.#keeper.release(sequence);
      else if (this.#hasOneHandler || collector.resumeAt <= time) collector.sequences.push(sequence);
      else this.#keeper.finish(sequence.shift()!, SET_ASIDE, sequence);
    }
    this.#update();
    return others;
  }

  /** Returns a batch that is due. */
  take(): Plan {
    const collector = [...this.#collectors.values()].reduce((a, b) => (b.startsAt < a.startsAt ? b : a));
    const plan = collector.plans.shift() ?? this.#cut(collector);
    this.#update();
    return plan;
  }

  /** Takes a batch that needs further calls. */
  resume(plan: Plan): void {
    this.#collectorOf(plan.handler).plans.push(plan);
    this.#update();
  }

  /**
   * Pauses a handler while one job after another fails alone, and no call succeeds.
   * A job that has failed before does not count, because it has its own back-off.
   */
  noteCall({ plan, jobs }: Call, { status }: Outcome): void {
    const collector = this.#collectorOf(plan.handler);
    if (status === 'completed') {
      collector.pauseMs = collector.resumeAt = 0;
    } else if (status === 'failed' && jobs.length === 1 && jobs[0]!.failures === 0 && now() >= collector.resumeAt) {
      collector.resumeAt = now() + collector.pauseMs;
      collector.pauseMs = Math.min(2 * collector.pauseMs || PAUSE_MS.first, PAUSE_MS.longest);
    }
    this.#update();
  }

  /** Makes the collected jobs due. */
  flush(): void {
    for (const collector of this.#collectors.values()) collector.dueAt = Math.min(collector.dueAt, now());
    this.#update();
    this.#onDue();
  }

  release(partition?: string): void {
    for (const collector of this.#collectors.values()) {
      for (const plan of collector.plans) plan.release(partition === undefined ? undefined : new Set([partition]));
      this.#releaseCollected(collector, partition);
      collector.plans = collector.plans.filter(({ parts, tails }) => parts.length + tails.length > 0);
    }
    this.#update();
  }

  /** Leaves the jobs that find no slot to other workers. */
  releaseStale(): void {
    for (const each of this.#collectors.values()) {
      if (Math.max(each.dueAt, each.resumeAt) + MAX_WAIT_MS <= now()) this.#releaseCollected(each);
    }
    this.#update();
  }

  #collectorOf(handler: Handler): Collector {
    if (!this.#collectors.has(handler)) this.#collectors.set(handler, new Collector(handler, this.#owner));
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
    collector.dueAt = Infinity;
    return new Plan(this.#keeper, handler, deliveries, tails);
  }

  #releaseCollected(collector: Collector, partition?: string): void {
    const isKept = ([first]: Sequence) => partition !== undefined && first!.message.partition !== partition;
    this.#keeper.release(collector.sequences.filter((each) => !isKept(each)).flat());
    collector.sequences = collector.sequences.filter(isKept);
  }

  #update(): void {
    const collectors = [...this.#collectors.values()];
    for (const collector of collectors) collector.update();
    this.dueAt = Math.min(...collectors.map(({ startsAt }) => startsAt));
    clearTimeout(this.#timer);
    const time = now();
    const pauses = collectors.map(({ resumeAt }) => resumeAt - time).filter((ms) => ms > 0);
    const delayMs = Math.min(this.dueAt > time ? this.dueAt - time : MAX_WAIT_MS, ...pauses);
    if (delayMs < Infinity) this.#timer = setTimeout(this.#onDue, Math.ceil(delayMs)).unref();
  }
}
