// A Queue's methods in the test mode, where they act on the captured jobs.
import type { GroupBackend } from './group.js';
import { toStatus, type JobReport } from './handle.js';
import { NO_JOBS } from './queue-requests.js';
import type { JobFilter, JobQuery, JobWithArgs, QueueBackend, QueueCounts, WorkerInfo } from './queue.js';
import type { CapturedGroups } from './testing-groups.js';
import type { CapturedJob } from './testing.js';

/** The parts of a capture that its queues use. */
export interface CaptureAccess {
  readonly enqueued: CapturedJob[];
  readonly groups: CapturedGroups;
  readonly paused: Set<string>;
  hasRun(job: CapturedJob): boolean;
  isCompensated(job: CapturedJob): boolean;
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
    return this.#capture.groups.backend(name, stored);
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
    return remove(this.#select('waiting').filter((job) => !this.#capture.hasRun(job)));
  }

  counts(): QueueCounts {
    const counts = { ...NO_JOBS };
    for (const job of this.#select().filter(isKept)) counts[this.#stateOf(job)]++;
    return { ...counts, ready: this.isPaused() ? 0 : counts.waiting };
  }

  async jobs({ state, task, withArgs }: JobQuery, limit: number): Promise<JobWithArgs[]> {
    const newest = new Map(this.#select().map((job) => [job.jobId, job]));
    const listed: JobWithArgs[] = [];
    for (const job of this.#select(state, task).reverse()) {
      const { jobId, args, attempts, errors } = job;
      if (jobId === undefined ? !(withArgs && isKept(job)) : newest.get(jobId) !== job) continue;
      const report = jobId === undefined ? undefined : await this.#capture.report(jobId);
      const status = toStatus(report ?? { state: job.state, attempts, lastError: errors.at(-1) });
      const shown = this.#stateOf(job) === 'scheduled' ? 'scheduled' : status.state;
      if (listed.push({ ...status, state: shown, jobId, task: job.task, ...(withArgs && { args }) }) === limit) break;
    }
    return listed;
  }

  workers(): WorkerInfo[] {
    return [];
  }

  retryFailed(task?: string): number {
    const dead = this.#select('dead', task).filter((job) => !this.#capture.isCompensated(job));
    for (const job of dead) this.#capture.retry(job);
    return dead.length;
  }

  clearFailed(task?: string): number {
    const { enqueued } = this.#capture;
    const dead = this.#select('dead', task);
    for (const job of dead) enqueued.splice(enqueued.indexOf(job), 1);
    return dead.length;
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

function isKept({ jobId, state }: CapturedJob): boolean {
  return jobId !== undefined || !['completed', 'cancelled', 'removed'].includes(state);
}

function remove(jobs: CapturedJob[]): number {
  for (const job of jobs) Object.assign(job, { state: 'removed', waitsFor: undefined });
  return jobs.length;
}
