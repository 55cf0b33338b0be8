// Sends the acks of one subscription. A lone ack goes out at once, and those of jobs that end close together
// share a request. Only one request is in flight: in a cumulative queue, a nack that overtook the acks
// before it would redeliver their jobs. The acks of jobs that have emitted messages go in a transaction with those.
import { setImmediate } from 'node:timers/promises';
import { describe, hasStatus } from '../../base/errors.js';
import { now, pause } from '../../base/time.js';
import { afterSuspension, RELEASED, UNDECRYPTABLE, withoutResult, type Outcome } from '../../jobs/outcome.js';
import { listOf, objectWith } from '../../protocol/http/shapes.js';
import { sendHalves, takeBatch } from '../../protocol/request-size.js';
import { members } from '../../protocol/steps.js';
import type { Ack, AckQueue, Context } from '../keeper/lease.js';
import type { PopBody, PopRequest } from '../keeper/protocol.js';
import { Gathering } from './gathering.js';
import type { OutputWriter } from './output.js';
import type { Progress } from './progress.js';
import type { StepRequests } from './steps.js';
import { warnOfUnread } from './unread.js';

const RETRY_MS = 1000; // a guess
/** For a job whose transaction fails while it has its lease. A guess. */
const REJECTION_DELAY_MS = 5000;
/** The first may be about one message, but these show that its lease has ended. */
const MAX_REJECTIONS = 2;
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
  readonly #queue: string;
  readonly #group?: string;
  readonly #unsent: Ack[] = [];
  readonly #gathering = new Gathering();
  #pending = 0;
  #mailChecks = 0;
  #warnedAt = -Infinity;

  constructor(context: Context, writers: Writers, queue: string, group?: string) {
    this.#context = context;
    this.#writers = writers;
    this.#queue = queue;
    this.#group = group;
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
      if (acks.some(({ outcome, lease }) => outcome.emits ?? lease.stopped.size)) acks = await this.#commit(acks);
      if (acks.length > 0) await this.#send(acks);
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
    await warnOfUnread(this.#context, this.#queue, lease.messages[index]!.jobId!);
    this.#mailChecks--;
    this.#context.state.notify();
  }

  #warnOfMissingKey(acks: Ack[]): void {
    const ack = acks.find(({ outcome }) => outcome.errorType === UNDECRYPTABLE.errorType && !outcome.error);
    if (!ack || now() < this.#warnedAt + WARNING_INTERVAL_MS) return;
    this.#warnedAt = now();
    const advice = 'such jobs wait until their key is in encryption.decryption_keys';
    this.#context.state.log.warn(`the broker cannot decrypt the data of ${this.#describe(ack)}; ${advice}`);
  }

  /** A wait is its job's ack. Returns the ack that the job needs instead, if the broker has written nothing. */
  async #suspend(ack: Ack): Promise<Ack[]> {
    const { lease, index, outcome } = ack;
    if (!outcome.wait) return [ack];
    const { state } = this.#context;
    const instead = afterSuspension(
      outcome,
      await this.#writers.steps.send(lease, index, 'write', members(outcome.wait)),
    );
    if (instead?.error) state.log.error(`${this.#describe(ack)} has failed: ${instead.error}`);
    return instead ? [{ ...ack, outcome: instead }] : [];
  }

  /** Stores the emitted messages. Returns the acks that must still be sent. */
  async #commit(batch: Ack[]): Promise<Ack[]> {
    const committed: Ack[] = [];
    const rest: Ack[] = [];
    for (const ack of batch) {
      const { lease, index, outcome } = ack;
      if (lease.stopped.has(index)) {
        rest.push({ ...ack, outcome: RELEASED });
      } else if (lease.rejections >= MAX_REJECTIONS) {
        rest.push(outcome.emits ? { ...ack, outcome: RELEASED } : ack);
        if (outcome.emits) lease.stopAfter(index);
      } else {
        (outcome.emits || (outcome.status === 'completed' && lease.isOrdered) ? committed : rest).push(ack);
      }
    }
    try {
      if (committed.length > 0) await this.#transact(committed);
      return rest;
    } catch (error) {
      const left: Ack[] = [];
      // One job fails the whole transaction.
      if (committed.length === 1) left.push(this.#rejected(committed[0]!, error));
      else await sendHalves(committed, async (half) => void left.push(...(await this.#commit(half))));
      return [...left, ...(await this.#commit(rest))];
    }
  }

  async #transact(batch: Ack[]): Promise<void> {
    const { transport, state } = this.#context;
    const head = members({ type: 'ack', consumerGroup: this.#group });
    const operations = batch.map((ack) => `{${head},${encode(ack)}}`);
    for (const { outcome } of batch) if (outcome.emits) operations.push(`{"type":"push","items":[${outcome.emits}]}`);
    type Response = { success: boolean; reason?: string; error?: string };
    const { success, reason, error } = await transport.request<Response>('transaction', {
      body: `{"operations":[${operations.join(',')}]}`,
      expect: objectWith('success'),
      urgent: true,
      signal: state.closed.signal,
    });
    // The ids are random, so a duplicate means that an earlier send has committed.
    if (!success && reason !== 'duplicate') throw new Error(error);
  }

  /** Returns the nack of a job whose transaction has failed. */
  #rejected(ack: Ack, cause: unknown): Ack {
    const { log } = this.#context.state;
    ack.lease.stopAfter(ack.index);
    if (!hasStatus(cause, 400, 413)) {
      log.warn(`the ack of ${this.#describe(ack)} was rejected: ${describe(cause)}`);
      if (cause instanceof Error && cause.message.startsWith('QTXN')) ack.lease.rejections++;
      return { ...ack, outcome: { ...ack.lease.releaseOf(ack.index), delayMs: REJECTION_DELAY_MS } };
    }
    const error = `an emitted message cannot be stored: ${describe(cause)}`;
    log.error(`${this.#describe(ack)} becomes a dead letter: ${error}`);
    return { ...ack, outcome: { status: 'dlq', error, errorType: 'InvalidEmit' } };
  }

  /** The transport repeats a request through an outage. A rejected one is repeated for the length of a lease. */
  async #send(batch: Ack[], retryUntil = now() + batch[0]!.lease.lengthMs): Promise<void> {
    const { transport, state } = this.#context;
    const { signal } = state.closed;
    try {
      type Result = { success: boolean; error: string | null };
      type Response = Result[] | { results: Result[]; next: PopBody | null } | undefined;
      const askers = state.stopped
        ? []
        : batch.filter(({ next, lease }) => next && !this.#context.hasStepsToSave(lease.queue));
      const next = askers.at(-1)?.next;
      const head = members({
        consumerGroup: this.#group ?? null,
        next: next && this.#pop(next.request, askers.length),
      });
      const isList = listOf(batch.length, 'success');
      const response = await transport.request<Response>('ack/batch', {
        body: `{${head},"acknowledgments":[{${batch.map(encode).join('},{')}}]}`,
        expect: (body) => isList(body) || (next !== undefined && objectWith('results')(body)),
        unparsed: allSucceeded,
        urgent: true,
        mustWait: next && (() => this.#context.hasStepsToSave(next.request.queue)),
        signal,
      });
      const { results, next: popped } = response && 'results' in response ? response : { results: response };
      // The other slots must be free when the jobs arrive.
      for (const ack of askers) ack.next!.resolve(ack.next === next ? (popped ?? undefined) : undefined);
      results?.forEach(({ success, error }, index) => {
        const ack = batch[index]!;
        // A job whose lease has ended is released already.
        if (!success && !isRelease(ack.outcome))
          state.log.warn(`the ack of ${this.#describe(ack)} was rejected: ${error}`);
      });
    } catch (error) {
      const first = batch[0]!;
      if (hasStatus(error, 400, 413)) {
        if (batch.length > 1) return sendHalves(batch, (half) => this.#send(half));
        if (first.outcome.result) {
          state.log.error(`the result of ${this.#describe(first)} was rejected: ${describe(error)}`);
          return this.#send([{ ...first, outcome: withoutResult(first.outcome, error) }]);
        }
      } else if (!signal.aborted && now() < retryUntil) {
        state.log.warn(`the acks of queue ${this.#queue} failed and will be repeated: ${describe(error)}`);
        await pause(RETRY_MS, signal);
        return this.#send(batch, retryUntil);
      }
      const jobs = `${batch.length} jobs of queue ${this.#queue}`;
      state.log.error(`${jobs} were not acknowledged and will return: ${describe(error)}`);
    }
  }

  /** This pop does not wait, because later acks would wait with it. */
  #pop({ queue, leaseSeconds }: PopRequest, batch: number): object {
    const { consumerId, consumerLabels } = this.#context;
    return { queue, batch, partitions: batch, leaseSeconds, consumerId, consumerLabels };
  }

  #describe({ lease, index }: Ack): string {
    const { jobId, transactionId } = lease.messages[index]!;
    return `job ${jobId ?? transactionId} of queue ${this.#queue}`;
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

function isRelease({ status, delayMs }: Outcome): boolean {
  return status === 'postponed' && delayMs === undefined;
}

function lengthOf({ outcome }: Ack): number {
  return ((outcome.result ?? outcome.error)?.length ?? 0) + (outcome.emits?.length ?? 0);
}

/** Parsing the results would take a tenth of an empty job's time. A response in any other form is parsed. */
function allSucceeded(text: string): boolean {
  return text.startsWith('[{"index":0,"') && text.endsWith('}]') && !text.includes('"success":false');
}

/** Returns the members of an ack's object. The default status is `completed`. */
function encode({ lease, index, outcome }: Ack): string {
  const job = lease.ackMembers(index);
  const release = isRelease(outcome) ? lease.releaseOf(index) : undefined;
  const ack = outcome.status === 'completed' ? job : `${job},${members({ ...outcome, ...release, result: undefined })}`;
  return outcome.result ? `${ack},"result":${outcome.result}` : ack;
}
