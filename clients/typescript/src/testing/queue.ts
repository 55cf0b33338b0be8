// A Queue's methods in the test mode, where they act on the captured jobs.
import type { GroupBackend } from '../client/group.js';
import { NO_JOBS } from '../client/queue-requests.js';
import type {
  FindOptions,
  FoundJob,
  JobFilter,
  JobSearch,
  JobWithArgs,
  QueueBackend,
  Removal,
  RemoveOptions,
  WorkerInfo,
} from '../client/queue-state.js';
import { toRemoval } from '../client/removal.js';
import type { Operation } from '../protocol/schedules.js';
import { toStatus, type JobReport, type QueueCounts } from '../protocol/status.js';
import type { CapturedGroups } from './groups.js';
import type { CapturedJob } from './job.js';
import { isFinished, type CapturedSteps } from './steps.js';
import { payloadOf } from './timers.js';

/** The parts of a capture that its queues use. */
export interface CaptureAccess {
  readonly enqueued: CapturedJob[];
  readonly groups: CapturedGroups;
  readonly paused: Set<string>;
  hasRun(job: CapturedJob): boolean;
  isSkippedInBulk(job: CapturedJob): boolean;
  stepsOf(job: CapturedJob): CapturedSteps;
  schedules(): Operation[];
  cancel(job: CapturedJob): void;
  retry(job: CapturedJob): void;
  report(jobId: string): Promise<JobReport | undefined>;
}

export class CapturedQueue implements QueueBackend {
  readonly #name: string;
  readonly #capture: CaptureAccess;

  constructor(name: string, capture: CaptureAccess) {
    this.#name = name;
    this.#capture = capture;
  }

  group(name: string): GroupBackend {
    const stored = this.#select().filter(({ state }) => state !== 'cancelled' && state !== 'removed');
    return this.#capture.groups.backend(this.#name, name, stored);
  }

  setPaused(paused: boolean): void {
    if (paused) this.#capture.paused.add(this.#name);
    else this.#capture.paused.delete(this.#name);
  }

  isPaused(): boolean {
    return this.#capture.paused.has(this.#name);
  }

  purge(): void {
    remove(this.#select().filter(({ state }) => state === 'waiting' || state === 'scheduled'));
    for (const steps of this.#select().map((job) => this.#capture.stepsOf(job))) if (steps.isEntity) steps.dropUnread();
  }

  removeWaiting(): number {
    return this.removeMatching({}).removed;
  }

  removeMatching({ unfinished, dryRun, ...search }: RemoveOptions): Removal {
    if (unfinished) return this.#removeUnfinished(search, dryRun);
    const due = [...this.#search(search, 'waiting'), ...this.#search(search, 'running')];
    const waiting = due.filter((job) => !this.#capture.hasRun(job));
    if (!dryRun) remove(waiting);
    return {
      removed: waiting.length,
      started: due.length - waiting.length,
      scheduled: this.#search(search, 'scheduled').length,
    };
  }

  async find({ state, ...search }: FindOptions, limit: number): Promise<FoundJob[]> {
    const isEnd = state === 'finished' || state === 'completed';
    const jobs = await Promise.all(
      this.#search(search, isEnd ? 'completed' : state, /* removes */ false)
        .reverse()
        .map((job) => this.#listed(job, true)),
    );
    return jobs
      .map((job): FoundJob =>
        job.state === 'completed' && job.jobId === undefined ? { ...job, state: 'finished' } : job,
      )
      .filter((job) => !isEnd || job.state === state)
      .slice(0, limit);
  }

  counts(): QueueCounts {
    const counts = { ...NO_JOBS };
    for (const job of this.#select().filter(isKept)) counts[this.#stateOf(job)]++;
    return { ...counts, ready: this.isPaused() ? 0 : counts.waiting };
  }

  async jobs({ state, task, withArgs }: JobFilter, limit: number): Promise<JobWithArgs[]> {
    const newest = new Map(this.#select().map((job) => [job.jobId, job]));
    const isListed = (job: CapturedJob) =>
      job.jobId === undefined ? withArgs && isKept(job) : newest.get(job.jobId) === job;
    const jobs = this.#select(state, task).filter(isListed).reverse();
    return Promise.all(jobs.slice(0, limit).map((job) => this.#listed(job, withArgs)));
  }

  workers(): WorkerInfo[] {
    return [];
  }

  retryFailed(task?: string): number {
    const dead = this.#select('dead', task).filter((job) => !this.#capture.isSkippedInBulk(job));
    for (const job of dead) this.#capture.retry(job);
    return dead.length;
  }

  clearFailed(task?: string): number {
    const { enqueued } = this.#capture;
    const dead = this.#select('dead', task);
    for (const job of dead) enqueued.splice(enqueued.indexOf(job), 1);
    return dead.length;
  }

  async #listed(job: CapturedJob, withArgs?: boolean): Promise<JobWithArgs> {
    const { jobId, task, args, attempts, errors } = job;
    const report = jobId === undefined ? undefined : await this.#capture.report(jobId);
    const status = toStatus(
      report ?? { state: job.state, held: job.state === 'running', attempts, lastError: errors.at(-1) },
    );
    const state = this.#stateOf(job) === 'scheduled' ? 'scheduled' : status.state;
    return { ...status, state, jobId, task, ...(withArgs && { args }) };
  }

  #removeUnfinished(search: JobSearch, dryRun?: boolean): Removal {
    const jobs = this.#search(search).filter((job) => !isFinished(job));
    const idle = jobs.filter(({ state }) => state !== 'running');
    const cancelled = this.#needingHooks(idle);
    const schedules = this.#searchSchedules(search);
    const states = { waiting: 0, scheduled: 0, retrying: 0, suspended: 0 };
    for (const job of idle) {
      const isRetrying = job.state === 'waiting' && this.#capture.hasRun(job) && !cancelled.has(job);
      states[isRetrying ? 'retrying' : (this.#stateOf(job) as keyof typeof states)]++;
    }
    if (!dryRun) {
      remove(idle.filter((job) => !cancelled.has(job)));
      for (const job of cancelled) this.#capture.cancel(job);
    }
    const page = {
      removed: idle.length,
      started: jobs.length - idle.length,
      scheduled: 0,
      states,
      cancelled: cancelled.size,
      schedules: schedules.map(({ key }) => key),
      paths: [...jobs, ...schedules].flatMap((each) => match(search, each) ?? []),
    };
    return toRemoval([page], true);
  }

  /** As in the broker, this includes every child. */
  #needingHooks(jobs: CapturedJob[]): Set<CapturedJob> {
    const capture = this.#capture;
    const children = new Set(capture.enqueued.flatMap((job) => [...capture.stepsOf(job).children.values()].flat()));
    return new Set(jobs.filter((job) => children.has(job) || capture.stepsOf(job).hasBegun));
  }

  #search(search: JobSearch, state?: JobFilter['state'], removes = true): CapturedJob[] {
    return this.#select(state).filter((job) => match(search, job, removes));
  }

  #searchSchedules(search: JobSearch) {
    return this.#capture
      .schedules()
      .filter(({ queue }) => queue === this.#name)
      .map((timer) => ({ key: timer.timerKey, ...(payloadOf(timer) as Searched) }))
      .filter((schedule) => match(search, schedule));
  }

  #select(state?: JobFilter['state'], task?: string): CapturedJob[] {
    const states: JobFilter['state'][] = state === 'scheduled' ? [state, 'suspended'] : [state];
    return this.#capture.enqueued
      .filter((job) => job.queue === this.#name && (task === undefined || job.task === task))
      .filter((job) => !state || states.includes(this.#stateOf(job)));
  }

  /** The state as a broker would list it. A capture calls a delayed job `waiting`. */
  #stateOf(job: CapturedJob): NonNullable<JobFilter['state']> {
    if (job.state === 'scheduled') return 'suspended';
    return job.state === 'waiting' && job.delayMs > 0 && !this.#capture.hasRun(job) ? 'scheduled' : job.state;
  }
}

type Searched = Partial<Pick<CapturedJob, 'task' | 'args' | 'payload'>>;

/** The broker's rule for a search. Returns the first path of each argument, if all match. */
function match(search: JobSearch, { task, args, payload }: Searched, removes = true): string[] | undefined {
  if (search.task !== undefined && search.task !== task) return undefined;
  const members = membersOf(args ? { args } : payload);
  const found = Object.entries(search.args ?? {}).map(([name, value]) => {
    const own = members.filter(([path]) => removes && path === (args ? `.args.${name}` : `.${name}`));
    const matches = ([path, each]: Member) =>
      each !== Object(each) && (!name || path.endsWith(`.${name}`)) && String(each) === String(value);
    return (own.length > 0 ? own : members).find(matches)?.[0].slice(1);
  });
  return found.every((path) => path !== undefined) ? found : undefined;
}

type Member = [path: string, value: unknown];

/** Returns a value and all its parts. An element has the path of its array. */
function membersOf(stored: unknown, path = ''): Member[] {
  const parts = typeof stored === 'object' && stored !== null ? Object.entries(stored) : [];
  const inner = parts.flatMap(([key, each]) => membersOf(each, Array.isArray(stored) ? path : `${path}.${key}`));
  return [[path, stored], ...inner];
}

function isKept({ jobId, state }: CapturedJob): boolean {
  return jobId !== undefined || !['completed', 'cancelled', 'removed'].includes(state);
}

function remove(jobs: CapturedJob[]): number {
  for (const job of jobs) Object.assign(job, { state: 'removed', waitsFor: undefined });
  return jobs.length;
}
