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

export interface Pop extends PopResult {
  readonly request: PopRequest;
  readonly sentAt: number;
  readonly grantedAt: number;
}

export interface Position {
  readonly partitionId: string;
  readonly offset: number;
}

/** A job, by its place in its pop. */
export interface Held {
  readonly lease: Lease;
  readonly index: number;
}

export function keyOf({ lease, index }: Held): string {
  return `${lease.id} ${index}`;
}

export interface Ack {
  readonly lease: Lease;
  readonly index: number;
  readonly outcome: Outcome;
  /** Asks for a job in place of this one. */
  readonly next?: { readonly request: PopRequest; resolve(popped?: PopBody): void };
}

/** What a lease needs from the acks of its subscription. */
export interface AckQueue {
  /** Whether a request is in flight, or about to be sent. */
  readonly isSending: boolean;
  /** Announces the jobs of a pop. Each of them must be added once. */
  expect(jobs: number): void;
  add(ack: Ack): void;
}

/** What leases and acks need from the keeper. */
export interface Context {
  readonly host: Channel<ClientApi>;
  readonly state: WorkerState;
  readonly transport: Transport;
  readonly policies: ReadonlyMap<number, Policy>;
  readonly holdMs: number;
  /** Whether acks may wait for `gatherMs`. */
  readonly gathers: boolean;
  /** Whether saves of steps are waiting for the broker to return. */
  readonly hasOverdueSteps: boolean;
  readonly consumerId: string;
  readonly consumerLabels?: string;
  /** Whether a pop might take a job from this worker, whose save the broker then rejects. */
  hasStepsToSave(queue: string): boolean;
  abandoned(lease: Lease, index: number): void;
}

/** A job that the keeper has seen running. */
interface Run {
  /** Tells the calls of a batch apart, which can have the same first job. */
  readonly startedAt: number;
  deadline: number;
  /** The error of a step that has not stopped after its timeout. */
  overrun?: string;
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
   * The earliest time at which the lease can expire. The estimate `#expiresAt` counts from the pop's response, so it is
   * wrong if that response has waited for a paused worker.
   */
  readonly certainUntil: number;
  /** The indexes of the jobs that must not complete. */
  readonly stopped = new Set<number>();
  /** The failures of the jobs whose values are lost, by index. Those must neither save a step nor complete. */
  readonly lostValues = new Map<number, Outcome>();
  /** How many of its jobs the broker has rejected as no longer held, in transactions. */
  rejections = 0;
  unacknowledged: number;

  readonly #context: Context;
  readonly #acks: AckQueue;
  readonly #request: PopRequest;
  readonly #summary: Summary;
  /** The text of the pop until `messages` is used. */
  #body: string | readonly PoppedMessage[];
  /** The indexes of the jobs that have no outcome yet, in ascending order. */
  readonly #open: Set<number>;
  readonly #runs = new Map<number, Run>();
  readonly #cancelled = new Set<number>();
  /** An estimate. The database's clock decides. */
  #expiresAt: number;
  #renewAt: number;
  #staleAt = now() + MAX_WAIT_MS;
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

  /** Jobs that end soon never need these. */
  get messages(): readonly PoppedMessage[] {
    if (typeof this.#body === 'string') {
      this.#body = (JSON.parse(this.#body) as PopBody).messages;
      for (const message of this.#body) message.data = undefined; // only the host needs the payloads
    }
    return this.#body;
  }

  /** Whether somebody could cancel one of the jobs. */
  get cancellable(): boolean {
    return [...this.#open].some((index) => this.messages[index]!.jobId !== undefined && !this.#cancelled.has(index));
  }

  /** Whether a handler is running and has not reached its timeout. */
  get working(): boolean {
    return [...this.#open].some(
      (index) => this.cells[index]! > 0 && now() < (this.#runs.get(index)?.deadline ?? Infinity),
    );
  }

  /** Whether a renewal is overdue or has failed, while the steps of a workflow may still finish. */
  get endangersSteps(): boolean {
    const { holdMs, policies } = this.#context;
    const isAtRisk = now() > this.#expiresAt - this.lengthMs / 2 && now() < this.#lostAt + holdMs;
    return isAtRisk && this.running.some((index) => policies.get(this.cells[index]!)?.isWorkflow);
  }

  /** Brings the timeout of a running job forward. */
  timeOut(index: number, overrun: string): void {
    const run = this.#runs.get(index);
    if (run && now() < run.deadline) Object.assign(run, { deadline: now(), overrun });
  }

  /** Acknowledges the jobs that the host has marked as done. */
  collect(): void {
    for (const index of this.#open)
      if (this.cells[index] === DONE && !this.#follows(index)) this.finish(index, COMPLETED);
  }

  /** The indexes of the jobs whose handlers are running. */
  get running(): number[] {
    return [...this.#open].filter((index) => this.cells[index]! > 0 && this.times[2 * index]);
  }

  /** The first outcome of a job counts. */
  finish(index: number, outcome: Outcome, next?: Ack['next']): void {
    let first = index;
    while (this.#follows(first) && this.cells[first - 1] === DONE) first--;
    while (first < index) this.finish(first++, COMPLETED);
    if (this.#open.delete(index)) this.#acks.add({ lease: this, index, outcome, next });
    else next?.resolve();
  }

  get isOrdered(): boolean {
    return this.#request.ordered;
  }

  /** The worker's `gatherMs` if the ack of this job may wait that long after a success, or else 0. */
  gatherMsOf(index: number): number {
    return this.#summary.gathers?.[index] && this.#context.gathers ? this.#request.gatherMs : 0;
  }

  /** Marks the successors of a job whose emitted messages may not have been stored. */
  stopAfter(index: number): void {
    while (this.#continues(++index)) this.stopped.add(index);
  }

  taskOf(index: number): string | undefined {
    return (JSON.parse(`{${this.ackMembers(index)}}`) as { taskName?: string }).taskName;
  }

  /** The timeout of a running job, in whole milliseconds. */
  timeoutOf(index: number): number | undefined {
    const policy = this.#context.policies.get(this.cells[index]!);
    return policy && Math.ceil(policy.timeoutMs);
  }

  /** The members of a request that name the job and this lease. */
  fenceOf(index: number): string {
    const { partitionId, offset } = this.messages[index]!;
    return `"partitionId":"${partitionId}","offset":${offset},"leaseId":"${this.id}"`;
  }

  /** The members of an ack that name the job and this lease, and describe its run. */
  ackMembers(index: number): string {
    const { labels, labelIndexes, offsets, queuedAt } = this.#summary;
    const job = `${labels[labelIndexes[index]!]},"offset":${offsets[index]}`;
    const startedAt = this.times[2 * index];
    const { reportsTasks, reportsDurations, refunds } = this.#request;
    if (!startedAt) return refunds ? `${job},"started":false` : job;
    if (!reportsDurations) return job;
    const wait = reportsTasks && queuedAt[index] ? `,"waitMs":${Math.max(startedAt - queuedAt[index], 0)}` : '';
    return `${job},"durationMs":${Math.round(this.times[2 * index + 1]!)}${wait}`;
  }

  /** The ack with which the worker itself gives a job up. If that has started, it must not expire afterwards. */
  releaseOf(index: number): Outcome {
    return this.times[2 * index] && this.#request.reportsInterruptions ? { ...RELEASED, interrupted: true } : RELEASED;
  }

  cancel({ partitionId, offset }: Position): void {
    const index = this.messages.findIndex((each) => each.offset === offset && each.partitionId === partitionId);
    if (index < 0) return;
    this.#cancelled.add(index);
    this.#revoke(index);
  }

  /** An ordered partition has one lease at a time, so a newer one shows that a seek has ended this one. */
  yieldTo(newer: Lease): void {
    if (newer.#acks !== this.#acks || this.#open.size === 0) return;
    for (const [partitionId, first] of this.#summary.firsts) {
      if (!newer.#summary.firsts.has(partitionId)) continue;
      for (let index = first; index === first || this.#continues(index); index++) this.#revoke(index);
    }
  }

  /** Does whatever is due. The keeper calls this many times a second. */
  tick(time: number): void {
    if (time >= this.#renewAt) void this.#renew();
    this.collect();
    const expired = time >= this.#expiresAt;
    // While acks do not get through, a released job would run neither here nor elsewhere.
    const canRelease = !this.#acks.isSending;
    for (const index of this.#open) {
      const cell = this.cells[index]!;
      if (cell > 0) {
        this.#watch(index, cell, time);
      } else if (cell === HELD || cell === REVOKED) {
        if (expired || this.#cancelled.has(index)) Atomics.compareExchange(this.cells, index, HELD, REVOKED);
      } else if (this.#continues(index)) {
        if (expired) this.#withdraw(index); // the host releases it after the jobs before it
      } else {
        // A last delivery may have to wait until it can run alone.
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

  /** Returns whether the job will never start. */
  #withdraw(index: number): boolean {
    const before = Atomics.compareExchange(this.cells, index, WAITING, WITHDRAWN);
    return before === WAITING || before === WITHDRAWN;
  }

  #continues(index: number): boolean {
    return this.#summary.continues[index] === 1;
  }

  /** Whether the job's ack must wait for that of the job before it, which may have emitted messages. */
  #follows(index: number): boolean {
    return this.#continues(index) && this.#open.has(index - 1);
  }

  #endSequence(index: number, outcome: Outcome): void {
    this.finish(index, outcome);
    while (this.#continues(++index)) if (this.#withdraw(index)) this.finish(index, RELEASED);
  }

  #watch(index: number, policyId: number, time: number): void {
    const policy = this.#context.policies.get(policyId);
    if (!policy) return; // its message is on the way
    const startedAt = this.times[2 * index]!;
    if (this.#runs.get(index)?.startedAt !== startedAt) {
      this.#runs.set(index, { startedAt, deadline: time + policy.timeoutMs, reported: new Set() });
      // Until a job ends, each start shows that the host is still filling free slots.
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
    // During an outage, the handler may only be waiting for its save.
    if (time < deadline + this.#context.holdMs || this.#context.hasOverdueSteps) return;
    if (Atomics.compareExchange(this.cells, index, policyId, policy.batch ? HELD : WITHDRAWN) !== policyId) return;
    this.times[2 * index + 1] = Math.max(Date.now() - this.times[2 * index]!, 0);
    if (!policy.batch) this.#endSequence(index, stillRunning(policy, this.messages[index]!.failures ?? 0, overrun));
    this.#context.abandoned(this, index);
  }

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
      this.#expiresAt = success ? sentAt + this.lengthMs : -Infinity;
      renewAt = sentAt + this.lengthMs / 3;
      for (const position of cancelled) this.cancel(position);
    } catch (error) {
      if (state.closed.signal.aborted) return;
      state.log.warn(`cannot renew lease ${this.id}: ${describe(error)}`);
      renewAt = now() + RETRY_MS;
    }
    if (now() < this.#expiresAt) return void (this.#renewAt = renewAt);
    this.#lostAt = now();
    if (this.#request.hasBatches) this.#context.host.notify('lost', this.id);
  }
}
