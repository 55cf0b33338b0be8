// Queues the acks of one subscription, which is a queue with a consumer group, and sends them in order.
//
// This runs in the keeper, the worker's thread for leases and acks, where each `Lease` adds the outcomes of its jobs. A
// lone ack goes out at once, and those of jobs that end close together share a request (see gathering.ts). Only one
// request is in flight: in a cumulative queue, a nack that overtook the acks before it would redeliver their jobs.
import { setImmediate } from 'node:timers/promises';
import { now } from '../../base/time.js';
import { afterSuspension, UNDECRYPTABLE } from '../../jobs/outcome.js';
import { takeBatch } from '../../protocol/request-size.js';
import { members } from '../../protocol/steps.js';
import type { Ack, AckQueue, Context } from '../keeper/lease.js';
import { describeJob, sendAcks } from './ack-requests.js';
import { commitEmits } from './emits.js';
import { Gathering } from './gathering.js';
import type { OutputWriter } from './output.js';
import type { Progress } from './progress.js';
import type { StepRequests } from './steps.js';
import { warnOfUnread } from './unread.js';

/** The least time between two warnings of a missing decryption key. A guess. */
const WARNING_INTERVAL_MS = 60_000;

/** The parts whose unsent requests for a job must reach the broker before its ack. */
export interface Writers {
  readonly steps: StepRequests;
  readonly progress: Progress;
  readonly output: OutputWriter;
}

/** The unsent acks of one subscription, and the loop that sends them. */
export class Acks implements AckQueue {
  readonly #writers: Writers;
  readonly #context: Context;
  readonly #unsent: Ack[] = [];
  readonly #gathering = new Gathering();
  /** How many acks are unsent or in flight. The loop runs while there are any. */
  #pending = 0;
  /** How many checks for unread messages are in flight. */
  #mailChecks = 0;
  #warnedAt = -Infinity;

  constructor(context: Context, writers: Writers) {
    this.#context = context;
    this.#writers = writers;
  }

  /** How many acks the broker has not confirmed, plus the checks for unread messages that follow some acks. */
  get pending(): number {
    return this.#pending + this.#mailChecks;
  }

  /** Whether a request is in flight, or about to be sent. Acks that wait for the option `gatherMs` do not count. */
  get isSending(): boolean {
    return this.#pending > 0 && !this.#gathering.isWaitingLong;
  }

  /** Sends the acks so far without waiting for others. */
  flush(): void {
    this.#gathering.flush();
  }

  /** Announces the jobs of a pop. Each of them must be added once. */
  expect(jobs: number): void {
    this.#gathering.received(jobs);
  }

  add(ack: Ack): void {
    const isUrgent = ack.outcome.status !== 'completed';
    this.#gathering.ended(isUrgent, longWaitOf(ack));
    this.#unsent.push(ack);
    if (++this.#pending === 1) void this.#run();
  }

  /**
   * Sends batches of acks until none is left. The progress and output of a batch's jobs go first, then their
   * suspensions, then the transaction with their emitted messages, and last the remaining acks.
   */
  async #run(): Promise<void> {
    await setImmediate(); // collects the acks of this turn of the event loop
    while (this.#unsent.length > 0) {
      const gathered = this.#gathering.wait();
      // The keeper's `flush` resolves when `isSending` is false, and not when no ack is left, so that it need not wait
      // `gatherMs` for the acks of later jobs. Such a long wait may have just begun, so `flush` must check again.
      if (!this.isSending) this.#context.state.notify();
      await gathered;
      const batch = takeBatch(this.#unsent, lengthOf);
      const hasRest = this.#unsent.length > 0; // those acks have waited already, so they are flushed below
      await this.#writers.progress.flush(batch);
      await this.#writers.output.flush(batch);
      // An outcome with `wait` suspends its job, as for a sleep or a signal.
      const waits = batch.some(({ outcome }) => outcome.wait);
      let acks = waits ? (await Promise.all(batch.map((ack) => this.#suspend(ack)))).flat() : batch;
      if (acks.some(({ lease }) => lease.lostValues.size > 0)) acks = acks.map(unlessValuesAreLost);
      this.#warnOfMissingKey(acks);
      // If a job's emitted messages may not have been stored, no later job of its ordered partition may complete.
      // `lease.stopped` has the indexes of those later jobs. `commitEmits` turns their acks into releases, so it is
      // needed even if no job of this batch emits.
      const involvesEmits = acks.some(({ outcome, lease }) => outcome.emits ?? lease.stopped.size);
      if (involvesEmits) acks = await commitEmits(this.#context, acks);
      if (acks.length > 0) await sendAcks(this.#context, acks);
      for (const { lease, next } of batch) {
        lease.unacknowledged--;
        next?.resolve(); // if this ack asked for a new job and has got none, its slot must not wait any longer
      }
      for (const ack of acks) if (ack.outcome.hasMail) void this.#checkMail(ack);
      if (hasRest) this.flush();
      this.#pending -= batch.length;
      this.#context.state.notify();
    }
  }

  /** Warns if a completed job has left messages of `handle.send` unread. */
  async #checkMail({ lease, index }: Ack): Promise<void> {
    this.#mailChecks++;
    await warnOfUnread(this.#context, lease.queue, lease.messages[index]!.jobId!);
    this.#mailChecks--;
    this.#context.state.notify();
  }

  /** Warns if a job is postponed because the broker cannot decrypt its data. */
  #warnOfMissingKey(acks: Ack[]): void {
    // A handler's own error could have the same type, but its outcome would have an error text.
    const ack = acks.find(({ outcome }) => outcome.errorType === UNDECRYPTABLE.errorType && !outcome.error);
    if (!ack || now() < this.#warnedAt + WARNING_INTERVAL_MS) return;
    this.#warnedAt = now();
    const advice = 'such jobs wait until their key is in encryption.decryption_keys';
    this.#context.state.log.warn(`the broker cannot decrypt the data of ${describeJob(ack)}; ${advice}`);
  }

  /**
   * Sends the request that suspends a job, if its outcome has one. That request takes the place of the ack. Returns the
   * ack that the job still needs, if any.
   */
  async #suspend(ack: Ack): Promise<Ack[]> {
    const { lease, index, outcome } = ack;
    if (!outcome.wait) return [ack];
    const response = await this.#writers.steps.send(lease, index, 'write', members(outcome.wait));
    const instead = afterSuspension(outcome, response);
    if (instead?.error) this.#context.state.log.error(`${describeJob(ack)} has failed: ${instead.error}`);
    return instead ? [{ ...ack, outcome: instead }] : [];
  }
}

/** Replaces a completion with a failure if the job's output values could not be stored. */
function unlessValuesAreLost(ack: Ack): Ack {
  const failure = ack.outcome.status === 'completed' && ack.lease.lostValues.get(ack.index);
  return failure ? { ...ack, outcome: failure } : ack;
}

/**
 * Returns how long an ack may wait for others beyond the usual short wait: `gatherMs` if nothing depends on it, or 0.
 * Emitted messages depend on their ack, and so does a slot whose `next` job is popped with it.
 */
function longWaitOf({ lease, index, outcome, next }: Ack): number {
  if (outcome.status !== 'completed') return 0;
  return outcome.emits || next ? 0 : lease.gatherMsOf(index);
}

/** Returns the length of the parts of an ack that can be large. */
function lengthOf({ outcome }: Ack): number {
  return ((outcome.result ?? outcome.error)?.length ?? 0) + (outcome.emits?.length ?? 0);
}
