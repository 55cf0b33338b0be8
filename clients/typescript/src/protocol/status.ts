// What a broker reports about a job or a queue.
import type { RequestOptions } from './http/transport.js';

export type ChildCounts = Readonly<Record<'total' | ChildOutcome['state'], number>>;

/** How a child had finished when the last of its siblings did. */
export interface ChildOutcome<Result = unknown> {
  readonly index: number;
  /** Null if the queue has been deleted. */
  readonly queue: string | null;
  readonly jobId: string;
  readonly state: 'completed' | 'dead' | 'cancelled' | 'removed';
  /** Reading it throws a `LostResultError` if the child's value could not be stored. */
  readonly result?: Result;
  readonly error?: string;
}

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
  /** The parent that has stopped this job and gone on, if it is known. */
  readonly givenUpBy?: { readonly queue: string | null; readonly jobId: string | null };
  /** Set if the job or an ancestor was cancelled while dead. Only its own `retry` runs it again. */
  readonly staysDead?: boolean;
  /** Each `continueWith` adds one, and so does each further job of an entity. Missing in the first generation. */
  readonly run?: number;
  readonly lastError?: string;
  /** The last ten, oldest first. */
  readonly errors: readonly { at: string; attempt: number; error: string }[];
  readonly createdAt?: Date;
  /** When a scheduled or retrying job is due. */
  readonly runAt?: Date;
  readonly startedAt?: Date;
  readonly finishedAt?: Date;
  /** As JSON, if `withArgs` has asked for them. Missing if the broker can no longer read them. */
  readonly args?: Record<string, unknown>;
}

/** These options need a dead job. */
export interface RetryOptions {
  /** The steps that run again, with new idempotency keys. */
  forget?: readonly string[];
  /** Whether the job's dead children are retried too. */
  children?: boolean;
  /** The job forgets all its steps, signals and messages. An entity keeps those that are unread. */
  restart?: boolean;
  /** The job runs with its steps, although a hook has undone them, or its parent has given it up. */
  force?: boolean;
}

/** A message that its job has not received. */
export interface UnreadMessage {
  readonly id: string;
  readonly topic: string;
  readonly value: unknown;
}

/** A signal or a message, with its name or topic and the body of its request. */
export type JobPost = [route: 'signals' | 'messages' | 'start', name: string, body: string];

/** It has one of the two. */
export interface DueTime {
  readonly delayMs?: number;
  readonly deliverAt?: string;
}

export type JobRequest = RequestOptions & { repair?: RetryOptions; due?: DueTime; withArgs?: boolean };

type Time = 'createdAt' | 'runAt' | 'startedAt' | 'finishedAt';

/** A job as the broker reports it. */
export type JobReport<Result = unknown> = Pick<JobStatus, 'state' | 'held'> &
  Partial<
    Omit<JobStatus<Result>, Time | 'args'> &
      Record<Time | 'transactionId' | 'taskName' | 'partition', string | null> & { data: unknown }
  >;

export type JobAction = 'read' | 'cancel' | 'retry' | 'reschedule';

export function toStatus<Result>(job: JobReport<Result>): JobStatus<Result> {
  const [createdAt, runAt, startedAt, finishedAt] = [job.createdAt, job.runAt, job.startedAt, job.finishedAt].map(
    (time) => (time ? new Date(time) : undefined),
  );
  const { state, attempts, result, errors } = job;
  const lastError = job.lastError ?? undefined;
  return {
    state,
    held: job.held,
    suspended: job.suspended ?? false, // an untracked job has none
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
    ...(job.givenUpBy && { givenUpBy: job.givenUpBy }),
    ...(job.staysDead && { staysDead: true }),
    ...(job.run ? { run: job.run } : {}),
    lastError,
    errors: errors ?? [],
    createdAt,
    runAt,
    startedAt,
    finishedAt,
  };
}

/** The jobs in each state. */
export interface QueueCounts {
  readonly running: number;
  /** The jobs in the queue that no worker holds. */
  readonly waiting: number;
  /** The waiting jobs that can start now. */
  readonly ready: number;
  /** The waiting jobs that only a limit holds back. */
  readonly limited: number;
  /** The waiting jobs whose back-off or postponement has not ended. */
  readonly retrying: number;
  readonly scheduled: number;
  readonly suspended: number;
  readonly dead: number;
  /** This and the following count only tracked jobs, for as long as those are kept. */
  readonly completed: number;
  readonly cancelled: number;
  readonly removed: number;
}

export function isFinalState(state: JobState): boolean {
  return state === 'completed' || state === 'dead' || state === 'cancelled' || state === 'removed';
}
