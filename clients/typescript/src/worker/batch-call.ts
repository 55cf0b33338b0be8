// What the jobs of a batch receive before its handler is called, and afterwards.
import type { Attempt } from '../jobs/attempt.js';
import type { Handler } from '../jobs/job.js';
import { RELEASED, type Outcome } from '../jobs/outcome.js';
import { completion, failureOf } from './endings.js';

/** Throws unless a tracked task has returned nothing, or a result for each job. */
export function outcomesOf(jobs: readonly Attempt[], handler: Handler, returned: unknown): Outcome[] {
  const isList = Array.isArray(returned) && returned.length === jobs.filter((job) => !job.isLeftOut).length;
  if (!isList && returned != null && handler.storesResult) {
    throw new TypeError('a tracked batch must return nothing, or a result for each job');
  }
  const stoppedPartitions = new Set<string>();
  let position = 0;
  return jobs.map((job) => {
    const result: unknown = isList && !job.isLeftOut ? returned[position++] : undefined;
    if (stoppedPartitions.size > 0 && stoppedPartitions.has(job.partition)) return RELEASED;
    const outcome = job.failure ? failureOf(job, handler, job.failure.error) : completion(job, handler, result);
    if (outcome.status !== 'completed' && job.isOrdered) stoppedPartitions.add(job.partition);
    return outcome;
  });
}
