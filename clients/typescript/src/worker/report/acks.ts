// Sends the acks of one subscription. A lone ack goes out at once, and those of jobs that end close together
// share a request. Only one request is in flight: in a cumulative queue, a nack that overtook the acks
// before it would redeliver their jobs. The acks of jobs that have emitted messages go in a transaction with those.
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

const WARNING_INTERVAL_MS = 60_000; // a guess

/** The parts whose unsent requests for a job must reach the broker before its ack. */
export interface Writers {
  readonly steps: StepRequests;
  readonly progress: Progress;
  readonly output: OutputWriter;
}

export class Acks implements AckQueue {
  readonly #writers: Writers;
  readonly #context: Context;
  readonly #unsent: Ack[] = [];
  readonly #gathering = new Gathering();
  #pending = 0;
  #mailChecks = 0;
  #warnedAt = -Infinity;

  constructor(context: Context, writers: Writers) {
    this.#context = context;
    this.#writers = writers;
  }

  /** The acks that the broker has not confirmed, and the checks for unread messages that follow some. */
  get pending(): number {
    return this.#pending + this.#mailChecks;
  }

  /** Whether a request is in flight, or about to be sent. */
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
    this.#gathering.ended(ack.outcome.status !== 'completed', longWaitOf(ack));
    this.#unsent.push(ack);
    if (++this.#pending === 1) void this.#run();
  }

  async #run(): Promise<void> {
    await setImmediate(); // collects the acks of this turn of the event loop
    while (this.#unsent.length > 0) {
      const gathered = this.#gathering.wait();
      if (!this.isSending) this.#context.state.notify();
      await gathered;
      const batch = takeBatch(this.#unsent, lengthOf);
      const hasRest = this.#unsent.length > 0; // it has waited already
      await this.#writers.progress.flush(batch);
      await this.#writers.output.flush(batch);
      const waits = batch.some(({ outcome }) => outcome.wait);
      let acks = waits ? (await Promise.all(batch.map((ack) => this.#suspend(ack)))).flat() : batch;
      if (acks.some(({ lease }) => lease.lostValues.size > 0)) acks = acks.map(unlessValuesAreLost);
      this.#warnOfMissingKey(acks);
      const involvesEmits = acks.some(({ outcome, lease }) => outcome.emits ?? lease.stopped.size);
      if (involvesEmits) acks = await commitEmits(this.#context, acks);
      if (acks.length > 0) await sendAcks(this.#context, acks);
      for (const { lease, next } of batch) {
        lease.unacknowledged--;
        next?.resolve();
      }
      for (const ack of acks) if (ack.outcome.hasMail) void this.#checkMail(ack);
      if (hasRest) this.flush();
      this.#pending -= batch.length;
      this.#context.state.notify();
    }
  }

  async #checkMail({ lease, index }: Ack): Promise<void> {
    this.#mailChecks++;
    await warnOfUnread(this.#context, lease.queue, lease.messages[index]!.jobId!);
    this.#mailChecks--;
    this.#context.state.notify();
  }

  #warnOfMissingKey(acks: Ack[]): void {
    const ack = acks.find(({ outcome }) => outcome.errorType === UNDECRYPTABLE.errorType && !outcome.error);
    if (!ack || now() < this.#warnedAt + WARNING_INTERVAL_MS) return;
    this.#warnedAt = now();
    const advice = 'such jobs wait until their key is in encryption.decryption_keys';
    this.#context.state.log.warn(`the broker cannot decrypt the data of ${describeJob(ack)}; ${advice}`);
  }

  /** A wait is its job's ack. Returns the ack that the job needs instead, if the broker has written nothing. */
  async #suspend(ack: Ack): Promise<Ack[]> {
    const { lease, index, outcome } = ack;
    if (!outcome.wait) return [ack];
    const response = await this.#writers.steps.send(lease, index, 'write', members(outcome.wait));
    const instead = afterSuspension(outcome, response);
    if (instead?.error) this.#context.state.log.error(`${describeJob(ack)} has failed: ${instead.error}`);
    return instead ? [{ ...ack, outcome: instead }] : [];
  }
}

function unlessValuesAreLost(ack: Ack): Ack {
  const failure = ack.outcome.status === 'completed' && ack.lease.lostValues.get(ack.index);
  return failure ? { ...ack, outcome: failure } : ack;
}

function longWaitOf({ lease, index, outcome, next }: Ack): number {
  if (outcome.status !== 'completed') return 0;
  return outcome.emits || next ? 0 : lease.gatherMsOf(index);
}

function lengthOf({ outcome }: Ack): number {
  return ((outcome.result ?? outcome.error)?.length ?? 0) + (outcome.emits?.length ?? 0);
}
