// The record that a completed job stores in place of a result that it has lost.
import { describe, LostResultError } from '../base/errors.js';

const LOST = '$lostResult';
const MAX_REASON_LENGTH = 500;

export function lostResult(error: unknown): string {
  return JSON.stringify({ [LOST]: describe(error).slice(0, MAX_REASON_LENGTH).toWellFormed() });
}

export function isLost(stored: unknown): stored is { [LOST]: string } {
  return LOST in Object(stored) && Object.keys(stored as object).length === 1;
}

/** Returns a stored result, or throws a `LostResultError`. */
export function readResult(jobId: string, stored: unknown): unknown {
  if (!isLost(stored)) return stored;
  throw new LostResultError(`job ${jobId} has completed, but its result could not be stored: ${stored[LOST]}`);
}
