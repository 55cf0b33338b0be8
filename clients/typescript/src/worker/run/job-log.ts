// Logs the start and end of each job, for the option `logJobs`. The pools call this in the application's thread.
// Arguments and results stay out, because they may be secret.
import { defaultLogger, type Logger } from '../../base/logger.js';
import type { Attempt } from '../../jobs/attempt.js';
import type { Outcome } from '../../jobs/outcome.js';

export class JobLog {
  readonly #write: (line: string) => void;

  constructor(log: Logger) {
    // The default logger drops `info`, so it gets these lines as warnings. Its output does not show the level.
    this.#write = (line) => (log === defaultLogger ? log.warn(line) : log.info(line));
  }

  started(job: Attempt): void {
    this.#write(`${job.toString()} started attempt ${job.attempt}`);
  }

  ended(job: Attempt, outcome: Outcome, durationMs: number): void {
    this.#write(`${job.toString()} ${endingOf(outcome)} after ${(durationMs / 1000).toFixed(3)} s`);
  }
}

/** Returns the words for an outcome in a log line, such as "was postponed". A job's stored log uses them too. */
export function endingOf({ status, wait, delayMs }: Outcome): string {
  if (status !== 'postponed') return status === 'completed' ? status : 'failed';
  // A postponed job with `wait` is suspended. The operation `continue` is that of `continueWith`, which starts its next
  // run.
  if (wait) return wait.op === 'continue' ? 'continued' : 'began to wait';
  return delayMs === undefined ? 'was released' : 'was postponed';
}
