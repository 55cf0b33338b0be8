// A Queue's methods in the test mode, where they act on the captured jobs.
import type { GroupBackend } from '../client/group.js';
import { NO_JOBS } from '../client/queue-requests.js';
import type {
  FindOptions,
  FoundJob,
  JobFilter,
  JobQuery,
  JobSearch,
  JobWithArgs,
  QueueBackend,
  Removal,
  RemoveOptions,
  WorkerInfo,
} from '../client/queue-state.js';
import { toStatus, type JobReport, type QueueCounts } from '../protocol/status.js';
import type { CapturedGroups } from './groups.js';
import type { CapturedJob } from './job.js';

/** The parts of a capture that its queues use. */
export interface CaptureAccess {
  readonly enqueued: CapturedJob[];
  readonly groups: CapturedGroups;
  readonly paused: Set<string>;
  hasRun(job: CapturedJob): boolean;
  needsForce(job: CapturedJob): boolean;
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
  }

  removeWaiting(): number {
    return this.removeMatching({}).removed;
  }

  removeMatching({ dryRun, ...search }: RemoveOptions): Removal {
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
      this.#search(search, isEnd ? 'completed' : state)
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

  async jobs({ state, task, withArgs }: JobQuery, limit: number): Promise<JobWithArgs[]> {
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
    const dead = this.#select('dead', task).filter((job) => !this.#capture.needsForce(job));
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
    const status = toStatus(report ?? { state: job.state, attempts, lastError: errors.at(-1) });
    const state = this.#stateOf(job) === 'scheduled' ? 'scheduled' : status.state;
    return { ...status, state, jobId, task, ...(withArgs && { args }) };
  }

  #search({ args = {}, task }: JobSearch, state?: JobFilter['state']): CapturedJob[] {
    return this.#select(state, task).filter((job) =>
      Object.entries(args).every(([name, value]) => has(job.args ?? job.payload, name, value)),
    );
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

/** The broker's rule for a search by argument. */
function has(stored: unknown, name: string, value: unknown, path = ''): boolean {
  if (typeof stored !== 'object' || stored === null)
    return (!name || path.endsWith(`.${name}`)) && String(stored) === String(value);
  return Object.entries(stored).some(([key, each]) =>
    has(each, name, value, Array.isArray(stored) ? path : `${path}.${key}`),
  );
}

function isKept({ jobId, state }: CapturedJob): boolean {
  return jobId !== undefined || !['completed', 'cancelled', 'removed'].includes(state);
}

function remove(jobs: CapturedJob[]): number {
  for (const job of jobs) Object.assign(job, { state: 'removed', waitsFor: undefined });
  return jobs.length;
}
