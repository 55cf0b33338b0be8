import {
  describe,
  isPermanent,
  isPostpone,
  isRetry,
  lacksKey,
  MAX_DELAY_MS,
  mistakeOf,
  report,
  typeOf,
  WaitsForKey,
  type Hold,
} from '../base/errors.js';
import { toStored } from '../protocol/message.js';
import { retryDelayOf, type QueueSettings } from '../protocol/queues.js';
import { CONTINUE, type StepResponse, type Suspension } from '../protocol/steps.js';
import type { Handler, Policy } from './job.js';
import { toSaved } from './steps/saved-error.js';

/** The fields of an ack that say what happened to the job. */
export interface Outcome {
  readonly status: 'completed' | 'failed' | 'dlq' | 'postponed';
  /** The job that is postponed had started. */
  readonly interrupted?: true;
  readonly error?: string;
  readonly errorType?: string;
  readonly delayMs?: number;
  /** Only the pool knows the delay that a queue would choose, so it turns this into `delayMs`. */
  readonly leastDelayMs?: number;
  readonly retryLimit?: number;
  /** What else a postponed job holds for its delay. */
  readonly hold?: Hold;
  /** JSON. An invoked child that fails has its error here. */
  readonly result?: string;
  /** The write that takes the place of a postponed job's ack. */
  readonly wait?: Suspension;
  /** A completed job may have left messages unread. */
  readonly hasMail?: true;
  /** The items of a push, which commits with this ack. */
  readonly emits?: string;
  /** Of a batch whose handler has returned: the outcomes of its jobs. */
  readonly each?: readonly Outcome[];
}

/** A failure whose retry has the usual delay, unless that is shorter than `leastDelayMs`. */
export class DelayingError extends Error {
  constructor(
    message: string,
    readonly leastDelayMs?: number,
  ) {
    super(message);
  }
}

export function isFailure({ status }: Outcome): boolean {
  return status === 'failed' || status === 'dlq';
}

export const COMPLETED: Outcome = { status: 'completed' };
/** The worker gives the job up, and another can take it at once. */
export const RELEASED: Outcome = { status: 'postponed' };
/** The job waits until the broker has its key. The delay is a guess. */
export const UNDECRYPTABLE: Outcome = { status: 'postponed', delayMs: 30_000, errorType: 'Undecryptable' };

export function completedWith(value: unknown): Outcome {
  if (value == null) return COMPLETED;
  try {
    return { status: 'completed', result: toStored(value) };
  } catch (error) {
    return withoutResult(COMPLETED, error);
  }
}

/** Adds the error of an invoked child, for its parent. */
export function withSavedError(outcome: Outcome, error: unknown): Outcome {
  if (outcome.status === 'postponed') return outcome;
  try {
    return { ...outcome, result: toStored(toSaved(isRetry(error) ? (error.cause ?? error) : error)) };
  } catch {
    return outcome; // it is too large, so the parent gets only its text
  }
}

/** For a result that cannot be stored. A completed job must not run again by itself. */
export function withoutResult(outcome: Outcome, error: unknown): Outcome {
  if (outcome.status !== 'completed') return { ...outcome, result: undefined };
  return { status: 'dlq', error: `the result cannot be stored: ${describe(error)}`, errorType: 'InvalidResult' };
}

/** Returns the ack that a job needs if its suspension has not taken effect. */
export function afterSuspension({ wait, delayMs }: Outcome, response: StepResponse): Outcome | undefined {
  if (lacksKey(response)) return UNDECRYPTABLE;
  const { status, name, error } = response;
  // A wait has finished meanwhile, or has become an error. The next attempt finds that.
  const mustRunAgain = status === 'saved' || status === 'cancelled' || (status === 'rejected' && name);
  if (mustRunAgain) return RELEASED;
  if (status !== 'rejected' && status !== 'failed') return undefined;
  const [first] = wait!.op === 'await' ? wait!.waits : [{ name: CONTINUE, ...wait }];
  if (!first) return { status: 'postponed', delayMs }; // a step's back-off in a queue that cannot suspend jobs
  const failure = { error: `the job cannot wait for ${first.name}: ${error}`, errorType: 'StepError' };
  return { status: status === 'rejected' ? 'dlq' : 'failed', ...failure };
}

/** As the broker does, this shortens a delay by up to a fifth, so that jobs that failed together do not return together. */
export function backoff([first, longest]: readonly [number, number], failures: number): number {
  return Math.ceil(Math.min(first * 2 ** Math.min(failures, 64), longest) * (1 - Math.random() / 5));
}

/** A failure under the handler's retry policy. `failures` counts the earlier ones. */
export function failure(error: string, errorType: string, { retries, backoffMs }: Policy, failures: number): Outcome {
  return {
    status: 'failed',
    error,
    errorType,
    retryLimit: retries,
    delayMs: backoffMs && backoff(backoffMs, failures),
  };
}

export function withLeastDelay(outcome: Outcome, failures: number, settings: QueueSettings): Outcome {
  if (outcome.leastDelayMs === undefined) return outcome;
  const { leastDelayMs, delayMs = retryDelayOf(settings, failures), ...rest } = outcome;
  return { ...rest, delayMs: Math.ceil(Math.min(Math.max(delayMs, leastDelayMs), MAX_DELAY_MS)) };
}

/** `overrun` is the error of a step that has not stopped after its own timeout. */
export function timedOut(policy: Policy, failures: number, overrun?: string): Outcome {
  return failure(overrun ?? `the job timed out after ${policy.timeoutMs / 1000} s`, 'Timeout', policy, failures);
}

/** Like `timedOut`, for a handler that has also outlasted the grace period. */
export function stillRunning(policy: Policy, failures: number, overrun?: string): Outcome {
  if (overrun === undefined) return timedOut(policy, failures);
  const error = `${overrun}; a retry would run beside it, and only --processes can end it`;
  return { status: 'dlq', error, errorType: 'Timeout' };
}

/** In strict mode, a mistake in an error's delay takes the place of that error. */
function checkDelay(error: unknown, warn: Handler['warn']): unknown {
  const mistake = mistakeOf(error);
  try {
    if (mistake) warn(mistake);
    return error;
  } catch (rejection) {
    return rejection;
  }
}

export function outcomeOf(thrown: unknown, { policy, retries, warn }: Handler, failures: number): Outcome {
  try {
    const error = checkDelay(thrown, warn);
    if (error instanceof WaitsForKey) return UNDECRYPTABLE;
    // Promise.any wraps the errors of its branches.
    const errors: unknown[] = error instanceof AggregateError && error.errors.length > 0 ? error.errors : [error];
    if (errors.every(isPostpone)) {
      const { delayMs, hold } = errors.reduce((a, b) => (b.delayMs > a.delayMs ? b : a));
      return { status: 'postponed', delayMs: Math.ceil(delayMs), hold };
    }
    const isFinal = errors.some(isPermanent) || !(isRetry(error) || (retries?.(error) ?? true));
    if (isFinal) return { status: 'dlq', error: report(error), errorType: typeOf(error) };
    const { delayMs, cause } = isRetry(error) ? error : {};
    const outcome = failure(report(error), typeOf(cause ?? error), policy, failures);
    if (error instanceof DelayingError) return { ...outcome, leastDelayMs: error.leastDelayMs };
    return delayMs === undefined ? outcome : { ...outcome, delayMs: Math.ceil(delayMs) };
  } catch {
    // A getter of the error has thrown, which must not end the worker.
    return failure('the handler threw an error that cannot be read', 'Error', policy, failures);
  }
}
