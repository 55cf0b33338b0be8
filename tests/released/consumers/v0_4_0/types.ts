// The exported types that 0.4.0 added or changed.
import type * as queen from 'queen-broker';
import { readsAndConstructs, type Changed } from '../checks.js';
import type * as v1 from '../v0_1_0/types.js';
import type * as v2 from '../v0_2_0/types.js';
import type * as v3 from '../v0_3_0/types.js';

export type AppOptions<Track> = v3.AppOptions<Track> & { guessRaces?: boolean };
readsAndConstructs<queen.AppOptions<true>, AppOptions<true>>();

export type TaskOptions = v3.TaskOptions & { delayMs?: v3.Duration };
readsAndConstructs<queen.TaskOptions, TaskOptions>();

export interface WorkflowOptions extends v3.WorkflowOptions {
  delayMs?: v3.Duration;
  interruptible?: boolean;
  resumePriority?: number;
}
readsAndConstructs<queen.WorkflowOptions, WorkflowOptions>();

export type WorkflowDeclaration = Changed<
  WorkflowOptions,
  { errors?: readonly v2.ErrorClass[] | Readonly<Record<string, v2.ErrorClass>> }
>;
readsAndConstructs<queen.WorkflowDeclaration, WorkflowDeclaration>();

export type Position = Date | string;
readsAndConstructs<queen.Position, Position>();

export type ConsumerOptions = v3.HandlerOptions & { group?: string; start?: Position };
readsAndConstructs<queen.ConsumerOptions, ConsumerOptions>();

export type Batch = { size: number; waitMs?: v3.Duration; maxBytes?: number };
readsAndConstructs<queen.Batch, Batch>();

export interface WorkOptions extends v3.WorkOptions {
  slots?: number;
  queueOrder?: readonly string[];
  labels?: Readonly<Record<string, string>>;
}
readsAndConstructs<queen.WorkOptions, WorkOptions>();

export type EnqueueOptions = v3.EnqueueOptions & { reuse?: boolean };
readsAndConstructs<queen.EnqueueOptions, EnqueueOptions>();

export type JobStatus<Result> = v3.JobStatus<Result> & { hookState?: v1.JobState };
readsAndConstructs<queen.JobStatus<number>, JobStatus<number>>();

export type ListedJob = JobStatus<unknown> & v3.ListedJob;
readsAndConstructs<queen.ListedJob, ListedJob>();

export type JobWithArgs = JobStatus<unknown> & v3.JobWithArgs;
readsAndConstructs<queen.JobWithArgs, JobWithArgs>();

export type FoundJob = Changed<JobWithArgs, { state: v1.JobState | 'finished' }>;
readsAndConstructs<queen.FoundJob, FoundJob>();

export interface JobSearch {
  args?: Readonly<Record<string, string | number | boolean | null>>;
  task?: string;
  progress?: (examined: number) => void;
}
readsAndConstructs<queen.JobSearch, JobSearch>();

export type FindOptions = JobSearch & { state?: v2.JobFilter['state'] | 'finished'; limit?: number };
readsAndConstructs<queen.FindOptions, FindOptions>();

export type RemoveOptions = JobSearch & { dryRun?: boolean };
readsAndConstructs<queen.RemoveOptions, RemoveOptions>();

export type Removal = Record<'removed' | 'started' | 'scheduled', number>;
readsAndConstructs<queen.Removal, Removal>();

export type GroupCounts = Record<'waiting' | 'running' | 'ready' | 'dead' | 'lag' | 'lagSeconds', number>;
readsAndConstructs<queen.GroupCounts, GroupCounts>();

export interface DeadLetter {
  id: string;
  partition: string;
  payload: unknown;
  headers: Readonly<Record<string, unknown>>;
  error?: string;
  errorType?: string;
  failedAt: Date;
}
readsAndConstructs<queen.DeadLetter, DeadLetter>();

export interface StoredSchedule {
  name: string;
  args?: Record<string, unknown>;
  cron?: string;
  timezone?: string;
  everyMs?: number;
  nextAt?: Date;
}
readsAndConstructs<queen.StoredSchedule, StoredSchedule>();

export type JoinOptions = v3.WaitOptions & { cancelOnTimeout?: boolean };
readsAndConstructs<queen.JoinOptions, JoinOptions>();

export type ProgressOptions = { wait?: boolean };
readsAndConstructs<queen.ProgressOptions, ProgressOptions>();

export interface JobSteps extends Omit<v3.JobSteps, 'children' | 'invoke' | 'progress'> {
  children: (name: string, calls: v2.Calls, options?: JoinOptions) => Promise<v1.Children>;
  invoke: <Result>(name: string, call: queen.Call<Result>, options?: JoinOptions) => Promise<Result>;
  progress: (value: unknown, options?: ProgressOptions) => Promise<void>;
}
readsAndConstructs<queen.JobSteps, JobSteps>();

export type RaceBranches = Readonly<Record<string, () => unknown>>;
readsAndConstructs<queen.RaceBranches, RaceBranches>();

export type Winner = { name: 'paid'; value: number } | { name: 'late'; value: string };
readsAndConstructs<queen.Winner<{ paid: () => Promise<number>; late: () => string }>, Winner>();

export type EmitOptions = { partition?: string | number; headers?: Record<string, unknown> };
readsAndConstructs<queen.EmitOptions, EmitOptions>();

type Emit = (queue: string, payload: unknown, options?: EmitOptions) => void;
export interface BatchJob<Payload, Args> extends Omit<v3.Job<Payload>, keyof queen.JobSteps> {
  args: Args;
  emit: Emit;
  fail: (error: unknown) => void;
}
readsAndConstructs<queen.BatchJob<number, string>, BatchJob<number, string>>();

export type Job<Payload> = v3.Job<Payload> & { batch?: readonly BatchJob<Payload, unknown>[] };
readsAndConstructs<queen.Job<number>, Job<number>>();

export interface RunningJob<Payload> extends Job<Payload> {
  emit: Emit;
  race: <Branches extends RaceBranches>(name: string, branches: Branches) => Promise<queen.Winner<Branches>>;
}
readsAndConstructs<queen.RunningJob<number>, RunningJob<number>>();

export type InvokedChild = { jobId: string; state: string; result?: unknown; error?: string };
readsAndConstructs<queen.InvokedChild, InvokedChild>();

export type EndedJob = v3.FailedJob & { children: Readonly<Record<string, InvokedChild>> };
readsAndConstructs<queen.EndedJob, EndedJob>();

export type EndedJobHook = (failed: queen.EndedJob, job: queen.Job) => unknown;
readsAndConstructs<queen.EndedJobHook, EndedJobHook>();
