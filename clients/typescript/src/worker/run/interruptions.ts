// Stops the running calls of one subscription that must not go on.
//
// The causes are a timeout, a cancellation, a lost lease and the worker's shutdown. The keeper's thread notices the
// first three, and names the call by its lease and its index in that pop.
//
// If a handler still runs a grace period after its timeout, its call is *abandoned*: the job fails without waiting for
// the handler. The slot stays taken until the handler returns.
import { QueenError } from '../../base/errors.js';
import { MAX_TIMER_MS, now } from '../../base/time.js';
import { INTERRUPT_MS, type Attempt } from '../../jobs/attempt.js';
import type { Interruption } from '../../jobs/job.js';
import type { WorkerState } from '../common/state.js';
import type { Call } from './call.js';
import type { Runner } from './runner.js';
import type { Slots } from './slots.js';

/** The parts of the whole worker that interruptions need. */
interface Surroundings {
  readonly state: WorkerState;
  readonly runner: Runner;
  readonly graceMs: number;
  /** Says whether stuck handlers have all the slots that the subscriptions share. */
  readonly turns: { readonly isStuck: boolean };
}

export class Interruptions {
  readonly #worker: Surroundings;
  readonly #slots: Slots;
  readonly #onAbandoned: (call: Call) => void;

  /** `onAbandoned` must end the jobs of a call whose handler still runs. */
  constructor(worker: Surroundings, slots: Slots, onAbandoned: (call: Call) => void) {
    this.#worker = worker;
    this.#slots = slots;
    this.#onAbandoned = onAbandoned;
  }

  /**
   * Interrupts a call. A workflow first gets the grace period to finish its running steps, unless it has timed out or
   * is `interruptible`.
   */
  interrupt(leaseId: string, index: number, interruption: Interruption): void {
    const call = this.#slots.find(leaseId, index);
    if (!call) return;
    const { job, policy } = call;
    const { runner, graceMs } = this.#worker;
    // The keeper names a batch's call by its first job, and the first half of a split batch begins with the same job. A
    // timeout that comes too early is therefore that of the previous call.
    const isPremature = interruption === 'timeout' && now() < call.startedAt + policy.timeoutMs;
    if (policy.batch && isPremature) return;
    this.#log(call, interruption);
    // `finishesSteps` is true for a workflow that is not `interruptible`.
    if (!job.finishesSteps || interruption === 'timeout') return runner.interrupt(job, interruption);
    runner.askToStop(job, interruption);
    call.grace ??= setTimeout(() => this.#endGrace(job, interruption), Math.min(graceMs, MAX_TIMER_MS));
  }

  /**
   * Interrupts the calls of batches that have a job of a lost lease. A batch can have jobs of several leases, and the
   * keeper watches only its first job. If that job has the lost lease, the keeper calls `interrupt` itself.
   */
  onLostLease(leaseId: string): void {
    for (const { batch, delivery } of this.#slots.running) {
      const isAffected = delivery.leaseId !== leaseId && batch?.deliveries.some((each) => each.leaseId === leaseId);
      if (isAffected) this.interrupt(delivery.leaseId, delivery.index, 'lease_lost');
    }
  }

  /** Ends a call whose handler does not return, and fails the worker if no slot is left for other jobs. */
  abandon(leaseId: string, index: number): void {
    const call = this.#slots.find(leaseId, index);
    if (!call) return;
    const { state, turns } = this.#worker;
    this.#onAbandoned(call);
    // The handler gets a last few seconds to return. If it does, its call leaves the slots, and the mark has no effect.
    setTimeout(() => {
      call.isStuck = true;
      if (this.#slots.areStuck || turns.isStuck) {
        state.fail(new QueenError(`every slot of queue ${call.job.queue} is held by a handler that has timed out`));
      }
      state.notify();
    }, INTERRUPT_MS).unref();
  }

  /** Begins the grace period of the worker's shutdown. */
  askAllToStop(): void {
    for (const { job } of this.#slots.running) this.#worker.runner.askToStop(job, 'shutdown');
  }

  /** Ends the grace period of the worker's shutdown. */
  interruptAll(): void {
    for (const { job } of this.#slots.running) this.#endGrace(job, 'shutdown');
  }

  #endGrace(job: Attempt, reason: Interruption): void {
    const { state, runner } = this.#worker;
    if (!job.interruption) state.log.warn(`${job.toString()} is interrupted, because the grace period has ended`);
    runner.interrupt(job, reason);
  }

  #log({ job, policy }: Call, interruption: Interruption): void {
    const { state, runner, graceMs } = this.#worker;
    if (interruption === 'cancelled') state.log.info(`${job.toString()} has been cancelled`);
    if (interruption === 'lease_lost') state.log.warn(`${job.toString()} has lost its lease`);
    if (interruption === 'timeout') {
      const kept = `; it keeps its slot until its handler returns, and its lease for at most ${graceMs / 1000} s`;
      // `overrun` is the error of a step that has ignored its own timeout, which times the whole job out.
      const cause = job.overrun ? `must end: ${job.overrun}` : `timed out after ${policy.timeoutMs / 1000} s`;
      state.log.warn(`${job.toString()} ${cause}${runner.kills ? '' : kept}`); // a child process is killed instead
    }
  }
}
