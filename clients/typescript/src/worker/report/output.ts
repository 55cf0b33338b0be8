// Stores the output of all jobs in the background, with one request in flight. Output is the *lines* of a job's stored
// log, and the *values* of `job.write`.
//
// This runs in the keeper, the worker's thread for leases and acks. The saves of steps and the acks call `flush` first,
// so a job's output is stored before them. Lines that cannot be stored are dropped, but lost values fail their attempt.
import { describe, hasStatus } from '../../base/errors.js';
import { now, pause } from '../../base/time.js';
import type { Policy } from '../../jobs/job.js';
import { failure } from '../../jobs/outcome.js';
import { objectWith } from '../../protocol/http/shapes.js';
import { sendHalves, takeBatch } from '../../protocol/request-size.js';
import type { StepRequest } from '../../protocol/steps.js';
import { takeItem, UnsentLines } from '../common/unsent-lines.js';
import { keyOf, type Context, type Held } from '../keeper/lease.js';

/** How long output is collected before it is sent, unless it is flushed. */
const PAUSE_MS = 50;
// How often a request is tried, and the units in which its deadline and its pause grow with each try. Values get more
// tries, because their loss fails the job. These are guesses.
const TRIES = { lines: 2, values: 5 };
const TRY_MS = 2000;
const BACKOFF_MS = 1000;
/** Stands in if a job's policy is unknown, so that the queue's retry options apply. Its timeout is never read. */
const NO_POLICY: Policy = { timeoutMs: 0 };

/** The output of one job that waits to be sent. */
interface Unsent extends Held {
  readonly policy?: Policy;
  readonly lines: UnsentLines;
  /**
   * The values, grouped by the step that has written them. `step` is JSON. `restarts` means that the step has begun
   * again, so that these values replace its earlier ones.
   */
  readonly groups: { readonly step: string; readonly restarts: boolean; readonly values: string[] }[];
}

/** One item of a request, as JSON. It has either lines or values of one job. */
interface Item {
  readonly job: Unsent;
  readonly text: string;
  readonly hasValues: boolean;
}

/** An item that the broker has not stored, by its position in the request. */
interface Unstored {
  readonly index: number;
  readonly error?: string;
}

/** Collects output, and sends it in rounds. A round sends all that had been collected when it began. */
export class OutputWriter {
  readonly #context: Context;
  /** The output for the next round, by job. */
  #unsent = new Map<string, Unsent>();
  /** The output of the current round, by job. */
  #sending = new Map<string, Unsent>();
  /** Resolves when the current round has ended. */
  #round = Promise.resolve();
  /** Resolves when the next round has ended. It is set once that round is due. */
  #nextRound?: Promise<void>;
  #timer?: NodeJS.Timeout;
  /** The sequence number of the last item. */
  #seq = 0;
  /** The cause in the last warning, which is not logged twice in a row. */
  #lastError?: string;

  constructor(context: Context) {
    this.#context = context;
  }

  /** Takes a log line or a value. `policy` has the handler's retry options, for the failure if values are lost. */
  add({ lease, index }: Held, policy: Policy | undefined, [kind, text]: StepRequest): void {
    const key = keyOf({ lease, index });
    let job = this.#unsent.get(key);
    if (!job) this.#unsent.set(key, (job = { lease, index, policy, lines: new UnsentLines(), groups: [] }));
    if (kind === 'line') {
      job.lines.add(text);
    } else {
      // The text has two lines of JSON: the step, and the value. A text without a value says that the step restarts.
      const [step = '', value] = text.split('\n');
      if (!value || job.groups.at(-1)?.step !== step) job.groups.push({ step, restarts: !value, values: [] });
      if (value) job.groups.at(-1)!.values.push(value);
    }
    this.#timer ??= setTimeout(() => void this.#sendSoon(), PAUSE_MS);
  }

  /** Resolves when the output that these jobs have so far is stored, or given up. */
  async flush(jobs: readonly Held[]): Promise<void> {
    const isIn = (map: Map<string, Unsent>) => map.size > 0 && jobs.some((job) => map.has(keyOf(job)));
    if (isIn(this.#unsent)) await this.#sendSoon();
    else if (isIn(this.#sending)) await this.#round;
  }

  /** Starts the next round as soon as the current one has ended. Resolves at its end. */
  #sendSoon(): Promise<void> {
    return (this.#nextRound ??= this.#round.then(() => (this.#round = this.#sendAll())));
  }

  async #sendAll(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = this.#nextRound = undefined;
    [this.#sending, this.#unsent] = [this.#unsent, this.#sending]; // the last round has left `#sending` empty
    const items = [...this.#sending.values()].flatMap((job) => this.#itemsOf(job));
    while (items.length > 0) await this.#send(takeBatch(items, ({ text }) => text.length));
    this.#sending.clear();
  }

  #itemsOf(job: Unsent): Item[] {
    const items: Item[] = [];
    const add = (members: string, hasValues: boolean) =>
      items.push({ job, hasValues, text: `{${job.lease.fenceOf(job.index)},"seq":${++this.#seq},${members}}` });
    const lines = job.lines.take();
    while (lines.length > 0) add(`"lines":[${takeItem(lines).join()}]`, /* hasValues */ false);
    for (const { step, restarts, values } of job.groups) {
      if (restarts) add(`"step":${step},"restart":true,"values":[]`, /* hasValues */ true);
      while (values.length > 0) add(`"step":${step},"values":[${takeItem(values).join()}]`, /* hasValues */ true);
    }
    return items;
  }

  async #send(items: Item[]): Promise<void> {
    // Once a job has lost values, its later ones are dropped too, so that the stored values have no gap.
    const batch = items.filter(({ hasValues, job }) => !(hasValues && job.lease.lostValues.has(job.index)));
    if (batch.length === 0) return;
    try {
      // An unstored item without an error belongs to a job that has lost its lease, and needs no warning.
      for (const { index, error } of await this.#request(batch)) if (error) this.#giveUp(batch[index]!, error);
    } catch (error) {
      // One invalid or oversized item fails the whole request, so the batch is halved until that item is alone.
      if (hasStatus(error, 400, 413) && batch.length > 1) return sendHalves(batch, (half) => this.#send(half));
      for (const item of batch) this.#giveUp(item, describe(error));
    }
  }

  /**
   * Sends one request, and returns the items that the broker has not stored. It waits through any outage. While other
   * requests get through, it gives up after a few tries, because acks are waiting for it.
   */
  async #request(batch: Item[]): Promise<Unstored[]> {
    const { transport, state, consumerId } = this.#context;
    const { signal } = state.closed;
    const body = `{"worker":${JSON.stringify(consumerId)},"items":[${batch.map(({ text }) => text).join()}]}`;
    const options = { urgent: true, signal };
    const maxTries = batch.some(({ hasValues }) => hasValues) ? TRIES.values : TRIES.lines;
    for (let tries = 1; ; tries++) {
      try {
        const request = { ...options, body, expect: objectWith('unstored'), deadline: now() + tries * TRY_MS };
        return (await transport.request<{ unstored: Unstored[] }>('output', request)).unstored;
      } catch (error) {
        const isFinal = hasStatus(error, 400, 413) || tries === maxTries || signal.aborted;
        if (isFinal) throw error;
      }
      await pause((tries - 1) * BACKOFF_MS, signal);
      // This empty write returns only once the broker accepts writes again, so an outage uses up no further tries.
      const check = { ...options, body: '{"items":[]}', expect: objectWith('results') };
      await transport.request('steps', check).catch(() => undefined);
    }
  }

  /** Drops an item, and logs the cause. If the item has values, its job's attempt will fail. */
  #giveUp({ job: { lease, index, policy = NO_POLICY }, hasValues }: Item, cause: string): void {
    const { jobId, failures = 0 } = lease.messages[index]!;
    const error = `the job's values cannot be stored: ${cause}`;
    if (hasValues) lease.lostValues.set(index, failure(error, 'StepError', policy, failures));
    if (cause === this.#lastError) return;
    this.#lastError = cause;
    const subject = `the ${hasValues ? 'values' : 'log'} of job ${jobId} of queue ${lease.queue}`;
    this.#context.state.log.warn(`cannot store ${subject}: ${cause}`);
  }
}
