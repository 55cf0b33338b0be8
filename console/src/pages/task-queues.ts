// Tells task queues from streams. A job's state is that of the default group, so a stream's messages have none.
import { read } from '../lib/api';
import { QUEUE_MODE } from '../lib/format';
import type { JobPage } from '../lib/job-search';
import { usePoll } from '../lib/poll';
import { query, v1 } from '../lib/url';
import { taskCall } from './job-model';

/** A browser has six connections to a host, and the rest of the page needs some. */
const PARALLEL_REQUESTS = 4;
const MAX_ROWS = 1000; // the broker's limit

/** Loads a few items at a time, and keeps their order. */
export async function loadEach<T>(items: string[], load: (item: string) => Promise<T>) {
  const results: T[] = [];
  const left = items.entries();
  async function work() {
    for (const [index, item] of left) results[index] = await load(item);
  }
  await Promise.all(Array.from({ length: PARALLEL_REQUESTS }, work));
  return results;
}

async function allRows<Row>(list: string, params: Record<string, string | undefined>, init: RequestInit) {
  const all: Row[] = [];
  for (;;) {
    const url = v1`resources/search/${list}` + query({ ...params, limit: MAX_ROWS, offset: all.length });
    const { rows } = await read<{ rows: Row[] }>(url, init);
    all.push(...rows);
    if (rows.length < MAX_ROWS) return all;
  }
}

async function endsWithJob(queue: string, init: RequestInit) {
  const { jobs } = await read<JobPage>(v1`jobs/${queue}` + query({ finished: 'true', limit: 1 }), init);
  return jobs.some(({ jobId, taskName, data }) => jobId ?? taskName ?? taskCall(data));
}

/** Only named groups read a stream. That is also true of an audited task queue before its first worker starts. */
async function findStreams(queue: string | undefined, init: RequestInit) {
  const groups = await allRows<{ name: string; queue: string }>('groups', { queue }, init);
  const names = new Set(groups.map((group) => group.queue));
  for (const group of groups) if (group.name === QUEUE_MODE) names.delete(group.queue);
  const hasJobs = await loadEach([...names], (name) => endsWithJob(name, init));
  return new Set([...names].filter((_, index) => !hasJobs[index]));
}

export interface Scope {
  queues: string[];
  /** The chosen queue is a stream. */
  isStream: boolean;
}

async function loadScope(chosen: string, init: RequestInit): Promise<Scope> {
  const streams = await findStreams(chosen || undefined, init);
  if (chosen) return { queues: [chosen], isStream: streams.has(chosen) };
  const names = new Set((await allRows<{ name: string }>('queues', { sort: 'total' }, init)).map(({ name }) => name));
  // Failure notices repeat their jobs' arguments, so their queues are left out.
  return { queues: [...names].filter((name) => !streams.has(name) && !name.endsWith('$failures')), isStream: false };
}

/** The chosen queue, or else all task queues with the largest first. */
export const useScope = (chosen = '') => usePoll<Scope>(chosen, { load: loadScope, atLeast: Infinity });
