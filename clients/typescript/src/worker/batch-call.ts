// What the jobs of a batch receive before its handler is called, and afterwards.
import type { Handler } from '../job.js';
import type { Envelope } from '../task-queue.js';
import type { Attempt } from './attempt.js';
import { completion, failureOf } from './endings.js';
import { RELEASED, type Outcome } from './outcome.js';

/** Returns the jobs that a task's handler receives. One whose arguments `convert` rejects fails alone. */
export async function withArguments(call: Attempt, convert?: (job: Attempt) => unknown): Promise<Attempt[]> {
  const stoppedPartitions = new Set<string>();
  for (const job of call.batch!) {
    try {
      if (stoppedPartitions.has(job.partition)) job.isLeftOut = true;
      else job.args = convert ? await convert(job) : (job.payload as Envelope).args;
    } catch (error) {
      job.fail(error);
      job.isLeftOut = true;
      if (job.isOrdered) stoppedPartitions.add(job.partition);
    }
  }
  return call.batch!.filter((job) => !job.isLeftOut);
}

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
