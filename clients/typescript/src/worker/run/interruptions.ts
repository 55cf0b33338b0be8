// Stops the running calls of one subscription that must not go on.
//
// The causes are a timeout, a cancellation, a lost lease and the worker's shutdown. The keeper's thread notices the
// first three, and names the call by its lease and its index in that pop. A handler that ignores its timeout is
// *abandoned* after the grace period: its job is acknowledged, and its slot stays taken until it returns.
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
    // The timeout may be that of an earlier call of the same batch, which began with the same job.
    const isPremature = interruption === 'timeout' && now() < call.startedAt + policy.timeoutMs;
    if (policy.batch && isPremature) return;
    this.#log(call, interruption);
    if (!job.finishesSteps || interruption === 'timeout') return runner.interrupt(job, interruption);
    runner.askToStop(job, interruption);
    call.grace ??= setTimeout(() => this.#endGrace(job, interruption), Math.min(graceMs, MAX_TIMER_MS));
  }

  /** Interrupts the batches with a job of a lost lease. The keeper itself names those whose first job has the lease. */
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
      const cause = job.overrun ? `must end: ${job.overrun}` : `timed out after ${policy.timeoutMs / 1000} s`;
      state.log.warn(`${job.toString()} ${cause}${runner.kills ? '' : kept}`);
    }
  }
}
