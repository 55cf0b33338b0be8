// The options and results of a Queue's methods, and what a broker or the test mode does for them.
import type { JobState, JobStatus, QueueCounts } from '../protocol/status.js';
import type { Eventually, GroupBackend } from './group.js';

/** Selects the jobs that `Queue.jobs` lists. */
export interface JobFilter {
  state?: Exclude<JobState, 'staged'> | 'suspended';
  task?: string;
  /** The most jobs to return. The default is 100. */
  limit?: number;
  /** Adds each job's arguments, and the untracked jobs that are unfinished or dead. */
  withArgs?: boolean;
}

/** A job in the result of `Queue.jobs`. */
export type ListedJob = JobStatus & { readonly jobId: string; readonly task?: string };

/** A job of a list with `withArgs`, tracked or not. */
export type JobWithArgs = JobStatus & {
  /** Missing for an untracked job. */
  readonly jobId?: string;
  /** The task's name, unless the message is a plain push. */
  readonly task?: string;
};

/** Selects jobs by their payloads, whether or not they are tracked. */
export interface JobSearch {
  /** Names, each with the value that it must have at any depth of a job's arguments. */
  args?: Readonly<Record<string, string | number | boolean | null>>;
  task?: string;
  /** Receives the number of jobs searched so far. */
  progress?: (examined: number) => void;
}

/** The options of `Queue.find`. */
export interface FindOptions extends JobSearch, Pick<JobFilter, 'limit'> {
  state?: JobFilter['state'] | 'finished';
}

/** A job in the result of `Queue.find`. An untracked one is `finished` if nothing records how it has ended. */
export type FoundJob = Omit<JobWithArgs, 'state'> & { readonly state: JobState | 'finished' };

/** The options of `Queue.removeMatching`. */
export interface RemoveOptions extends JobSearch {
  /** Also removes scheduled, retrying and suspended jobs. One with saved steps is cancelled, so its hooks run. */
  unfinished?: boolean;
  /** Only counts the jobs. */
  dryRun?: boolean;
}

/** The result of `Queue.removeMatching`. It has the optional members only with `unfinished`. */
export interface Removal {
  removed: number;
  /** The matching jobs that stay because they have started, or with `unfinished` are running. */
  started: number;
  /** Those that stay because they are not due yet. */
  scheduled: number;
  /** The removed jobs by their former states. */
  states?: Record<'waiting' | 'scheduled' | 'retrying' | 'suspended', number>;
  /** How many of the removed jobs were cancelled, so that their failure hooks run. */
  cancelled?: number;
  /** The timer keys of the matching recurring schedules, which stay. */
  schedules?: string[];
  /** Where the values of `args` were found, such as `args.user.id`. */
  paths?: string[];
}

/** From a worker's last report. `slots` and `running` cover all its queues. */
export interface WorkerInfo {
  readonly id: string;
  readonly app?: string;
  readonly host?: string;
  readonly pid?: number;
  readonly slots?: number;
  readonly running?: number;
  /** Those that it runs in this queue. */
  readonly tasks: readonly string[];
  readonly seenAt: Date;
}

/** What a broker or the test mode does for a `Queue`. */
export interface QueueBackend {
  group(name: string): GroupBackend;
  setPaused(paused: boolean): Eventually<void>;
  isPaused(): Eventually<boolean>;
  purge(): Eventually<void>;
  removeWaiting(): Eventually<number>;
  removeMatching(options: RemoveOptions): Eventually<Removal>;
  find(options: FindOptions, limit: number): Promise<FoundJob[]>;
  counts(): Eventually<QueueCounts>;
  jobs(filter: JobFilter, limit: number): Promise<JobWithArgs[]>;
  workers(): Eventually<WorkerInfo[]>;
  retryFailed(task?: string): Eventually<number>;
  clearFailed(task?: string): Eventually<number>;
}
