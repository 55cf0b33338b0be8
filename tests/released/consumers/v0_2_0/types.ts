// The exported types that 0.2.0 added or changed.
import type * as queen from 'queen-broker';
import type * as testing from 'queen-broker/testing';
import { constructs, reads, readsAndConstructs, type Changed } from '../checks.js';
import type * as v1 from '../v0_1_0/types.js';

export type AppOptions<Track> = v1.AppOptions & { track?: Track };
reads<queen.AppOptions<true>, AppOptions<true>>(); // conflict: text-durations
constructs<queen.AppOptions<true>, AppOptions<true>>();

export type ErrorClass = abstract new (...args: never[]) => Error;
export interface TaskOptions<Args = object> extends v1.TaskOptions {
  key?: (args: Args) => string | number | null | undefined;
  aliases?: readonly string[];
  formerQueues?: readonly string[];
  otherQueues?: readonly string[];
  retryOn?: readonly ErrorClass[];
  noRetryOn?: readonly ErrorClass[];
}
reads<queen.TaskOptions, TaskOptions>(); // conflict: text-durations
constructs<queen.TaskOptions, TaskOptions>();

export type WorkflowOptions<Args = object> = Omit<TaskOptions<Args>, 'track'> & { errors?: readonly ErrorClass[] };
reads<queen.WorkflowOptions, WorkflowOptions>(); // conflict: text-durations
constructs<queen.WorkflowOptions, WorkflowOptions>();

export type Limit = { running?: number; rate?: string; burst?: number };
readsAndConstructs<queen.Limit, Limit>();

export interface QueueOptions extends v1.NamedQueueOptions {
  limit?: Limit;
  limitPerKey?: Limit;
  [option: string]: string | number | boolean | Limit | undefined;
}
readsAndConstructs<queen.QueueOptions, QueueOptions>();

export interface ScheduleFields extends v1.ScheduleFields {
  headers?: Record<string, unknown>;
  partition?: string | number;
  queue?: string;
}
export type ScheduleOptions = ScheduleFields & v1.Recurrence<number>;
reads<queen.ScheduleOptions, ScheduleOptions>(); // conflict: text-durations
constructs<queen.ScheduleOptions, ScheduleOptions>();

export type EmbeddedWorker = v1.EmbeddedWorker & { setConcurrency: (concurrency: number, queue?: string) => void };
readsAndConstructs<queen.EmbeddedWorker, EmbeddedWorker>();

export type PushOptions = Changed<v1.PushOptions, { id?: string | number; partition?: string | number; at?: Date }>;
reads<queen.PushOptions, PushOptions>(); // conflict: text-durations
constructs<queen.PushOptions, PushOptions>();

export type EnqueueOptions = PushOptions & { queue?: string; expiresAt?: Date; expiresInMs?: number };
reads<queen.EnqueueOptions, EnqueueOptions>(); // conflict: text-durations
constructs<queen.EnqueueOptions, EnqueueOptions>();

export type CallOptions = Omit<EnqueueOptions, 'delayMs' | 'at' | 'debounce' | 'connection'>;
reads<queen.CallOptions, CallOptions>(); // conflict: text-durations
constructs<queen.CallOptions, CallOptions>();

readsAndConstructs<queen.OutgoingJob['options'], v1.OutgoingJob['options'] & { at?: Date }>();

export type RetryOptions = { forget?: readonly string[]; children?: boolean };
readsAndConstructs<queen.RetryOptions, RetryOptions>();

export interface JobStatus<Result> extends v1.JobStatus<Result> {
  suspended: boolean;
  failedStep?: string;
  children?: Record<'total' | 'unfinished' | v1.FinalState, number>;
}
reads<queen.JobStatus<number>, JobStatus<number>>();
constructs<queen.JobStatus<number>, JobStatus<number>>(); // conflict: saga-members

export type ListedJob = JobStatus<unknown> & { jobId: string; task?: string };
reads<queen.ListedJob, ListedJob>();
constructs<queen.ListedJob, ListedJob>(); // conflict: saga-members

export type JobFilter = { state?: Exclude<v1.JobState, 'staged'> | 'suspended'; task?: string; limit?: number };
readsAndConstructs<queen.JobFilter, JobFilter>();

export type QueueCounts = Record<'running' | 'waiting' | 'ready' | 'limited', number>;
readsAndConstructs<queen.QueueCounts, QueueCounts>();

export type StepOptions = { retries?: number; backoffMs?: readonly [number, number] };
reads<queen.StepOptions, StepOptions>(); // conflict: text-durations
constructs<queen.StepOptions, StepOptions>();

export type WaitOptions = { timeoutMs?: number };
reads<queen.WaitOptions, WaitOptions>(); // conflict: text-durations
constructs<queen.WaitOptions, WaitOptions>();

export type Signal<Name, Value> = { name: Name; value: Value };
readsAndConstructs<queen.Signal<'paid', number>, Signal<'paid', number>>();

export type Calls = Iterable<queen.Call> | (() => Iterable<queen.Call> | PromiseLike<Iterable<queen.Call>>);
export interface JobSteps extends Pick<v1.JobSteps, 'progress' | 'waitFor' | 'sleep'> {
  step: <Value>(
    name: string,
    run: () => Value | PromiseLike<Value>,
    options?: StepOptions,
  ) => Promise<queen.Saved<Value>>;
  children: (name: string, calls: Calls) => Promise<v1.Children>;
  waitForAny: <Value, Name extends string>(
    name: string,
    signals: readonly Name[],
    options?: WaitOptions,
  ) => Promise<Signal<Name, Value>>;
  sleepUntil: (name: string, time: Date) => Promise<void>;
}
reads<queen.JobSteps, JobSteps>();
constructs<queen.JobSteps, JobSteps>(); // conflict: saga-members

export type Job<Payload> = v1.Job<Payload> & { enqueuedAt: Date };
reads<queen.Job<number>, Job<number>>();
constructs<queen.Job<number>, Job<number>>(); // conflict: saga-members

export interface FailedJob<Args = Record<string, unknown>> {
  id: string;
  jobId?: string;
  task?: string;
  queue: string;
  args: Args;
  headers: Readonly<Record<string, unknown>>;
  state: 'dead' | 'cancelled';
  cause: 'failed' | 'expired' | 'cancelled';
  error?: string;
  errorType?: string;
  attempts: number;
  failedStep?: string;
  steps: Readonly<Record<string, unknown>>;
}
reads<queen.FailedJob, FailedJob>();
constructs<queen.FailedJob, FailedJob>(); // conflict: saga-members

export type FailureHook = (failed: queen.FailedJob, job: queen.Job) => unknown;
readsAndConstructs<queen.FailureHook, FailureHook>();

readsAndConstructs<queen.Saved<{ at: Date; ids: undefined[] }>, { at: string; ids: null[] }>();

export type CaptureOptions = { eager?: boolean };
readsAndConstructs<testing.CaptureOptions, CaptureOptions>();

reads<queen.Retry, { delayMs: number }>();
reads<queen.Throttled, { delayMs: number; hold: 'partition' | 'queue' }>();
