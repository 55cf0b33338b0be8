// Follows and controls a tracked job.
import { randomUUID } from 'node:crypto';
import { flagsOf, messagesOf } from './compat.js';
import type { Duration } from './durations.js';
import { checkRange, JobFailedError, JobNotFoundError, WaitTimeoutError } from './errors.js';
import type { RequestOptions } from './http/transport.js';
import { reject } from './logger.js';
import { checkJobId, checkName, toStored, type Receipt } from './message.js';
import { RESULT, RETRY, SEND } from './option-tables.js';
import { checkOptions } from './options.js';
import type { Producer } from './producer.js';
import type { ChildCounts } from './steps/api.js';
import { MAX_TIMER_MS, now, pause } from './time.js';

// These are guesses.
const MAX_WAIT_MS = 10_000;
const FIRST_PAUSE_MS = 25;
const MAX_PAUSE_MS = 1000;
/** How long after its timeout `result` still waits for a broker. */
const LAST_RESPONSE_MS = 1000;

/** The state of a tracked job. The last four mean that it has finished. */
export type JobState =
  'staged' | 'scheduled' | 'waiting' | 'running' | 'retrying' | 'completed' | 'dead' | 'cancelled' | 'removed';

/** The result of `JobHandle.status`. */
export interface JobStatus<Result = unknown> {
  readonly state: JobState;
  /** Whether a worker holds the job. A cancelled job that is held may still complete. */
  readonly held: boolean;
  readonly attempts: number;
  readonly result?: Result;
  /** The last value of `job.progress`. */
  readonly progress?: unknown;
  /** The step for which the job is suspended. Its state is then `scheduled`. */
  readonly waitsFor?: string;
  /** Whether the job waits for a signal, a time or its children. */
  readonly suspended: boolean;
  /** The step or wait at which an attempt has last failed. */
  readonly failedStep?: string;
  /** Whether the failure hook for the job's end has started. */
  readonly hookRan: boolean;
  /** Whether a hook is undoing the steps of a dead job, or has done so. */
  readonly compensation?: 'compensating' | 'compensated';
  /** The state of the failure hook's own job. A dead hook has not compensated. */
  readonly hookState?: JobState;
  /** The counts of all its children, if it has any. */
  readonly children?: ChildCounts & { readonly unfinished: number };
  readonly parent?: { readonly queue: string; readonly jobId: string };
  readonly lastError?: string;
  /** The last ten, oldest first. */
  readonly errors: readonly { at: string; attempt: number; error: string }[];
  readonly createdAt?: Date;
  /** When a scheduled or retrying job is due. */
  readonly runAt?: Date;
  readonly startedAt?: Date;
  readonly finishedAt?: Date;
}

/** The options of `JobHandle.result`. */
export interface ResultOptions {
  /** The default is to wait without a limit. */
  timeoutMs?: Duration;
  /** Ends the wait, and not the job. */
  signal?: AbortSignal;
}

/** These options need a dead job. */
export interface RetryOptions {
  /** The steps that run again, with new idempotency keys. */
  forget?: readonly string[];
  /** Whether the job's dead children are retried too. */
  children?: boolean;
  /** The job forgets all its steps, signals and messages. */
  restart?: boolean;
  /** The job keeps its steps, although a hook has undone them. */
  force?: boolean;
}

/** The options of `JobHandle.send`. */
export interface SendOptions {
  /** The job stores one message for each id. The default is random. */
  id?: string;
}

/** A message that its job has not received. */
export interface UnreadMessage {
  readonly id: string;
  readonly topic: string;
  readonly value: unknown;
}

/** A signal or a message, with its name or topic and the body of its request. */
export type JobPost = [route: 'signals' | 'messages', name: string, body: string];

export type JobRequest = RequestOptions & { repair?: RetryOptions };

type Time = 'createdAt' | 'runAt' | 'startedAt' | 'finishedAt';

/** A job as the broker reports it. */
export type JobReport<Result = unknown> = Pick<JobStatus, 'state'> &
  Partial<Omit<JobStatus<Result>, Time> & Record<Time | 'transactionId', string | null>>;

export type JobAction = 'read' | 'cancel' | 'retry';

const STAGED = { state: 'staged', held: false, suspended: false, hookRan: false, attempts: 0, errors: [] } as const;

/** A tracked job. Its methods throw a `JobNotFoundError` if the broker does not know the job. */
export class JobHandle<Result = unknown> {
  /** Whether the job existed already, possibly from a resend. */
  readonly duplicate: boolean;
  readonly #producer: Producer;
  /** The receipt of a staged job, until a broker has reported the job. */
  #staged?: Receipt;

  /** @internal */
  constructor(
    producer: Producer,
    readonly queue: string,
    readonly jobId: string,
    receipt?: Receipt,
  ) {
    checkJobId(jobId);
    this.duplicate = receipt?.duplicate ?? false;
    this.#producer = producer;
    if (receipt?.stagedAt) this.#staged = receipt;
  }

  /** The state is `staged` until the job has reached its queue. */
  status(): Promise<JobStatus<Result>> {
    return this.#request('read', this.#producer.requestOptions());
  }

  /**
   * Waits for the task's return value.
   * @throws JobFailedError, WaitTimeoutError, or the reason of the signal
   */
  async result(options: ResultOptions = {}): Promise<Result> {
    const { timeoutMs = Infinity, signal } = checkOptions('result', options, RESULT, this.#producer.warn);
    const limited = timeoutMs !== Infinity;
    if (limited) checkRange('timeoutMs', timeoutMs, 0, MAX_TIMER_MS - LAST_RESPONSE_MS);
    // AbortSignal.any would leave a reference in the long-lived signals for each call.
    const wait = new AbortController();
    const signals = [signal, this.#producer.closed];
    const abort = () => wait.abort(signals.find((each) => each?.aborted)?.reason);
    const giveUp = () => wait.abort(new WaitTimeoutError(`no broker reported the state of ${this.toString()} in time`));
    for (const each of signals) each?.throwIfAborted();
    for (const each of signals) each?.addEventListener('abort', abort);
    const timer = limited ? setTimeout(giveUp, timeoutMs + LAST_RESPONSE_MS) : undefined;
    try {
      return await this.#waitForResult(now() + timeoutMs, wait.signal);
    } finally {
      clearTimeout(timer);
      for (const each of signals) each?.removeEventListener('abort', abort);
    }
  }

  /** Cancels the job unless it has finished. Waits for a staged job to reach its queue. */
  cancel(): Promise<JobStatus<Result>> {
    return this.#change('cancel');
  }

  /** Runs a scheduled, retrying or dead job now. Throws a `BrokerError` with status 409 if it cannot. */
  async retry(options: RetryOptions = {}): Promise<JobStatus<Result>> {
    const {
      forget = [],
      children = false,
      restart,
      force,
    } = checkOptions('retry', options, RETRY, this.#producer.warn);
    if (typeof forget === 'string') throw new TypeError('forget must be a list of names');
    for (const name of forget) checkName('the name of a step', name);
    const repairs = forget.length > 0 || children || force;
    if (restart && repairs) throw new TypeError('restart cannot be combined with forget, children or force');
    const repair = { forget, children, ...(restart && { restart }), ...(force && { force }) };
    return this.#change('retry', repairs || restart ? repair : undefined);
  }

  /**
   * Stores the value for the job's `waitFor(name)`, which may begin later. Returns false if the job has that
   * signal, possibly from a resend, or its wait has timed out.
   * Throws a `BrokerError` with status 409 if the job is completed, cancelled or removed.
   */
  async signal(name: string, value?: unknown): Promise<boolean> {
    checkName('the name of a signal', name);
    return this.#post('signals', name, `{"value":${toStored(value)}}`);
  }

  /**
   * Appends a message for the job's `receive`. Returns false if the job has one with this id, possibly from a resend.
   * Throws a `BrokerError` with status 409 if the job has finished, or has 1,000 signals and messages.
   */
  async send(topic: string, value?: unknown, options: SendOptions = {}): Promise<boolean> {
    const { id = randomUUID() } = checkOptions('send', options, SEND, reject);
    checkName('a topic', topic);
    checkName('the id of a message', id);
    return this.#post('messages', topic, `{"id":${JSON.stringify(id)},"value":${toStored(value)}}`);
  }

  /** Returns the messages that the job has not received, oldest first. */
  async unread(): Promise<UnreadMessage[]> {
    const options = this.#producer.requestOptions();
    await this.#untilQueued(options.deadline, options);
    const listing = (await this.#producer.steps(this.queue, this.jobId)) ?? this.#notFound();
    return messagesOf(listing).map(({ id, topic, value }) => ({ id, topic, value }));
  }

  /** Names the job and its queue. */
  toString(): string {
    return `job ${this.jobId} of queue ${this.queue}`;
  }

  #notFound(): never {
    throw new JobNotFoundError(`${this.toString()} is not tracked, or has been forgotten`);
  }

  async #post(...post: JobPost): Promise<boolean> {
    const options = this.#producer.requestOptions();
    await this.#untilQueued(options.deadline, options);
    return (await this.#producer.post(this.queue, this.jobId, post, options)) ?? this.#notFound();
  }

  async #change(action: JobAction, repair?: RetryOptions): Promise<JobStatus<Result>> {
    const options = this.#producer.requestOptions();
    await this.#untilQueued(options.deadline, options);
    return this.#request(action, { ...options, repair });
  }

  async #waitForResult(until: number, signal: AbortSignal): Promise<Result> {
    await this.#untilQueued(until, { signal });
    for (;;) {
      const waitMs = Math.ceil(Math.max(Math.min(until - now(), MAX_WAIT_MS), 0));
      const { state, held, result, lastError } = await this.#request('read', { waitMs, signal });
      if (state === 'completed') return result as Result;
      if (state === 'dead' || (state === 'cancelled' && !held) || state === 'removed') {
        throw new JobFailedError(
          `${this.toString()} is ${state}${lastError ? `; last error: ${lastError}` : ''}`,
          state,
        );
      }
      if (now() >= until) throw new WaitTimeoutError(`${this.toString()} is still ${held ? 'running' : state}`);
    }
  }

  /** Polls, because a broker cannot wait for a job that it does not know. */
  async #untilQueued(until: number, options: RequestOptions): Promise<void> {
    let ms = FIRST_PAUSE_MS;
    while (this.#staged && (await this.#request('read', options)).state === 'staged') {
      if (now() >= until) throw new WaitTimeoutError(`${this.toString()} is still staged`);
      await pause(Math.min(ms, until - now()), options.signal);
      ms = Math.min(2 * ms, MAX_PAUSE_MS);
    }
  }

  async #request(action: JobAction, options: JobRequest): Promise<JobStatus<Result>> {
    const staged = this.#staged;
    const job = (await this.#producer.job(this.queue, this.jobId, action, options)) as JobReport<Result> | undefined;
    if (!job) return staged ? STAGED : this.#notFound();
    const status = toStatus(job);
    const { finishedAt } = status;
    // Until a staged job arrives, the broker reports the finished job that had its id before.
    if (staged && job.transactionId !== staged.id && finishedAt && +finishedAt < staged.stagedAt!) return STAGED;
    this.#staged = undefined;
    return status;
  }
}

export function toStatus<Result>(job: JobReport<Result>): JobStatus<Result> {
  const [createdAt, runAt, startedAt, finishedAt] = [job.createdAt, job.runAt, job.startedAt, job.finishedAt].map(
    (time) => (time ? new Date(time) : undefined),
  );
  const { state, attempts, result, errors } = job;
  const lastError = job.lastError ?? undefined;
  return {
    state,
    ...flagsOf(job),
    attempts: attempts ?? 0,
    result,
    progress: job.progress,
    waitsFor: job.waitsFor ?? undefined,
    failedStep: job.failedStep ?? undefined,
    hookRan: job.hookRan ?? false,
    compensation: job.compensation ?? undefined,
    hookState: job.hookState ?? undefined,
    children: job.children ?? undefined,
    parent: job.parent ?? undefined,
    lastError,
    errors: errors ?? [],
    createdAt,
    runAt,
    startedAt,
    finishedAt,
  };
}
