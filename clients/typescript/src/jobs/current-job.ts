// Finds the job whose handler has led to the current call, for code that does not receive that job.
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Attempt } from './attempt.js';

/** The job may have ended, because a timer or a connection that it has created keeps its context. */
export const currentJob = new AsyncLocalStorage<Attempt>();
