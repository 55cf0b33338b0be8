import { inspect } from 'node:util';
import { PermanentError, Postpone } from '../errors.js';

/** The fields of an ack that say what happened to the job. */
export interface Outcome {
  readonly status: 'completed' | 'failed' | 'dlq' | 'postponed';
  readonly error?: string;
  readonly delayMs?: number;
}

export const COMPLETED: Outcome = { status: 'completed' };
/** The worker gives the job up, and another can take it at once. */
export const RELEASED: Outcome = { status: 'postponed' };

/** Keeps a request of 1,000 failures below the broker's 16 MiB, even if every character is escaped. */
const MAX_ERROR_LENGTH = 2000;

export function outcomeOf(error: unknown): Outcome {
  if (error instanceof Postpone) return { status: 'postponed', delayMs: Math.ceil(error.delayMs) };
  // The conversion to UTF-8 replaces lone surrogates, for which the broker would reject the request.
  const text = Buffer.from(inspect(error).slice(0, MAX_ERROR_LENGTH)).toString();
  return { status: error instanceof PermanentError ? 'dlq' : 'failed', error: text };
}
