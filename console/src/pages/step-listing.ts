// The steps of a job as the API lists them.
import { parseExact } from '../lib/json';
import { usePoll } from '../lib/poll';
import { v1 } from '../lib/url';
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

/** Steps can have megabytes in total. */
export const useSteps = ({ queue, jobId }: JobName, atLeast = Infinity) =>
  usePoll<Listing>(v1`jobs/${queue}/${jobId}/steps?version=2&sagas=true`, { parse: parseExact, atLeast });
