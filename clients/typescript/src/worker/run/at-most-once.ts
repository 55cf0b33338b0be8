// Runs the job of a task with `atMostOnce`. It records the job's start in the broker, so that no later delivery starts
// it again. `execute` calls this, in the process that runs the handler.
//
// The record is a step of the kind `attempt`, because that kind can be overwritten, is safe to resend and is not listed
// among the finished steps. Its value is the id of the message that has started, or null. The retry of a dead job is a
// new message, so it runs. The Python library writes the same record.
import { lacksKey } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import type { Attempt } from '../../jobs/attempt.js';
import { RELEASED, UNDECRYPTABLE, type Outcome } from '../../jobs/outcome.js';
import { members, REPLAY_PATH, START_RECORD, type StepResponse } from '../../protocol/steps.js';

/** The outcome of a job whose start cannot be recorded for now. The delay is a guess. */
const LATER: Outcome = { status: 'postponed', delayMs: 5000 };
/** The outcome of a job that has already started in an earlier delivery. */
const INTERRUPTED: Outcome = {
  status: 'dlq',
  error: 'an earlier attempt was interrupted, and the task runs at most once',
  errorType: 'Interrupted',
};

/**
 * Records the job's start and calls `run`, unless the job has started before. Returns the outcome, and never rejects.
 */
export async function runAtMostOnce(job: Attempt, log: Logger, run: () => Promise<Outcome>): Promise<Outcome> {
  const write = (value: string | null, attempts: number) =>
    job.link('write', members({ op: 'save', kind: 'attempt', name: START_RECORD, value, attempts }));

  // The record's `attempts` is its version, which each write raises by one.
  let version = 0;
  // A first delivery without steps has no record to read.
  if (job.jobId !== undefined && (job.hasSteps || job.attempt > 1)) {
    const listing = await job.link('read', REPLAY_PATH);
    if (!listing.pending) return notStarted(job, log, listing); // only a failed read lacks this list
    const record = listing.pending.find(({ name }) => name === START_RECORD);
    if (record?.value === job.messageId) return INTERRUPTED;
    version = record?.attempts ?? 0;
  }
  const response = await write(job.messageId, version + 1);
  if (response.status !== 'saved') return notStarted(job, log, response);

  // The job may have been interrupted during the write, as by a cancellation or a shutdown.
  const starts = !job.interruption;
  const outcome = starts ? await run() : RELEASED;
  // Clear the record if the job may start again: it has not run, or its handler has postponed or suspended it.
  // `RELEASED` has the same status, but comes from a handler that was interrupted and must not run again.
  const asksToReturn = outcome.status === 'postponed' && outcome !== RELEASED;
  if (asksToReturn || !starts) await write(null, version + 2);
  return outcome;
}

/** Returns the outcome of a job whose record could not be read or written. */
function notStarted(job: Attempt, log: Logger, response: StepResponse): Outcome {
  const { status, error } = response;
  if (lacksKey(response)) return UNDECRYPTABLE; // the broker lacks the decryption key, so the job waits
  if (status === 'rejected') {
    return { status: 'dlq', error: `the job's start cannot be recorded: ${error}`, errorType: 'StepError' };
  }
  if (error === undefined) return RELEASED; // the job is cancelled, or its lease is lost
  log.warn(`cannot record the start of ${job.toString()} yet: ${error}`);
  return LATER;
}
