// Reads lists of jobs, tracked or not, and searches them by their arguments.
import { useEffect, useState } from 'preact/hooks';
import type { JobStatus } from '../pages/job-model';
import { PAGE_SIZE } from '../ui/table';
import { read } from './api';
import type { Selection } from './selection';
import { v1 } from './url';

export interface ListedJob extends Omit<JobStatus, 'jobId'> {
  jobId: string | null;
  data?: unknown;
}

export interface JobPage {
  jobs: ListedJob[];
  next: string | null;
}

export const newestFirst = (jobs: ListedJob[]) =>
  [...jobs].sort((a, b) => Date.parse(b.createdAt ?? '') - Date.parse(a.createdAt ?? ''));

/** One request examines up to 10,000 jobs, so a page of a rare filter takes several, for at most this long. */
const MAX_SEARCH_MS = 5000;

export async function fillPage(url: string, init: RequestInit): Promise<JobPage> {
  const [path, search] = url.split('?');
  const params = new URLSearchParams(search);
  const deadline = performance.now() + MAX_SEARCH_MS;
  const jobs: ListedJob[] = [];
  for (;;) {
    params.set('limit', String(PAGE_SIZE - jobs.length));
    const page = await read<JobPage>(`${path}?${params.toString()}`, init);
    jobs.push(...page.jobs);
    if (!page.next || jobs.length === PAGE_SIZE || performance.now() > deadline) return { jobs, next: page.next };
    params.set('after', page.next);
  }
}

/** Reads `order=4711, user.id=7`. A value without a name may be in any argument. */
export function parseArguments(text: string): Record<string, string> {
  const pairs = text.split(/,(?=\s*[^\s,=]+\s*=)/).filter((pair) => pair.trim());
  const split = (pair: string, at: number) =>
    [pair.slice(0, Math.max(at, 0)).trim(), pair.slice(at + 1).trim()] as const;
  return Object.fromEntries(pairs.map((pair) => split(pair, pair.indexOf('='))));
}

/** Yields the responses of a route that scans a queue. */
export async function* scan<Page>(url: string, filter: object, signal?: AbortSignal | null) {
  type Scanned = Page & Record<'examined' | 'unreadable', number> & { next: string | null };
  let after: string | null = null;
  do {
    const page: Scanned = await read(url, { method: 'POST', body: JSON.stringify({ ...filter, after }), signal });
    yield page;
    after = page.next;
  } while (after);
}

export const MAX_MATCHES = 200;

interface Search {
  jobs: ListedJob[];
  examined: number;
  unreadable: number;
  done: boolean;
  error?: Error;
}

const NOTHING_YET: Search = { jobs: [], examined: 0, unreadable: 0, done: false };

/** Searches the queues, and returns what it has found so far. A new `round` starts it again. */
export function useJobSearch(queues: string[], { state, taskName }: Selection, args: string, round: number) {
  const [search, setSearch] = useState(NOTHING_YET);
  const names = JSON.stringify(queues); // an equal list must not restart the search
  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    let found = NOTHING_YET;
    function update(change: Partial<Search>) {
      found = { ...found, ...change };
      if (!signal.aborted) setSearch(found);
    }
    async function run() {
      const filter = { state, taskName, args: parseArguments(args) };
      for (const name of JSON.parse(names) as string[]) {
        for await (const page of scan<JobPage>(v1`resources/queues/${name}/find-jobs`, filter, signal)) {
          update({
            jobs: newestFirst([...found.jobs, ...page.jobs]),
            examined: found.examined + page.examined,
            unreadable: found.unreadable + page.unreadable,
          });
          if (found.jobs.length >= MAX_MATCHES) return;
        }
      }
    }
    update({});
    run().then(
      () => update({ done: true }),
      (error: Error) => update({ done: true, error }),
    );
    return () => controller.abort();
  }, [names, state, taskName, args, round]);
  return search;
}
