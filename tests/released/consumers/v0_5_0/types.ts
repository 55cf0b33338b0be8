// The exported types that 0.5.0 added or changed.
import type * as queen from 'queen-broker';
import { readsAndConstructs } from '../checks.js';
import type * as v3 from '../v0_3_0/types.js';
import type * as v4 from '../v0_4_0/types.js';

export interface QueueOptions extends v3.QueueOptions {
  lossExpected?: boolean;
}
readsAndConstructs<queen.QueueOptions, QueueOptions>();

export type WorkOptions = v4.WorkOptions & { gatherMs?: v3.Duration };
readsAndConstructs<queen.WorkOptions, WorkOptions>();

type GivenUp = { givenUpBy?: { queue: string | null; jobId: string | null } };

export type JobStatus<Result> = v4.JobStatus<Result> & GivenUp;
readsAndConstructs<queen.JobStatus<number>, JobStatus<number>>();
readsAndConstructs<queen.ListedJob, v4.ListedJob & GivenUp>();
readsAndConstructs<queen.JobWithArgs, v4.JobWithArgs & GivenUp>();
readsAndConstructs<queen.FoundJob, v4.FoundJob & GivenUp>();

export type RemoveOptions = v4.RemoveOptions & { unfinished?: boolean };
readsAndConstructs<queen.RemoveOptions, RemoveOptions>();

export interface Removal extends v4.Removal {
  states?: Record<'waiting' | 'scheduled' | 'retrying' | 'suspended', number>;
  cancelled?: number;
  schedules?: string[];
  paths?: string[];
}
readsAndConstructs<queen.Removal, Removal>();

type Offset = { offset?: number };

readsAndConstructs<queen.Job<number>, v4.Job<number> & Offset>();
readsAndConstructs<queen.RunningJob<number>, v4.RunningJob<number> & Offset>();
readsAndConstructs<queen.BatchJob<number, string>, v4.BatchJob<number, string> & Offset>();
