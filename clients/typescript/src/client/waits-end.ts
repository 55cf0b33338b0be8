// Lets a child process end its cancelled job's waits for results, before the worker would kill that process.
import { AsyncLocalStorage } from 'node:async_hooks';

/**
 * The signal that ends the calls of `handle.result` in the current context. Only a child process sets it, and removes
 * it when the job ends, because a timer that the job has started may call the functions of later jobs.
 */
export const waitsEnd = new AsyncLocalStorage<{ signal?: AbortSignal }>();
