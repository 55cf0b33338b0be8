// The requests behind the methods of a Queue and a Group.
import { EncryptionError } from '../base/errors.js';
import type { Logger } from '../base/logger.js';
import type { Registry } from '../jobs/registry.js';
import { isEnvelope } from '../jobs/task-queue.js';
import { isNotFound } from '../protocol/http/response.js';
import { objectWith } from '../protocol/http/shapes.js';
import { queuePath } from '../protocol/queues.js';
import { toStatus, type JobReport, type QueueCounts } from '../protocol/status.js';
import { listWorkers } from '../protocol/workers.js';
import type { DeadLetter, GroupBackend, GroupCounts } from './group.js';
import type { Internals } from './internals.js';
import type { Producer } from './producer.js';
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
} from './queue-state.js';
import { toRemoval } from './removal.js';

const MAX_PAGE = 1000; // the broker's limit
/** How long a broker may take for a purge or a page of retries. A guess. */
const WORK_MS = 60_000;

export const NO_JOBS: QueueCounts = {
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
const UNUSED = {
  ...NO_JOBS,
  paused: false,
  jobs: [],
  replayed: 0,
  deleted: 0,
  changed: 0,
  lagSeconds: 0,
  examined: 0,
  started: 0,
};

type StoredJob = JobReport & { jobId: string | null; taskName?: string | null; data?: unknown };
type StoredLetter = Pick<DeadLetter, 'id' | 'partition' | 'payload'> & {
  headers?: DeadLetter['headers'];
  errorMessage: string | null;
  errorType?: string | null;
  failedAt: string;
};
type WorkerReport = Omit<WorkerInfo, 'tasks' | 'seenAt'> & {
  state: string;
  seenAt: string;
  queues: { tasks?: string[] }[];
};

export class QueueRequests implements QueueBackend {
  readonly #producer: Producer;
  readonly #registry: Registry;
  readonly #log: Logger;
  readonly #name: string;
  readonly #isDeclared: boolean;
  readonly #path: string;
  readonly #jobsPath: string;

  constructor({ producer, registry, log }: Internals, name: string) {
    this.#producer = producer;
    this.#registry = registry;
    this.#log = log;
    this.#name = name;
    this.#isDeclared = registry.declarationOf(name) !== undefined;
    this.#path = queuePath(name);
    this.#jobsPath = `jobs/${encodeURIComponent(name)}`;
  }

  group(name: string): GroupBackend {
    const filter = { queue: this.#name, consumerGroup: name };
    const path = `consumer-groups/${encodeURIComponent(name)}/queues/${encodeURIComponent(this.#name)}`;
    return {
      counts: () => this.#countsOf(name),
      deadLetters: (limit) => this.#deadLetters(new URLSearchParams(filter), limit),
      retryFailed: (to) => this.#changeAll('dlq/replay', 'replayed', { ...filter, toGroup: to ?? true }),
      clearFailed: () => this.#changeAll('dlq/delete', 'deleted', filter),
      seek: async (timestamp) => {
        const response = await this.#request(`${path}/seek`, 'success', timestamp ? { timestamp } : { toEnd: true });
        if (response === UNUSED)
          this.#log.warn(`queue ${this.#name} has no partition, so the seek of group ${name} has no effect`);
      },
      seekPartition: async (partition, offset) => {
        const target = `${path}/partitions/${encodeURIComponent(partition)}/seek`;
        return (await this.#send<{ targetOffset: number }>(target, 'targetOffset', { offset })).targetOffset;
      },
    };
  }

  async setPaused(paused: boolean): Promise<void> {
    if (paused) {
      // The pause must hold for the first job too.
      await this.#producer.createQueue(this.#name, this.#producer.requestOptions()).catch((error: unknown) => {
        if (!(error instanceof EncryptionError)) throw error; // this request stores no payload
      });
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
    return (await this.#request<{ removed: number }>(`${this.#path}/remove-waiting`, 'removed', {})).removed;
  }

  async removeMatching({ unfinished, dryRun, ...search }: RemoveOptions): Promise<Removal> {
    const fields = { dryRun, ...(unfinished && { unfinished }) };
    const pages: Removal[] = [];
    for await (const page of this.#scan<Removal>('remove-matching', search, fields)) pages.push(page);
    return toRemoval(pages, unfinished);
  }

  async find({ state, ...search }: FindOptions, limit: number): Promise<FoundJob[]> {
    const found: StoredJob[] = [];
    const fields = { state, limit: Math.min(limit, MAX_PAGE) };
    for await (const { jobs } of this.#scan<{ jobs: StoredJob[] }>('find-jobs', search, fields)) {
      if (found.push(...jobs) >= limit) break;
    }
    const jobs = found.map((job) => toListed({ ...job, attempts: job.attempts ?? 0 }));
    return jobs.sort((a, b) => Number(b.createdAt) - Number(a.createdAt)).slice(0, limit);
  }

  async counts(): Promise<QueueCounts> {
    await this.#pointToGroups();
    const counts = { ...(await this.#request<QueueCounts>(`${this.#path}/counts`, 'waiting')) };
    for (const name of Object.keys(counts)) if (!(name in NO_JOBS)) Reflect.deleteProperty(counts, name);
    return counts;
  }

  async jobs({ state, task, withArgs }: JobFilter, limit: number): Promise<JobWithArgs[]> {
    type Page = { jobs: StoredJob[]; next?: string | null };
    const query = new URLSearchParams({ ...(state && { state }), ...(task !== undefined && { taskName: task }) });
    if (withArgs) query.set('all', 'true');
    await this.#pointToGroups();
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
    const reports = await listWorkers<WorkerReport>(this.#name, (path) => this.#send(path, 'workers'));
    return reports.filter(({ state }) => state === 'live').map(toWorker);
  }

  retryFailed(taskName?: string): Promise<number> {
    return this.#changeAll('dlq/replay', 'replayed', { queue: this.#name, taskName, toGroup: true });
  }

  async clearFailed(taskName?: string): Promise<number> {
    const filter = { queue: this.#name, taskName, consumerGroup: '__QUEUE_MODE__' };
    await this.#pointToGroups();
    const count = await this.#changeAll('dlq/delete', 'deleted', filter);
    await this.#changeAll(this.#jobsPath, 'changed', { action: 'delete', state: 'dead', taskName });
    return count;
  }

  async *#scan<Found>(route: string, { args, task: taskName, progress }: JobSearch, fields: object) {
    type Page = Found & { examined: number; unreadable?: number; next?: string | null };
    let examined = 0;
    let after: string | null | undefined;
    do {
      const page: Page = await this.#request(`${this.#path}/${route}`, 'examined', {
        ...fields,
        args,
        taskName,
        after,
      });
      if (page.unreadable) {
        this.#log.warn(
          `the broker cannot read ${page.unreadable} jobs of queue ${this.#name}, so the search skips them`,
        );
      }
      examined += page.examined;
      progress?.(examined);
      yield page;
      after = page.next;
    } while (after);
  }

  async #countsOf(group: string): Promise<GroupCounts> {
    const path = `${this.#path}/counts?group=${encodeURIComponent(group)}`;
    const { waiting, running, ready, dead, lagSeconds } = await this.#request<GroupCounts>(path, 'lagSeconds');
    return { waiting, running, ready, dead, lag: waiting + running, lagSeconds };
  }

  async #deadLetters(query: URLSearchParams, limit: number): Promise<DeadLetter[]> {
    type Page = { messages: StoredLetter[]; pagination: { next?: string | null } };
    const listed: DeadLetter[] = [];
    for (;;) {
      query.set('limit', `${Math.min(limit - listed.length, MAX_PAGE)}`);
      const { messages, pagination } = await this.#send<Page>(`dlq?${query.toString()}`, 'messages');
      listed.push(...messages.map(toDeadLetter));
      if (!pagination.next || listed.length >= limit) return listed;
      query.set('after', pagination.next);
    }
  }

  async #pointToGroups(): Promise<void> {
    if (this.#registry.hasTasks(this.#name)) return;
    const groups = (await this.#producer.queues.read(this.#name, this.#producer.requestOptions()))?.consumerGroups;
    if (!groups?.length) return;
    this.#registry.warn(
      `queue ${this.#name} has the consumer groups ${groups.join(', ')}, which its own counts, jobs and ` +
        `clearFailed leave out; use its group('${groups[0]}')`,
    );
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

function toDeadLetter({ id, partition, payload, headers = {}, errorMessage, errorType, failedAt }: StoredLetter) {
  const failure = { error: errorMessage ?? undefined, errorType: errorType ?? undefined, failedAt: new Date(failedAt) };
  return { id, partition, payload, headers, ...failure };
}

function toWorker({ id, app, host, pid, slots, running, queues, seenAt }: WorkerReport): WorkerInfo {
  const tasks = queues.flatMap((queue) => queue.tasks ?? []);
  return { id, app: app ?? undefined, host, pid, slots, running, tasks, seenAt: new Date(seenAt) };
}
