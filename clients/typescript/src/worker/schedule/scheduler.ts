// Decides when each popped job of one subscription starts, or is given back to the broker.
//
// Jobs wait in *sequences*: the jobs that a pop took from one ordered partition or, without ordering, a single job. A
// sequence runs in one slot, and ends at the first job that does not complete. Its other jobs are released, so no ack
// can complete a job that did not run, even in a cumulative queue. The jobs of batch handlers wait in `Batches`
// instead, and each call of a batch takes one slot.
import { AsyncResource } from 'node:async_hooks';
import { setImmediate } from 'node:timers/promises';
import { now } from '../../base/time.js';
import type { Subscription } from '../../jobs/job.js';
import { Batches } from '../batches/batches.js';
import type { Plan } from '../batches/plan.js';
import type { Sequence } from '../common/delivery.js';
import { POP_LINGER_MS } from '../common/limits.js';
import type { Queue } from '../common/queue.js';
import type { Call } from '../run/call.js';
import type { Slots } from '../run/slots.js';
import { Prefetch } from './prefetch.js';
import type { Shared } from './shared.js';
import type { Member } from './turns.js';
import { Waiting } from './waiting.js';

/** How long jobs may start back to back. Handlers that never wait for I/O would starve the program. A guess. */
const YIELD_AFTER_MS = 10;
/** How long shared slots are kept for a queue whose requests do not get through. A guess. */
const MAX_RESERVATION_MS = 5000;

/** What a scheduler calls when it has decided. */
export interface Starter {
  /** Runs the next job of a sequence. */
  start(sequence: Sequence, time: number): void;
  /** Runs the next call of a batch. */
  startBatch(plan: Plan, time: number): void;
}

export class Scheduler implements Member {
  readonly subscription: Subscription;
  readonly waiting = new Waiting();
  readonly batches: Batches;
  readonly prefetch = new Prefetch();
  /** Whether a job that is suspected of a crash runs alone. `Isolation` sets it. */
  isIsolating = false;
  /**
   * Whether a pop will probably find jobs, so that shared slots are kept for it. *Shared* slots are the limit for all
   * queues together, which `Turns` divides. Without them, this is always false.
   */
  hasBacklog: boolean;
  /** How often the subscription has been paused. A drain compares it, to see whether a pause has cancelled a pop. */
  pauses = 0;
  readonly #shared: Shared;
  readonly #queue: Queue;
  readonly #starter: Starter;
  /** Jobs start in this context. The context of a job that has just ended must not reach the log of the next one. */
  readonly #context = new AsyncResource('queen-broker.pool');
  /** How many acks that throttle the whole queue the broker has not confirmed. */
  #queueHolds = 0;
  #paused?: 'endpoint';
  /** The timer that cancels the open pop shortly after a pause has begun. */
  #linger?: NodeJS.Timeout;
  /** Whether `during` is awaiting a request, which is usually a pop. */
  #isRequesting = false;
  #isFilling = false;
  #yieldedAt = 0;

  constructor(
    shared: Shared,
    queue: Queue,
    readonly slots: Slots,
    starter: Starter,
  ) {
    this.subscription = queue.subscription;
    this.batches = new Batches(shared.keeper, queue, () => this.#onBatchDue());
    this.hasBacklog = shared.turns.isShared; // any queue may have one until its first pop
    this.#shared = shared;
    this.#queue = queue;
    this.#starter = starter;
    shared.turns.line.add(this);
  }

  /** False while a job runs alone, a job is throttling the queue, or the subscription is paused. */
  get acceptsJobs(): boolean {
    return !this.isIsolating && this.#queueHolds === 0 && !this.#paused;
  }

  /**
   * Why the subscription is paused, if it is. `endpoint` is for the command `queen-broker worker --http URL`, which
   * passes each job to that URL. It means that the server there is down.
   */
  get paused(): 'endpoint' | undefined {
    return this.#paused;
  }

  /**
   * How many more jobs could start if they were popped now. Each needs a slot of its own, and a shared one. The
   * `refilling` slots do not count, because a job for each is already being popped with an ack.
   */
  get room(): number {
    return Math.min(this.slots.free, Math.max(this.#shared.turns.freeFor(this) - this.slots.refilling, 0));
  }

  get hasJobsToStart(): boolean {
    return this.waiting.length + this.slots.continuing.length > 0 || this.batches.dueAt < Infinity;
  }

  /** How many more slots the subscription could use now, or after one pop. `Turns` keeps shared slots for them. */
  get wanted(): number {
    const ready = this.#couldPopNow ? Infinity : this.waiting.length + Number(this.batches.isDue);
    return Math.max(Math.min(ready, this.slots.free), 0);
  }

  /** Takes the sequences of one pop, or those that have waited behind a batch. */
  add(sequences: Sequence[]): void {
    if (this.#queueHolds > 0 || this.#paused) return this.#shared.keeper.release(sequences.flat());
    for (const each of this.subscription.hasBatches ? this.batches.add(sequences) : sequences) this.waiting.add(each);
    this.fill();
  }

  /** Starts jobs while there is room for them. */
  fill(): void {
    if (this.#isFilling || !this.#canStart) return;
    this.#isFilling = true;
    this.#context.runInAsyncScope(() => this.#startJobs()).catch((error: unknown) => this.#shared.state.fail(error));
  }

  /** Fills the free slots, with the jobs of any subscription if slots are shared. */
  offerSlots(): void {
    if (this.#shared.turns.isShared) this.#shared.turns.offer();
    else this.fill();
  }

  /** Takes the result of a pop: whether it was full, so that more jobs probably wait. */
  noteBacklog(hasBacklog: boolean): void {
    const { turns, state } = this.#shared;
    if (!turns.isShared) return;
    this.hasBacklog = hasBacklog;
    turns.offer();
    state.notify();
  }

  /** Notes that a job could not start, usually because the keeper has released it after it had waited too long. */
  noteWithdrawal(): void {
    this.prefetch.reset();
    this.#waitForTurn();
  }

  /** Awaits a request of this subscription, and leaves the shared slots to other queues if it takes long. */
  async during<Result>(request: Promise<Result>): Promise<Result> {
    const timer = this.hasBacklog ? setTimeout(() => this.noteBacklog(false), MAX_RESERVATION_MS).unref() : undefined;
    this.#isRequesting = true;
    try {
      return await request;
    } finally {
      this.#isRequesting = false;
      clearTimeout(timer);
    }
  }

  /**
   * Schedules or releases the jobs that have waited behind a completed one. `held` means that another job has throttled
   * the queue meanwhile.
   */
  continueSequence({ rest, held }: Call, time: number): void {
    const { state, keeper } = this.#shared;
    const mustEnd = this.isIsolating || this.#paused || state.stopped || held;
    if (mustEnd) keeper.release(rest);
    else if (this.batches.handlerOf(rest[0]!)) this.batches.add([rest]);
    else if (keeper.isStale(rest[0]!, time, this.#queue.settings.maxAgeMs)) keeper.release(rest);
    else this.slots.continuing.push(rest);
  }

  /**
   * Schedules the next call of a batch (its `parts`) or, after the last, the jobs that wait behind it (its `tails`).
   * `held` means that another job has throttled the queue meanwhile.
   */
  continueBatch(plan: Plan, held = false): void {
    const { state } = this.#shared;
    if (held) plan.release();
    this.batches.noteProgress(plan);
    const staysIsolated = plan.isIsolated && this.#queueHolds === 0 && !state.stopped;
    if (staysIsolated) return state.notify(); // `Isolation` starts the next call
    if (!this.acceptsJobs || state.stopped) plan.release();
    else if (plan.parts.length > 0) this.batches.resume(plan);
    else if (plan.tails.length > 0) this.add(plan.tails);
  }

  /** Gives back the jobs that have not started, or those of one partition. */
  releaseWaiting(partition?: string): void {
    const { continuing } = this.slots;
    const release = (sequences: Sequence[], keep: (sequence: Sequence) => void) => {
      for (const each of sequences) {
        if (partition === undefined || each[0]!.message.partition === partition) this.#shared.keeper.release(each);
        else keep(each);
      }
    };
    this.batches.release(partition);
    release(continuing.splice(0), (each) => continuing.push(each));
    release(this.waiting.takeAll(), (each) => this.waiting.add(each));
  }

  /** Gives back the jobs of a partition that a job has throttled or, without a partition, of the whole queue. */
  releaseThrottled(partition?: string): void {
    if (partition === undefined) void this.#shared.state.supervise(this.#holdQueue());
    else this.releaseWaiting(partition);
  }

  /** Stops the pops and releases the jobs that have not started, or resumes. Running jobs keep their leases. */
  setPaused(reason: 'endpoint' | undefined): void {
    if (reason === this.#paused) return;
    const { keeper, turns, state } = this.#shared;
    const { queue, group } = this.subscription;
    this.#paused = reason;
    clearTimeout(this.#linger);
    if (reason) {
      this.pauses++;
      this.releaseWaiting();
      this.#linger = setTimeout(() => keeper.channel.notify('cancelPop', { queue, group }), POP_LINGER_MS).unref();
    }
    turns.offer();
    state.notify();
  }

  /** Whether a pop would be sent if a slot were free, and would probably find jobs. */
  get #couldPopNow(): boolean {
    if (!this.hasBacklog || !this.acceptsJobs) return false;
    // `demand(1)` is how many jobs to pop if one slot were free. It is 0 while a batch is due, or the pop is put off.
    return !this.subscription.hasBatches || this.batches.demand(1) > 0;
  }

  get #canStart(): boolean {
    return (this.slots.continuing.length > 0 || this.#canTakeSlot) && this.#shared.runner.free;
  }

  get #canTakeSlot(): boolean {
    const needsSlot = this.waiting.length > 0 || this.batches.isDue;
    return needsSlot && this.slots.running.size < this.#queue.concurrency && this.#shared.turns.freeFor(this) > 0;
  }

  /**
   * A sequence that has begun comes first, then a batch that is due, and then the oldest waiting job. Jobs start one at
   * a time, so that a handler that has returned is recorded before the next one can block the event loop.
   */
  async #startJobs(): Promise<void> {
    while (this.#canStart) {
      const time = now();
      const sequence = this.slots.continuing.shift() ?? (this.batches.isDue ? undefined : this.waiting.take());
      const plan = sequence ? undefined : this.batches.take();
      if (sequence) this.#starter.start(sequence, time);
      else if (plan) this.#starter.startBatch(plan, time);
      if (now() - this.#yieldedAt > YIELD_AFTER_MS) {
        await setImmediate();
        this.#yieldedAt = now();
      } else {
        await Promise.resolve(); // lets a handler that has already returned report its outcome
      }
    }
    this.#isFilling = false;
    if (this.#shared.turns.isShared) this.#shared.turns.offer();
    this.#shared.state.notify();
  }

  /** Starts no job until the broker has the ack that throttles the queue. From then on, the broker holds its jobs. */
  async #holdQueue(): Promise<void> {
    const { queue, group } = this.subscription;
    this.#queueHolds++;
    this.releaseWaiting();
    for (const call of this.slots.running) call.held = true;
    await this.#shared.keeper.channel.call('flush', { queue, group });
    this.#queueHolds--;
    this.#shared.state.notify();
  }

  /** Starts a batch that is due. If it finds no slot, it competes for a shared one, and is released after a while. */
  #onBatchDue(): void {
    this.fill();
    if (this.batches.isDue) this.#waitForTurn();
    this.batches.releaseStale();
    // The timer may fire just before its batch is due, so that the first `fill` starts nothing. If the batch has become
    // due since, `releaseStale` has set the next timer as for a batch without a slot, so it must be started here.
    this.fill();
    this.#shared.state.notify();
  }

  /**
   * Keeps the subscription competing for a shared slot when it releases jobs, which are then a backlog in the broker.
   * An open pop makes that needless, because it gets those jobs again.
   */
  #waitForTurn(): void {
    this.hasBacklog ||= this.#shared.turns.isShared && !this.#isRequesting;
  }
}
