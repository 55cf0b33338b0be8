// Reports a handler that ends the worker's process, as a former script may with `process.exit(0)`. A process manager
// would take that status for a requested stop, although it cuts off all running jobs.
import { currentJob } from '../../jobs/current-job.js';

// Node calls this listener in the context of the code that exits.
function listener(status: number): void {
  const job = currentJob.getStore();
  job?.log.error(
    `${job.toString()} has ended the worker with status ${status}; a handler must return or throw instead`,
  );
  if (job && status === 0) process.exitCode = 1;
}

export function reportExits(): void {
  if (!process.listeners('exit').includes(listener)) process.on('exit', listener);
}
