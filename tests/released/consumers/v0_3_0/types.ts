// The exported types that 0.3.0 added or changed.
import type * as queen from 'queen-broker';
import type * as testing from 'queen-broker/testing';
import { readsAndConstructs, type Changed } from '../checks.js';
import type * as v1 from '../v0_1_0/types.js';
import type * as v2 from '../v0_2_0/types.js';

export type Duration = number | `${number}${'ms' | 's' | 'm' | 'h' | 'd'}`;
readsAndConstructs<queen.Duration, Duration>();

export type Time = Date | string;
readsAndConstructs<queen.Time, Time>();

export type StepOptions = { retries?: number; backoffMs?: readonly [Duration, Duration]; timeoutMs?: Duration };
readsAndConstructs<queen.StepOptions, StepOptions>();

export type HandlerOptions = StepOptions & { expiresMs?: Duration };
readsAndConstructs<queen.HandlerOptions, HandlerOptions>();

export type TaskOptions = Changed<v2.TaskOptions, HandlerOptions & { saveFailures?: boolean; atMostOnce?: boolean }>;
readsAndConstructs<queen.TaskOptions, TaskOptions>();

export type WorkflowOptions = Changed<v2.WorkflowOptions, HandlerOptions>;
readsAndConstructs<queen.WorkflowOptions, WorkflowOptions>();

export type TaskDefaults = HandlerOptions & Pick<TaskOptions, 'queue' | 'retryOn' | 'noRetryOn'>;
readsAndConstructs<queen.TaskDefaults, TaskDefaults>();

export type AppOptions<Track> = Changed<
  v2.AppOptions<Track>,
  { pushTimeoutMs?: Duration; scheduleRetentionMs?: Duration; strict?: boolean; taskDefaults?: TaskDefaults }
>;
readsAndConstructs<queen.AppOptions<true>, AppOptions<true>>();

export type Limit = v2.Limit & { window?: 'bucket' | 'sliding' };
readsAndConstructs<queen.Limit, Limit>();

export type Weights = Readonly<Record<string, number>>;
export interface QueueOptions extends v1.NamedQueueOptions {
  limit?: Limit;
  limitPerKey?: Limit;
  weights?: Weights;
  toleratedWaitSeconds?: number;
  [option: string]: string | number | boolean | Limit | Weights | undefined;
}
readsAndConstructs<queen.QueueOptions, QueueOptions>();

export type ScheduleOptions = v2.ScheduleFields & { expiresInMs?: Duration } & v1.Recurrence<Duration>;
readsAndConstructs<queen.ScheduleOptions, ScheduleOptions>();

export type WorkOptions = Changed<v1.WorkOptions, { graceMs?: Duration; logJobs?: boolean }>;
readsAndConstructs<queen.WorkOptions, WorkOptions>();

export type Debounce = { key: string | number; delayMs: Duration; maxWaitMs?: Duration };
readsAndConstructs<queen.Debounce, Debounce>();

export type PushOptions = Changed<v2.PushOptions, { delayMs?: Duration; at?: Time; debounce?: Debounce }>;
readsAndConstructs<queen.PushOptions, PushOptions>();

export type EnqueueOptions = PushOptions & { queue?: string; expiresAt?: Time; expiresInMs?: Duration };
readsAndConstructs<queen.EnqueueOptions, EnqueueOptions>();

export type CallOptions = Omit<EnqueueOptions, 'delayMs' | 'at' | 'debounce' | 'connection'>;
readsAndConstructs<queen.CallOptions, CallOptions>();

export type ResultOptions = { timeoutMs?: Duration; signal?: AbortSignal };
readsAndConstructs<queen.ResultOptions, ResultOptions>();

export type RetryOptions = v2.RetryOptions & { restart?: boolean; force?: boolean };
readsAndConstructs<queen.RetryOptions, RetryOptions>();

export type SendOptions = { id?: string };
readsAndConstructs<queen.SendOptions, SendOptions>();

export type UnreadMessage = { id: string; topic: string; value: unknown };
readsAndConstructs<queen.UnreadMessage, UnreadMessage>();

export interface JobStatus<Result> extends v2.JobStatus<Result> {
  hookRan: boolean;
  compensation?: 'compensating' | 'compensated';
}
readsAndConstructs<queen.JobStatus<number>, JobStatus<number>>();

export type ListedJob = JobStatus<unknown> & { jobId: string; task?: string };
readsAndConstructs<queen.ListedJob, ListedJob>();

export type JobWithArgs = JobStatus<unknown> & { jobId?: string; task?: string; args?: Record<string, unknown> };
readsAndConstructs<queen.JobWithArgs, JobWithArgs>();

export type JobQuery = v2.JobFilter & { withArgs?: boolean };
readsAndConstructs<queen.JobQuery, JobQuery>();

export type QueueCounts = v2.QueueCounts &
  Partial<Record<'retrying' | 'scheduled' | 'suspended' | v1.FinalState, number>>;
readsAndConstructs<queen.QueueCounts, QueueCounts>();

export interface WorkerInfo {
  id: string;
  app?: string;
  host?: string;
  pid?: number;
  slots?: number;
  running?: number;
  tasks: readonly string[];
  seenAt: Date;
}
readsAndConstructs<queen.WorkerInfo, WorkerInfo>();

export type WaitOptions = { timeoutMs?: Duration };
readsAndConstructs<queen.WaitOptions, WaitOptions>();

export type ReceivedMessage<Topic, Value> = { topic: Topic; value: Value };
readsAndConstructs<queen.ReceivedMessage<'add', number>, ReceivedMessage<'add', number>>();

export interface JobSteps extends Pick<v1.JobSteps, 'progress'> {
  step: <Value>(
    name: string,
    run: () => Value | PromiseLike<Value>,
    options?: StepOptions,
  ) => Promise<queen.Saved<Value>>;
  children: (name: string, calls: v2.Calls, options?: WaitOptions) => Promise<v1.Children>;
  invoke: <Result>(name: string, call: queen.Call<Result>, options?: WaitOptions) => Promise<Result>;
  receive: <Value, Topic extends string>(
    name: string,
    topics: Topic | readonly Topic[],
    options?: WaitOptions,
  ) => Promise<ReceivedMessage<Topic, Value>>;
  waitFor: <Value>(name: string, options?: WaitOptions) => Promise<Value>;
  waitForAny: <Value, Name extends string>(
    name: string,
    signals: readonly Name[],
    options?: WaitOptions,
  ) => Promise<v2.Signal<Name, Value>>;
  sleep: (name: string, duration: Duration) => Promise<void>;
  sleepUntil: (name: string, time: Time) => Promise<void>;
}
readsAndConstructs<queen.JobSteps, JobSteps>();

export type Job<Payload> = v2.Job<Payload> & { stopping?: v1.Interruption; idempotencyKey: (name: string) => string };
readsAndConstructs<queen.Job<number>, Job<number>>();

export interface FailedJob extends v2.FailedJob {
  errorMessage?: string;
  uncertain: readonly string[];
  timedOut: readonly string[];
  superseded: boolean;
  idempotencyKey: (name: string) => string;
}
readsAndConstructs<queen.FailedJob, FailedJob>();

export type HookOptions = { compensates?: boolean };
readsAndConstructs<queen.HookOptions, HookOptions>();

export type CapturedJob = Changed<v1.CapturedJob, { state: v1.CapturedJob['state'] | 'removed' }>;
readsAndConstructs<testing.CapturedJob, CapturedJob>();
