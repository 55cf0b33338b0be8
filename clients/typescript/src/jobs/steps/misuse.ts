// Creates the errors for a handler that uses its steps wrongly, for `Steps` and `Lifecycle`. They are `StepError`s,
// which make the job a dead letter unless the handler catches them, because a retry would not correct a misuse.
import { describe, StepError } from '../../base/errors.js';
import type { Failure } from './states.js';

/**
 * Returns the error for a handler that gets a saved failure, and does not go on as the earlier attempt did. For
 * example, that attempt caught the failure of `sms` and ran `mail`, which is saved as `next`, but this one never
 * reaches `mail`.
 */
export function leftBranch({ operation, value }: Failure): StepError {
  return new StepError(
    `an earlier attempt went on to ${value.next} after ${operation.name} failed, and this one does not`,
  );
}

/** Calls a validation and returns its result. Any error of it is thrown as a `StepError`. */
export function checked<Result>(check: () => Result, prefix = ''): Result {
  try {
    return check();
  } catch (error) {
    throw new StepError(prefix + describe(error));
  }
}
