// Runs the jobs of one subscription in a fixed number of slots.
//
// A slot runs one sequence at a time: the jobs that a pop took from one partition or, without ordering,
// a single job. A sequence ends at the first job that does not complete, and its other jobs are released.
// No ack can therefore complete a job that did not run, even in a cumulative queue.
import { setImmediate } from 'node:timers/promises';
import type { Features } from '../compat.js';
import { QueenError } from '../errors.js';
import { failedTaskOf } from '../failures.js';
import type { Interruption, Policy, Subscription } from '../job.js';
import { IMPLICIT_QUEUE } from '../queues.js';
import { MAX_TIMER_MS, now } from '../time.js';
import { INTERRUPT_MS, type Attempt } from './attempt.js';
import { admit, UNKNOWN_TASK, type Runner } from './execution.js';
import type { JobLog } from './job-log.js';
import type { Delivery, KeeperClient, Refill } from './keeper/client.js';
import { COMPLETED, RELEASED, stillRunning, timedOut, type Outcome } from './outcome.js';
import { Prefetch } from './prefetch.js';
import type { WorkerState } from './state.js';

/** Handlers that never wait for I/O would otherwise keep the rest of the program from running. A guess. */
const YIELD_AFTER_MS = 10;
const UNKNOWN_TASK_WARNING_MS = 60_000;

export type Sequence = Delivery[];

/** What the pools and fetchers of a worker share. */
export interface Shared {
  readonly state: WorkerState;
  readonly keeper: KeeperClient;
  readonly runner: Runner;
  readonly graceMs: number;
  readonly jobLog?: JobLog;
}

interface Execution {
  readonly delivery: Delivery;
  readonly rest: Sequence;
  readonly job: Attempt;
  readonly policy: Policy;
  readonly startedAt: number;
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
  /** The slots whose next job is being popped with the ack of their last one. */
  refilling = 0;
  /** Returns the means to pop a job with an ack. The fetcher sets it. */
  refill?: () => Refill;
  readonly #shared: Shared;
  readonly #prefetch = new Prefetch();
  readonly #running = new Set<Execution>();
  readonly #waiting: Sequence[] = [];
  /** The sequences that have a slot, and are between two jobs. */
  readonly #continuing: Sequence[] = [];
  #waitingJobs = 0;
  /** The holds of the whole queue that the broker has not confirmed. */
  #queueHolds = 0;
  #dispatching = false;
  #yieldedAt = 0;
  readonly #unknownTasks = new Set<string | undefined>();
  #unknownTasksSince = 0;

  constructor(
    shared: Shared,
    readonly subscription: Subscription,
    public concurrency: number,
  ) {
    this.#shared = shared;
  }

  /** How many jobs to pop now. The prefetched jobs are refilled when half of them have started. */
  get demand(): number {
    const target = this.limited ? 0 : this.#prefetch.target(this.concurrency);
    if (this.isolating || this.#queueHolds > 0 || this.#waitingJobs > target / 2) return 0;
    return this.#freeSlots + target - this.#waitingJobs;
  }

  /** Whether no job is waiting or running, apart from those whose handlers are stuck. */
  get idle(): boolean {
    if (this.#waiting.length + this.#continuing.length > 0) return false;
    if (this.refilling > 0 && !this.#shared.state.stopped) return false;
    for (const { stuck } of this.#running) if (!stuck) return false;
    return true;
  }

  add(sequences: Sequence[]): void {
    if (this.#queueHolds > 0) return this.#shared.keeper.release(sequences.flat());
    for (const sequence of sequences) {
      this.#waiting.push(sequence);
      this.#waitingJobs += sequence.length;
    }
    this.dispatch();
  }

  /** Starts jobs if there is room for them. */
  dispatch(): void {
    if (this.#dispatching || !this.#canStart) return;
    this.#dispatching = true;
    this.#startJobs().catch((error: unknown) => this.#shared.state.fail(error));
  }

  /** Whether a job has not started or not ended. */
  holds(delivery: Delivery): boolean {
    return this.#waiting.some(([first]) => first === delivery) || !!this.#find(delivery.leaseId, delivery.index);
  }

  /** Gives up the jobs that have not started, or those of one partition. */
  releaseWaiting(partition?: string): void {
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

  /** Fails the worker if no slot is left for other jobs. */
  abandoned(leaseId: string, index: number): void {
    const execution = this.#find(leaseId, index);
    if (!execution) return;
    const { state } = this.#shared;
    this.#logFailure(execution.job, stillRunning(execution.policy, 0, execution.job.overrun));
    setTimeout(() => {
      execution.stuck = true;
      if ([...this.#running].filter(({ stuck }) => stuck).length >= this.concurrency) {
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

  get #freeSlots(): number {
    return this.concurrency - this.#running.size - this.#continuing.length - this.refilling;
  }

  get #canStart(): boolean {
    const hasSlot = this.#waiting.length > 0 && this.#running.size < this.concurrency;
    return (hasSlot || this.#continuing.length > 0) && this.#shared.runner.free;
  }

  #endGrace(job: Attempt, reason: Interruption): void {
    const { state, runner } = this.#shared;
    if (!job.interruption) state.log.warn(`${job.toString()} is interrupted, because the grace period has ended`);
    runner.interrupt(job, reason);
  }

  #find(leaseId: string, index: number): Execution | undefined {
    return [...this.#running].find(({ delivery }) => delivery.index === index && delivery.leaseId === leaseId);
  }

  /** Starts one job at a time, so that a handler that has returned is recorded before the next one can block. */
  async #startJobs(): Promise<void> {
    while (this.#canStart) {
      const time = now();
      let sequence = this.#continuing.shift();
      if (!sequence) this.#waitingJobs -= (sequence = this.#waiting.shift()!).length;
      this.#start(sequence, time);
      if (now() - this.#yieldedAt > YIELD_AFTER_MS) {
        await setImmediate();
        this.#yieldedAt = now();
      } else {
        await Promise.resolve();
      }
    }
    this.#dispatching = false;
    this.#shared.state.notify();
  }

  #start(sequence: Sequence, startedAt: number): void {
    const { state, keeper, runner } = this.#shared;
    const delivery = sequence[0]!;
    const { job, handler, outcome } = admit(
      this.subscription,
      delivery.message,
      this.settings,
      keeper.linkOf(delivery),
      this.features,
    );
    if (state.stopped || !keeper.take(delivery, handler?.policy)) {
      keeper.release(sequence);
      this.#prefetch.reset();
      return;
    }
    sequence.shift();
    if (handler) {
      const execution = { delivery, rest: sequence, job, policy: handler.policy, startedAt, stuck: false };
      this.#running.add(execution);
      this.#shared.jobLog?.started(job);
      runner.run(this.subscription, job, handler, (ending) => this.#end(execution, ending));
    } else {
      keeper.finish(delivery, outcome, sequence);
      if (outcome.errorType === UNKNOWN_TASK) this.#logUnknownTask(job);
      else if (outcome === COMPLETED)
        state.log.warn(`dropped ${job.toString()}: no worker has known its task for a day`);
      else if (outcome.error !== undefined) this.#logFailure(job, outcome);
    }
  }

  #end(execution: Execution, ending: Outcome): void {
    if (!this.#running.delete(execution)) return;
    clearTimeout(execution.grace);
    const { state, keeper } = this.#shared;
    const { delivery, rest, job, policy, startedAt } = execution;
    // A handler that returns late has still done its work.
    const isLate = job.interruption === 'timeout' && ending.status !== 'completed';
    const outcome = isLate ? timedOut(policy, job.failures, job.overrun) : ending;
    const durationMs = now() - startedAt;
    this.#shared.jobLog?.ended(job, outcome, durationMs);
    const freesSlot = rest.length === 0 && this.#freeSlots > this.#waitingJobs;
    const isHeld = this.#queueHolds > 0 || outcome.hold === 'queue';
    const refills = this.limited && freesSlot && !isHeld && !this.isolating && !state.stopped;
    if (keeper.finish(delivery, outcome, rest, durationMs, refills ? this.refill : undefined)) {
      if (outcome.error !== undefined) this.#logFailure(job, outcome);
      if (outcome.hold === 'queue') void state.supervise(this.#holdQueue());
      else if (outcome.hold) this.releaseWaiting(job.partition);
      if (outcome.status === 'completed' && rest.length > 0) {
        if (this.isolating || state.stopped || execution.held) keeper.release(rest);
        else this.#continuing.push(rest);
      }
    } else if (!job.interruption) {
      this.#logFailure(job, timedOut(policy, 0)); // the handler blocked the event loop until now
    }
    this.#prefetch.record(durationMs);
    this.dispatch();
    state.notify();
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

  #logFailure(job: Attempt, { status, error }: Outcome): void {
    const { log } = this.#shared.state;
    const failed = `${job.toString()} failed in attempt ${job.attempt}${job.traceId ? ` (trace ${job.traceId})` : ''}`;
    if (status === 'dlq' || job.lastAttempt) log.error(`${failed} and becomes a dead letter: ${error}`);
    else log.warn(`${failed}: ${error}`);
  }

  #logUnknownTask({ payload, task = failedTaskOf(payload), queue }: Attempt): void {
    if (now() - this.#unknownTasksSince > UNKNOWN_TASK_WARNING_MS) {
      this.#unknownTasks.clear();
      this.#unknownTasksSince = now();
    }
    if (this.#unknownTasks.has(task)) return;
    this.#unknownTasks.add(task);
    this.#shared.state.log.warn(`unknown task ${task} in queue ${queue}; its jobs wait for a worker that has it`);
  }
}
