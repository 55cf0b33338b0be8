// A job together with its history, which the broker builds in the same statement.
import { useMemo } from 'preact/hooks';
import { read } from '../lib/api';
import { usePoll, type Resource } from '../lib/poll';
import { v1 } from '../lib/url';
import type { ChildCounts, JobDetail, JobName } from './job-model';
import type { Listing } from './step-listing';

export interface HistoryRow {
  kind: 'wait' | 'attempt' | 'command' | 'job' | 'step' | 'child' | 'more';
  name: string;
  state: string;
  startedAt: string | null;
  endedAt: string | null;
  error?: string;
  worker?: string;
  until?: string;
  /** The step in which a step is nested. */
  parent?: string;
  attempts?: number;
  took?: string;
  signals?: string[];
  topics?: string[];
  /** Those that a command has forgotten. */
  steps?: string[];
  children?: ChildCounts;
  queue?: string;
}

export interface JobWithHistory extends JobDetail {
  history: { omitted: number; rows: HistoryRow[] };
}

export interface JobPage extends JobWithHistory {
  /** The values of the steps. */
  listing: Resource<Listing>;
}

export const historyUrl = ({ queue, jobId }: JobName) => v1`jobs/${queue}/${jobId}` + '?withHistory=true';

export function awaitedSignals({ history }: JobWithHistory) {
  return [...new Set(history.rows.flatMap(({ state, signals = [] }) => (state === 'waiting' ? signals : [])))];
}

/** The values can have megabytes in total, so they are read again only after a step has changed. */
function createReader() {
  let version = '[]';
  let listing: Resource<Listing> = {};
  return async (url: string, init: RequestInit): Promise<JobPage> => {
    const job = await read<JobWithHistory>(url, init);
    const steps = job.history.rows.filter(({ kind }) => kind === 'step');
    const current = JSON.stringify(steps.map(({ name, state, endedAt }) => [name, state, endedAt]));
    if (current !== version || listing.error) {
      listing = await read<Listing>(v1`jobs/${job.queue}/${job.jobId}/steps`, init).then(
        (data) => ({ data }),
        (error: unknown) => ({ error: error as Error }),
      );
      version = current;
    }
    return { ...job, listing };
  };
}

export function useJobPage(job: JobName) {
  return usePoll<JobPage>(historyUrl(job), { load: useMemo(createReader, []) });
}
