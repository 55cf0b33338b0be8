import { checkInteger } from '../base/errors.js';
import { checkOptions, limitArguments, type Table } from '../base/options.js';
import { checkName } from '../protocol/message.js';
import type { QueueCounts } from '../protocol/status.js';
import { Group } from './group.js';
import type { Internals } from './internals.js';
import { QueueRequests } from './queue-requests.js';
import type {
  FindOptions,
  FoundJob,
  JobFilter,
  JobSearch,
  JobWithArgs,
  ListedJob,
  QueueBackend,
  Removal,
  RemoveOptions,
  WorkerInfo,
} from './queue-state.js';

const FAILED_FILTER: Table<Pick<JobFilter, 'task'>> = { task: 'string' };

const JOB_FILTER: Table<JobFilter> = { ...FAILED_FILTER, state: 'string', limit: 'number', withArgs: 'boolean' };

const SEARCH: Table<JobSearch> = { args: 'object', task: 'string', progress: 'function' };

const FIND: Table<FindOptions> = { ...SEARCH, state: 'string', limit: 'number' };

const REMOVE: Table<RemoveOptions> = { ...SEARCH, unfinished: 'boolean', dryRun: 'boolean' };

/**
 * Controls a queue for all workers. One that the App declares is empty until its first use. For any other queue that
 * does not exist, the methods throw a `BrokerError` with status 404.
 */
export class Queue {
  static {
    limitArguments(this.prototype, {
      pause: 0,
      resume: 0,
      purge: 0,
      removeWaiting: 0,
      removeMatching: 1,
      retryFailed: 1,
      clearFailed: 1,
    });
  }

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
    return new Group(name, () => this.#backend.group(name));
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

  /**
   * Like `removeWaiting`, for the jobs that `find` selects. A job that has a name of `args` among its own arguments is
   * compared by that argument alone.
   */
  async removeMatching(options: RemoveOptions): Promise<Removal> {
    checkOptions('removeMatching', options, REMOVE);
    checkSearch(options);
    if (options.task === undefined && Object.keys(options.args ?? {}).length === 0)
      throw new TypeError('a removal needs a task or args');
    return this.#backend.removeMatching(options);
  }

  /** Searches all stored jobs, tracked or not, until it has `limit`. */
  async find(options: FindOptions = {}): Promise<FoundJob[]> {
    const { limit = 100 } = checkOptions('find', options, FIND);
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
  jobs(filter: JobFilter): Promise<JobWithArgs[]>;
  async jobs(filter: JobFilter = {}): Promise<JobWithArgs[]> {
    const { limit = 100 } = checkOptions('jobs', filter, JOB_FILTER);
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
    const { task } = checkOptions('retryFailed', filter, FAILED_FILTER);
    return this.#backend.retryFailed(task);
  }

  /** Deletes the dead jobs, tracked or not, and returns their number. */
  async clearFailed(filter: Pick<JobFilter, 'task'> = {}): Promise<number> {
    const { task } = checkOptions('clearFailed', filter, FAILED_FILTER);
    return this.#backend.clearFailed(task);
  }

  get #backend(): QueueBackend {
    return this.#app.producer.interceptor?.queue(this.name) ?? new QueueRequests(this.#app, this.name);
  }
}

/** JSON would leave such a condition out. */
function checkSearch({ args = {} }: JobSearch): void {
  for (const [name, value] of Object.entries(args)) {
    if (value === undefined) throw new TypeError(`args.${name} is undefined`);
  }
}
