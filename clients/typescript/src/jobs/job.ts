// The types that describe a job and its handler. `Job` and its subtypes are what a handler sees, and `Attempt`
// implements them. `Policy`, `Handler` and `Subscription` are internal: tasks and consumers turn their declarations and
// options into these, and the worker runs them.
import type { Duration } from '../base/durations.js';
import { fixNames, type ErrorClasses } from '../base/error-names.js';
import { checkInteger, checkRange, MAX_DELAY_MS } from '../base/errors.js';
import type { Checked, Table } from '../base/options.js';
import { MAX_TIMER_MS } from '../base/time.js';
import type { JobSteps, RaceBranches, Values, Winner } from './steps/api.js';

/** Why a running handler should stop. */
export type Interruption = 'timeout' | 'lease_lost' | 'shutdown' | 'cancelled';

/** The `reason` of a job's signal. */
export class Interrupted extends Error {
  override name = 'Interrupted';

  constructor(readonly interruption: Interruption) {
    super(`the job was interrupted: ${interruption}`);
  }
}

// A minifier renames classes. This restores the class's name, under which its errors are stored and reported.
fixNames({ Interrupted });

/** One delivery of a message. */
export interface Job<Payload = unknown> extends JobSteps {
  /** The id that the producer chose. It is the same in every attempt, retry and replay. */
  readonly id: string;
  /** The id under which the broker tracks the job, if it does. */
  readonly jobId?: string;
  readonly queue: string;
  /** The task's name, unless a consumer handles the message. */
  readonly task?: string;
  readonly partition: string;
  /** The position of the message in its partition, from 0. `Group.seekPartition` takes it. */
  readonly offset: number;
  readonly payload: Payload;
  readonly headers: Readonly<Record<string, unknown>>;
  /** When the job was enqueued. For an occurrence of a schedule or a plain message, when it entered the queue. */
  readonly enqueuedAt: Date;
  /** The number of this delivery, from 1. */
  readonly attempt: number;
  /** The number of earlier attempts that failed. In a workflow, saving a step resets it. */
  readonly failures: number;
  /** Whether the job becomes a dead letter if this attempt fails. */
  readonly lastAttempt: boolean;
  /**
   * Aborted with an {@link Interrupted} when the handler should stop. Code that has read it, or has seen `stopping` set,
   * then does not complete by returning. In a step with a timeout, it is that step's.
   */
  readonly signal: AbortSignal;
  /**
   * Why the job has been asked to stop. A workflow then starts no further top-level step. Its running steps have the
   * worker's grace period before `signal` aborts. With the option `interruptible`, a cancellation or a lost lease
   * aborts it at once.
   */
  readonly stopping?: Interruption;
  /**
   * Returns a UUID by which another service recognizes a repeated request of step `name`. It is the same in every
   * attempt and in the failure hook, and differs for every other job. Only `continueWith`, and a retry with `forget` or
   * `restart`, change it.
   */
  idempotencyKey(name: string): string;
  /** The jobs of a batch. Middleware runs once for each call, and gets a copy of the first job with this list. */
  readonly batch?: readonly BatchJob<Payload>[];
}

/** The options of `RunningJob.emit`. */
export interface EmitOptions {
  /** The default is the job's own. */
  partition?: string | number;
  headers?: Record<string, unknown>;
}

/** The job that a handler receives. */
export interface RunningJob<Payload = unknown> extends Job<Payload> {
  /** Pushes a message in the transaction that completes this job, or not at all. */
  emit(queue: string, payload: unknown, options?: EmitOptions): void;
  /**
   * Runs each function as a branch. Returns the name and value of the first to resolve, or rejects with the first
   * error. The other branches take no further message and start no further step.
   *
   * If another branch has invoked a child, that child is stopped before the race ends. The child may complete before the
   * stop reaches it, and its result, such as a payment, must not be lost. Its branch then runs the steps that follow.
   * That branch wins after all if it returns or throws, and loses if it reaches a wait or another child.
   */
  race<Branches extends RaceBranches>(name: string, branches: Branches): Promise<Winner<Branches>>;
  /**
   * Runs each function as a branch, and returns their values by name. It rejects with the first error. The other
   * branches then stop, as those of a `race` do.
   */
  all<Branches extends RaceBranches>(name: string, branches: Branches): Promise<Values<Branches>>;
  /**
   * Appends a JSON value for `JobHandle.output`. The worker stores it in the background.
   * @throws StepError for a value over 64 KiB, past 16 MiB in all, in an untracked job, and in a workflow outside its
   * steps
   */
  write(value: unknown): void;
}

/** The job that a workflow's handler receives. */
export interface WorkflowJob<Args = object> extends RunningJob {
  /**
   * Starts the handler again with these arguments, and without its saved steps. It stays the same job, and keeps its
   * unread messages. Call it outside steps and races. The promise never resolves.
   */
  continueWith(args: Args): Promise<never>;
}

/** One of the jobs that a batch handler receives. It has no steps. */
export interface BatchJob<Payload = unknown, Args = unknown> extends Omit<
  RunningJob<Payload>,
  keyof JobSteps | 'batch' | 'race' | 'all' | 'write'
> {
  /** The task's arguments, unless a consumer handles the message. */
  readonly args: Args;
  /** Treats this job as if it had thrown `error`, once the handler has returned. */
  fail(error: unknown): void;
}

/** Makes a handler take a list of jobs. */
export interface Batch {
  /** The most jobs in one call, up to 10,000. */
  size: number;
  /** How long the first job may wait in the worker for the batch to fill. The default is 0. */
  waitMs?: Duration;
  /** A batch is also full when its messages have about this size as JSON. The default is 8 MiB. */
  maxBytes?: number;
}

/** The options of a batch after validation, with their defaults. `Checked` makes each duration a number of ms. */
export type BatchLimits = Readonly<Required<Checked<Batch>>>;

/** The largest batch. It equals the broker's limit for the messages of one pop. */
export const MAX_BATCH_SIZE = 10_000;

/** Validates the option `batch`, and adds its defaults. `checkOptions` must have converted `waitMs` to a number. */
export function toBatchLimits(batch?: Batch): BatchLimits | undefined {
  if (batch == null) return undefined;
  const { size, waitMs = 0, maxBytes = 8 * 2 ** 20 } = batch as Checked<Batch>;
  checkInteger('batch.size', size, 1, MAX_BATCH_SIZE);
  checkRange('batch.waitMs', waitMs, 0, 3_600_000);
  checkRange('batch.maxBytes', maxBytes, 1, Number.MAX_SAFE_INTEGER);
  return { size, waitMs, maxBytes };
}

/** The options that tasks and consumers have in common. */
export interface HandlerOptions {
  /** A job fails if it runs for longer than this. The default is an hour, and `Infinity` sets no limit. */
  timeoutMs?: Duration;
  /** How often a failed job is retried. The default is the queue's `retryLimit`. */
  retries?: number;
  /** The delay before the first retry, which then doubles, and the longest delay. The default is the queue's. */
  backoffMs?: readonly [first: Duration, longest: Duration];
  /** A job that has waited in the queue for longer than this becomes a dead letter without running. */
  expiresMs?: Duration;
}

/** The validated options of a handler. They are plain data, so the worker can send them to its other thread. */
export interface Policy extends Readonly<Checked<HandlerOptions>> {
  readonly timeoutMs: number;
  readonly isWorkflow?: boolean;
  readonly interruptible?: boolean;
  readonly batch?: BatchLimits;
}

/** The part of a `Handler` that only a workflow has. */
export interface Workflow {
  /** The error classes that the workflow lists, so that a saved error can be restored as one of them. */
  readonly errors: ErrorClasses;
  /** The lowest priority that the job has after a wait, and that its children have. */
  readonly resumePriority?: number;
  /** Validates the arguments of `continueWith` as an enqueue does, and returns them in their form for the payload. */
  toArgs(args: object): Promise<unknown>;
}

/** The code that a worker calls for a message, with the rules for its result and its errors. */
export interface Handler {
  readonly run: (job: RunningJob) => unknown;
  readonly policy: Policy;
  /** Whether the task is tracked, so that its return value is meant to be stored. */
  readonly storesResult?: boolean;
  readonly workflow?: Workflow;
  /** Whether a job becomes a dead letter instead of starting a second time. */
  readonly atMostOnce?: boolean;
  /** Whether the task's options allow a retry after this error. */
  readonly retries?: (error: unknown) => boolean;
  /** Whether this error is in `noRetryOn`. */
  readonly forbidsRetry?: (error: unknown) => boolean;
}

/** Validates the ranges of a handler's or a step's options, and adds the default timeout. */
export function toPolicy({ timeoutMs = 3_600_000, retries, backoffMs, expiresMs }: Checked<HandlerOptions>): Policy {
  if (timeoutMs !== Infinity) checkRange('timeoutMs', timeoutMs, 1, MAX_TIMER_MS);
  if (retries !== undefined) checkInteger('retries', retries, 0, 1_000_000);
  if (expiresMs !== undefined) checkRange('expiresMs', expiresMs, 1, Infinity);
  if (backoffMs !== undefined) {
    checkRange('backoffMs[0]', backoffMs[0], 0, MAX_DELAY_MS);
    checkRange('backoffMs[1]', backoffMs[1], backoffMs[0], MAX_DELAY_MS);
  }
  return { timeoutMs, retries, backoffMs, expiresMs };
}

/** A queue that a worker consumes, and how it finds the handler of a message. */
export interface Subscription {
  readonly queue: string;
  /** The consumer group, if it is a named one. */
  readonly group?: string;
  /** The parameters of a pop that say where a new group begins, such as `{ subscriptionMode: 'new' }`. */
  readonly start?: Readonly<Record<string, string>>;
  readonly handlers?: readonly Handler[];
  readonly hasBatches?: boolean;
  readonly hasWorkflows?: boolean;
  /**
   * The task names and aliases that the worker lists for this queue in its report to the broker.
   * - For a queue of jobs, these are the tasks that the worker runs.
   * - For a queue of notices, these are the tasks that another program runs, and for which this one has failure hooks.
   */
  readonly tasks?: readonly string[];
  /** The handler for every message that no task takes. */
  readonly fallback?: Handler;
  /** Maps each alias of a task to its current name. */
  readonly aliases?: ReadonlyMap<string, string>;
  /** For a queue of failure notices (see notices.ts): the name of the queue whose jobs they report. */
  readonly noticesOf?: string;
  /** For a queue of notices: whether the App has failure hooks of its own, which apply to every task. */
  readonly hasAppHooks?: boolean;
  /**
   * Whether a notice concerns a task that this program does not know. Such a notice may have to wait for another
   * worker, because during a deploy only the new code may have that task and its hooks.
   */
  lacksTaskOf?(notice: unknown): boolean;
  /**
   * Returns the name of a payload's task. Throws if the payload is not a task and the queue has no fallback, which is a
   * handler for the messages that no task handles.
   */
  taskOf?(payload: unknown): string | undefined;
  /**
   * Returns the handler of a message, or `undefined` for an unknown task. `hasRetryDelay` says whether the queue sets a
   * delay for retries. If it sets none, a consumer returns a handler with a default back-off.
   */
  handlerOf(task: string | undefined, payload: unknown, hasRetryDelay?: boolean): Handler | undefined;
}

// These tables give `checkOptions` the type of each option. `ms` is a duration, and `other` is a type that it does not
// check.
export const HANDLER: Table<HandlerOptions> = {
  timeoutMs: 'ms',
  retries: 'number',
  backoffMs: 'msPair',
  expiresMs: 'ms',
};

export const BATCH: Table<Batch> = { size: 'number', waitMs: 'ms', maxBytes: 'number' };

export const EMIT: Table<EmitOptions> = { partition: 'other', headers: 'object' };
