import { toJson, type Saved } from '../base/arguments.js';
import type { Duration, Time } from '../base/durations.js';
import { describe, lacksKey, StepError } from '../base/errors.js';
import { reject, type Logger, type Warn } from '../base/logger.js';
import { checkOptions, toMs } from '../base/options.js';
import { StepDialect, type Features } from '../protocol/compat.js';
import { idempotencyKey, type MessageIds, type Resets } from '../protocol/identity.js';
import { RENEW, type StepLink, type StepRequest, type StepResponse } from '../protocol/steps.js';
import {
  EMIT,
  Interrupted,
  type BatchJob,
  type EmitOptions,
  type Handler,
  type Interruption,
  type Job,
  type WorkflowJob,
} from './job.js';
import { JobOutput, OUTPUT } from './output.js';
import {
  JOIN,
  PROGRESS,
  STEP,
  WAIT,
  type Call,
  type Calls,
  type Children,
  type JobSteps,
  type JoinOptions,
  type ProgressOptions,
  type RaceBranches,
  type ReceivedMessage,
  type Signal,
  type StepOptions,
  type WaitOptions,
  type Winner,
} from './steps/api.js';
import type { StepJob } from './steps/step-job.js';
import { Steps } from './steps/steps.js';
import type { Envelope } from './task-queue.js';

/** How long an interrupted handler may take to return before the worker stops waiting for it. A guess. */
export const INTERRUPT_MS = 3000;

/** A transaction has at most 10,000 messages and acks. */
const MAX_EMITTED = 9999;

/** A message in the response to a pop. */
export interface PoppedMessage extends MessageIds {
  partition: string;
  partitionId: string;
  offset: number;
  data: unknown;
  createdAt: string;
  headers?: Record<string, unknown>;
  deliveryAttempt: number;
  failures?: number;
  firstDeliveredAt?: string;
  /** The job had started when a worker gave it up. */
  interrupted?: true;
  lastDelivery?: true;
  /** `data` is still encrypted. */
  undecryptable?: true;
  jobId?: string;
  hasSteps?: true;
  priority?: number;
}

export function isFirstStart({ deliveryAttempt, hasSteps }: PoppedMessage): boolean {
  return deliveryAttempt === 1 && !hasSteps;
}

/** A job as plain data, which another process can receive. */
export type JobData = Omit<Job, 'signal' | 'enqueuedAt' | 'idempotencyKey' | 'batch' | keyof JobSteps> &
  Pick<
    Attempt,
    | 'messageId'
    | 'origin'
    | 'enqueued'
    | 'hasSteps'
    | 'hasRetries'
    | 'features'
    | 'isWorkflow'
    | 'finishesSteps'
    | 'isOrdered'
    | 'isEncrypted'
    | 'hasRetryDelay'
  > & { readonly batch?: readonly JobData[] };

/** One attempt to run a job. Handlers see it as a `Job`. */
export class Attempt implements WorkflowJob, BatchJob, StepJob {
  readonly id: string;
  /** The broker's id of the job's first message. */
  readonly origin?: string;
  readonly jobId?: string;
  /** The broker's `transactionId`. */
  readonly messageId: string;
  readonly queue: string;
  readonly task?: string;
  readonly partition: string;
  readonly offset?: number;
  readonly payload: unknown;
  readonly headers: Readonly<Record<string, unknown>>;
  /** The time of `enqueuedAt`, which few handlers need to have parsed. */
  readonly enqueued: string | number;
  readonly attempt: number;
  failures: number;
  lastAttempt: boolean;
  readonly hasSteps?: true;
  /** Whether a first failure would be retried. */
  readonly hasRetries: boolean;
  /** The broker's. */
  readonly features: Features;
  readonly isWorkflow: boolean;
  /** Whether running steps have the grace period after a cancellation or a lost lease. */
  readonly finishesSteps: boolean;
  readonly isOrdered: boolean;
  readonly isEncrypted?: boolean;
  /** Whether the queue sets a retry delay. */
  readonly hasRetryDelay: boolean;
  declare batch?: readonly Attempt[];
  declare args: unknown;
  /** The argument of `fail`. */
  declare failure?: { readonly error: unknown };
  /** Whether a batch's handler has not received this job, because its arguments or a predecessor's are invalid. */
  declare isLeftOut?: true;
  /** `payload` is JSON, and `item` is set when the middleware has seen the message. */
  declare emitted?: { queue: string; payload: string; options: EmitOptions; item?: string }[];
  hasEnded = false;
  stopping?: Interruption;
  interruption?: Interruption;
  /** The error of a step that has not stopped after its timeout. */
  overrun?: string;
  /** The OpenTelemetry trace of this attempt, for the log. */
  traceId?: string;
  readonly #link: StepLink;
  #log!: Logger;
  #handler!: Handler;
  #warnOfGuess?: Warn;
  /** The job that stands for the call of this job's batch. */
  #call?: Attempt;
  #resets?: Resets;
  #steps?: Steps;
  #output?: JobOutput;
  #dialect?: StepDialect;
  /** Created on first use, because it costs more than the rest of an empty job. */
  #controller?: AbortController;

  constructor(data: JobData, link: StepLink) {
    this.id = data.id;
    this.origin = data.origin;
    this.jobId = data.jobId;
    this.messageId = data.messageId;
    this.queue = data.queue;
    this.task = data.task;
    this.partition = data.partition;
    this.offset = data.offset;
    this.payload = data.payload;
    this.headers = data.headers;
    this.enqueued = data.enqueued;
    this.attempt = data.attempt;
    this.failures = data.failures;
    this.lastAttempt = data.lastAttempt;
    this.hasSteps = data.hasSteps;
    this.hasRetries = data.hasRetries;
    this.features = data.features;
    this.isWorkflow = data.isWorkflow;
    this.finishesSteps = data.finishesSteps;
    this.isOrdered = data.isOrdered;
    this.isEncrypted = data.isEncrypted;
    this.hasRetryDelay = data.hasRetryDelay;
    this.#link = link;
  }

  /** Returns the job that stands for one call of a batch handler. */
  static ofBatch(jobs: readonly Attempt[]): Attempt {
    const call = new Attempt({ ...jobs[0]!, hasSteps: undefined }, jobs[0]!.#link);
    call.batch = jobs;
    for (const job of jobs) job.#call = call;
    return call;
  }

  /** Undefined until a task's handler uses steps, unless the job has some. */
  get steps(): Steps | undefined {
    return this.#steps;
  }

  get [OUTPUT](): JobOutput {
    return (this.#output ??= new JobOutput(this, this.#link));
  }

  get dialect(): StepDialect {
    return (this.#dialect ??= new StepDialect(this.features));
  }

  /** Whether a parent waits for the job's result or error. */
  get isInvoked(): boolean {
    return this.jobId !== undefined && this.task !== undefined && (this.payload as Envelope).invoked === true;
  }

  get resumePriority(): number | undefined {
    return this.#handler.workflow?.resumePriority;
  }

  get enqueuedAt(): Date {
    return new Date(this.enqueued);
  }

  get log(): Logger {
    return this.#log;
  }

  get signal(): AbortSignal {
    return this.#steps?.functions.signal ?? (this.#call ?? this).attemptSignal;
  }

  /** The signal that `signal` returns outside a step with a timeout. */
  get attemptSignal(): AbortSignal {
    return (this.#controller ??= new AbortController()).signal;
  }

  idempotencyKey(name: string): string {
    return idempotencyKey(this.origin, this.#resets, name);
  }

  emit(queue: string, payload: unknown, given: EmitOptions = {}): void {
    const call = this.#call ?? this;
    if (this.batch || call.hasEnded)
      throw new Error('call emit on a job that the handler has received, before it ends');
    this.requireNoSteps();
    const { partition = this.partition, headers } = checkOptions('emit', given, EMIT, reject);
    if ((this.emitted ??= []).length >= MAX_EMITTED)
      throw new RangeError(`a job can emit at most ${MAX_EMITTED} messages`);
    // The handler may change the payload afterwards.
    const options = { partition, headers: { ...headers } };
    this.emitted.push({ queue, payload: toJson(payload ?? null, queue, call.#handler.warn), options });
  }

  write(value: unknown): void {
    if (this.#call ?? this.batch) throw new StepError('a batch handler cannot write');
    if (this.jobId === undefined) throw new StepError('only a tracked job can write; give its task track: true');
    this[OUTPUT].write(value);
  }

  fail(error: unknown): void {
    if (!this.#call || this.#call.hasEnded)
      throw new Error('fail is for the jobs of a running batch; throw the error instead');
    this.failure = { error: typeof error === 'string' ? new Error(error) : error };
  }

  /** A replay would skip the messages that a step has emitted. */
  requireNoSteps(): void {
    if (!this.isWorkflow && !this.#steps?.isUsed) return;
    throw new StepError('a job with steps cannot emit; push the message in a step, with an id');
  }

  /** Must be called in the handler's process before the handler is. */
  prepare(log: Logger, handler: Handler, warnOfGuess?: Warn): void {
    this.#warnOfGuess = warnOfGuess;
    this.#log = log;
    this.#handler = handler;
    if (handler.workflow || this.hasSteps) this.#steps = new Steps(this, log, handler, warnOfGuess);
  }

  /** Makes a request for this job's steps, and applies what the response says about the job. */
  async link(...request: StepRequest): Promise<StepResponse> {
    if (request[0] === 'overrun') this.overrun ??= request[1];
    const response = await this.#link(...request);
    if (lacksKey(response)) return response; // its status is `lost` for older libraries, but the lease is live
    const { status, restarts, forgotten } = response;
    if (forgotten) this.#resets = { restarts, forgotten };
    if (status === 'lost') this.interrupt('lease_lost');
    if (status === 'cancelled') this.withdraw(status);
    const renewsRetries = (status === 'saved' || status === 'exists') && request[1].endsWith(RENEW);
    if (renewsRetries) {
      this.failures = 0;
      this.lastAttempt = !this.hasRetries;
    }
    return response;
  }

  step<Value>(name: string, run: () => Value | PromiseLike<Value>, options?: StepOptions): Promise<Saved<Value>> {
    return this.#withSteps(
      (steps) =>
        steps.step(name, run, checkOptions('step', options, STEP, this.#handler.warn)) as Promise<Saved<Value>>,
    );
  }

  children(name: string, calls: Calls, options?: JoinOptions): Promise<Children> {
    return this.#withSteps((steps) =>
      steps.children(name, calls, checkOptions('children', options, JOIN, this.#handler.warn)),
    );
  }

  invoke<Result>(name: string, call: Call<Result>, options?: JoinOptions): Promise<Result> {
    return this.#withSteps(
      (steps) => steps.invoke(name, call, checkOptions('invoke', options, JOIN, this.#handler.warn)) as Promise<Result>,
    );
  }

  race<Branches extends RaceBranches>(name: string, branches: Branches): Promise<Winner<Branches>> {
    return this.#withSteps((steps) => steps.race(name, branches) as Promise<Winner<Branches>>);
  }

  continueWith(args: object): Promise<never> {
    return this.#withSteps((steps) => steps.continueWith(args));
  }

  receive<Value, Topic extends string>(name: string, topics: Topic | readonly Topic[], options?: WaitOptions) {
    const list = [topics].flat();
    return this.#withSteps(
      (steps) =>
        steps.receive(name, list, this.#timeoutOf('receive', options)) as Promise<ReceivedMessage<Topic, Value>>,
    );
  }

  progress(value: unknown, options?: ProgressOptions): Promise<void> {
    const wait = checkOptions('progress', options, PROGRESS, (this.#call ?? this).#handler.warn)?.wait ?? false;
    const written = this.#withSteps((steps) => steps.progress(value, wait));
    // A handler need not await it.
    written.catch((error: unknown) => {
      if (this.interruption || this.#steps!.replay.halted) return;
      this.#log.warn(`cannot write the progress of ${this.toString()}: ${describe(error)}`);
    });
    return written;
  }

  waitFor<Value>(name: string, options?: WaitOptions): Promise<Value> {
    return this.#withSteps(
      async (steps) => (await steps.waitForAny(name, [name], this.#timeoutOf('waitFor', options))).value as Value,
    );
  }

  waitForAny<Value, Name extends string>(name: string, signals: readonly Name[], options?: WaitOptions) {
    return this.#withSteps(
      (steps) =>
        steps.waitForAny(name, signals, this.#timeoutOf('waitForAny', options)) as Promise<Signal<Name, Value>>,
    );
  }

  sleep(name: string, durationMs: Duration): Promise<void> {
    return this.#withSteps((steps) => steps.sleep(name, toMs('the duration of sleep', durationMs, this.#handler.warn)));
  }

  sleepUntil(name: string, time: Time): Promise<void> {
    return this.#withSteps((steps) => steps.sleepUntil(name, time));
  }

  /** A workflow then ends when its running steps have. */
  askToStop(reason: Interruption): void {
    if (!this.stopping || reason === 'cancelled') this.stopping = reason;
    for (const job of this.batch ?? []) job.stopping = this.stopping;
    if (this.isWorkflow) this.#steps?.replay.enter('stopping');
  }

  /** Stops a workflow between its steps unless it is interruptible, and interrupts any other handler. */
  withdraw(reason: Interruption): void {
    if (this.finishesSteps) this.askToStop(reason);
    else this.interrupt(reason);
  }

  interrupt(interruption: Interruption): void {
    this.stopping ??= interruption;
    for (const job of this.batch ?? []) job.stopping = this.stopping;
    this.interruption ??= interruption;
    (this.#controller ??= new AbortController()).abort(new Interrupted(interruption));
    this.#steps?.interrupt();
  }

  toString(): string {
    const size = this.batch?.length ?? 1;
    const subject = size > 1 ? `a batch of ${size} jobs` : `job ${this.jobId ?? this.id}`;
    return `${subject} of ${this.task === undefined ? '' : `task ${this.task} in `}queue ${this.queue}`;
  }

  #timeoutOf(method: string, options?: WaitOptions): number | undefined {
    return checkOptions(method, options, WAIT, this.#handler.warn)?.timeoutMs;
  }

  /** A handler may await an operation long after it has failed, or never. That must not end the process. */
  #withSteps<Result>(operation: (steps: Steps) => Promise<Result>): Promise<Result> {
    if (this.#call ?? this.batch) throw new StepError('a batch handler cannot have steps or report progress');
    const result = operation((this.#steps ??= new Steps(this, this.#log, this.#handler, this.#warnOfGuess)));
    result.catch(() => undefined);
    return result;
  }
}
