// The job object that a handler receives. The worker and the test mode create an `Attempt` for each delivery of a
// message, and use it to stop the handler and to collect what that has emitted.
//
// Handlers see only the public interfaces of job.ts. The methods for steps check their options here, and then call
// `Steps`. An attempt reaches the broker only through its link, a function that its creator supplies, so it works alike
// in a worker, in a child process and in the test mode.
import type { StepValue } from '../base/arguments.js';
import type { Duration, Time } from '../base/durations.js';
import { describe, lacksKey, StepError } from '../base/errors.js';
import type { Logger } from '../base/logger.js';
import { checkOptions, type AnyTable, type Checked } from '../base/options.js';
import { requireUnchanged } from '../base/round-trip.js';
import { idempotencyKey, type MessageIds, type Resets } from '../protocol/identity.js';
import { RENEW, type StepLink, type StepRequest, type StepResponse } from '../protocol/steps.js';
import { Awareness, isBystander } from './awareness.js';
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
  CHILDREN,
  JOIN,
  PROGRESS,
  STEP,
  WAIT,
  type Call,
  type Calls,
  type Children,
  type ChildrenOptions,
  type JobSteps,
  type JoinOptions,
  type ProgressOptions,
  type RaceBranches,
  type ReceivedMessage,
  type ResultOf,
  type Signal,
  type StepOptions,
  type Values,
  type WaitOptions,
  type Winner,
} from './steps/api.js';
import type { StepJob } from './steps/step-job.js';
import { Steps } from './steps/steps.js';
import type { Envelope } from './task-queue.js';

/** How long an interrupted handler may take to return before the worker stops waiting for it. A guess. */
export const INTERRUPT_MS = 3000;

/**
 * The most messages that one job can emit. They share a transaction with its ack, and that has at most 10,000 items.
 */
const MAX_EMITTED = 9999;

/** A message in the response to a pop. */
export interface PoppedMessage extends MessageIds {
  partition: string;
  partitionId: string;
  offset: number;
  data: unknown;
  createdAt: string;
  headers?: Record<string, unknown>;
  /** The number of this delivery, from 1. */
  deliveryAttempt: number;
  failures?: number;
  firstDeliveredAt?: string;
  /** Set if a worker has released the job after its handler had started. */
  interrupted?: true;
  /** Set on the last delivery of a message that has lost a lease before. It may crash its worker, so it runs alone. */
  lastDelivery?: true;
  jobId?: string;
  /** Set if the broker has stored steps for the job. */
  hasSteps?: true;
  priority?: number;
}

/** Whether this delivery is the job's first, and neither a retry nor a return from a wait. */
export function isFirstStart({ deliveryAttempt, hasSteps }: PoppedMessage): boolean {
  return deliveryAttempt === 1 && !hasSteps;
}

/** The fields of an `Attempt` as plain data, which the worker can send to a child process. */
export type JobData = Omit<Job, 'signal' | 'stopping' | 'enqueuedAt' | 'idempotencyKey' | 'batch' | keyof JobSteps> &
  Pick<
    Attempt,
    | 'messageId'
    | 'origin'
    | 'enqueued'
    | 'hasSteps'
    | 'hasRetries'
    | 'isWorkflow'
    | 'finishesSteps'
    | 'isOrdered'
    | 'isEncrypted'
    | 'hasRetryDelay'
  > & { readonly batch?: readonly JobData[] };

/**
 * One attempt to run a job. Handlers see it as a `Job`, and job.ts documents those members.
 *
 * A batch has one `Attempt` for each job, and a further one for the call of the handler. That one is named the call
 * here. It lists the jobs in `batch`, and has the signal that they share.
 */
export class Attempt implements WorkflowJob, BatchJob, StepJob {
  readonly id: string;
  /** The broker's id of the job's first message. The job's idempotency keys are derived from it. */
  readonly origin?: string;
  readonly jobId?: string;
  /** The `transactionId` of the delivered message. It differs from `id` after the replay of a dead letter. */
  readonly messageId: string;
  readonly queue: string;
  readonly task?: string;
  readonly partition: string;
  readonly offset: number;
  readonly payload: unknown;
  readonly headers: Readonly<Record<string, unknown>>;
  /** The unparsed value of `enqueuedAt`. Few handlers read that, so its `Date` is created on demand. */
  readonly enqueued: string | number;
  readonly attempt: number;
  failures: number;
  lastAttempt: boolean;
  /** Set if earlier attempts have stored steps, which must be loaded before the handler starts. */
  readonly hasSteps?: true;
  /**
   * Whether the job's first failure would be retried. `lastAttempt` is recomputed from it when a step resets
   * `failures`.
   */
  readonly hasRetries: boolean;
  readonly isWorkflow: boolean;
  /**
   * Whether running steps have the worker's grace period to finish after a cancellation or a lost lease. That is so in
   * a workflow without the option `interruptible`.
   */
  readonly finishesSteps: boolean;
  /** Whether the queue runs the jobs of each partition in order. */
  readonly isOrdered: boolean;
  /** Whether the queue encrypts its messages. */
  readonly isEncrypted?: boolean;
  /** Whether the queue sets a retry delay. */
  readonly hasRetryDelay: boolean;
  // `declare` creates no property, so an attempt has each of the next five fields only once it is assigned.
  /** The jobs of the batch. Only the call of a batch has this field. */
  declare batch?: readonly Attempt[];
  /** The task's arguments after their conversion. Only a job in a batch has this field. */
  declare args: unknown;
  /** The error that was passed to `fail`. It is wrapped in an object, because the error may be `undefined`. */
  declare failure?: { readonly error: unknown };
  /**
   * Set if a job in a batch is not passed to the handler, because its arguments are invalid. In an ordered queue, the
   * jobs that follow it in its partition are left out too.
   */
  declare isLeftOut?: true;
  /**
   * The messages that `emit` has collected, for the transaction that completes the job. `payload` is JSON. `item` is
   * the message as the broker takes it, and is set when the enqueue middleware has run.
   */
  declare emitted?: { queue: string; payload: string; options: EmitOptions; item?: string }[];
  /** Whether the handler has returned or thrown. `emit` and `fail` are then rejected. */
  hasEnded = false;
  /** The value of `stopping`. The library reads this field, because a read of that property tells the handler. */
  stopReason?: Interruption;
  /** What the handler knows outside its steps. It is created when it reads `signal`, or sees `stopping`. */
  awareness?: Awareness;
  /** Set if the handler or one of its steps has read that in `stopping`. */
  declare hasSeenCancellation?: true;
  /** A signal that ends the handler's calls of `handle.result`. Only a job in a child process has one. */
  declare waitsEnd?: AbortSignal;
  /** Why the attempt's signal was aborted. Unlike `stopping`, it means that running code should end at once. */
  interruption?: Interruption;
  /**
   * The error text for a step whose function is still running some seconds after its timeout. The worker then ends the
   * whole attempt as timed out, and reports this text.
   */
  overrun?: string;
  /** The OpenTelemetry trace of this attempt, for the log. */
  traceId?: string;
  readonly #link: StepLink;
  #log!: Logger;
  #handler!: Handler;
  /** The call of the batch to which this job belongs. */
  #call?: Attempt;
  /**
   * How often the job was restarted, and how often an operator has made it forget each step. These counts are part of
   * the idempotency keys, so that a step whose effect should happen again gets a new key.
   */
  #resets?: Resets;
  #steps?: Steps;
  #output?: JobOutput;
  /**
   * The controller of `attemptSignal`. It is created on first use, because it costs more than the rest of an empty job.
   */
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
    this.isWorkflow = data.isWorkflow;
    this.finishesSteps = data.finishesSteps;
    this.isOrdered = data.isOrdered;
    this.isEncrypted = data.isEncrypted;
    this.hasRetryDelay = data.hasRetryDelay;
    this.#link = link;
  }

  /** Returns the call of a batch: a copy of the first job that lists all of them. Middleware receives it as its job. */
  static ofBatch(jobs: readonly Attempt[]): Attempt {
    const call = new Attempt({ ...jobs[0]!, hasSteps: undefined }, jobs[0]!.#link);
    call.batch = jobs;
    for (const job of jobs) job.#call = call;
    return call;
  }

  /**
   * The attempt's steps. `prepare` creates them for a workflow, and for a job with stored steps. Any other job gets
   * them only when its handler first calls a method such as `step`.
   */
  get steps(): Steps | undefined {
    return this.#steps;
  }

  /** The writer of the job's stored log, and of the values of `write`. */
  get [OUTPUT](): JobOutput {
    return (this.#output ??= new JobOutput(this, this.#link));
  }

  /**
   * Whether the job is the child of a `job.invoke`, so that its ack must include its result or error for the parent.
   */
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
    const signal = this.#steps?.functions.signal ?? (this.#call ?? this).attemptSignal;
    this.#awarenessOfCaller()?.hold(signal);
    return signal;
  }

  get stopping(): Interruption | undefined {
    const reason = (this.#call ?? this).stopReason;
    const awareness = reason && this.#awarenessOfCaller();
    awareness?.tell();
    if (awareness && reason === 'cancelled') this.hasSeenCancellation = true;
    return reason;
  }

  /**
   * The reason for which code that was told to stop must run again, if there is one. A cancelled job has no further
   * attempt, so a returned value is the only record of its work.
   */
  get unfinishedBy(): Interruption | undefined {
    const reason = this.interruption ?? this.stopReason;
    return reason === 'cancelled' ? undefined : reason;
  }

  /** The signal of the whole attempt. `signal` returns it, except inside a step with a timeout. */
  get attemptSignal(): AbortSignal {
    return (this.#controller ??= new AbortController()).signal;
  }

  idempotencyKey(name: string): string {
    return idempotencyKey(this.origin, this.#resets, name);
  }

  emit(queue: string, payload: unknown, given: EmitOptions = {}): void {
    const call = this.#call ?? this;
    // A message is pushed with the ack of one job, so the call of a batch, which middleware gets, cannot emit.
    if (this.batch || call.hasEnded)
      throw new Error('call emit on a job that the handler has received, before it ends');
    this.requireNoSteps();
    const { partition = this.partition, headers } = checkOptions('emit', given, EMIT);
    if ((this.emitted ??= []).length >= MAX_EMITTED)
      throw new RangeError(`a job can emit at most ${MAX_EMITTED} messages`);
    requireUnchanged(`a message for queue ${queue}`, payload);
    requireUnchanged('the headers', headers);
    // The headers and the payload are copied now, because the handler may change them afterwards.
    const options = { partition, headers: { ...headers } };
    this.emitted.push({ queue, payload: JSON.stringify(payload ?? null), options });
  }

  write(value: unknown): void {
    // A job in a batch has `#call`, and the call of a batch has `batch`.
    if (this.#call ?? this.batch) throw new StepError('a batch handler cannot write');
    if (this.jobId === undefined) throw new StepError('only a tracked job can write; give its task track: true');
    this[OUTPUT].write(value);
  }

  fail(error: unknown): void {
    if (!this.#call || this.#call.hasEnded)
      throw new Error('fail is for the jobs of a running batch; throw the error instead');
    this.failure = { error: typeof error === 'string' ? new Error(error) : error };
  }

  /**
   * Throws if the job is a workflow or has used steps, because such a job cannot emit. Messages are pushed only when
   * the job completes, and an attempt that skips a saved step would lose those that the step has emitted.
   */
  requireNoSteps(): void {
    if (!this.isWorkflow && !this.#steps?.isUsed) return;
    throw new StepError('a job with steps cannot emit; push the message in a step, with an id');
  }

  /** Gives the attempt what `JobData` cannot include. Call it in the handler's process, before the handler starts. */
  prepare(log: Logger, handler: Handler): void {
    this.#log = log;
    this.#handler = handler;
    if (handler.workflow || this.hasSteps) this.#steps = new Steps(this, log, handler);
  }

  /**
   * Sends a request for this job's steps, and returns the response. A response also reports on the job itself, so this
   * stops a job that is cancelled or has lost its lease, and resets `failures` when a step has renewed the retries.
   */
  async link(...request: StepRequest): Promise<StepResponse> {
    // A request is a kind and a text. The kind `overrun` goes only to the worker, and asks it to end the attempt.
    if (request[0] === 'overrun') this.overrun ??= request[1];
    const response = await this.#link(...request);
    // A broker without the encryption key responds with `lost`. The lease is still valid, so the handler must not be
    // interrupted below.
    if (lacksKey(response)) return response;
    const { status, restarts, forgotten } = response;
    // The listing of the job's steps has these counts.
    if (forgotten) this.#resets = { restarts, forgotten };
    if (status === 'lost') this.interrupt('lease_lost');
    if (status === 'cancelled') this.withdraw(status);
    // A workflow ends the text of a save with `RENEW`, and the broker then gives the job all its retries back. `exists`
    // means that an earlier request has saved the same step.
    const renewsRetries = (status === 'saved' || status === 'exists') && request[1].endsWith(RENEW);
    if (renewsRetries) {
      this.failures = 0;
      this.lastAttempt = !this.hasRetries;
    }
    return response;
  }

  step<Value>(name: string, run: () => Value | PromiseLike<Value>, options?: StepOptions): Promise<StepValue<Value>> {
    return this.#operate(
      name,
      (steps) => steps.step(name, run, this.#checked(name, 'step', options, STEP)) as Promise<StepValue<Value>>,
      /* isStep */ true,
    );
  }

  children<Child extends Call>(name: string, calls: Calls<Child>, options?: ChildrenOptions) {
    return this.#operate(
      name,
      (steps) =>
        steps.children(name, calls, this.#checked(name, 'children', options, CHILDREN)) as Promise<
          Children<ResultOf<Child>>
        >,
    );
  }

  invoke<Result>(name: string, call: Call<Result>, options?: JoinOptions): Promise<Result> {
    return this.#operate(
      name,
      (steps) => steps.invoke(name, call, this.#checked(name, 'invoke', options, JOIN)) as Promise<Result>,
    );
  }

  race<Branches extends RaceBranches>(name: string, branches: Branches): Promise<Winner<Branches>> {
    return this.#operate(name, (steps) => steps.race(name, branches) as Promise<Winner<Branches>>);
  }

  all<Branches extends RaceBranches>(name: string, branches: Branches): Promise<Values<Branches>> {
    return this.#operate(name, (steps) => steps.all(name, branches) as Promise<Values<Branches>>);
  }

  continueWith(args: object): Promise<never> {
    return this.#withSteps((steps) => steps.continueWith(args));
  }

  receive<Value, Topic extends string>(name: string, topics: Topic | readonly Topic[], options?: WaitOptions) {
    const list = [topics].flat();
    return this.#operate(
      name,
      (steps) =>
        steps.receive(name, list, this.#checked(name, 'receive', options, WAIT)?.timeoutMs) as Promise<
          ReceivedMessage<Topic, Value>
        >,
    );
  }

  progress(value: unknown, options?: ProgressOptions): Promise<void> {
    const wait = checkOptions('progress', options, PROGRESS)?.wait ?? false;
    const written = this.#withSteps((steps) => steps.progress(value, wait));
    // A handler need not await its progress, so a failed write is also logged, unless the attempt is ending anyway.
    written.catch((error: unknown) => {
      if (this.interruption || this.#steps!.replay.halted) return;
      this.#log.warn(`cannot write the progress of ${this.toString()}: ${describe(error)}`);
    });
    return written;
  }

  waitFor<Value>(name: string, options?: WaitOptions): Promise<Value> {
    return this.#operate(name, (steps) =>
      steps
        .waitForAny(name, [name], this.#checked(name, 'waitFor', options, WAIT)?.timeoutMs)
        .then(({ value }) => value as Value),
    );
  }

  waitForAny<Value, Name extends string>(name: string, signals: readonly Name[], options?: WaitOptions) {
    return this.#operate(
      name,
      (steps) =>
        steps.waitForAny(name, signals, this.#checked(name, 'waitForAny', options, WAIT)?.timeoutMs) as Promise<
          Signal<Name, Value>
        >,
    );
  }

  sleep(name: string, durationMs: Duration): Promise<void> {
    return this.#operate(name, (steps) =>
      steps.sleep(name, this.#checked(name, 'sleep', { durationMs }, { durationMs: 'ms' }).durationMs),
    );
  }

  sleepUntil(name: string, time: Time): Promise<void> {
    return this.#operate(name, (steps) => steps.sleepUntil(name, time));
  }

  /**
   * Sets `stopping` without aborting the signal. A workflow then starts no further top-level step, and ends when its
   * running steps have finished. A cancellation replaces any earlier reason.
   */
  askToStop(reason: Interruption): void {
    if (!this.stopReason || reason === 'cancelled') this.stopReason = reason;
    // In the phase `stopping`, the scheduler of the steps starts only those inside running steps.
    if (this.isWorkflow) this.#steps?.replay.enter('stopping');
  }

  /**
   * Stops the handler of a cancelled job. A workflow stops between its steps, unless it is `interruptible`. Any other
   * handler is interrupted.
   */
  withdraw(reason: Interruption): void {
    if (this.finishesSteps) this.askToStop(reason);
    else this.interrupt(reason);
  }

  /** Aborts the attempt's signal, and halts its steps. */
  interrupt(interruption: Interruption): void {
    this.stopReason ??= interruption;
    this.interruption ??= interruption;
    // A listener may be that of middleware. One of the handler has been told by the signal that it holds.
    isBystander.run(true, () => (this.#controller ??= new AbortController()).abort(new Interrupted(interruption)));
    this.#steps?.interrupt();
  }

  toString(): string {
    const size = this.batch?.length ?? 1;
    const subject = size > 1 ? `a batch of ${size} jobs` : `job ${this.jobId ?? this.id}`;
    return `${subject} of ${this.task === undefined ? '' : `task ${this.task} in `}queue ${this.queue}`;
  }

  /** A call whose step is unknown or has ended, as in a shared limiter, counts for the whole job. */
  #awarenessOfCaller(): Awareness | undefined {
    if (isBystander.getStore()) return undefined;
    const step = this.#steps?.functions.scope?.step;
    const caller = step?.state === 'running' ? step : (this.#call ?? this);
    return (caller.awareness ??= new Awareness());
  }

  /** Checks the options of an operation. A mistake in those of a stored one must not fail its replay. */
  #checked<Options extends object | undefined>(name: string, method: string, options: Options, table: AnyTable) {
    try {
      return checkOptions(method, options, table);
    } catch (error) {
      if (this.#steps!.hasStored(name)) return options as Checked<Options>;
      throw error;
    }
  }

  /**
   * Calls a method of `Steps`, which is created if needed. The returned promise is marked as handled, because a handler
   * may await it long after it has rejected, or never, and an unhandled rejection would end the process.
   */
  #withSteps<Result>(operation: (steps: Steps) => Promise<Result>): Promise<Result> {
    if (this.#call ?? this.batch) throw new StepError('a batch handler cannot have steps or report progress');
    const steps = (this.#steps ??= new Steps(this, this.#log, this.#handler));
    let result: Promise<Result>;
    try {
      result = operation(steps);
    } catch (error) {
      // Only the check of the options throws at once.
      if (steps.misuses.areCatchable) throw error;
      result = steps.misuses.awaitCorrection(describe(error));
    }
    result.catch(() => undefined);
    return result;
  }

  /** Like `#withSteps`, for a step or a wait, which the handler must await. */
  #operate<Result>(name: string, operation: (steps: Steps) => Promise<Result>, isStep = false): Promise<Result> {
    const result = this.#withSteps(operation);
    const { functions, misuses } = this.#steps!;
    // A replay does not enter a saved step, so it could not repeat the check there.
    if (functions.scope?.step) return result;
    if (!isBystander.getStore()) misuses.checkLate(name);
    return misuses.unawaited.watch({ name, branch: functions.scope?.branch, isStep }, result);
  }
}
