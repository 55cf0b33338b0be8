// Connects the parts that hold the jobs of one subscription, from their pop to their ack.
//
// A *subscription* is a queue with a consumer group and its handlers. Its pool passes each job from one part to the
// next. `Scheduler` decides when the job starts, `admit` whether it runs at all, and `Endings` how it ends. A runner
// calls the handler, and `Interruptions` stops it if need be.
import { now } from '../../base/time.js';
import { Attempt } from '../../jobs/attempt.js';
import type { Handler, Subscription } from '../../jobs/job.js';
import { RELEASED, type Outcome } from '../../jobs/outcome.js';
import type { Batches } from '../batches/batches.js';
import { Plan } from '../batches/plan.js';
import type { Admission, Delivery, Sequence } from '../common/delivery.js';
import type { Queue } from '../common/queue.js';
import type { Refill } from '../keeper/client.js';
import type { Call } from '../run/call.js';
import { Endings } from '../run/endings.js';
import { Interruptions } from '../run/interruptions.js';
import { Slots } from '../run/slots.js';
import { admit } from './admission.js';
import type { HooklessTasks } from './hookless-tasks.js';
import { Scheduler, type Starter } from './scheduler.js';
import type { Shared } from './shared.js';

export class Pool implements Starter {
  readonly subscription: Subscription;
  readonly slots: Slots;
  readonly scheduler: Scheduler;
  readonly batches: Batches;
  readonly interruptions: Interruptions;
  readonly endings: Endings;
  /**
   * Set by the fetcher. If the ack of this call should also pop the next job for its slot, this returns the function
   * that prepares that pop.
   */
  refillAfter?: (call: Call, outcome: Outcome) => (() => Refill) | undefined;
  readonly #shared: Shared;

  constructor(
    shared: Shared,
    readonly queue: Queue,
    readonly hookless: HooklessTasks,
  ) {
    this.#shared = shared;
    this.subscription = queue.subscription;
    this.slots = new Slots(queue);
    this.scheduler = new Scheduler(shared, queue, this.slots, this);
    this.batches = this.scheduler.batches;
    this.interruptions = new Interruptions(shared, this.slots, (call) => this.#endAbandoned(call));
    // A throttled job can hold its partition or the whole queue. The jobs that wait there are then released.
    const onHold = (partition?: string) => this.scheduler.releaseThrottled(partition);
    this.endings = new Endings(shared.keeper, queue, this.batches, shared.state.log, onHold);
  }

  /** Whether no job is waiting or running, apart from those whose handlers are stuck. */
  get idle(): boolean {
    const expectsJobs = this.slots.refilling > 0 && !this.#shared.state.stopped;
    return !(this.scheduler.hasJobsToStart || expectsJobs || this.slots.areWorking);
  }

  /** Starts the first job of a sequence, which has the jobs of one ordered partition, or a single job. */
  start(sequence: Sequence, startedAt: number): void {
    const { state, keeper } = this.#shared;
    const delivery = sequence[0]!;
    const { job, handler, outcome } = this.#admit(delivery);
    // A job of a batch handler comes this way only on its last delivery, as a batch of one.
    if (handler?.policy.batch) {
      const tails = sequence.length > 1 ? [sequence.slice(1)] : [];
      return this.startBatch(new Plan(keeper, handler, [delivery], tails), startedAt);
    }
    // `take` fails if the keeper's thread has withdrawn the job, as after a long wait, a cancellation or a lost lease.
    if (state.stopped || !keeper.take(delivery, handler?.policy)) {
      keeper.release(sequence);
      return this.scheduler.noteWithdrawal();
    }
    sequence.shift();
    if (!handler) return this.endings.refuse(delivery, job, outcome, sequence);
    this.#run({ delivery, rest: sequence, job, policy: handler.policy, startedAt, isStuck: false }, handler);
  }

  /** Starts the next call of a batch. Its `Plan` has several once a failed call has been split. */
  startBatch(plan: Plan, startedAt: number): void {
    if (this.#shared.state.stopped) return plan.release();
    const batch = plan.nextCall(this.#admit.bind(this), this.endings.refuse.bind(this.endings));
    const { deliveries, jobs, handler } = batch;
    // There is no call if none of its jobs can run, or if the gate postpones them because calls keep failing.
    if (!handler || !this.batches.gate.enter(batch)) return this.scheduler.continueBatch(plan);
    const { policy } = handler;
    this.#shared.keeper.startCall(deliveries, policy);
    const job = Attempt.ofBatch(jobs);
    this.#run({ delivery: deliveries[0]!, rest: [], job, policy, startedAt, batch, isStuck: false }, handler);
  }

  /** Releases the running jobs without waiting for their handlers, at the end of a shutdown. */
  releaseRunning(): void {
    for (const call of this.slots.running) this.#end(call, RELEASED);
  }

  #admit(delivery: Delivery): Admission {
    const { message, times, index } = delivery;
    const { settings } = this.queue;
    // `times` has two numbers for each job. The first is its start time, which is set if it was in a failed call.
    const known = { hasStarted: times[2 * index]! > 0, hookless: this.hookless.names };
    return admit(this.subscription, message, settings, this.#shared.keeper.linkOf(delivery), known);
  }

  #run(call: Call, handler: Handler): void {
    this.slots.running.add(call);
    this.#shared.turns.noteStart(this.scheduler);
    this.#shared.jobLog?.started(call.job);
    this.#shared.runner.run(this.subscription, call.job, handler, (outcome) => this.#end(call, outcome));
  }

  /** Ends a call whose handler has returned, and passes its slot on. */
  #end(call: Call, own: Outcome): void {
    if (!this.slots.running.delete(call)) return; // `releaseRunning` has ended the call already
    clearTimeout(call.grace);
    const { batch } = call;
    const outcome = this.endings.decide(call, own);
    const durationMs = now() - call.startedAt;
    this.#shared.jobLog?.ended(call.job, outcome, durationMs);
    if (batch) {
      this.endings.endBatch(call, batch, outcome);
      this.scheduler.continueBatch(batch.plan, call.held);
    } else if (!call.policy.batch) {
      // The condition skips an abandoned call of a batch, which has lost its `batch` because its jobs have ended.
      this.#endJob(call, outcome, durationMs);
    }
    this.scheduler.offerSlots();
    this.#shared.state.notify();
  }

  #endJob(call: Call, outcome: Outcome, durationMs: number): void {
    const isInTime = this.endings.endJob(call, outcome, durationMs, this.refillAfter?.(call, outcome));
    // `rest` has the later jobs of the ordered partition. Unless this job has completed, the keeper releases them.
    const hasCompleted = isInTime && outcome.status === 'completed';
    if (hasCompleted && call.rest.length > 0) this.scheduler.continueSequence(call, call.startedAt + durationMs);
    this.scheduler.prefetch.record(durationMs);
  }

  /** Ends the jobs of an *abandoned* call, whose handler has ignored its timeout. The call keeps its slot. */
  #endAbandoned(call: Call): void {
    const { batch } = call;
    this.endings.endAbandoned(call);
    if (batch) this.scheduler.continueBatch(batch.plan, call.held);
    this.scheduler.fill();
  }
}
