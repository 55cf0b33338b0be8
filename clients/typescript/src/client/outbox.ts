// Sends the messages of one queue. A lone message goes out at once, and those that arrive during a
// request share the next one. With one request in flight, messages are stored in the order of the calls.
import { setImmediate } from 'node:timers/promises';
import { hasStatus, QueenError } from '../base/errors.js';
import { listOf } from '../protocol/http/shapes.js';
import type { Transport } from '../protocol/http/transport.js';
import { conflictOf, type Message, type Receipt } from '../protocol/message.js';
import { sendHalves, takeBatch } from '../protocol/request-size.js';

/** A guess, far below the broker's limit. */
const MAX_CHARACTERS = 2 ** 20;
/** A request has the deadline of its newest message, so this bounds how late its oldest one fails. */
const MAX_DEADLINE_SPREAD_MS = 1000;

interface Entry {
  readonly message: Message;
  readonly deadline: number;
  resolve(receipt: Receipt): void;
  reject(error: unknown): void;
}

interface PushResult {
  status: 'queued' | 'duplicate' | 'buffered' | 'error' | 'failed';
  error?: string;
  /** The task of the first job, for a duplicate. */
  taskName?: string;
  otherPartition?: string;
}

export class Outbox {
  readonly #transport: Transport;
  readonly #prepare: (deadline: number) => Promise<void>;
  readonly #jobIdError: () => Promise<Error | undefined>;
  readonly #entries: Entry[] = [];

  /** Resolves when no message is left. The owner must not add one after that. */
  readonly done: Promise<void>;

  /**
   * `prepare` runs before each request. An error that `jobIdError` returns fails the messages whose callers have chosen
   * a job id. `onEmpty` is called in the same tick in which the last request ends.
   */
  constructor(
    transport: Transport,
    prepare: (deadline: number) => Promise<void>,
    jobIdError: () => Promise<Error | undefined>,
    onEmpty: () => void,
  ) {
    this.#transport = transport;
    this.#prepare = prepare;
    this.#jobIdError = jobIdError;
    this.done = this.#run(onEmpty);
  }

  add(message: Message, deadline: number): Promise<Receipt> {
    return new Promise((resolve, reject) => this.#entries.push({ message, deadline, resolve, reject }));
  }

  async #run(onEmpty: () => void): Promise<void> {
    await setImmediate(); // collects the calls of this turn of the event loop
    while (this.#entries.length > 0) await this.#send(this.#take());
    onEmpty();
  }

  #take(): Entry[] {
    const latest = this.#entries[0]!.deadline + MAX_DEADLINE_SPREAD_MS;
    const lengthOf = ({ message, deadline }: Entry) => (deadline > latest ? Infinity : message.json.length);
    return takeBatch(this.#entries, lengthOf, MAX_CHARACTERS);
  }

  /** Settles every entry, and never rejects. */
  async #send(batch: Entry[]): Promise<void> {
    const { deadline } = batch.at(-1)!;
    try {
      await this.#prepare(deadline);
      batch = await this.#withoutRejected(batch);
      if (batch.length === 0) return;
      const body = `{"items":[${batch.map((entry) => entry.message.json).join(',')}]}`;
      const expect = listOf(batch.length, 'status');
      const results = await this.#transport.request<PushResult[]>('push', { body, deadline, expect });
      const failed = batch.filter((entry, index) => {
        const { status, taskName, otherPartition } = results[index]!;
        if (status === 'error' || status === 'failed') return true;
        const { id, jobId } = entry.message;
        const stagedAt = status === 'buffered' ? Date.now() : undefined;
        const conflict = conflictOf(entry.message, taskName, otherPartition);
        if (conflict) entry.reject(conflict);
        else entry.resolve({ id, duplicate: status === 'duplicate', jobId, stagedAt });
        return false;
      });
      if (failed.length === batch.length) throw new QueenError(`the push failed: ${results[0]?.error}`);
      // When these are sent on their own, the status says whether their failure is temporary.
      if (failed.length > 0) await this.#send(failed);
    } catch (error) {
      if (batch.length > 1 && isCausedByAnItem(error)) return sendHalves(batch, (half) => this.#send(half));
      for (const entry of batch) entry.reject(error);
    }
  }

  async #withoutRejected(batch: Entry[]): Promise<Entry[]> {
    const chosen = batch.filter(({ message }) => message.hasChosenJobId);
    const error = chosen.length > 0 && (await this.#jobIdError());
    if (!error) return batch;
    for (const entry of chosen) entry.reject(error);
    return batch.filter(({ message }) => !message.hasChosenJobId);
  }
}

function isCausedByAnItem(error: unknown): boolean {
  return hasStatus(error, 400, 413) || (hasStatus(error, 403) && error.code !== 'forbidden');
}
