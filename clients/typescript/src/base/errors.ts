import { isNumericText, parseRetryAfter, type Duration } from './durations.js';
import { fixNames, nameOf } from './error-names.js';
import { toMs } from './options.js';

/** The base class of the errors that the library throws. */
export class QueenError extends Error {
  override name = 'QueenError';
}

/** The broker rejected a request. */
export class BrokerError extends QueenError {
  override name = 'BrokerError';

  constructor(
    message: string,
    /** The HTTP status. */
    readonly status: number,
    /** The broker's error code, such as `forbidden`. */
    readonly code?: string,
    readonly retryAfterMs = 0,
  ) {
    super(message);
  }

  /** Whether the same request may succeed later. */
  get temporary(): boolean {
    return [408, 429, 502, 503, 504].includes(this.status);
  }
}

/** No broker confirmed a request in time. It may have taken effect. `cause` is the last failure. */
export class UnavailableError extends QueenError {
  override name = 'UnavailableError';
}

/** The broker is older than this library. Programs see a plain `QueenError`. */
export class BrokerVersionError extends QueenError {}

/** A queue would store readable payloads that should be encrypted. Programs see a plain `QueenError`. */
export class EncryptionError extends QueenError {}

/** The message has waited for room behind others that no broker has confirmed in time. It was not sent. */
export class BufferFullError extends QueenError {
  override name = 'BufferFullError';
}

/** The job was not stored, because a job of another task has its `id` or `jobId`. */
export class IdConflictError extends QueenError {
  override name = 'IdConflictError';
}

/** The job was never tracked, its retention has passed, or another task has reused its id. */
export class JobNotFoundError extends QueenError {
  override name = 'JobNotFoundError';
}

/** A job has finished without completing. */
export class JobFailedError extends QueenError {
  override name = 'JobFailedError';

  constructor(
    message: string,
    readonly state: 'dead' | 'cancelled' | 'removed',
  ) {
    super(message);
  }
}

/** The caller has stopped waiting for a job. The job itself continues. */
export class WaitTimeoutError extends QueenError {
  override name = 'WaitTimeoutError';
}

// A program can load both the ES and the CommonJS form of this library, so `instanceof` would miss these errors.
const PERMANENT = Symbol.for('queen-broker.permanent');
const POSTPONE = Symbol.for('queen-broker.postpone');
const RETRY = Symbol.for('queen-broker.retry');
const SUSPENDED = Symbol.for('queen-broker.suspended');

/** Throw this in a handler to make the job a dead letter without further retries. */
export class PermanentError extends Error {
  override name = 'PermanentError';

  static {
    Object.assign(this.prototype, { [PERMANENT]: true });
  }
}

/** A job has completed, but the value that it returned could not be stored. */
export class LostResultError extends QueenError {
  override name = 'LostResultError';

  static {
    Object.assign(this.prototype, { [PERMANENT]: true });
  }
}

/**
 * A task's arguments do not match its schema. The message names the fields, and never their values. The job is retried,
 * because a worker with other code may accept them.
 */
export class ArgumentError extends TypeError {
  override name = 'ArgumentError';

  static {
    Object.assign(this.prototype, { [RETRY]: true });
  }
}

/** A job has misused its steps, or has exceeded a limit. */
export class StepError extends PermanentError {
  override name = 'StepError';
}

/** A signal has not arrived in time, or children have not finished. */
export class StepTimeoutError extends StepError {
  override name = 'StepTimeoutError';
}

/** A step has stopped at its timeout. Unlike other `StepError`s, this one is retried. */
export class StepOverrunError extends StepTimeoutError {
  override name = 'StepOverrunError';

  static {
    Object.assign(this.prototype, { [PERMANENT]: false });
  }
}

/** A job is postponed until its code is corrected. Only the test mode throws this error. */
export class CodeError extends QueenError {
  override name = 'CodeError';
}

/** A child of `job.children` has not completed, or that of `job.invoke` has ended without a result or an error. */
export class ChildFailedError extends JobFailedError {
  override name = 'ChildFailedError';

  static {
    Object.assign(this.prototype, { [PERMANENT]: true });
  }
}

/** The broker's limit for the delay of an ack. */
export const MAX_DELAY_MS = 90 * 24 * 3600 * 1000;
const MAX_HOLD_MS = 7 * 24 * 3600 * 1000;
/** A guess. The Python library has the same value. */
const DEFAULT_DELAY_MS = 10_000;

/** A missing header must not become a delay of 0. */
function toDelay(delay: Duration | '' | null): number {
  if (delay === null || delay === '') return DEFAULT_DELAY_MS;
  if (isNumericText(delay)) {
    throw new TypeError('the delay is text without a unit; for a header, use Throttled.fromRetryAfter');
  }
  const ms = toMs('the delay', delay);
  checkRange('delayMs', ms, 0, Number.MAX_SAFE_INTEGER);
  return Math.min(ms, MAX_DELAY_MS);
}

/**
 * Throw this in a handler to run the job again later. It counts as neither a failure nor a delivery. A delay ends after
 * 90 days at the latest.
 */
export class Postpone extends Error {
  override name = 'Postpone';
  readonly delayMs: number;

  constructor(delayMs: Duration) {
    super(`postponed by ${toDelay(delayMs)} ms`);
    this.delayMs = toDelay(delayMs);
  }

  static {
    Object.assign(this.prototype, { [POSTPONE]: true });
  }
}

/** A `Postpone` that also holds the other jobs of this job's key for `delayMs`, or with `queue` those of its queue. */
export class Throttled extends Postpone {
  override name = 'Throttled';
  readonly hold: Hold;

  /** The default delay is 10 s, and the longest a week. */
  constructor(delayMs?: Duration | null, { queue = false }: { queue?: boolean } = {}) {
    super(Math.min(toDelay(delayMs ?? null), MAX_HOLD_MS));
    this.hold = queue ? 'queue' : 'partition';
  }

  /**
   * Takes the seconds or the date of an HTTP Retry-After header, and waits from a second to a week.
   * A header that is missing or invalid gives the default delay.
   */
  static fromRetryAfter(header?: string | number | Date | null, options?: { queue?: boolean }): Throttled {
    return new Throttled(Math.min(Math.max(parseRetryAfter(header) ?? DEFAULT_DELAY_MS, 1000), MAX_DELAY_MS), options);
  }
}

export type Hold = 'partition' | 'queue';

/** Throw this in a handler to fail with a delay of its choice. It counts as an attempt. */
export class Retry extends Error {
  override name = 'Retry';
  readonly delayMs: number;

  constructor(delayMs: Duration, options?: ErrorOptions) {
    super(`the handler asked for a retry in ${toDelay(delayMs)} ms`, options);
    this.delayMs = toDelay(delayMs);
  }

  static {
    Object.assign(this.prototype, { [RETRY]: true });
  }
}

/** Ends the handler of a task whose job has begun to wait. A workflow never sees it. */
export class Suspended extends Error {
  override name = 'Suspended';

  static {
    Object.assign(this.prototype, { [SUSPENDED]: true });
  }
}

/** Ends a handler or a hook whose job needs a value that the broker cannot decrypt. */
export class WaitsForKey extends Suspended {
  constructor() {
    super('the job waits for a decryption key');
  }
}

fixNames({
  ArgumentError,
  BrokerError,
  BrokerVersionError,
  BufferFullError,
  ChildFailedError,
  CodeError,
  EncryptionError,
  IdConflictError,
  JobFailedError,
  JobNotFoundError,
  LostResultError,
  PermanentError,
  Postpone,
  QueenError,
  Retry,
  StepError,
  StepOverrunError,
  StepTimeoutError,
  Suspended,
  Throttled,
  UnavailableError,
  WaitTimeoutError,
  WaitsForKey,
});

/** Whether a caller that needs neither a broker nor a token, such as a transaction, may go on after a request's error. */
export function isUnreachable(error: unknown): boolean {
  return error instanceof QueenError && !(error instanceof BrokerVersionError || error instanceof EncryptionError);
}

/** Whether an error or a response says that the broker lacks a key, which only an operator can change. */
export function lacksKey(result: unknown): boolean {
  return (Object(result) as { code?: unknown }).code === 'undecryptable';
}

/** Whether `error` only means that a task's job suspends. A `catch` block should then rethrow it and do nothing else. */
export function isSuspension(error: unknown): boolean {
  const errors: unknown[] = error instanceof AggregateError ? error.errors : [error];
  return errors.some((each) => SUSPENDED in Object(each));
}

export function isPermanent(error: unknown): boolean {
  return Reflect.get(Object(error) as object, PERMANENT) === true;
}

/** Whether an error is retried whatever its task's `retryOn` says. */
export function isRetry(error: unknown): error is Partial<Retry> {
  return RETRY in Object(error);
}

export function isPostpone(error: unknown): error is Postpone & { hold?: Hold } {
  return POSTPONE in Object(error);
}

export function hasStatus(error: unknown, ...statuses: number[]): error is BrokerError {
  return error instanceof BrokerError && statuses.includes(error.status);
}

export function checkRange(name: string, value: number, min: number, max: number): void {
  if (!(value >= min && value <= max)) throw new RangeError(`${name} must be from ${min} to ${max}, not ${value}`);
}

export function checkInteger(name: string, value: number, min: number, max = Infinity): void {
  if (Number.isInteger(value) && value >= min && value <= max) return;
  const range = max === Infinity ? `of at least ${min}` : `from ${min} to ${max}`;
  throw new RangeError(`${name} must be an integer ${range}, not ${value}`);
}

/**
 * JSON may escape the slashes. This skips the `file:` URLs of a stack, whose line numbers follow the query. The text of
 * a Python command may have only `url: /path?token=1`.
 */
const URL_START = /((?<!file):\\*\/\\*\/|url: (?=\/))/;
/** A password may have a slash, unless it looks like a port. The bound keeps the time linear. */
const URL_USER = /(?:[^\s/?]*@|[^\s/?:['"]*:(?!\d+[\\/?#'",])[^\s@]{0,512}@)?/;
/** It ends at white space, unless the next word has a parameter. The group has the quotes and brackets at its end. */
const URL_QUERY = /(?:[?#]\S*(?: +(?=\S*&[\w.%[\]-]+=)\S+)*(?<=(['")\]}>]['")\]}>,.:;]*|)))?/;
const URLS = new RegExp(`${URL_START.source}${URL_USER.source}((?:[^\\s?#'"]|'\\w)*)${URL_QUERY.source}`, 'g');

/** Removes the user, password, query and fragment from each URL in the text of an error. */
export function withoutCredentials(text: string): string {
  return text.replace(URLS, '$1$2$3');
}

/** A one-line description. A failed connection to a host with several addresses has a code but no message. */
export function describe(error: unknown): string {
  if (typeof error !== 'object' || error === null) return withoutCredentials(String(error));
  const { message, code, name } = error as Partial<NodeJS.ErrnoException>;
  const text = [message, code, name].find((each) => typeof each === 'string' && each);
  return withoutCredentials(text ?? 'an object that is not an Error');
}

/** The kind of an error, for metrics. A subclass often leaves its `name` alone, and a bundler may rename a class. */
export function typeOf(error: unknown): string {
  const { name, constructor } = Object(error) as Error;
  const isChosen = typeof name === 'string' && name !== 'Error' && name !== constructor?.name;
  const type = isChosen ? name : constructor && nameOf(constructor);
  return Buffer.from(type || 'Error').toString();
}

const MAX_CAUSES = 5;
const MAX_REPORT_LENGTH = 4000; // the broker keeps 4,096 characters

/** Adds a line to the result of `report`. */
export function withAdvice(text: string, advice: string): string {
  return Buffer.from(`${shorten(text, MAX_REPORT_LENGTH - advice.length)}\n${advice}`).toString();
}

/** An error and its causes, nearest first. */
export function chainOf(error: unknown, maxCauses = 1000): Set<unknown> {
  const chain = new Set([error]);
  for (const each of chain) {
    const { cause, errors } = Object(each) as { cause?: unknown; errors?: unknown };
    const causes = [cause, ...(Array.isArray(errors) ? (errors as unknown[]).filter(hasStack) : [])];
    for (const next of causes) if (next !== undefined && chain.size <= maxCauses) chain.add(next);
  }
  return chain;
}

/** Like `chainOf`, with the errors in any of its properties, also within collections and plain objects. */
export function wrappedBy(error: unknown): Set<unknown> {
  const found = chainOf(error);
  for (const each of found) {
    for (const value of contentsOf(each)) if (typeof value === 'object') found.add(value);
  }
  return found;
}

/** It calls no getter of a property, and does not enter other objects, such as the socket of a failed request. */
function contentsOf(value: unknown): Iterable<unknown> {
  if (Array.isArray(value) || value instanceof Map || value instanceof Set) return value.values();
  if (!hasStack(value) && value?.constructor !== Object) return [];
  return Object.values(Object.getOwnPropertyDescriptors(value)).map((property): unknown => property.value);
}

/** The message and stack of an error and its causes. Other properties can hold secrets, such as a request's headers. */
export function report(error: unknown): string {
  const chain = chainOf(error, MAX_CAUSES);
  const texts = [...chain].map((each) => {
    const message = describe(each);
    if (!hasStack(each)) return message;
    const stack = withoutCredentials(each.stack);
    return stack.includes(message) ? stack : `${message}\n${stack}`;
  });
  const text = texts.map((each) => shortenStack(each, MAX_REPORT_LENGTH / chain.size)).join('\nCaused by: ');
  return text.toWellFormed(); // the broker would reject a request with a lone surrogate
}

function hasStack(error: unknown): error is { stack: string } {
  return typeof (Object(error) as Error).stack === 'string';
}

/** A long message leaves room for the first frames, by which the broker groups failures. */
function shortenStack(text: string, length: number): string {
  const start = text.indexOf('\n    at ');
  if (start < 0) return shorten(text, length);
  const frames = text.slice(start);
  return shorten(shorten(text.slice(0, start), Math.max(length - frames.length, length / 2)) + frames, length);
}

/** Cuts at the end of a line, unless that would lose most of the text. */
function shorten(text: string, length: number): string {
  if (text.length <= length) return text;
  const lineEnd = text.lastIndexOf('\n', length);
  return `${text.slice(0, lineEnd > length / 2 ? lineEnd + 1 : length)}…`;
}
