// Records a job's start in the broker, so that no later delivery starts it again.
//
// The record is a step's `attempt`, because that kind can be overwritten, is safe to resend and is not among the
// finished steps. Its value is the id of the message that has started, or null. The retry of a dead job is a new
// message, so it runs. The Python library writes the same record.
import { lacksKey } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import type { Attempt } from '../../jobs/attempt.js';
import { RELEASED, UNDECRYPTABLE, type Outcome } from '../../jobs/outcome.js';
import { members, START_RECORD, type StepResponse } from '../../protocol/steps.js';

/** The delay is a guess. */
const LATER: Outcome = { status: 'postponed', delayMs: 5000 };
const INTERRUPTED: Outcome = {
  status: 'dlq',
  error: 'an earlier attempt was interrupted, and the task runs at most once',
  errorType: 'Interrupted',
};

/** Never rejects. */
export async function runAtMostOnce(job: Attempt, log: Logger, run: () => Promise<Outcome>): Promise<Outcome> {
  const write = (value: string | null, attempts: number) =>
    job.link('write', members({ op: 'save', kind: 'attempt', name: START_RECORD, value, attempts }));

  let version = 0;
  if (job.jobId !== undefined && (job.hasSteps || job.attempt > 1)) {
    const listing = await job.link('read', job.dialect.listingPath);
    if (!listing.pending) return notStarted(job, log, listing);
    const record = listing.pending.find(({ name }) => name === START_RECORD);
    if (record?.value === job.messageId) return INTERRUPTED;
    version = record?.attempts ?? 0;
  }
  const response = await write(job.messageId, version + 1);
  if (response.status !== 'saved') return notStarted(job, log, response);

  const starts = !job.interruption;
  const outcome = starts ? await run() : RELEASED;
  const asksToReturn = outcome.status === 'postponed' && outcome !== RELEASED;
  if (asksToReturn || !starts) await write(null, version + 2);
  return outcome;
}

function notStarted(job: Attempt, log: Logger, response: StepResponse): Outcome {
  const { status, error } = response;
  if (lacksKey(response)) return UNDECRYPTABLE;
  if (status === 'rejected') {
    return { status: 'dlq', error: `the job's start cannot be recorded: ${error}`, errorType: 'StepError' };
  }
  if (error === undefined) return RELEASED;
  log.warn(`cannot record the start of ${job.toString()} yet: ${error}`);
  return LATER;
}
