// The exported types of 0.1.0.
import type { ConnectionOptions } from 'node:tls';
import type * as queen from 'queen-broker';
import type * as testing from 'queen-broker/testing';
import { constructs, reads, readsAndConstructs } from '../checks.js';

export type Logger = Record<'info' | 'warn' | 'error', (message: string) => void>;
readsAndConstructs<queen.Logger, Logger>();

export interface AppOptions {
  name?: string;
  token?: string | (() => string | Promise<string>);
  tenant?: string;
  tls?: Pick<ConnectionOptions, 'ca' | 'cert' | 'key' | 'passphrase' | 'servername'>;
  headers?: Readonly<Record<string, string>>;
  pushTimeoutMs?: number;
  maxBufferBytes?: number;
  scheduleRetentionMs?: number;
  logger?: Logger;
}
reads<queen.AppOptions, AppOptions>(); // conflict: text-durations
constructs<queen.AppOptions, AppOptions>();

export interface HandlerOptions {
  timeoutMs?: number;
  retries?: number;
  backoffMs?: readonly [number, number];
  expiresMs?: number;
}
reads<queen.HandlerOptions, HandlerOptions>(); // conflict: text-durations
constructs<queen.HandlerOptions, HandlerOptions>();

export type TaskOptions = HandlerOptions & { queue?: string; track?: boolean };
reads<queen.TaskOptions, TaskOptions>(); // conflict: text-durations
constructs<queen.TaskOptions, TaskOptions>();

export interface NamedQueueOptions {
  concurrency?: number;
  ordering?: 'none' | 'partition';
  ackMode?: 'cumulative' | 'individual';
  leaseTime?: number;
  retryLimit?: number;
  retryDelay?: number;
  retryBackoff?: number;
  retryDelayMax?: number;
  maxDeliveries?: number;
  maxInFlight?: number;
  maxPending?: number;
}
export interface QueueOptions extends NamedQueueOptions {
  [option: string]: string | number | boolean | undefined;
}
reads<queen.QueueOptions, QueueOptions>(); // conflict: limit-objects
constructs<queen.QueueOptions, QueueOptions>();

export type Recurrence<Interval> =
  { cron: string; timezone?: string; everyMs?: never } | { everyMs: Interval; cron?: never; timezone?: never };
export type ScheduleFields = { name?: string; priority?: number; jobId?: string };
export type ScheduleOptions = ScheduleFields & Recurrence<number>;
reads<queen.ScheduleOptions, ScheduleOptions>(); // conflict: text-durations
constructs<queen.ScheduleOptions, ScheduleOptions>();

export interface WorkOptions {
  concurrency?: number;
  queues?: readonly string[];
  graceMs?: number;
  drain?: boolean;
  signal?: AbortSignal;
  processes?: number;
  maxMemoryMb?: number;
  healthFile?: string;
  healthPort?: number;
  healthHost?: string;
}
reads<queen.WorkOptions, WorkOptions>(); // conflict: text-durations
constructs<queen.WorkOptions, WorkOptions>();

export type EmbeddedWorker = { healthy: boolean; done: Promise<void>; stop: () => Promise<void> };
reads<queen.EmbeddedWorker, EmbeddedWorker>();
constructs<queen.EmbeddedWorker, EmbeddedWorker>(); // conflict: workflow-members

export type SqlFunction = (sql: string, params: string[]) => PromiseLike<unknown>;
readsAndConstructs<queen.SqlFunction, SqlFunction>();

export type Has<Method extends string> = Record<Method, (...args: never[]) => unknown>;
export type SqlConnection =
  | { query(text: string, values: string[]): Promise<unknown> }
  | Has<'execute'>
  | Has<'$queryRawUnsafe'>
  | Has<'executeQuery'>
  | Has<'raw'>
  | Has<'unsafe'>
  | SqlFunction;
readsAndConstructs<queen.SqlConnection, SqlConnection>();

export type Debounce = { key: string | number; delayMs: number; maxWaitMs?: number };
reads<queen.Debounce, Debounce>(); // conflict: text-durations
constructs<queen.Debounce, Debounce>();

export interface CallOptions {
  id?: string;
  jobId?: string;
  priority?: number;
  partition?: string;
  headers?: Record<string, unknown>;
}
reads<queen.CallOptions, CallOptions>(); // conflict: numeric-ids
constructs<queen.CallOptions, CallOptions>();

export type PushOptions = CallOptions & { delayMs?: number; debounce?: Debounce; connection?: SqlConnection };
reads<queen.PushOptions, PushOptions>(); // conflict: numeric-ids
constructs<queen.PushOptions, PushOptions>();

export interface OutgoingJob {
  queue: string;
  task?: string;
  payload: unknown;
  options: PushOptions & { id: string; headers: Record<string, unknown> };
}
readsAndConstructs<queen.OutgoingJob, OutgoingJob>();

export type Receipt = { id: string; duplicate: boolean; jobId?: string; stagedAt?: number };
readsAndConstructs<queen.Receipt, Receipt>();

export type EnqueueMiddleware = (job: OutgoingJob, next: () => Promise<Receipt>) => Promise<Receipt>;
readsAndConstructs<queen.EnqueueMiddleware, EnqueueMiddleware>();

export type RunMiddleware = (job: queen.Job, next: () => Promise<unknown>) => Promise<unknown>;
readsAndConstructs<queen.RunMiddleware, RunMiddleware>();

export type ResultOptions = { timeoutMs?: number; signal?: AbortSignal };
reads<queen.ResultOptions, ResultOptions>(); // conflict: text-durations
constructs<queen.ResultOptions, ResultOptions>();

export type FinalState = 'completed' | 'dead' | 'cancelled' | 'removed';
export type JobState = 'staged' | 'scheduled' | 'waiting' | 'running' | 'retrying' | FinalState;
readsAndConstructs<queen.JobState, JobState>();

export interface JobStatus<Result> {
  state: JobState;
  held: boolean;
  attempts: number;
  result?: Result;
  progress?: unknown;
  waitsFor?: string;
  parent?: { queue: string; jobId: string };
  lastError?: string;
  errors: readonly { at: string; attempt: number; error: string }[];
  createdAt?: Date;
  runAt?: Date;
  startedAt?: Date;
  finishedAt?: Date;
}
reads<queen.JobStatus<number>, JobStatus<number>>();
constructs<queen.JobStatus<number>, JobStatus<number>>(); // conflict: workflow-members

export interface ChildOutcome {
  index: number;
  queue: string | null;
  jobId: string;
  state: FinalState;
  result?: unknown;
  error?: string;
}
readsAndConstructs<queen.ChildOutcome, ChildOutcome>();

export interface Children extends Record<'total' | 'failed' | FinalState, number> {
  outcomes: () => AsyncIterable<ChildOutcome>;
}
readsAndConstructs<queen.Children, Children>();

export interface JobSteps {
  step: <Value>(name: string, run: () => Value | PromiseLike<Value>) => Promise<queen.Json<Value>>;
  children: (name: string, calls: Iterable<queen.Call>) => Promise<Children>;
  progress: (value: unknown) => Promise<void>;
  waitFor: <Value>(name: string, options?: { timeoutMs?: number }) => Promise<Value>;
  sleep: (name: string, durationMs: number) => Promise<void>;
}
reads<queen.JobSteps, JobSteps>(); // conflict: saved-values
constructs<queen.JobSteps, JobSteps>(); // conflict: workflow-members

export interface Job<Payload> extends queen.JobSteps {
  id: string;
  jobId?: string;
  queue: string;
  task?: string;
  partition: string;
  payload: Payload;
  headers: Readonly<Record<string, unknown>>;
  attempt: number;
  failures: number;
  lastAttempt: boolean;
  signal: AbortSignal;
}
reads<queen.Job<number>, Job<number>>();
constructs<queen.Job<number>, Job<number>>(); // conflict: workflow-members

export type Interruption = 'timeout' | 'lease_lost' | 'shutdown' | 'cancelled';
readsAndConstructs<queen.Interruption, Interruption>();

export type Issue = { path?: readonly (PropertyKey | { key: PropertyKey })[] };
export type Validation<Output> = { value: Output; issues?: undefined } | { issues: readonly Issue[] };
export interface Schema<Input, Output> {
  '~standard': {
    validate: (value: unknown) => Validation<Output> | Promise<Validation<Output>>;
    types?: { input: Input; output: Output };
  };
}
readsAndConstructs<queen.Schema<string, Date>, Schema<string, Date>>();

readsAndConstructs<queen.Json<{ ids: number[]; at: Date }>, { ids: number[]; at: queen.NotJson }>();

export type RunOptions = { throwOnFailure?: boolean };
readsAndConstructs<testing.RunOptions, RunOptions>();

export interface CapturedJob {
  queue: string;
  task?: string;
  args?: Record<string, unknown>;
  payload: unknown;
  id: string;
  jobId?: string;
  partition?: string;
  priority: number;
  delayMs: number;
  headers: Record<string, unknown>;
  inTransaction: boolean;
  debounceKey?: string;
  state: 'waiting' | 'running' | 'scheduled' | 'completed' | 'dead' | 'cancelled';
  waitsFor?: string;
  progress?: unknown;
  attempts: number;
  result?: unknown;
  errors: string[];
}
reads<testing.CapturedJob, CapturedJob>(); // conflict: removed-state
constructs<testing.CapturedJob, CapturedJob>();

reads<queen.BrokerError, { status: number; code?: string; retryAfterMs: number; temporary: boolean }>();
reads<queen.JobFailedError, { state: 'dead' | 'cancelled' | 'removed' }>();
reads<queen.Interrupted, { interruption: Interruption }>();
reads<queen.Postpone, { delayMs: number }>();
reads<queen.Task<object>, { name: string; queue: string }>();
reads<queen.JobHandle, { queue: string; jobId: string; duplicate: boolean }>();
