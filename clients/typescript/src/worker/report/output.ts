// Sends the lines and values of all jobs in the background, with one request in flight. Saves and acks call `flush`
// first. Lines that the broker does not take are dropped, but values fail their attempt.
import { describe, hasStatus } from '../../base/errors.js';
import { now, pause } from '../../base/time.js';
import type { Policy } from '../../jobs/job.js';
import { failure } from '../../jobs/outcome.js';
import { isUnknownRoute, tooOldFor } from '../../protocol/compat.js';
import { objectWith } from '../../protocol/http/shapes.js';
import { sendHalves, takeBatch } from '../../protocol/request-size.js';
import type { StepRequest } from '../../protocol/steps.js';
import { takeItem, UnsentLines } from '../common/unsent-lines.js';
import { keyOf, type Context, type Held } from '../keeper/lease.js';

/** How long output gathers. */
const PAUSE_MS = 50;
// These are guesses.
const TRIES = { lines: 2, values: 5 };
const TRY_MS = 2000;
const BACKOFF_MS = 1000;

/** The output of one job. */
interface Unsent extends Held {
  readonly policy?: Policy;
  readonly lines: UnsentLines;
  readonly groups: { readonly step: string; readonly restarts: boolean; readonly values: string[] }[];
}

interface Item {
  readonly job: Unsent;
  readonly text: string;
  readonly hasValues: boolean;
}

interface Unstored {
  readonly index: number;
  readonly error?: string;
}

export class OutputWriter {
  readonly #context: Context;
  #unsent = new Map<string, Unsent>();
  #sending = new Map<string, Unsent>();
  /** The sending of `#sending`, and that of `#unsent` once it is due. */
  #round = Promise.resolve();
  #nextRound?: Promise<void>;
  #timer?: NodeJS.Timeout;
  #seq = 0;
  #lastError?: string;

  constructor(context: Context) {
    this.#context = context;
  }

  add({ lease, index }: Held, policy: Policy | undefined, [kind, text]: StepRequest): void {
    const key = keyOf({ lease, index });
    let job = this.#unsent.get(key);
    if (!job) this.#unsent.set(key, (job = { lease, index, policy, lines: new UnsentLines(), groups: [] }));
    if (kind === 'line') {
      job.lines.add(text);
    } else {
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

  #sendSoon(): Promise<void> {
    return (this.#nextRound ??= this.#round.then(() => (this.#round = this.#sendAll())));
  }

  async #sendAll(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = this.#nextRound = undefined;
    [this.#sending, this.#unsent] = [this.#unsent, this.#sending];
    const items = [...this.#sending.values()].flatMap((job) => this.#itemsOf(job));
    while (items.length > 0) await this.#send(takeBatch(items, ({ text }) => text.length));
    this.#sending.clear();
  }

  #itemsOf(job: Unsent): Item[] {
    const items: Item[] = [];
    const add = (members: string, hasValues: boolean) =>
      items.push({ job, hasValues, text: `{${job.lease.fenceOf(job.index)},"seq":${++this.#seq},${members}}` });
    const lines = job.lines.take();
    while (lines.length > 0) add(`"lines":[${takeItem(lines).join()}]`, false);
    for (const { step, restarts, values } of job.groups) {
      if (restarts) add(`"step":${step},"restart":true,"values":[]`, true);
      while (values.length > 0) add(`"step":${step},"values":[${takeItem(values).join()}]`, true);
    }
    return items;
  }

  async #send(items: Item[]): Promise<void> {
    // No value may follow a gap.
    const batch = items.filter(({ hasValues, job }) => !(hasValues && job.lease.lostValues.has(job.index)));
    if (batch.length === 0) return;
    try {
      for (const { index, error } of await this.#request(batch)) if (error) this.#giveUp(batch[index]!, error);
    } catch (error) {
      if (hasStatus(error, 400, 413) && batch.length > 1) return sendHalves(batch, (half) => this.#send(half));
      for (const item of batch) this.#giveUp(item, isUnknownRoute(error) ? tooOldFor('output') : describe(error));
    }
  }

  /** Outlasts any outage. But acks must not wait for a request that alone keeps failing. */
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
      // This returns once the broker takes writes.
      const check = { ...options, body: '{"items":[]}', expect: objectWith('results') };
      await transport.request('steps', check).catch(() => undefined);
    }
  }

  #giveUp({ job: { lease, index, policy = { timeoutMs: 0 } }, hasValues }: Item, cause: string): void {
    const { jobId, failures = 0 } = lease.messages[index]!;
    const error = `the job's values cannot be stored: ${cause}`;
    if (hasValues) lease.lostValues.set(index, failure(error, 'StepError', policy, failures));
    if (cause === this.#lastError) return;
    this.#lastError = cause;
    const subject = `the ${hasValues ? 'values' : 'log'} of job ${jobId} of queue ${lease.queue}`;
    this.#context.state.log.warn(`cannot store ${subject}: ${cause}`);
  }
}
