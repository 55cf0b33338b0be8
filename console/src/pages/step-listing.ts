// The steps of a job as the API lists them.
import { parseExact } from '../lib/json';
import { usePoll } from '../lib/poll';
import { v1 } from '../lib/url';
import type { Tone } from '../ui/layout';
import type { JobName } from './job-model';

export interface FanOut {
  name: string;
  created: number;
  finished: number;
}

export interface Step {
  name: string;
  kind: string;
  value?: unknown;
  startedAt?: string | null;
  /** When it ended. */
  at?: string;
  /** The step in which it is nested. */
  parent?: string | null;
  attempts?: number | null;
  /** The signal that a wait took. */
  signal?: string | null;
  /** The signals that end a pending wait, unless its deadline comes first. */
  signals?: string[];
  topic?: string;
  topics?: string[];
  deadline?: string | null;
}

export interface Listing extends Record<'steps' | 'pending' | 'signals', Step[]> {
  failedStep: string | null;
  children: FanOut[];
  messages?: { topic: string; value: unknown; at: string }[];
  uncertain?: string[];
}

export const KINDS: Record<string, [label: string, tone?: Tone]> = {
  step: ['Step', 'good'],
  signal: ['Signal', 'good'],
  children: ['Children', 'good'],
  timeout: ['Time elapsed'],
  failure: ['Caught failure', 'warn'],
  abandoned: ['Abandoned'],
  wait: ['Waiting', 'info'],
  join: ['Waiting for children', 'info'],
  attempt: ['Retrying', 'warn'],
  unused: ['Signal not taken'],
  message: ['Message', 'good'],
  receive: ['Waiting', 'info'],
  unread: ['Unread message'],
  unstorable: ['Value not stored', 'warn'],
  interrupted: ['Interrupted', 'warn'],
};

/** The failed step and the interrupted ones, unless they have a record. A failure that ends the attempt is not saved. */
export function unsaved(records: Step[], failedStep: string | null, uncertain: string[] = []): Step[] {
  return [...new Set(failedStep ? [failedStep, ...uncertain] : uncertain)]
    .filter((name) => !records.some((step) => step.name === name))
    .map((name) => ({ name, kind: name === failedStep ? 'failure' : 'interrupted' }));
}

/** Steps can have megabytes in total. Without a job, nothing is requested. */
export function useSteps(job: JobName | null, atLeast = Infinity) {
  const url = job && v1`jobs/${job.queue}/${job.jobId}/steps`;
  return usePoll<Listing>(url, { parse: parseExact, atLeast });
}
