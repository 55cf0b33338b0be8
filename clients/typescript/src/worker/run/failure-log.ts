// Writes the worker's log entries for the jobs that fail, and for those that cannot run. `Endings` calls this in the
// application's thread.
import type { Logger } from '../../base/logger.js';
import { now } from '../../base/time.js';
import type { Attempt } from '../../jobs/attempt.js';
import { failedTaskOf } from '../../jobs/notices.js';
import { COMPLETED, type Outcome } from '../../jobs/outcome.js';
import { UNKNOWN_TASK } from '../common/delivery.js';

/** How long the warning about an unknown task is not repeated. */
const UNKNOWN_TASK_WARNING_MS = 60_000;

/** Logs the failures of one queue and consumer group. */
export class FailureLog {
  readonly #log: Logger;
  /** The unknown tasks that have had their warning since `#unknownTasksSince`. */
  readonly #unknownTasks = new Set<string | undefined>();
  #unknownTasksSince = 0;

  constructor(log: Logger) {
    this.#log = log;
  }

  /** Logs a failed call, and says if its batch is split or its job becomes a dead letter. */
  failed(job: Attempt, { status, error }: Outcome): void {
    const failed = `${job.toString()} failed in attempt ${job.attempt}${job.traceId ? ` (trace ${job.traceId})` : ''}`;
    const dies = status === 'dlq' || (job.lastAttempt && status !== 'postponed');
    if (job.batch && job.batch.length > 1) this.#log.warn(`${failed} and is split: ${error}`);
    else if (dies) this.#log.error(`${failed} and becomes a dead letter: ${error}`);
    else this.#log.warn(`${failed}: ${error}`);
  }

  /**
   * Logs why a job has ended without running. The only such job that completes is a failure notice of an unknown task,
   * which is dropped after a day.
   */
  refused(job: Attempt, outcome: Outcome): void {
    if (outcome.errorType === UNKNOWN_TASK) this.#unknownTask(job);
    else if (outcome === COMPLETED) this.#log.warn(`dropped ${job.toString()}: no worker has known its task for a day`);
    else if (outcome.error !== undefined) this.failed(job, outcome);
  }

  /** Warns of an unknown task. A failure notice has no task of its own, so the warning names that of the failed job. */
  #unknownTask({ payload, task = failedTaskOf(payload), queue }: Attempt): void {
    if (now() - this.#unknownTasksSince > UNKNOWN_TASK_WARNING_MS) {
      this.#unknownTasks.clear();
      this.#unknownTasksSince = now();
    }
    if (this.#unknownTasks.has(task)) return;
    this.#unknownTasks.add(task);
    this.#log.warn(`unknown task ${task} in queue ${queue}; its jobs wait for a worker that has it`);
  }
}
