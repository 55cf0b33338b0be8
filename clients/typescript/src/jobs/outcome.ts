// Turns the end of a handler into an `Outcome`, which says how its job is acknowledged. The worker and the test mode
// use these functions for results, errors and timeouts. An outcome is plain data, so it can pass between threads and
// processes.
import {
  type CodeError,
  describe,
  isPermanent,
  isPostpone,
  isRetry,
  lacksKey,
  MAX_DELAY_MS,
  report,
  typeOf,
  WaitsForKey,
  type Hold,
} from '../base/errors.js';
import { RawJson } from '../base/exact-json.js';
import { requireUnchanged } from '../base/round-trip.js';
import { toStored } from '../protocol/message.js';
import { retryDelayOf, type QueueSettings } from '../protocol/queues.js';
import { lostResult } from '../protocol/results.js';
import { CONTINUE, type StepResponse, type Suspension } from '../protocol/steps.js';
import type { Handler, Policy } from './job.js';
import { toSaved } from './steps/saved-error.js';

/** The fields of an ack that say what happened to the job. */
export interface Outcome {
  /** `failed` retries the job if it has retries left, `dlq` makes it a dead letter, and `postponed` uses no retry. */
  readonly status: 'completed' | 'failed' | 'dlq' | 'postponed';
  /** Set on a postponed job whose handler had started. */
  readonly interrupted?: true;
  readonly error?: string;
  readonly errorType?: string;
  /** How long a failed or postponed job waits for its next delivery. */
  readonly delayMs?: number;
  /**
   * A lower bound for the delay of a retry. The worker's pool turns it into `delayMs` with `withLeastDelay`, because
   * only the pool knows the queue's own delay.
   */
  readonly leastDelayMs?: number;
  /** The handler's option `retries`, which takes the place of the queue's limit. */
  readonly retryLimit?: number;
  /** For a throttled job: whether its partition or its whole queue also pauses during the delay. */
  readonly hold?: Hold;
  /** The handler's result as JSON. For a failed child of `job.invoke`, it is the saved error that the parent gets. */
  readonly result?: string;
  /** Whether the job completes even if its result cannot be stored. */
  readonly mayLoseResult?: boolean;
  /** The request that suspends a postponed job or starts its next run. The worker sends it instead of an ack. */
  readonly wait?: Suspension;
  /** Set if a completed job may have unread messages of `handle.send`. The worker then checks, and warns of them. */
  readonly hasMail?: true;
  /** The messages of `job.emit`, as JSON objects joined by commas. They are pushed in one transaction with the ack. */
  readonly emits?: string;
  /** For a batch whose handler has returned: the outcome of each of its jobs. */
  readonly each?: readonly Outcome[];
}

/** An error that fails a job, and sets a lower bound for the delay of its retry. A longer back-off still applies. */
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
/** The outcome that returns a job to its queue without a failure, so that any worker can take it at once. */
export const RELEASED: Outcome = { status: 'postponed' };
/**
 * The outcome that postpones a job whose data the broker cannot decrypt, until it has the key. The delay is a guess.
 */
export const UNDECRYPTABLE: Outcome = { status: 'postponed', delayMs: 30_000, errorType: 'Undecryptable' };

/**
 * Returns the delay of a job that needs other code. It is the job's age, so it doubles each time without a counter: a
 * job that is 10 s old returns at 20 s, and then at 40 s. The bounds are guesses.
 */
export function delayForOtherCode(ageMs: number): number {
  return Math.min(Math.max(ageMs, 5000), 300_000);
}

/** Returns the outcome that postpones a job until its code is corrected. */
export function miscoded(error: CodeError, enqueuedAt: Date): Outcome {
  const delayMs = delayForOtherCode(Date.now() - enqueuedAt.getTime());
  return { status: 'postponed', interrupted: true, delayMs, error: report(error), errorType: error.name };
}

/** Returns the outcome of a job that has completed with a result to store. */
export function completedWith(value: unknown, mayLoseResult: boolean): Outcome {
  if (value == null) return COMPLETED;
  let result: string;
  try {
    result = toStored(value);
  } catch (error) {
    return withoutResult({ status: 'completed', mayLoseResult }, error);
  }
  try {
    if (!(value instanceof RawJson)) requireUnchanged('the result', value, 'content');
  } catch (error) {
    // Only a `TypeError` reports a change. Any other error means that the broker would reject the value.
    return withoutResult({ status: 'completed', mayLoseResult: mayLoseResult || error instanceof TypeError }, error);
  }
  return { status: 'completed', result, mayLoseResult };
}

/**
 * Adds the error of a failed child of `job.invoke` to its outcome, so that the parent can throw a copy of it. For a
 * `Retry` with a cause, the parent gets that cause.
 */
export function withSavedError(outcome: Outcome, error: unknown): Outcome {
  if (outcome.status === 'postponed') return outcome;
  try {
    return { ...outcome, result: toStored(toSaved(isRetry(error) ? (error.cause ?? error) : error)) };
  } catch {
    // The saved error is too large, so the parent gets only the error's text.
    return outcome;
  }
}

/**
 * Returns the outcome of a job whose result cannot be stored. Unless it may lose that, a completed job becomes a dead
 * letter instead of failing, because it has done its work and a retry would repeat that.
 */
export function withoutResult(outcome: Outcome, error: unknown): Outcome {
  if (outcome.mayLoseResult) return { ...outcome, result: lostResult(error), mayLoseResult: false };
  if (outcome.status !== 'completed') return { ...outcome, result: undefined };
  return { status: 'dlq', error: `the result cannot be stored: ${describe(error)}`, errorType: 'InvalidResult' };
}

/**
 * Returns the ack that a job still needs after the broker has responded to the request in the outcome's `wait`. Returns
 * `undefined` if it needs none, as when the job is suspended or its lease is lost.
 */
export function afterSuspension({ wait, delayMs }: Outcome, response: StepResponse): Outcome | undefined {
  if (lacksKey(response)) return UNDECRYPTABLE;
  const { status, name, error } = response;
  // `saved` means that a wait has finished meanwhile. `rejected` with a `name` means that only this one wait is
  // invalid. In these cases, and if the job is cancelled, the job is released, and its next attempt finds that result.
  const mustRunAgain = status === 'saved' || status === 'cancelled' || (status === 'rejected' && name);
  if (mustRunAgain) return RELEASED;
  if (status !== 'rejected' && status !== 'failed') return undefined;
  // Find a wait to name in the error. `await` has a list of them, and a request to continue has none.
  const [first] = wait!.op === 'await' ? wait!.waits : [{ name: CONTINUE }];
  // Without a wait, the job only had a step's back-off to pass. A queue that cannot suspend it can still postpone it.
  if (!first) return { status: 'postponed', delayMs };
  const failure = { error: `the job cannot wait for ${first.name}: ${error}`, errorType: 'StepError' };
  // A rejected request would be rejected again, whereas a failed one may succeed in a retry.
  return { status: status === 'rejected' ? 'dlq' : 'failed', ...failure };
}

/**
 * Returns the delay before a retry, which doubles with each earlier failure. Like the broker, it takes off a random
 * part of up to a fifth, so that jobs that failed together do not return together.
 */
export function backoff([first, longest]: readonly [number, number], failures: number): number {
  // The limit of 64 keeps the power finite. Otherwise, a first delay of 0 would become `0 * Infinity`, which is NaN.
  return Math.ceil(Math.min(first * 2 ** Math.min(failures, 64), longest) * (1 - Math.random() / 5));
}

/** Returns the outcome of a failure under the handler's retry policy. `failures` is the number of earlier failures. */
export function failure(error: string, errorType: string, { retries, backoffMs }: Policy, failures: number): Outcome {
  return {
    status: 'failed',
    error,
    errorType,
    retryLimit: retries,
    delayMs: backoffMs && backoff(backoffMs, failures),
  };
}

/**
 * Replaces an outcome's `leastDelayMs` with a `delayMs`: the usual delay of the retry, or that bound if it is longer.
 */
export function withLeastDelay(outcome: Outcome, failures: number, settings: QueueSettings): Outcome {
  if (outcome.leastDelayMs === undefined) return outcome;
  const { leastDelayMs, delayMs = retryDelayOf(settings, failures), ...rest } = outcome;
  return { ...rest, delayMs: Math.ceil(Math.min(Math.max(delayMs, leastDelayMs), MAX_DELAY_MS)) };
}

/**
 * Returns the outcome of an attempt that has timed out. `overrun` is set if the cause is a step that has not stopped
 * after its own timeout, and is the error text for that step.
 */
export function timedOut(policy: Policy, failures: number, overrun?: string): Outcome {
  return failure(overrun ?? `the job timed out after ${policy.timeoutMs / 1000} s`, 'Timeout', policy, failures);
}

/**
 * Like `timedOut`, for a handler that has ignored its timeout, and is still running after the grace period. With an
 * `overrun`, the job becomes a dead letter, because a retry would run the step beside its first call.
 */
export function stillRunning(policy: Policy, failures: number, overrun?: string): Outcome {
  if (overrun === undefined) return timedOut(policy, failures);
  const error = `${overrun}; a retry would run beside it, and only --processes can end it`;
  return { status: 'dlq', error, errorType: 'Timeout' };
}

/** Returns the outcome of a handler that has thrown. `failures` is the number of the job's earlier failures. */
export function outcomeOf(error: unknown, { policy, retries }: Handler, failures: number): Outcome {
  try {
    if (error instanceof WaitsForKey) return UNDECRYPTABLE;
    // `Promise.any` wraps the errors of its branches. If each is a `Postpone`, the longest delay applies.
    const errors: unknown[] = error instanceof AggregateError && error.errors.length > 0 ? error.errors : [error];
    if (errors.every(isPostpone)) {
      const { delayMs, hold } = errors.reduce((a, b) => (b.delayMs > a.delayMs ? b : a));
      return { status: 'postponed', delayMs: Math.ceil(delayMs), hold };
    }
    // `retries` applies the task's `retryOn` and `noRetryOn`. An error such as `Retry` is retried whatever they say.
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
