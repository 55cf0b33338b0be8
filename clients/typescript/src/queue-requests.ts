// The requests behind a Queue's methods.
import { featuresOf, isNotFound, readCounts, requireFeature, type Feature } from './compat.js';
import { toStatus, type JobReport } from './handle.js';
import { objectWith } from './http/shapes.js';
import type { Internals } from './internals.js';
import type { Logger } from './logger.js';
import type { Producer } from './producer.js';
import type { JobQuery, JobWithArgs, QueueBackend, QueueCounts, WorkerInfo } from './queue.js';
import { queuePath } from './queues.js';
import { isEnvelope } from './task-queue.js';

const MAX_PAGE = 1000; // the broker's limit
/** How long a broker may take for a purge or a page of retries. A guess. */
const WORK_MS = 60_000;

export const NO_JOBS: Required<QueueCounts> = {
  running: 0,
  waiting: 0,
  ready: 0,
  limited: 0,
  retrying: 0,
  scheduled: 0,
  suspended: 0,
  dead: 0,
  completed: 0,
  cancelled: 0,
  removed: 0,
};
/** Stands in for every response about a declared queue that does not exist yet. */
const UNUSED = { ...NO_JOBS, pending: 0, processing: 0, paused: false, jobs: [], replayed: 0, deleted: 0, changed: 0 };

type StoredJob = JobReport & { jobId: string | null; taskName?: string | null; data?: unknown };
type WorkerReport = Omit<WorkerInfo, 'tasks' | 'seenAt'> & {
  state: string;
  seenAt: string;
  queues: { tasks?: string[] }[];
};

export class QueueRequests implements QueueBackend {
  readonly #producer: Producer;
  readonly #log: Logger;
  readonly #name: string;
  readonly #isDeclared: boolean;
  readonly #path: string;
  readonly #jobsPath: string;

  constructor({ producer, registry, log }: Internals, name: string) {
    this.#producer = producer;
    this.#log = log;
    this.#name = name;
    this.#isDeclared = registry.declarationOf(name) !== undefined;
    this.#path = queuePath(name);
    this.#jobsPath = `jobs/${encodeURIComponent(name)}`;
  }

  async setPaused(paused: boolean): Promise<void> {
    if (paused) {
      // The pause must hold for the first job too.
      await this.#producer.createQueue(this.#name, this.#producer.requestOptions());
      await this.#send(`${this.#path}/pause`, 'paused', {});
    } else {
      await this.#request(`${this.#path}/resume`, 'paused', {});
    }
  }

  async isPaused(): Promise<boolean> {
    return (await this.#request<{ paused: boolean }>(`${this.#path}/options`, 'paused')).paused;
  }

  async purge(): Promise<void> {
    await this.#request(`${this.#path}/purge`, 'queue', {});
  }

  async removeWaiting(): Promise<number> {
    await this.#require('jobCounts', 'removing waiting jobs');
    return (await this.#request<{ removed: number }>(`${this.#path}/remove-waiting`, 'removed', {})).removed;
  }

  async counts(): Promise<QueueCounts> {
    const counts = { ...(await readCounts((suffix, field) => this.#request(this.#path + suffix, field))) };
    for (const name of Object.keys(counts)) if (!(name in NO_JOBS)) Reflect.deleteProperty(counts, name);
    return counts;
  }

  async jobs({ state, task, withArgs }: JobQuery, limit: number): Promise<JobWithArgs[]> {
    type Page = { jobs: StoredJob[]; next?: string | null };
    const query = new URLSearchParams({ ...(state && { state }), ...(task !== undefined && { taskName: task }) });
    if (withArgs) {
      await this.#require('allJobs', 'listing jobs with their arguments');
      query.set('all', 'true');
    }
    const listed: JobWithArgs[] = [];
    for (;;) {
      query.set('limit', `${Math.min(limit - listed.length, MAX_PAGE)}`);
      const { jobs, next } = await this.#request<Page>(`${this.#jobsPath}?${query.toString()}`, 'jobs');
      listed.push(...jobs.map(toListed));
      if (!next || listed.length >= limit) return listed;
      query.set('after', next);
    }
  }

  async workers(): Promise<WorkerInfo[]> {
    const reports: WorkerReport[] = [];
    for (;;) {
      const path = `workers?queue=${encodeURIComponent(this.#name)}&limit=${MAX_PAGE}&offset=${reports.length}`;
      const { workers } = await this.#send<{ workers: WorkerReport[] }>(path, 'workers');
      reports.push(...workers);
      if (workers.length < MAX_PAGE) return reports.filter(({ state }) => state === 'live').map(toWorker);
    }
  }

  retryFailed(taskName?: string): Promise<number> {
    return this.#changeAll('dlq/replay', 'replayed', { queue: this.#name, taskName });
  }

  async clearFailed(taskName?: string): Promise<number> {
    const filter = { queue: this.#name, taskName, consumerGroup: '__QUEUE_MODE__' };
    const count = await this.#changeAll('dlq/delete', 'deleted', filter);
    await this.#changeAll(this.#jobsPath, 'changed', { action: 'delete', state: 'dead', taskName });
    return count;
  }

  async #require(feature: Feature, purpose: string): Promise<void> {
    requireFeature(await featuresOf(this.#producer.transport, this.#producer.requestOptions()), feature, purpose);
  }

  async #changeAll<Field extends string>(path: string, field: Field, filter: object): Promise<number> {
    type Page = Record<Field, number> & { next?: string | null; skipped?: { id: string; reason: string }[] };
    let count = 0;
    let after: string | null | undefined;
    do {
      const page: Page = await this.#request<Page>(path, field, { ...filter, after });
      count += page[field];
      for (const { id, reason } of page.skipped ?? []) {
        this.#log.warn(`skipped dead letter ${id} of queue ${this.#name}: ${reason}`);
      }
      after = page.next;
    } while (after);
    return count;
  }

  async #request<Body>(path: string, field: string, body?: object): Promise<Body> {
    try {
      return await this.#send(path, field, body);
    } catch (error) {
      if (this.#isDeclared && isNotFound(error)) return UNUSED as Body;
      throw error;
    }
  }

  #send<Body>(path: string, field: string, body?: object): Promise<Body> {
    const change = body && { body: JSON.stringify(body), waitMs: WORK_MS };
    return this.#producer.request(path, { ...this.#producer.requestOptions(), ...change, expect: objectWith(field) });
  }
}

/** A producer need not name the task outside the payload. */
function toListed(job: StoredJob): JobWithArgs {
  const listed = { ...toStatus(job), jobId: job.jobId ?? undefined, task: job.taskName ?? undefined };
  return isEnvelope(job.data) ? { ...listed, task: job.data.task, args: job.data.args } : listed;
}

function toWorker({ id, app, host, pid, slots, running, queues, seenAt }: WorkerReport): WorkerInfo {
  const tasks = queues.flatMap((queue) => queue.tasks ?? []);
  return { id, app: app ?? undefined, host, pid, slots, running, tasks, seenAt: new Date(seenAt) };
}
