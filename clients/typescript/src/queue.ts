import { checkInteger } from './errors.js';
import { toStatus, type JobReport, type JobState, type JobStatus } from './handle.js';
import { objectWith } from './http/response.js';
import type { Producer } from './producer.js';
import { queuePath } from './queues.js';

const MAX_PAGE = 1000; // the broker's limit
/** How long a broker may take for a purge or a page of retries. A guess. */
const WORK_MS = 60_000;

/** The unfinished jobs of a queue, without those that wait for a time or a signal. */
export interface QueueCounts {
  readonly running: number;
  /** The jobs that no worker holds, including those that wait for a retry. */
  readonly waiting: number;
  /** The waiting jobs that can start now. */
  readonly ready: number;
  /** The waiting jobs that only a limit holds back. */
  readonly limited: number;
}

export interface JobFilter {
  state?: Exclude<JobState, 'staged'> | 'suspended';
  task?: string;
  /** The most jobs to return. The default is 100. */
  limit?: number;
}

export type ListedJob = JobStatus & { readonly jobId: string; readonly task?: string };

/** Controls a queue for all workers. Its methods throw a `BrokerError` with status 404 if it does not exist. */
export class Queue {
  readonly #producer: Producer;

  constructor(
    producer: Producer,
    readonly name: string,
  ) {
    this.#producer = producer;
  }

  /** No job starts until `resume`. Running jobs and enqueueing continue. */
  async pause(): Promise<void> {
    await this.#change(`${queuePath(this.name)}/pause`, 'paused');
  }

  async resume(): Promise<void> {
    await this.#change(`${queuePath(this.name)}/resume`, 'paused');
  }

  /** Removes all unfinished jobs without calling their failure hooks. Dead letters and schedules stay. */
  async purge(): Promise<void> {
    await this.#change(`${queuePath(this.name)}/purge`, 'queue');
  }

  async counts(): Promise<QueueCounts> {
    type Depth = { pending: number; processing: number; ready: number; limited?: number };
    const depth = await this.#request<Depth>(`${queuePath(this.name)}/depth?group=&limit=1`, 'pending');
    return { running: depth.processing, waiting: depth.pending, ready: depth.ready, limited: depth.limited ?? 0 };
  }

  /** Lists tracked jobs, newest first. */
  async jobs({ state, task, limit = 100 }: JobFilter = {}): Promise<ListedJob[]> {
    type Page = { jobs: (JobReport & { jobId: string; taskName?: string | null })[]; next: string | null };
    checkInteger('limit', limit, 1);
    const query = new URLSearchParams({ ...(state && { state }), ...(task !== undefined && { taskName: task }) });
    const listed: ListedJob[] = [];
    for (;;) {
      query.set('limit', `${Math.min(limit - listed.length, MAX_PAGE)}`);
      const path = `jobs/${encodeURIComponent(this.name)}?${query.toString()}`;
      const { jobs, next } = await this.#request<Page>(path, 'jobs');
      for (const job of jobs) listed.push({ ...toStatus(job), jobId: job.jobId, task: job.taskName ?? undefined });
      if (next === null || listed.length >= limit) return listed;
      query.set('after', next);
    }
  }

  /** Runs the dead jobs again, tracked or not, and returns their number. */
  async retryFailed({ task }: Pick<JobFilter, 'task'> = {}): Promise<number> {
    type Page = { replayed: number; next: string | null };
    let count = 0;
    for (let after: string | null | undefined; after !== null;) {
      const page: Page = await this.#change<Page>('dlq/replay', 'replayed', {
        queue: this.name,
        taskName: task,
        after,
      });
      count += page.replayed;
      after = page.next;
    }
    return count;
  }

  #change<Body>(path: string, field: string, body: object = {}): Promise<Body> {
    return this.#request(path, field, { body: JSON.stringify(body), waitMs: WORK_MS });
  }

  #request<Body>(path: string, field: string, more = {}): Promise<Body> {
    const producer = this.#producer;
    return producer.request(path, { ...producer.requestOptions(), ...more, expect: objectWith(field) });
  }
}
