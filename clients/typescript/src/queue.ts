import { checkInteger } from './errors.js';
import { Group, type Eventually, type GroupBackend } from './group.js';
import type { JobState, JobStatus } from './handle.js';
import type { Internals } from './internals.js';
import { checkName } from './message.js';
import { FAILED_FILTER, FIND, JOB_FILTER, REMOVE } from './option-tables.js';
import { checkOptions } from './options.js';
import { QueueRequests } from './queue-requests.js';

/** The jobs in each state. A broker before 0.3.0 reports only the first four. */
export interface QueueCounts {
  readonly running: number;
  /** The jobs in the queue that no worker holds. */
  readonly waiting: number;
  /** The waiting jobs that can start now. */
  readonly ready: number;
  /** The waiting jobs that only a limit holds back. */
  readonly limited: number;
  /** The waiting jobs whose back-off or postponement has not ended. */
  readonly retrying?: number;
  readonly scheduled?: number;
  readonly suspended?: number;
  readonly dead?: number;
  /** This and the following count only tracked jobs, for as long as those are kept. */
  readonly completed?: number;
  readonly cancelled?: number;
  readonly removed?: number;
}

/** Selects the jobs that `Queue.jobs` lists. */
export interface JobFilter {
  state?: Exclude<JobState, 'staged'> | 'suspended';
  task?: string;
  /** The most jobs to return. The default is 100. */
  limit?: number;
}

/** A job in the result of `Queue.jobs`. */
export type ListedJob = JobStatus & { readonly jobId: string; readonly task?: string };

/** A job of a list with `withArgs`, tracked or not. */
export type JobWithArgs = JobStatus & {
  /** Missing for an untracked job. */
  readonly jobId?: string;
  /** The task's name, unless the message is a plain push. */
  readonly task?: string;
  /** As JSON. Missing if the broker can no longer read them. */
  readonly args?: Record<string, unknown>;
};

/** The options of `Queue.jobs`. */
export interface JobQuery extends JobFilter {
  /** Adds each job's arguments, and the untracked jobs that are unfinished or dead. */
  withArgs?: boolean;
}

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
  /** Only counts the jobs. */
  dryRun?: boolean;
}

/** The result of `Queue.removeMatching`. */
export interface Removal {
  removed: number;
  /** The matching jobs that stay because they have started. */
  started: number;
  /** Those that stay because they are scheduled or suspended. */
  scheduled: number;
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
  jobs(filter: JobQuery, limit: number): Promise<JobWithArgs[]>;
  workers(): Eventually<WorkerInfo[]>;
  retryFailed(task?: string): Eventually<number>;
  clearFailed(task?: string): Eventually<number>;
}

/**
 * Controls a queue for all workers. One that the App declares is empty until its first use. For any other queue that
 * does not exist, the methods throw a `BrokerError` with status 404.
 */
export class Queue {
  readonly #app: Internals;

  /** @internal */
  constructor(
    app: Internals,
    readonly name: string,
  ) {
    this.#app = app;
  }

  /** Returns a consumer group. The queue's own counts and lists leave out named groups. */
  group(name: string): Group {
    checkName('the name of a group', name, 1024);
    return new Group(name, () => this.#backend.group(name), this.#app.producer.warn);
  }

  /** No job starts until `resume`. Running jobs and enqueueing continue. */
  async pause(): Promise<void> {
    await this.#backend.setPaused(true);
  }

  /** Lets jobs start again after `pause`. */
  async resume(): Promise<void> {
    await this.#backend.setPaused(false);
  }

  /** Returns whether the queue is paused. */
  async isPaused(): Promise<boolean> {
    return this.#backend.isPaused();
  }

  /** Removes all unfinished jobs, also running ones, and calls no failure hook. Dead letters and schedules stay. */
  async purge(): Promise<void> {
    await this.#backend.purge();
  }

  /** Removes the jobs that are due and have never started, and returns their number. It calls no failure hook. */
  async removeWaiting(): Promise<number> {
    return this.#backend.removeWaiting();
  }

  /** Like `removeWaiting`, for the jobs that `find` selects. */
  async removeMatching(options: RemoveOptions): Promise<Removal> {
    checkOptions('removeMatching', options, REMOVE, reject);
    checkSearch(options);
    if (options.task === undefined && Object.keys(options.args ?? {}).length === 0)
      reject('a removal needs a task or args');
    return this.#backend.removeMatching(options);
  }

  /** Searches all stored jobs, tracked or not, until it has `limit`. */
  async find(options: FindOptions = {}): Promise<FoundJob[]> {
    const { limit = 100 } = checkOptions('find', options, FIND, reject);
    checkInteger('limit', limit, 1);
    checkSearch(options);
    return this.#backend.find(options, limit);
  }

  /** Returns the number of jobs in each state. */
  async counts(): Promise<QueueCounts> {
    return this.#backend.counts();
  }

  /** Lists tracked jobs, newest first. */
  jobs(filter?: JobFilter & { withArgs?: false }): Promise<ListedJob[]>;
  /** With `withArgs`, it also lists untracked jobs, and each job has its arguments. */
  jobs(filter: JobQuery): Promise<JobWithArgs[]>;
  async jobs(filter: JobQuery = {}): Promise<JobWithArgs[]> {
    const { limit = 100 } = checkOptions('jobs', filter, JOB_FILTER, this.#app.producer.warn);
    checkInteger('limit', limit, 1);
    return this.#backend.jobs(filter, limit);
  }

  /** Lists the live workers that consume the queue. */
  async workers(): Promise<WorkerInfo[]> {
    return this.#backend.workers();
  }

  /**
   * Runs the dead jobs again, tracked or not, and returns their number. It logs each one that it skips.
   * Each returns only to the consumer group in which it died.
   */
  async retryFailed(filter: Pick<JobFilter, 'task'> = {}): Promise<number> {
    const { task } = checkOptions('retryFailed', filter, FAILED_FILTER, this.#app.producer.warn);
    return this.#backend.retryFailed(task);
  }

  /** Deletes the dead jobs, tracked or not, and returns their number. */
  async clearFailed(filter: Pick<JobFilter, 'task'> = {}): Promise<number> {
    const { task } = checkOptions('clearFailed', filter, FAILED_FILTER, reject);
    return this.#backend.clearFailed(task);
  }

  get #backend(): QueueBackend {
    return this.#app.producer.interceptor?.queue(this.name) ?? new QueueRequests(this.#app, this.name);
  }
}

/** A misspelled filter would select every job. */
function reject(mistake: string): never {
  throw new TypeError(mistake);
}

/** JSON would leave such a condition out. */
function checkSearch({ args = {} }: JobSearch): void {
  for (const [name, value] of Object.entries(args)) if (value === undefined) reject(`args.${name} is undefined`);
}
