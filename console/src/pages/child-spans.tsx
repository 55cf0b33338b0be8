// A few children of a job on its timeline. The list of children has no times, so each child takes a request.
import { request } from '../lib/api';
import { usePoll } from '../lib/poll';
import { STATES } from '../lib/states';
import { query, v1 } from '../lib/url';
import { ErrorSummary, ErrorText } from '../ui/failure';
import { JobLink } from '../ui/layout';
import type { Span } from '../ui/timeline';
import type { Child } from './children';
import { stateOf, type JobName, type JobStatus } from './job-model';
import type { FanOut } from './step-listing';

const MAX_CHILDREN = 4;

const read = async <T,>(url: string, init: RequestInit) => JSON.parse(await request(url, init)) as T;

/** Dead and unfinished children come first, because they explain the state of their parent. */
async function loadChildren(url: string, init: RequestInit) {
  const chosen: Child[] = [];
  for (const outcome of ['dead', 'unfinished', 'completed']) {
    const limit = MAX_CHILDREN - chosen.length;
    if (limit === 0) break;
    chosen.push(...(await read<{ children: Child[] }>(`${url}&outcome=${outcome}&limit=${limit}`, init)).children);
  }
  // A child may not have started, or may have been deleted.
  const jobs = await Promise.allSettled(
    chosen.flatMap(({ queue, jobId, state }) =>
      queue && state ? read<JobStatus>(v1`jobs/${queue}/${jobId}`, init) : [],
    ),
  );
  return jobs.flatMap((job) => (job.status === 'fulfilled' ? job.value : []));
}

function spanOf(child: JobStatus, now: number): Span {
  const { queue, jobId, state, createdAt, startedAt, finishedAt, lastError } = child;
  const start = startedAt ?? createdAt;
  return {
    ...STATES[stateOf(child)],
    name: jobId,
    link: <JobLink queue={queue} jobId={jobId} />,
    depth: 2,
    start: start ? Date.parse(start) : undefined,
    end: finishedAt ? Date.parse(finishedAt) : now,
    open: !finishedAt,
    idle: !startedAt,
    ...(lastError &&
      state !== 'completed' && {
        summary: <ErrorSummary error={lastError} />,
        details: <ErrorText error={lastError} open />,
      }),
  };
}

export function useChildSpans({ queue, jobId }: JobName, fanOut: FanOut | undefined, now: number): Span[] {
  const url = fanOut ? v1`jobs/${queue}/${jobId}/children` + query({ name: fanOut.name }) : null;
  const { data = [] } = usePoll<JobStatus[]>(url, { load: loadChildren, atLeast: 10_000 });
  return data.map((child) => spanOf(child, now));
}
