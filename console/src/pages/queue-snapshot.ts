// Loads everything that the page of a queue counts at once, so that its parts agree.
import { request } from '../lib/api';
import { usePoll, type Resource } from '../lib/poll';
import { v1 } from '../lib/url';
import type { ConditionReport } from './conditions';
import type { FailureReport } from './failures';
import type { OptionSources, QueueOptions } from './queue-options';

export interface Detail {
  createdAt: string;
  paused: boolean;
  options: QueueOptions;
  optionSources?: OptionSources;
  partitionCount: number;
  retainedBytes: number;
  totals: Record<'pending' | 'processing' | 'completed' | 'dropped' | 'deadLetter', number>;
}

/** Only `detail` is essential. The page shows the error of another part in its place. */
export interface Snapshot {
  detail: Detail;
  conditions: Resource<ConditionReport>;
  failures: Resource<FailureReport>;
  depth: Resource<{ delayed: number }>;
  delayedPushes: Resource<{ count: number }>;
}

async function load(queue: string, init: RequestInit): Promise<Snapshot> {
  const get = async <T>(url: string) => JSON.parse(await request(url, init)) as T;
  const part = <T>(url: string): Promise<Resource<T>> =>
    get<T>(url).then(
      (data) => ({ data }),
      (error: Error) => ({ error }),
    );
  const [detail, conditions, failures, depth, delayedPushes] = await Promise.all([
    get<Detail>(v1`resources/queues/${queue}?limit=1`),
    part<ConditionReport>(v1`resources/queues/${queue}/conditions`),
    part<FailureReport>(v1`resources/queues/${queue}/failures`),
    part<{ delayed: number }>(v1`resources/queues/${queue}/depth?limit=1`),
    part<{ count: number }>(v1`timers/${queue}?mode=count&prefix=delay:`),
  ]);
  return { detail, conditions, failures, depth, delayedPushes };
}

export const useSnapshot = (queue: string) => usePoll<Snapshot>(queue, { load, atLeast: 4000 });
