// The lease of one pop, and the types that the senders in `report` share with it.
//
// This runs in the *keeper*, the worker's thread for leases and acks. The *host*, which is the application's thread,
// starts and ends the jobs. A lease follows that through each job's *cell* in shared memory (see protocol.ts). It
// renews itself, measures timeouts, releases jobs that wait too long, and passes each outcome to the ack queue.
//
// A positive cell means that the job is running, and is the id of its handler's *policy*, which has the timeout. The
// shared array `times` has a job's start time at `2 * index`, or 0 before its start, and its duration after that.
import { describe } from '../../base/errors.js';
import { now } from '../../base/time.js';
import type { PoppedMessage } from '../../jobs/attempt.js';
import type { Interruption, Policy } from '../../jobs/job.js';
import { COMPLETED, RELEASED, stillRunning, type Outcome } from '../../jobs/outcome.js';
import { objectWith } from '../../protocol/http/shapes.js';
import type { Transport } from '../../protocol/http/transport.js';
import type { Channel } from '../common/channel.js';
import { MAX_WAIT_MS } from '../common/limits.js';
import type { WorkerState } from '../common/state.js';
import {
  DONE,
  HELD,
  REVOKED,
  WAITING,
  WITHDRAWN,
  type ClientApi,
  type PopBody,
  type PopRequest,
  type PopResult,
  type Summary,
} from './protocol.js';

/** The pause after the broker has rejected a renewal. A guess. */
const RETRY_MS = 1000;

/** A pop with its request and its times. */
export interface Pop extends PopResult {
  readonly request: PopRequest;
  readonly sentAt: number;
  /** When the response began to arrive, which is taken as the start of the lease. */
  readonly grantedAt: number;
}

/** A message, as the broker names it in a list of cancelled jobs. */
export interface Position {
  readonly partitionId: string;
  readonly offset: number;
}

/** A job that the worker holds, named by its lease and its index in the pop. */
export interface Held {
  readonly lease: Lease;
  readonly index: number;
}

export function keyOf({ lease, index }: Held): string {
  return `${lease.id} ${index}`;
}

/** The outcome of a job on its way to the broker. */
export interface Ack {
  readonly lease: Lease;
  readonly index: number;
  readonly outcome: Outcome;
  /** Set if the ack's request should also pop a job for the freed slot. `resolve` must be called in any case. */
  readonly next?: { readonly request: PopRequest; resolve(popped?: PopBody): void };
}

/** What a lease needs from the ack queue of its subscription, which is a queue with a consumer group. */
export interface AckQueue {
  /** Whether a request is in flight, or about to be sent. */
  readonly isSending: boolean;
  /** Announces the jobs of a pop. Each of them must be added once. */
  expect(jobs: number): void;
  add(ack: Ack): void;
}

/** What leases and the senders in `report` need from the keeper. */
export interface Context {
  readonly host: Channel<ClientApi>;
  readonly state: WorkerState;
  readonly transport: Transport;
  /** The policies of handlers, by the id in a running job's cell. */
  readonly policies: ReadonlyMap<number, Policy>;
  /**
   * How long a job keeps its lease after its timeout: the grace period. The job is then *abandoned*, which means that
   * it fails although its handler still runs. With child processes, which are killed instead, this is infinite.
   */
  readonly holdMs: number;
  /** Whether acks may wait for the option `gatherMs`, to share a request. It is false once the worker stops. */
  readonly gathers: boolean;
  /** Whether a write of a step is overdue or being resent, as in an outage of the broker. */
  readonly hasOverdueSteps: boolean;
  readonly consumerId: string;
  readonly consumerLabels?: string;
  /**
   * Whether pops of this queue must wait until the worker's steps are saved. If a lease has expired during an outage, a
   * pop could receive the same job again, and the broker would then reject the save.
   */
  hasStepsToSave(queue: string): boolean;
  /** Reports a job whose handler has not returned within `holdMs` of its timeout. */
  abandoned(lease: Lease, index: number): void;
}

/** A job that the keeper has seen running. */
interface Run {
  /** The start time in shared memory. It distinguishes the calls of a batch, which can have the same first job. */
  readonly startedAt: number;
  /** When the job times out. */
  deadline: number;
  /** The error of a step that has not stopped after its timeout. */
  overrun?: string;
  /** The interruptions that the host has been sent, so that it gets each only once. */
  readonly reported: Set<Interruption>;
}

/** The jobs of one pop. Their lease is renewed after each third of its length until all are acknowledged. */
export class Lease {
  readonly id: string;
  readonly queue: string;
  readonly group?: string;
  readonly lengthMs: number;
  readonly cells: Int32Array;
  readonly times: Float64Array;
  readonly receivedAt = now();
  /**
   * The earliest time at which the lease can expire, which counts from the pop's request. `#expiresAt` counts from the
   * response instead. It is therefore too late if the process was suspended while that response waited.
   */
  readonly certainUntil: number;
  /**
   * The indexes of the jobs that must be released whatever their outcome, because the emitted messages of an earlier
   * job in their ordered partition may not have been stored.
   */
  readonly stopped = new Set<number>();
  /**
   * The jobs whose output values could not be stored, by index, each with the failure that it gets. Such a job must
   * neither save a step nor complete.
   */
  readonly lostValues = new Map<number, Outcome>();
  /** How often the broker has rejected the transaction of a single job because the lease no longer held that job. */
  rejections = 0;
  /** How many jobs have no outcome yet, or an ack that is still on its way. At 0, the keeper drops the lease. */
  unacknowledged: number;

  readonly #context: Context;
  readonly #acks: AckQueue;
  readonly #request: PopRequest;
  readonly #summary: Summary;
  /** The text of the pop or, after the first use of `messages`, its messages. */
  #body: string | readonly PoppedMessage[];
  /** The indexes of the jobs that have no outcome yet, in ascending order. */
  readonly #open: Set<number>;
  readonly #runs = new Map<number, Run>();
  /** The indexes of the jobs that the broker has reported as cancelled. */
  readonly #cancelled = new Set<number>();
  /** When the lease expires. This is an estimate, because the database's clock decides. */
  #expiresAt: number;
  #renewAt: number;
  /** When the jobs that have not started are released for other workers. */
  #staleAt = now() + MAX_WAIT_MS;
  /** When the keeper found that the lease had ended. */
  #lostAt = Infinity;

  constructor(context: Context, acks: AckQueue, pop: Pop, summary: Summary) {
    const { request, text, cells, times, sentAt, grantedAt } = pop;
    this.id = summary.leaseId;
    this.queue = request.queue;
    this.group = request.group;
    this.lengthMs = request.leaseSeconds * 1000;
    this.certainUntil = sentAt + this.lengthMs;
    this.cells = cells;
    this.times = times;
    this.unacknowledged = summary.offsets.length;
    this.#context = context;
    this.#acks = acks;
    this.#request = request;
    this.#summary = summary;
    this.#body = text;
    this.#open = new Set(summary.offsets.keys());
    this.#expiresAt = grantedAt + this.lengthMs;
    this.#renewAt = grantedAt + this.lengthMs / 3;
    acks.expect(this.#open.size);
  }

  /** The pop's messages without their payloads. They are parsed on first use, which short jobs never need. */
  get messages(): readonly PoppedMessage[] {
    if (typeof this.#body === 'string') {
      this.#body = (JSON.parse(this.#body) as PopBody).messages;
      for (const message of this.#body) message.data = undefined; // only the host needs the payloads
    }
    return this.#body;
  }

  /** Whether an unfinished job could still be cancelled. Only a tracked job, which has a `jobId`, can be. */
  get cancellable(): boolean {
    return [...this.#open].some((index) => this.messages[index]!.jobId !== undefined && !this.#cancelled.has(index));
  }

  /** The ids of the partitions with a job that has yet to start, or that belongs to a batch. */
  get waitingPartitions(): Set<string> {
    const waiting = [...this.#open].filter((index) => this.cells[index] === WAITING || this.cells[index] === HELD);
    return new Set(waiting.map((index) => this.messages[index]!.partitionId));
  }

  /** Whether a handler is running and has not reached its timeout. */
  get working(): boolean {
    return [...this.#open].some(
      (index) => this.cells[index]! > 0 && now() < (this.#runs.get(index)?.deadline ?? Infinity),
    );
  }

  /**
   * Whether a workflow is running and may still save a step, while the lease's renewal is overdue or has failed. The
   * worker then makes no pop in this queue (see `Context.hasStepsToSave`).
   */
  get endangersSteps(): boolean {
    const { holdMs, policies } = this.#context;
    // A renewal is due after a third of the lease, so it is overdue after half. Once the lease is lost, running steps
    // have only the grace period to finish.
    const isAtRisk = now() > this.#expiresAt - this.lengthMs / 2 && now() < this.#lostAt + holdMs;
    return isAtRisk && this.running.some((index) => policies.get(this.cells[index]!)?.isWorkflow);
  }

  /** Makes a running job time out now, because a step has ignored its own timeout. `overrun` is the error text. */
  timeOut(index: number, overrun: string): void {
    const run = this.#runs.get(index);
    if (run && now() < run.deadline) Object.assign(run, { deadline: now(), overrun });
  }

  /** Acknowledges the jobs that the host has marked as done. */
  collect(): void {
    for (const index of this.#open)
      if (this.cells[index] === DONE && !this.#follows(index)) this.finish(index, COMPLETED);
  }

  /** The indexes of the jobs whose handlers are running. The host writes a start time just after the cell. */
  get running(): number[] {
    return [...this.#open].filter((index) => this.cells[index]! > 0 && this.times[2 * index]);
  }

  /**
   * Queues a job's ack, after those of the `DONE` jobs before it in its ordered partition. Only the first outcome of a
   * job counts.
   */
  finish(index: number, outcome: Outcome, next?: Ack['next']): void {
    let first = index;
    while (this.#follows(first) && this.cells[first - 1] === DONE) first--;
    while (first < index) this.finish(first++, COMPLETED);
    if (outcome.status === 'failed')
      outcome = { ...outcome, retryLimit: outcome.retryLimit ?? this.#request.retryLimit };
    if (this.#open.delete(index)) this.#acks.add({ lease: this, index, outcome, next });
    else next?.resolve();
  }

  get isOrdered(): boolean {
    return this.#request.ordered;
  }

  /** Returns the worker's `gatherMs` if this job's ack may wait that long for others after a success, or else 0. */
  gatherMsOf(index: number): number {
    return this.#summary.gathers?.[index] && this.#context.gathers ? this.#request.gatherMs : 0;
  }

  /** Adds the later jobs of this job's ordered partition to `stopped`. */
  stopAfter(index: number): void {
    while (this.#continues(++index)) this.stopped.add(index);
  }

  /** Returns the name of a job's task. It comes from the ack's members, because the keeper keeps no payloads. */
  taskOf(index: number): string | undefined {
    return (JSON.parse(`{${this.ackMembers(index)}}`) as { taskName?: string }).taskName;
  }

  /** Returns the timeout of a running job, in whole milliseconds. */
  timeoutOf(index: number): number | undefined {
    const policy = this.#context.policies.get(this.cells[index]!);
    return policy && Math.ceil(policy.timeoutMs);
  }

  /** Returns the JSON members that name a job and this lease, so that the broker can check who holds the job. */
  fenceOf(index: number): string {
    const { partitionId, offset } = this.messages[index]!;
    return `"partitionId":"${partitionId}","offset":${offset},"leaseId":"${this.id}"`;
  }

  /** Returns the JSON members of an ack that name a job and this lease, and report the job's run. */
  ackMembers(index: number): string {
    const { labels, labelIndexes, offsets, queuedAt } = this.#summary;
    const job = `${labels[labelIndexes[index]!]},"offset":${offsets[index]}`;
    const startedAt = this.times[2 * index];
    // With `started: false`, the broker does not count the job against the queue's rate limit.
    if (!startedAt) return `${job},"started":false`;
    // `waitMs` is the job's time in the queue. Only a first start has one, and `queuedAt` is otherwise 0.
    const wait =
      this.#request.reportsTasks && queuedAt[index] ? `,"waitMs":${Math.max(startedAt - queuedAt[index], 0)}` : '';
    return `${job},"durationMs":${Math.round(this.times[2 * index + 1]!)}${wait}`;
  }

  /**
   * Returns the outcome with which the worker releases a job. One that has started is marked as interrupted. Its next
   * worker then knows that it started in time, and does not let it expire.
   */
  releaseOf(index: number): Outcome {
    return this.times[2 * index] ? { ...RELEASED, interrupted: true } : RELEASED;
  }

  /** Records a job's cancellation. A waiting job no longer starts, and the next tick interrupts a running one. */
  cancel({ partitionId, offset }: Position): void {
    const index = this.messages.findIndex((each) => each.offset === offset && each.partitionId === partitionId);
    if (index < 0) return;
    this.#cancelled.add(index);
    this.#revoke(index);
  }

  /** Keeps the jobs of a partition from starting, after a purge, a seek or a pause. */
  stopPartition(partitionId: string): void {
    for (const index of this.#open) if (this.messages[index]!.partitionId === partitionId) this.#revoke(index);
  }

  /**
   * Renews the lease if that is due, acknowledges completed jobs, watches running ones, and releases those that must no
   * longer wait. The keeper calls this many times a second.
   */
  tick(time: number): void {
    if (time >= this.#renewAt) void this.#renew();
    this.collect();
    const expired = time >= this.#expiresAt;
    // Release no job for its long wait while acks are being sent. In an outage, the release would not get through
    // either, and the job would run neither here nor in another worker.
    const canRelease = !this.#acks.isSending;
    for (const index of this.#open) {
      const cell = this.cells[index]!;
      if (cell > 0) {
        this.#watch(index, cell, time);
      } else if (cell === HELD || cell === REVOKED) {
        // The job belongs to a batch, so only the host may end it. `REVOKED` keeps it out of the batch's next call.
        if (expired || this.#cancelled.has(index)) Atomics.compareExchange(this.cells, index, HELD, REVOKED);
      } else if (this.#continues(index)) {
        // The job waits behind another of its ordered partition. It is released only with or after that one.
        if (expired) this.#withdraw(index);
      } else {
        // A last delivery is not released for waiting, because it may have to wait until it can run alone.
        const stale = canRelease && time >= this.#staleAt && !this.messages[index]!.lastDelivery;
        const unwanted = expired || cell === WITHDRAWN || stale;
        if (unwanted && this.#withdraw(index)) this.#endSequence(index, RELEASED);
      }
    }
  }

  /** Keeps a job from starting, also in a batch. */
  #revoke(index: number): void {
    this.#withdraw(index);
    Atomics.compareExchange(this.cells, index, HELD, REVOKED);
  }

  /** Takes a waiting job from the host. Returns whether the job is now withdrawn, and will therefore never start. */
  #withdraw(index: number): boolean {
    const before = Atomics.compareExchange(this.cells, index, WAITING, WITHDRAWN);
    return before === WAITING || before === WITHDRAWN;
  }

  /** Whether a job is in the same ordered partition as the job before it. */
  #continues(index: number): boolean {
    return this.#summary.continues[index] === 1;
  }

  /**
   * Whether the job's ack must wait, because the job before it in its ordered partition has no outcome yet. That
   * outcome may still be on its way from the host, with emitted messages that must be stored first.
   */
  #follows(index: number): boolean {
    return this.#continues(index) && this.#open.has(index - 1);
  }

  /** Acknowledges a job, and releases the waiting jobs behind it in its ordered partition. */
  #endSequence(index: number, outcome: Outcome): void {
    this.finish(index, outcome);
    while (this.#continues(++index)) if (this.#withdraw(index)) this.finish(index, RELEASED);
  }

  /**
   * Notifies the host when a running job is cancelled, loses its lease or times out. If the handler is still running
   * `holdMs` after its timeout, the job is abandoned.
   */
  #watch(index: number, policyId: number, time: number): void {
    const policy = this.#context.policies.get(policyId);
    if (!policy) return; // the host's `define` has not arrived yet
    const startedAt = this.times[2 * index]!;
    // The timeout counts from the first tick that sees this run.
    if (this.#runs.get(index)?.startedAt !== startedAt) {
      this.#runs.set(index, { startedAt, deadline: time + policy.timeoutMs, reported: new Set() });
      // While no job of this pop has ended, a start cannot be in a slot that one of them has freed. The host is thus
      // still filling free slots, and the other jobs may wait longer.
      if (this.#open.size === this.#summary.offsets.length) this.#staleAt = time + MAX_WAIT_MS;
    }
    const { deadline, overrun, reported } = this.#runs.get(index)!;
    const report = (interruption: Interruption) => {
      if (!reported.has(interruption)) this.#context.host.notify('interrupt', this.id, index, interruption);
      reported.add(interruption);
    };
    // The cancellation of one job must not interrupt the others of its batch.
    if (this.#cancelled.has(index) && !policy.batch) report('cancelled');
    if (this.#lostAt < Infinity) report('lease_lost');
    if (time >= deadline) report('timeout');
    // No job is abandoned while saves are overdue, because its handler may only be waiting for the broker.
    if (time < deadline + this.#context.holdMs || this.#context.hasOverdueSteps) return;
    // The exchange fails if the handler has just returned. A batch's job goes back to the host, which splits the batch.
    if (Atomics.compareExchange(this.cells, index, policyId, policy.batch ? HELD : WITHDRAWN) !== policyId) return;
    this.times[2 * index + 1] = Math.max(Date.now() - this.times[2 * index]!, 0);
    if (!policy.batch) this.#endSequence(index, stillRunning(policy, this.messages[index]!.failures ?? 0, overrun));
    this.#context.abandoned(this, index);
  }

  /** Extends the lease, and learns of cancelled jobs. If the lease has ended, it is not renewed again. */
  async #renew(): Promise<void> {
    const { transport, state } = this.#context;
    const sentAt = now();
    let renewAt;
    this.#renewAt = Infinity;
    try {
      type Response = { success: boolean; cancelled?: Position[] };
      const { success, cancelled = [] } = await transport.request<Response>(`lease/${this.id}/extend`, {
        body: JSON.stringify({ seconds: this.lengthMs / 1000 }),
        expect: objectWith('success'),
        deadline: this.#expiresAt,
        urgent: true,
        signal: state.closed.signal,
      });
      this.#expiresAt = success ? sentAt + this.lengthMs : -Infinity; // without success, the lease has ended
      renewAt = sentAt + this.lengthMs / 3;
      for (const position of cancelled) this.cancel(position);
    } catch (error) {
      if (state.closed.signal.aborted) return;
      state.log.warn(`cannot renew lease ${this.id}: ${describe(error)}`);
      renewAt = now() + RETRY_MS;
    }
    if (now() < this.#expiresAt) return void (this.#renewAt = renewAt);
    this.#lostAt = now();
    // `#watch` sees only the first job of a batch's call, which may have another lease. The host finds such calls.
    if (this.#request.hasBatches) this.#context.host.notify('lost', this.id);
  }
}
