// Logs the jobs that fail, and those that cannot run.
import type { Logger } from '../../base/logger.js';
import { now } from '../../base/time.js';
import type { Attempt } from '../../jobs/attempt.js';
import { failedTaskOf } from '../../jobs/notices.js';
import { COMPLETED, type Outcome } from '../../jobs/outcome.js';
import { UNKNOWN_TASK } from '../common/delivery.js';

const UNKNOWN_TASK_WARNING_MS = 60_000;

export class FailureLog {
  readonly #log: Logger;
  readonly #unknownTasks = new Set<string | undefined>();
  #unknownTasksSince = 0;

  constructor(log: Logger) {
    this.#log = log;
  }

  failed(job: Attempt, { status, error }: Outcome): void {
    const failed = `${job.toString()} failed in attempt ${job.attempt}${job.traceId ? ` (trace ${job.traceId})` : ''}`;
    if (job.batch && job.batch.length > 1) this.#log.warn(`${failed} and is split: ${error}`);
    else if (status === 'dlq' || job.lastAttempt) this.#log.error(`${failed} and becomes a dead letter: ${error}`);
    else this.#log.warn(`${failed}: ${error}`);
  }

  /** For a job that has an outcome without running. */
  refused(job: Attempt, outcome: Outcome): void {
    if (outcome.errorType === UNKNOWN_TASK) this.#unknownTask(job);
    else if (outcome === COMPLETED) this.#log.warn(`dropped ${job.toString()}: no worker has known its task for a day`);
    else if (outcome.error !== undefined) this.failed(job, outcome);
  }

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
