// The errors of a handler that uses its steps wrongly.
import { describe, StepError } from '../../base/errors.js';
import type { Failure } from './states.js';

export function leftBranch({ operation, value }: Failure): StepError {
  return new StepError(
    `an earlier attempt went on to ${value.next} after ${operation.name} failed, and this one does not`,
  );
}

/** Another attempt would not correct a misuse. */
export function checked<Result>(check: () => Result, prefix = ''): Result {
  try {
    return check();
  } catch (error) {
    throw new StepError(prefix + describe(error));
  }
}
