// Turns what a handler has returned or thrown into the outcome of its job, together with the messages of `job.emit`.
// execution.ts calls this, in the process that runs the handler.
import { randomUUID } from 'node:crypto';
import type { Producer } from '../../client/producer.js';
import type { Attempt } from '../../jobs/attempt.js';
import type { Handler } from '../../jobs/job.js';
import { COMPLETED, completedWith, outcomeOf, RELEASED, withSavedError, type Outcome } from '../../jobs/outcome.js';

/**
 * Passes the emitted messages of a job or a batch through the producer's middleware, and keeps the JSON of each in its
 * `item`. A repeated call handles only the messages that are new.
 */
export async function encodeEmitted(producer: Producer, call: Attempt): Promise<void> {
  for (const job of call.batch ?? [call]) {
    if (!job.emitted || job.failure) continue; // a batch's job that has failed by `job.fail` emits nothing
    job.requireNoSteps(); // a later attempt would skip a saved step, and lose the messages that it has emitted
    // With a `source`, the producer rejects a target queue that is not encrypted too.
    const source = job.isEncrypted ? job.queue : undefined;
    for (const emitted of job.emitted.filter(({ item }) => item === undefined)) {
      const id = randomUUID();
      const options = { id, ...emitted.options };
      const message = await producer.prepareEmitted(emitted.queue, JSON.parse(emitted.payload), options, source);
      // The id must stay random. With a duplicate, the broker would reject the transaction that completes the job.
      if (message.id !== id) throw new TypeError('middleware cannot give an id to an emitted message');
      emitted.item = message.json;
    }
  }
}

/** Returns the outcome of a job whose handler has returned `result`. Call `encodeEmitted` first. */
export function completion(job: Attempt, { storesResult }: Handler, result: unknown): Outcome {
  // The return value of an untracked task may be an accident, so it never fails its job.
  const outcome = job.jobId === undefined ? COMPLETED : completedWith(result, !storesResult);
  if (!job.emitted?.length || outcome.status !== 'completed') return outcome;
  return { ...outcome, emits: job.emitted.map(({ item }) => item).join(',') };
}

/** Returns the outcome of a job whose handler has thrown. The child of a `job.invoke` also saves the error. */
export function failureOf(job: Attempt, handler: Handler, error: unknown): Outcome {
  const outcome = outcomeOf(error, handler, job.failures);
  return job.isInvoked ? withSavedError(outcome, error) : outcome;
}

/**
 * Returns the outcome of each job of a batch whose handler has returned. In an ordered partition, the jobs behind one
 * that does not complete are released. Throws unless a tracked task has returned nothing, or a result for each job.
 */
export function outcomesOf(jobs: readonly Attempt[], handler: Handler, returned: unknown): Outcome[] {
  // The handler has not received the jobs that are left out, as for invalid arguments, so those have no result.
  const isList = Array.isArray(returned) && returned.length === jobs.filter((job) => !job.isLeftOut).length;
  const isInvalid = !isList && returned != null && handler.storesResult;
  if (isInvalid) throw new TypeError('a tracked batch must return nothing, or a result for each job');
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
