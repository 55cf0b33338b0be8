// Follows and controls a tracked job.
import { randomUUID } from 'node:crypto';
import { toTime, type Duration, type Time } from '../base/durations.js';
import { checkInteger, checkRange, JobFailedError, JobNotFoundError, WaitTimeoutError } from '../base/errors.js';
import { checkOptions, limitArguments, type Table } from '../base/options.js';
import { requireUnchanged } from '../base/round-trip.js';
import { MAX_TIMER_MS, now, pause } from '../base/time.js';
import { currentJob, requireStep } from '../jobs/current-job.js';
import type { Call } from '../jobs/steps/api.js';
import { isEnvelope } from '../jobs/task-queue.js';
import type { RequestOptions } from '../protocol/http/transport.js';
import { checkJobId, checkName, isOtherTask, toStart, toStored, type Receipt } from '../protocol/message.js';
import { toLine, type LogLine, type OutputEntry } from '../protocol/output.js';
import { readResult } from '../protocol/results.js';
import {
  toStatus,
  type JobAction,
  type JobPost,
  type JobReport,
  type JobRequest,
  type JobStatus,
  type RetryOptions,
  type UnreadMessage,
} from '../protocol/status.js';
import type { Producer } from './producer.js';

// These are guesses.
const MAX_WAIT_MS = 10_000;
const FIRST_PAUSE_MS = 25;
const MAX_PAUSE_MS = 1000;
/** How long after its timeout `result` still waits for a broker. */
const LAST_RESPONSE_MS = 1000;
/** How long a handler waits for a job of its own queue to start, before a warning. */
const START_MS = 3000;

/** The options of `JobHandle.result`. */
export interface ResultOptions {
  /** The default is to wait without a limit. */
  timeoutMs?: Duration;
  /** Ends the wait, and not the job. */
  signal?: AbortSignal;
}

/** The options of `JobHandle.output`. */
export interface OutputOptions {
  /** The offset of the last entry that the caller has. */
  after?: number;
  /** Ends the reading, which then throws its reason. */
  signal?: AbortSignal;
}

/** The options of `JobHandle.status`. */
export interface StatusOptions {
  /** Adds the job's `args`. */
  withArgs?: boolean;
}

/** The options of `JobHandle.reschedule`. Give one of them. */
export interface RescheduleOptions {
  /** From now. */
  delayMs?: Duration;
  /** A time in the past means now. */
  at?: Time;
}

/** The options of `JobHandle.send`. */
export interface SendOptions {
  /** The job stores one message for each id. The default is random. */
  id?: string;
  /**
   * A `task.call(…)`, which starts the job unless one with this job id is unfinished. Unread messages then pass from
   * each job with that id to the next.
   */
  start?: Call;
}

const STAGED = { state: 'staged', held: false, suspended: false, hookRan: false, attempts: 0, errors: [] } as const;

const RESULT: Table<ResultOptions> = { timeoutMs: 'ms', signal: 'object' };

const OUTPUT: Table<OutputOptions> = { after: 'number', signal: 'object' };

const RETRY: Table<RetryOptions> = { forget: 'list', children: 'boolean', restart: 'boolean', force: 'boolean' };

const STATUS: Table<StatusOptions> = { withArgs: 'boolean' };

const RESCHEDULE: Table<RescheduleOptions> = { delayMs: 'ms', at: 'other' };

const SEND: Table<SendOptions> = { id: 'string', start: 'object' };

/** What the enqueue of a task knows of its job. */
interface Origin {
  readonly receipt?: Receipt;
  readonly names?: readonly string[];
  readonly key?: string;
  readonly debounceKey?: string;
}

/** A tracked job. Its methods throw a `JobNotFoundError` if the broker does not know the job. */
export class JobHandle<Result = unknown> {
  static {
    limitArguments(this.prototype, { cancel: 0, retry: 1, reschedule: 1, signal: 2, send: 3 });
  }

  readonly queue: string;
  /** Whether the job existed already, possibly from a resend. */
  readonly duplicate: boolean;
  readonly #producer: Producer;
  /** The receipt of a staged job, until a broker has reported the job. */
  #staged?: Receipt;
  /** The name and the aliases of the task that has enqueued the job, if that is known. */
  readonly #names?: readonly string[];
  /** The job's partition, if a job of another one may take its id by accident. */
  readonly #key?: string;
  /** The job's queue. It differs from `queue` once a handle of `App.job` has found its job in a former queue. */
  #place: string;
  /** A debounced call, while the job under its id may be that of an earlier call. `earlier` is that job's message id. */
  #call?: { readonly id: string; readonly timerKey: string; earlier?: string | null };
  /** When to warn of a deadlock. A loop with short timeouts counts as one wait. */
  #warnsAt?: number;

  /** @internal */
  constructor(
    producer: Producer,
    queue: string,
    readonly jobId: string,
    { receipt, names, key, debounceKey }: Origin = {},
  ) {
    checkJobId(jobId);
    this.queue = this.#place = queue;
    this.duplicate = receipt?.duplicate ?? false;
    this.#producer = producer;
    this.#names = names;
    this.#key = key;
    if (receipt?.stagedAt) this.#staged = receipt;
    if (debounceKey !== undefined) this.#call = { id: receipt!.id, timerKey: `debounce:${debounceKey}` };
  }

  /** The state is `staged` until the job has reached its queue. With `withArgs`, the status has the job's arguments. */
  async status(options: StatusOptions = {}): Promise<JobStatus<Result>> {
    const { withArgs } = checkOptions('status', options, STATUS);
    await this.#followMove();
    return this.#request('read', { ...this.#producer.requestOptions(), withArgs });
  }

  /**
   * Waits for the task's return value. In a handler, pass `job.signal` to end the wait when that job is interrupted.
   * @throws JobFailedError, WaitTimeoutError, LostResultError, or the reason of the signal
   */
  async result(options: ResultOptions = {}): Promise<Result> {
    const { timeoutMs = Infinity, signal } = checkOptions('result', options, RESULT);
    const limited = timeoutMs !== Infinity;
    if (limited) checkRange('timeoutMs', timeoutMs, 0, MAX_TIMER_MS - LAST_RESPONSE_MS);
    const job = currentJob.getStore();
    const caller = job?.hasEnded ? undefined : job;
    this.#warnsAt = caller?.queue === this.#place ? (this.#warnsAt ?? now() + START_MS) : Infinity;
    return this.#abortable([signal, caller?.waitsEnd], (wait) => {
      const giveUp = () =>
        wait.abort(new WaitTimeoutError(`no broker reported the state of ${this.toString()} in time`));
      const timer = limited ? setTimeout(giveUp, timeoutMs + LAST_RESPONSE_MS) : undefined;
      return this.#waitForResult(now() + timeoutMs, wait.signal).finally(() => clearTimeout(timer));
    });
  }

  /** Yields the entries of `job.write` as they come, and ends with the job, however it ends. */
  async *output<Value = unknown>(options: OutputOptions = {}): AsyncGenerator<OutputEntry<Value>, void> {
    const { after = 0, signal } = checkOptions('output', options, OUTPUT);
    checkInteger('after', after, 0, Number.MAX_SAFE_INTEGER);
    const { output } = this.#producer;
    const position = await this.#abortable([signal], async ({ signal }) => {
      await this.#reachJob(Infinity, { signal });
      const start = { queue: this.#place, jobId: this.jobId, after };
      return (await output.open(start, signal)) ? start : this.#notFound();
    });
    for (;;) {
      const { entries, ended } = await this.#abortable([signal], (wait) => output.next(position, wait.signal));
      position.after = entries.at(-1)?.offset ?? position.after;
      yield* entries as OutputEntry<Value>[];
      if (ended) return;
    }
  }

  /** Returns the lines that workers with `storeLogs` have stored, oldest first. */
  async logs(): Promise<LogLine[]> {
    const options = this.#producer.requestOptions();
    await this.#reachJob(options.deadline, options);
    return ((await this.#producer.output.lines(this.#place, this.jobId)) ?? this.#notFound()).map(toLine);
  }

  /**
   * Cancels an unfinished job. A dead one stays dead, and bulk retries skip it.
   * Waits for a staged job to reach its queue.
   */
  async cancel(): Promise<JobStatus<Result>> {
    return this.#change('cancel');
  }

  /** Runs a scheduled, retrying or dead job now. Throws a `BrokerError` with status 409 if it cannot. */
  async retry(options: RetryOptions = {}): Promise<JobStatus<Result>> {
    const { forget = [], children = false, restart, force } = checkOptions('retry', options, RETRY);
    for (const name of forget) checkName('the name of a step', name);
    const repairs = forget.length > 0 || children || force;
    if (restart && repairs) throw new TypeError('restart cannot be combined with forget, children or force');
    const repair = { forget, children, ...(restart && { restart }), ...(force && { force }) };
    return this.#change('retry', repairs || restart ? { repair } : {});
  }

  /**
   * Moves a scheduled or retrying job to another time.
   * Throws a `BrokerError` with status 409 if the job is already due, suspended, running or finished.
   */
  async reschedule(options: RescheduleOptions): Promise<JobStatus<Result>> {
    const { delayMs, at } = checkOptions('reschedule', options ?? {}, RESCHEDULE);
    if ((delayMs == null) === (at == null)) throw new TypeError('reschedule needs either delayMs or at');
    checkRange('delayMs', delayMs ?? 0, 0, Number.MAX_SAFE_INTEGER);
    const due = at == null ? { delayMs } : { deliverAt: new Date(toTime('at', at)).toISOString() };
    return this.#change('reschedule', { due });
  }

  /**
   * Stores the value for the job's `waitFor(name)`, which may begin later. Returns false if the job has that
   * signal, possibly from a resend, or its wait has timed out.
   * Throws a `BrokerError` with status 409 if the job is completed, cancelled or removed.
   */
  async signal(name: string, value?: unknown): Promise<boolean> {
    checkName('the name of a signal', name);
    requireUnchanged(`the signal ${name}`, value);
    return this.#post('signals', name, `{"value":${toStored(value)}}`);
  }

  /**
   * Appends a message for the job's `receive`. Returns false if the job has had one with this id, possibly from a
   * resend. Throws a `BrokerError` with status 409 if the job has 1,000 signals and messages, or has finished.
   */
  async send(topic: string, value?: unknown, options: SendOptions = {}): Promise<boolean> {
    const { id = randomUUID(), start } = checkOptions('send', options, SEND);
    const rejection = options.id == null && requireStep('send a message without an id');
    if (rejection) return rejection;
    checkName('a topic', topic);
    checkName('the id of a message', id);
    requireUnchanged(`a message of the topic ${topic}`, value);
    const members = `"id":${JSON.stringify(id)},"value":${toStored(value)}`;
    if (start == null) return this.#post('messages', topic, `{${members}}`);
    if (typeof start.encode !== 'function') throw new TypeError('start must be a task.call(…)');
    const body = start.encode().then((call) => `{${members},"start":${toStart(call, this.queue, this.jobId)}}`);
    body.catch(() => undefined); // it is awaited only in its turn
    return this.#post('start', topic, body);
  }

  /** Returns the messages that the job has not received, oldest first. */
  async unread(): Promise<UnreadMessage[]> {
    const options = this.#producer.requestOptions();
    await this.#reachJob(options.deadline, options);
    const listing = (await this.#producer.steps(this.#place, this.jobId)) ?? this.#notFound();
    return listing.messages!.map(({ id, topic, value }) => ({ id, topic, value }));
  }

  /** Names the job and its queue. */
  toString(): string {
    return `job ${this.jobId} of queue ${this.#place}`;
  }

  #notFound(): never {
    throw new JobNotFoundError(`${this.toString()} is not tracked, or has been forgotten`);
  }

  /** `wait` is aborted with `signal` and with the App. AbortSignal.any would leave a reference in those for each call. */
  async #abortable<Value>(
    given: (AbortSignal | undefined)[],
    run: (wait: AbortController) => Promise<Value>,
  ): Promise<Value> {
    const wait = new AbortController();
    const signals = [...given, this.#producer.closed];
    const abort = () => wait.abort(signals.find((each) => each?.aborted)?.reason);
    for (const each of signals) each?.throwIfAborted();
    for (const each of signals) each?.addEventListener('abort', abort);
    try {
      return await run(wait);
    } finally {
      for (const each of signals) each?.removeEventListener('abort', abort);
    }
  }

  #post(route: JobPost[0], name: string, body: string | Promise<string>): Promise<boolean> {
    const options = this.#producer.requestOptions();
    return this.#producer.inTurn(this.queue, this.jobId, async () => {
      const post: JobPost = [route, name, await body];
      if (route === 'start') this.#place = this.queue; // once a moved job has finished, the next starts at home
      await this.#reachJob(options.deadline, options);
      return (await this.#producer.post(this.#place, this.jobId, post, options)) ?? this.#notFound();
    });
  }

  async #change(action: JobAction, details?: JobRequest): Promise<JobStatus<Result>> {
    const options = this.#producer.requestOptions();
    await this.#reachJob(options.deadline, options);
    return this.#request(action, { ...options, ...details });
  }

  async #waitForResult(until: number, signal: AbortSignal): Promise<Result> {
    await this.#untilQueued(until, { signal });
    for (let pauseMs = FIRST_PAUSE_MS; ;) {
      const waitMs = Math.ceil(Math.max(Math.min(until - now(), this.#warnsAt! - now(), MAX_WAIT_MS), 0));
      const { state, held, result, lastError } = await this.#request('read', { waitMs, signal });
      const hasEnded = state === 'dead' || (state === 'cancelled' && !held) || state === 'removed';
      if (this.#call && (hasEnded || state === 'completed')) {
        // A timer that is gone may just have fired, so the job is read again in any case.
        if (!(await this.#hasTimer(this.#call.timerKey))) this.#call = undefined;
        else if (now() >= until) throw new WaitTimeoutError(`${this.toString()} is still scheduled`);
        else await pause(Math.min((pauseMs = Math.min(2 * pauseMs, MAX_PAUSE_MS)), until - now()), signal);
        continue;
      }
      if (state === 'completed') return readResult(this.jobId, result) as Result;
      if (hasEnded) {
        throw new JobFailedError(
          `${this.toString()} is ${state}${lastError ? `; last error: ${lastError}` : ''}`,
          state,
        );
      }
      if (now() >= this.#warnsAt!) this.#checkForDeadlock(state);
      if (now() >= until) throw new WaitTimeoutError(`${this.toString()} is still ${held ? 'running' : state}`);
    }
  }

  #checkForDeadlock(state: JobStatus['state']): void {
    this.#warnsAt = state === 'waiting' ? Infinity : now() + MAX_WAIT_MS;
    if (state !== 'waiting') return;
    this.#producer.log.warn(
      `${currentJob.getStore()?.toString()} holds a slot while it waits for job ${this.jobId} of the same queue, which has ` +
        'not started. If such jobs hold all slots, that is a deadlock; use `invoke` in a workflow instead',
    );
  }

  async #hasTimer(key: string): Promise<boolean> {
    const path = `timers/${encodeURIComponent(this.#place)}/${encodeURIComponent(key)}`;
    return (await this.#producer.timers<{ found: boolean }>(path, 'found')).found;
  }

  /** A handle that only follows an id also looks in the queues that its queue's tasks have left. */
  async #followMove(): Promise<void> {
    if (this.#names || this.#place !== this.queue) return;
    this.#place = (await this.#producer.formerQueue({ queue: this.queue, jobId: this.jobId })) ?? this.queue;
  }

  /** Throws before a request would reach a job of another task or key. The request itself reports an unknown job. */
  async #reachJob(until: number, options: RequestOptions): Promise<void> {
    await this.#untilQueued(until, options);
    const job = this.#names && (await this.#producer.job(this.#place, this.jobId, 'read', options));
    if (job) this.#checkOwner(job);
  }

  /** Polls, because a broker cannot wait for a job that it does not know. */
  async #untilQueued(until: number, options: RequestOptions): Promise<void> {
    await this.#followMove();
    let ms = FIRST_PAUSE_MS;
    while (this.#staged && (await this.#request('read', options)).state === 'staged') {
      if (now() >= until) throw new WaitTimeoutError(`${this.toString()} is still staged`);
      await pause(Math.min(ms, until - now()), options.signal);
      ms = Math.min(2 * ms, MAX_PAUSE_MS);
    }
  }

  async #request(action: JobAction, options: JobRequest): Promise<JobStatus<Result>> {
    const staged = this.#staged;
    const job = (await this.#producer.job(this.#place, this.jobId, action, options)) as JobReport<Result> | undefined;
    if (!job) return staged ? STAGED : this.#notFound();
    const status = toStatus(job);
    const { finishedAt } = status;
    // Until a staged job arrives, the broker reports the finished job that had its id before.
    if (staged && job.transactionId !== staged.id && finishedAt && +finishedAt < staged.stagedAt!) return STAGED;
    this.#checkOwner(job);
    this.#staged = undefined;
    // Any job but the first one seen has started after the call.
    const call = this.#call;
    if (call && (job.transactionId === call.id || job.transactionId !== (call.earlier ??= job.transactionId))) {
      this.#call = undefined;
    }
    return isEnvelope(job.data) ? { ...status, args: job.data.args } : status;
  }

  #checkOwner(job: JobReport): void {
    if (isOtherTask(job.taskName, this.#names)) {
      throw new JobNotFoundError(
        `${this.toString()} is now a job of task ${job.taskName}, and not of ${this.#names![0]}; put the task's name in the job id`,
      );
    }
    if (this.#key !== undefined && (job.partition ?? this.#key) !== this.#key) {
      throw new JobNotFoundError(
        `${this.toString()} is now a job of the key ${job.partition}, and not of ${this.#key}; put the key in the id`,
      );
    }
  }
}
