// Finds the job whose handler has led to the current call, for code that does not receive that job.
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Attempt } from './attempt.js';

/** The job may have ended, because a timer or a connection that it has created keeps its context. */
export const currentJob = new AsyncLocalStorage<Attempt>();

/**
 * Keeps a workflow from enqueueing in the code that it replays. If the caller is such code, this postpones its job, and
 * returns a promise that never settles. `action` is a verb.
 */
export function requireStep(action: string): Promise<never> | undefined {
  const job = currentJob.getStore();
  return job?.isWorkflow ? job.steps?.misuses.requireStep(action) : undefined;
}
