// Finds the jobs that wait in a queue which their task has left, so that their ids stay theirs.
import { hasStatus, isUnreachable } from '../base/errors.js';
import { now } from '../base/time.js';
import { isFinalState, type JobReport } from '../protocol/status.js';
import type { Registry } from '../jobs/registry.js';
import type { Producer } from './producer.js';

export interface WantedJob {
  readonly queue: string;
  readonly jobId: string;
  /** Without it, any task that has moved to `queue` counts. */
  readonly task?: string;
  /** Whether a finished job counts too. */
  readonly isOnce?: boolean;
  /** Whether the caller goes on if no broker responds. */
  readonly isStaged?: boolean;
}

/** Returns the former queue that has an unfinished job with this id, if there is one. */
export async function findMoved(
  producer: Producer,
  registry: Registry,
  wanted: WantedJob,
): Promise<string | undefined> {
  const { queue, jobId, task, isOnce, isStaged } = wanted;
  for (const { names, from, to } of registry.moves) {
    if (to !== queue || (task ?? names[0]) !== names[0]) continue;
    let job: JobReport | undefined;
    try {
      job = await producer.job(from, jobId, 'read', isStaged ? { deadline: now() } : producer.requestOptions());
    } catch (error) {
      const isForbidden = hasStatus(error, 403);
      if (!isForbidden && !(isStaged && isUnreachable(error))) throw error;
      const reason = isForbidden ? 'the token may not read it' : 'no broker responds';
      registry.warn(
        `cannot look for job ids in the former queue ${from}, because ${reason}; a job that waits there can run twice`,
      );
    }
    if (job && (isOnce || !isFinalState(job.state)) && names.includes(job.taskName ?? names[0]!)) return from;
  }
  return undefined;
}
