// Runs the jobs of one subscription in a fixed number of slots.
//
// A slot runs one sequence at a time: the jobs that a pop took from one partition or, without ordering,
// a single job. A sequence ends at the first job that does not complete, and its other jobs are released.
// No ack can therefore complete a job that did not run, even in a cumulative queue.
// The sequences of batch handlers wait in `Batches`, and each of their calls takes one slot.
import { AsyncResource } from 'node:async_hooks';
import { setImmediate } from 'node:timers/promises';
import { QueenError } from '../base/errors.js';
import { MAX_TIMER_MS, now } from '../base/time.js';
import { Attempt, INTERRUPT_MS } from '../jobs/attempt.js';
import type { Handler, Interruption, Policy, Subscription } from '../jobs/job.js';
import { isFailure, RELEASED, stillRunning, timedOut, withLeastDelay, type Outcome } from '../jobs/outcome.js';
import type { Features } from '../protocol/compat.js';
import { IMPLICIT_QUEUE, isCumulative } from '../protocol/queues.js';
import { takesGroups, type GroupReport } from '../protocol/workers.js';
import { Plan, type Call } from './batch-plan.js';
import { keepingRetries } from './batch-suspects.js';
import { Batches } from './batches.js';
import { admit, type Admission, type Runner } from './execution.js';
import { FailureLog } from './failure-log.js';
import type { HooklessTasks } from './hookless-tasks.js';
import type { JobLog } from './job-log.js';
import type { Delivery, KeeperClient, Refill, Sequence } from './keeper/client.js';
import { MAX_POP, Prefetch } from './prefetch.js';
import type { WorkerState } from './state.js';
import type { Turns } from './turns.js';

/** Handlers that never wait for I/O would otherwise keep the rest of the program from running. A guess. */
const YIELD_AFTER_MS = 10;
/** How long shared slots are kept for a queue whose requests do not get through. A guess. */
const MAX_RESERVATION_MS = 5000;
/** The jobs in the response to a cancelled pop stay leased, so a pop that is not waiting gets time to end. A guess. */
export const POP_LINGER_MS = 500;

/** What the pools and fetchers of a worker share. */
export interface Shared {
  readonly state: WorkerState;
  readonly keeper: KeeperClient;
  readonly runner: Runner;
  readonly turns: Turns;
  readonly graceMs: number;
  readonly gatherMs: number;
  readonly jobLog?: JobLog;
}

interface Execution {
  readonly delivery: Delivery;
  readonly rest: Sequence;
  readonly job: Attempt;
  readonly policy: Policy;
  readonly startedAt: number;
  /** Of a batch, until its jobs have an outcome. */
  call?: Call;
  /** The handler has outlived its timeout and its lease. */
  stuck: boolean;
  /** Another job has throttled the queue, so `rest` must not start. */
  held?: true;
  /** Interrupts a workflow that has been cancelled or has lost its lease. */
  grace?: NodeJS.Timeout;
}

export class Pool {
  settings = IMPLICIT_QUEUE;
  /** The broker's features. */
  features: Features = [];
  /** Whether the pool takes no jobs, because one of them is to run alone. */
  isolating = false;
  /** Whether the queue has a limit. A prefetched job would count as running, so there are none. */
  limited = false;
  /** Whether the worker stops once its queues are empty. The fetcher sets it. */
  drains = false;
  /** The slots whose next job is being popped with the ack of their last one. */
  refilling = 0;
  /** Returns the means to pop a job with an ack. The fetcher sets it. */
  refill?: () => Refill;
  failedInARow = 0;
  /** How often the pool has been paused. */
  pauses = 0;
  /** Whether a pop will probably find jobs, so that shared slots are kept for it. */
  hasBacklog: boolean;
  readonly batches: Batches;
  readonly #shared: Shared;
  readonly #failures: FailureLog;
  /** A job ends in its own context, which must not reach the log of the next one. */
  readonly #context = new AsyncResource('queen-broker.pool');
  readonly #prefetch = new Prefetch();
  readonly #running = new Set<Execution>();
  readonly #waiting: Sequence[] = [];
  /** The sequences that have a slot, and are between two jobs. */
  readonly #continuing: Sequence[] = [];
  #waitingJobs = 0;
  /** The holds of the whole queue that the broker has not confirmed. */
  #queueHolds = 0;
  #paused?: 'endpoint';
  #linger?: NodeJS.Timeout;
  #isRequesting = false;
  #dispatching = false;
  #yieldedAt = 0;

  constructor(
    shared: Shared,
    readonly subscription: Subscription,
    public concurrency: number,
    readonly hookless: HooklessTasks,
  ) {
    this.#shared = shared;
    this.hasBacklog = shared.turns.isShared;
    shared.turns.line.add(this);
    shared.keeper.consumers.push(this);
    this.#failures = new FailureLog(shared.state.log);
    this.batches = new Batches(shared.keeper, this, () => {
      this.dispatch();
      if (this.batches.isDue) this.#waitForTurn();
      this.batches.releaseStale();
      this.dispatch(); // a timer may fire just before its batch is due
      shared.state.notify();
    });
  }

  /** How many jobs to pop now. The prefetched jobs are refilled when half of them have started. */
  get demand(): number {
    const target = this.limited ? 0 : this.#prefetch.target(this.concurrency);
    if (!this.#acceptsJobs || this.#waitingJobs > target / 2) return 0;
    const { turns } = this.#shared;
    const room = Math.min(this.#freeSlots, Math.max(turns.freeFor(this) - this.refilling, 0));
    let slots = room > 0 || this.taken > 0 ? room + target - this.#waitingJobs : 0;
    // With one job, this queue can take its turn.
    if (turns.isShared && this.#freeSlots > 0 && this.#waitingJobs === 0 && !this.hasBacklog)
      slots = Math.max(slots, 1);
    return this.subscription.hasBatches && slots > 0 ? this.batches.demand(slots) : Math.min(slots, MAX_POP);
  }

  get taken(): number {
    return this.#running.size + this.#continuing.length;
  }

  get stuck(): number {
    return [...this.#running].filter(({ stuck }) => stuck).length;
  }

  get wanted(): number {
    const mayPop =
      this.hasBacklog && this.#acceptsJobs && (!this.subscription.hasBatches || this.batches.demand(1) > 0);
    return Math.max(
      Math.min(mayPop ? Infinity : this.#waiting.length + Number(this.batches.isDue), this.#freeSlots),
      0,
    );
  }

  /** Whether no job is waiting or running, apart from those whose handlers are stuck. */
  get idle(): boolean {
    if (this.#waiting.length + this.#continuing.length > 0 || this.batches.dueAt < Infinity) return false;
    if (this.refilling > 0 && !this.#shared.state.stopped) return false;
    for (const { stuck } of this.#running) if (!stuck) return false;
    return true;
  }

  get paused(): 'endpoint' | undefined {
    return this.#paused;
  }

  /** Missing if the broker does not take it. */
  get report(): GroupReport | undefined {
    if (!takesGroups(this.features)) return undefined;
    const name = this.subscription.group || null;
    if (this.#paused) return { name, waitsFor: this.#paused };
    if (this.#shared.turns.keepsWaiting(this)) return { name, waitsFor: 'slots' };
    const waitMs = Math.round(this.batches.fillingWaitMs);
    return waitMs > 0 ? { name, waitsFor: 'batch', waitMs } : { name, waitsFor: null };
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

  add(sequences: Sequence[]): void {
    if (this.#queueHolds > 0 || this.#paused) return this.#shared.keeper.release(sequences.flat());
    for (const sequence of this.subscription.hasBatches ? this.batches.add(sequences) : sequences) {
      this.#waiting.push(sequence);
      this.#waitingJobs += sequence.length;
    }
    this.dispatch();
  }

  noteBacklog(hasBacklog: boolean): void {
    const { turns, state } = this.#shared;
    if (!turns.isShared) return;
    this.hasBacklog = hasBacklog;
    turns.offer();
    state.notify();
  }

  /** Awaits a request of this pool, and gives its slots to the others if that takes long. */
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

  /** Starts jobs if there is room for them. */
  dispatch(): void {
    if (this.#dispatching || !this.#canStart) return;
    this.#dispatching = true;
    this.#context.runInAsyncScope(() => this.#startJobs()).catch((error: unknown) => this.#shared.state.fail(error));
  }

  /** Whether a job has not started or not ended. */
  holds(delivery: Delivery): boolean {
    return this.#waiting.some(([first]) => first === delivery) || !!this.#find(delivery.leaseId, delivery.index);
  }

  /** Whether a call of the batch is running, or waits for a slot. */
  isCalling(plan: Plan): boolean {
    return this.batches.plans.includes(plan) || [...this.#running].some(({ call }) => call?.plan === plan);
  }

  /** Gives up the jobs that have not started, or those of one partition. */
  releaseWaiting(partition?: string): void {
    this.batches.release(partition);
    for (const list of [this.#continuing, this.#waiting]) {
      for (const sequence of list.splice(0)) {
        if (partition === undefined || sequence[0]!.message.partition === partition)
          this.#shared.keeper.release(sequence);
        else list.push(sequence);
      }
    }
    this.#waitingJobs = this.#waiting.reduce((sum, { length }) => sum + length, 0);
  }

  interrupt(leaseId: string, index: number, interruption: Interruption): void {
    const execution = this.#find(leaseId, index);
    if (!execution) return;
    const { job, policy } = execution;
    const { state, runner, graceMs } = this.#shared;
    // The keeper may mean an earlier call of the same batch.
    if (policy.batch && interruption === 'timeout' && now() < execution.startedAt + policy.timeoutMs) return;
    if (interruption === 'cancelled') state.log.info(`${job.toString()} has been cancelled`);
    if (interruption === 'lease_lost') state.log.warn(`${job.toString()} has lost its lease`);
    if (interruption === 'timeout') {
      const kept = `; it keeps its slot until its handler returns, and its lease for at most ${graceMs / 1000} s`;
      const cause = job.overrun ? `must end: ${job.overrun}` : `timed out after ${policy.timeoutMs / 1000} s`;
      state.log.warn(`${job.toString()} ${cause}${runner.kills ? '' : kept}`);
    }
    if (!job.finishesSteps || interruption === 'timeout') return runner.interrupt(job, interruption);
    runner.askToStop(job, interruption);
    execution.grace ??= setTimeout(() => this.#endGrace(job, interruption), Math.min(graceMs, MAX_TIMER_MS));
  }

  /** The keeper itself interrupts only the batches whose first job has this lease. */
  lost(leaseId: string): void {
    for (const { call, delivery } of this.#running) {
      const isAffected = delivery.leaseId !== leaseId && call?.deliveries.some((each) => each.leaseId === leaseId);
      if (isAffected) this.interrupt(delivery.leaseId, delivery.index, 'lease_lost');
    }
  }

  /** Fails the worker if no slot is left for other jobs. */
  abandoned(leaseId: string, index: number): void {
    const execution = this.#find(leaseId, index);
    if (!execution) return;
    const { state } = this.#shared;
    const { job, policy, call } = execution;
    // Each half with a job that never returns would take another slot for good.
    if (call) this.#endCall(execution, call, timedOut(policy, job.failures), 1);
    else this.#failures.failed(job, stillRunning(policy, 0, job.overrun));
    this.dispatch();
    setTimeout(() => {
      execution.stuck = true;
      if (this.stuck >= this.concurrency || this.#shared.turns.isStuck) {
        const { queue } = this.subscription;
        state.fail(new QueenError(`every slot of queue ${queue} is held by a handler that has timed out`));
      }
      state.notify();
    }, INTERRUPT_MS).unref();
  }

  askToStop(): void {
    for (const { job } of this.#running) this.#shared.runner.askToStop(job, 'shutdown');
  }

  interruptRunning(): void {
    for (const { job } of this.#running) this.#endGrace(job, 'shutdown');
  }

  /** Releases the running jobs without waiting for their handlers. */
  releaseRunning(): void {
    for (const execution of this.#running) this.#end(execution, RELEASED);
  }

  get #acceptsJobs(): boolean {
    return !this.isolating && this.#queueHolds === 0 && !this.#paused;
  }

  get #freeSlots(): number {
    return this.concurrency - this.taken - this.refilling;
  }

  get #canStart(): boolean {
    const hasSlot =
      (this.#waiting.length > 0 || this.batches.isDue) &&
      this.#running.size < this.concurrency &&
      this.#shared.turns.freeFor(this) > 0;
    return (hasSlot || this.#continuing.length > 0) && this.#shared.runner.free;
  }

  /** Jobs have been released for lack of a slot. An open pop gets them again by itself. */
  #waitForTurn(): void {
    this.hasBacklog ||= this.#shared.turns.isShared && !this.#isRequesting;
  }

  #endGrace(job: Attempt, reason: Interruption): void {
    const { state, runner } = this.#shared;
    if (!job.interruption) state.log.warn(`${job.toString()} is interrupted, because the grace period has ended`);
    runner.interrupt(job, reason);
  }

  #find(leaseId: string, index: number): Execution | undefined {
    // An abandoned call of a batch may have the same first job as a later one.
    return [...this.#running]
      .reverse()
      .find(({ delivery }) => delivery.index === index && delivery.leaseId === leaseId);
  }

  /** Starts one job at a time, so that a handler that has returned is recorded before the next one can block. */
  async #startJobs(): Promise<void> {
    while (this.#canStart) {
      const time = now();
      let sequence = this.#continuing.shift();
      if (!sequence && !this.batches.isDue) this.#waitingJobs -= (sequence = this.#waiting.shift()!).length;
      const plan = sequence ? undefined : this.batches.take();
      if (sequence) this.#start(sequence, time);
      else if (plan) this.#startCall(plan, time);
      if (now() - this.#yieldedAt > YIELD_AFTER_MS) {
        await setImmediate();
        this.#yieldedAt = now();
      } else {
        await Promise.resolve();
      }
    }
    this.#dispatching = false;
    if (this.#shared.turns.isShared) this.#shared.turns.offer();
    this.#shared.state.notify();
  }

  #admit(delivery: Delivery): Admission {
    const { message, times, index } = delivery;
    const link = this.#shared.keeper.linkOf(delivery);
    const known = { features: this.features, hasStarted: times[2 * index]! > 0, hookless: this.hookless.names };
    return admit(this.subscription, message, this.settings, link, known);
  }

  #start(sequence: Sequence, startedAt: number): void {
    const { state, keeper } = this.#shared;
    const delivery = sequence[0]!;
    const { job, handler, outcome } = this.#admit(delivery);
    if (handler?.policy.batch) {
      const tails = sequence.length > 1 ? [sequence.slice(1)] : [];
      return this.#startCall(new Plan(keeper, handler, [delivery], tails), startedAt); // a last delivery
    }
    if (state.stopped || !keeper.take(delivery, handler?.policy)) {
      keeper.release(sequence);
      this.#prefetch.reset();
      this.#waitForTurn();
      return;
    }
    sequence.shift();
    if (handler) this.#run({ delivery, rest: sequence, job, policy: handler.policy, startedAt, stuck: false }, handler);
    else this.#refuse(delivery, job, outcome, sequence);
  }

  #startCall(plan: Plan, startedAt: number): void {
    if (this.#shared.state.stopped) return plan.release();
    const call = plan.nextCall(this.#admit.bind(this), this.#refuse.bind(this));
    const { deliveries, jobs, handler } = call;
    if (!handler || !this.batches.gate.enter(call)) return this.#continueBatch(plan);
    const { policy } = handler;
    this.#shared.keeper.startCall(deliveries, policy);
    const job = Attempt.ofBatch(jobs);
    this.#run({ delivery: deliveries[0]!, rest: [], job, policy, startedAt, call, stuck: false }, handler);
  }

  #run(execution: Execution, handler: Handler): void {
    this.#running.add(execution);
    this.#shared.turns.take(this);
    this.#shared.jobLog?.started(execution.job);
    this.#shared.runner.run(this.subscription, execution.job, handler, (ending) => this.#end(execution, ending));
  }

  #refuse(delivery: Delivery, job: Attempt, outcome: Outcome, rest: Sequence = []): void {
    this.#shared.keeper.finish(delivery, outcome, rest);
    this.#failures.refused(job, outcome);
  }

  #end(execution: Execution, ending: Outcome): void {
    if (!this.#running.delete(execution)) return;
    clearTimeout(execution.grace);
    const { job, policy, startedAt, call } = execution;
    // A handler that returns late has still done its work.
    const isLate = job.interruption === 'timeout' && ending.status !== 'completed';
    const outcome = isLate
      ? timedOut(policy, job.failures, job.overrun)
      : withLeastDelay(ending, job.failures, this.settings);
    const durationMs = now() - startedAt;
    this.failedInARow = outcome.status === 'completed' ? 0 : this.failedInARow + Number(isFailure(outcome));
    this.#shared.jobLog?.ended(job, outcome, durationMs);
    if (call) this.#endCall(execution, call, outcome, Math.ceil(call.jobs.length / 2));
    else if (!policy.batch) this.#endJob(execution, outcome, durationMs);
    if (this.#shared.turns.isShared) this.#shared.turns.offer();
    else this.dispatch();
    this.#shared.state.notify();
  }

  #endJob({ delivery, rest, job, policy, startedAt, held }: Execution, outcome: Outcome, durationMs: number): void {
    const { state, keeper, turns } = this.#shared;
    const freesSlot = rest.length === 0 && this.#freeSlots > this.#waitingJobs && !this.subscription.hasBatches;
    const isHeld = !this.#acceptsJobs || outcome.hold === 'queue';
    const refills = this.limited && freesSlot && !isHeld && !state.stopped && !turns.isShared;
    if (keeper.finish(delivery, outcome, rest, durationMs, refills ? this.refill : undefined)) {
      this.#afterAck(job, outcome);
      if (outcome.status === 'completed' && rest.length > 0) {
        if (this.isolating || this.#paused || state.stopped || held) keeper.release(rest);
        else if (this.batches.handlerOf(rest[0]!)) this.batches.add([rest]);
        else if (keeper.isStale(rest[0]!, startedAt + durationMs, this.settings.maxAgeMs)) keeper.release(rest);
        else this.#continuing.push(rest);
      }
    } else if (!job.interruption) {
      this.#failures.failed(job, timedOut(policy, 0)); // the handler blocked the event loop until now
    }
    this.#prefetch.record(durationMs);
  }

  /** If the call has failed, its jobs run again in calls of `partSize`. */
  #endCall(execution: Execution, call: Call, outcome: Outcome, partSize: number): void {
    const { keeper } = this.#shared;
    const { plan, deliveries, jobs } = call;
    execution.call = undefined;
    keeper.endCall(execution.delivery);
    const durationMs = Math.round(now() - execution.startedAt);
    const outcomes = this.batches.gate.leave(call, outcome);
    if (jobs.length > 1 && isFailure(outcome)) {
      this.#failures.failed(execution.job, outcome);
      plan.split(deliveries, partSize);
    } else {
      const stopped = new Set<string>();
      jobs.forEach((job, index) => {
        // The first postponement ends the lease of a cumulative partition, so a later request could not repeat it.
        const follows = outcome.status === 'postponed' && isCumulative(this.settings) && stopped.has(job.partition);
        const own = follows ? RELEASED : keepingRetries(outcomes[index]!, job, execution.policy, this.settings);
        this.batches.noteEnd(plan, deliveries[index]!, own);
        keeper.finish(deliveries[index]!, own, [], Math.floor((durationMs + index) / jobs.length));
        this.#afterAck(job, outcome.each?.[index] ?? outcome); // the error of a spared job is logged too
        if (own.hold || (job.isOrdered && own.status !== 'completed')) stopped.add(job.partition);
      });
      plan.release(stopped);
    }
    if (execution.held) plan.release();
    this.#continueBatch(plan);
  }

  #continueBatch(plan: Plan): void {
    this.batches.noteProgress(plan);
    if (plan.isIsolated && this.#queueHolds === 0 && !this.#shared.state.stopped) this.#shared.state.notify();
    else if (!this.#acceptsJobs || this.#shared.state.stopped) plan.release();
    else if (plan.parts.length > 0) this.batches.resume(plan);
    else if (plan.tails.length > 0) this.add(plan.tails);
  }

  #afterAck(job: Attempt, outcome: Outcome): void {
    if (outcome.error !== undefined) this.#failures.failed(job, outcome);
    if (outcome.hold === 'queue') void this.#shared.state.supervise(this.#holdQueue());
    else if (outcome.hold) this.releaseWaiting(job.partition);
  }

  /** Starts no job until the broker enforces the hold. */
  async #holdQueue(): Promise<void> {
    const { queue, group } = this.subscription;
    this.#queueHolds++;
    this.releaseWaiting();
    for (const execution of this.#running) execution.held = true;
    await this.#shared.keeper.channel.call('flush', { queue, group });
    this.#queueHolds--;
    this.#shared.state.notify();
  }
}
