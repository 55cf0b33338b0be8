// The exported types that 0.6.0 added or changed.
import type * as queen from 'queen-broker';
import { readsAndConstructs } from '../checks.js';
import type * as v3 from '../v0_3_0/types.js';
import type * as v4 from '../v0_4_0/types.js';
import type * as v5 from '../v0_5_0/types.js';

export type AppOptions<Track> = v4.AppOptions<Track> & { storeLogs?: boolean };
readsAndConstructs<queen.AppOptions<true>, AppOptions<true>>();

export type WorkOptions = v5.WorkOptions & { readyPath?: string };
readsAndConstructs<queen.WorkOptions, WorkOptions>();

export type SendOptions = v3.SendOptions & { start?: queen.Call };
readsAndConstructs<queen.SendOptions, SendOptions>();

export type StatusOptions = { withArgs?: boolean };
readsAndConstructs<queen.StatusOptions, StatusOptions>();

export type RescheduleOptions = { delayMs?: v3.Duration; at?: Date | string };
readsAndConstructs<queen.RescheduleOptions, RescheduleOptions>();

export type OutputOptions = { after?: number; signal?: AbortSignal };
readsAndConstructs<queen.OutputOptions, OutputOptions>();

export type JobStatus<Result> = v5.JobStatus<Result> & { staysDead?: boolean; run?: number };
readsAndConstructs<queen.JobStatus<number>, JobStatus<number>>();

type Added = Pick<JobStatus<unknown>, 'givenUpBy' | 'staysDead' | 'run'>;
readsAndConstructs<queen.ListedJob, v4.ListedJob & Added>();
readsAndConstructs<queen.JobWithArgs, v4.JobWithArgs & Added>();
readsAndConstructs<queen.FoundJob, v4.FoundJob & Added>();

export type JobStatusWithArgs<Result> = JobStatus<Result> & { args?: Record<string, unknown> };
readsAndConstructs<queen.JobStatusWithArgs<number>, JobStatusWithArgs<number>>();

export type OutputEntry<Value> = { offset: number; step: string | null; attempt: number; run: number } & (
  | { kind: 'value'; value: Value }
  | { kind: 'start' | 'gap'; value: null }
);
readsAndConstructs<queen.OutputEntry<string>, OutputEntry<string>>();

export interface LogLine {
  at: Date;
  level: 'debug' | 'info' | 'warning' | 'error';
  step: string | null;
  attempt: number;
  text: string;
  worker: string | null;
  event?: string;
}
readsAndConstructs<queen.LogLine, LogLine>();

export interface JobWithOutput<Payload> extends v4.RunningJob<Payload> {
  offset?: number;
  write: (value: unknown) => void;
}
readsAndConstructs<queen.JobWithOutput<number>, JobWithOutput<number>>();

export interface WorkflowJob<Args> extends JobWithOutput<unknown> {
  continueWith: (args: Args) => Promise<never>;
}
readsAndConstructs<queen.WorkflowJob<{ total: number }>, WorkflowJob<{ total: number }>>();
