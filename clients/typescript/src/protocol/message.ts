import { toTime, type Duration, type Time } from '../base/durations.js';
import { BrokerError, checkInteger, checkRange, IdConflictError } from '../base/errors.js';
import { parseVerbatim, RawJson } from '../base/exact-json.js';
import type { Checked, Table } from '../base/options.js';
import { requireUnchanged } from '../base/round-trip.js';
import type { SqlConnection } from './sql.js';

// These are the broker's limits.
const MAX_STORED_BYTES = 64 * 1024;
const MAX_HEADER_BYTES = 64 * 1024;
const MAX_QUEUE_AND_PARTITION_BYTES = 411;
/** The start of the id of a message whose job does not take the id of a finished job. */
export const ONCE = '$once:';

/** Merges the calls that have the same key. The newest arguments win. */
export interface Debounce {
  key: string | number;
  /** The job runs this long after the last call. */
  delayMs: Duration;
  /** The job runs at most this long after the first call. */
  maxWaitMs?: Duration;
}

/** The options of `App.push`. */
export interface PushOptions {
  /** The broker stores an id once per partition within its dedup window. The default is a random UUID. */
  id?: string | number;
  /**
   * The broker tracks the job under this id, and drops it while an unfinished job has the same.
   * For a tracked task, the default is `id`. Either id throws an `IdConflictError` if the first job has another task,
   * and that default also if it has another key.
   */
  jobId?: string;
  /** From 0, the default, to 5. On an unordered queue, higher priorities run first. */
  priority?: number;
  /** On an ordered queue, the messages of one partition run in sequence. */
  partition?: string | number;
  /** How long the job waits before it can start. */
  delayMs?: Duration;
  /** When the job is due, instead of `delayMs`. A past time means now. */
  at?: Time;
  /** It excludes `id`, `delayMs` and `at`. */
  debounce?: Debounce;
  headers?: Record<string, unknown>;
  /** Enqueues in this open transaction of the broker's database instead of over HTTP. */
  connection?: SqlConnection;
}

/** The result of a push, and of enqueueing an untracked job. */
export interface Receipt {
  readonly id: string;
  /** Whether the broker had this message or job, possibly from a resend. Always false when staged. */
  readonly duplicate: boolean;
  readonly jobId?: string;
  /** When a transaction or the broker's spool took the message, if one did, in milliseconds since the epoch. */
  readonly stagedAt?: number;
}

/** A job that is about to be enqueued. Middleware may change its `options`. */
export interface OutgoingJob {
  readonly queue: string;
  /** The task's name, unless the message is a plain push. */
  readonly task?: string;
  readonly payload: unknown;
  readonly options: Omit<Checked<PushOptions>, 'at'> & {
    id: string;
    partition?: string;
    at?: Date;
    headers: Record<string, unknown>;
  };
}

/** A message that is ready to be sent. */
export interface Message {
  readonly queue: string;
  readonly id: string;
  readonly jobId?: string;
  /** An item of a push. */
  readonly json: string;
  /** For a job with a connection, its item of `queen.enqueue_batch`. */
  readonly stagedJson?: string;
  readonly debounceKey?: string;
  /** Whether the caller has given `jobId`, and so may rely on it to drop a repetition. */
  readonly hasChosenJobId?: boolean;
  /** The name of its task, followed by the aliases. */
  readonly names?: readonly string[];
  /** For a child: the queue that its task has left, if a job has its id there. */
  readonly formerQueue?: string;
}

/** Whether a job's task is not the one with these names. It is false if either is unknown. */
export function isOtherTask(task: string | null | undefined, names?: readonly string[]): boolean {
  return task != null && names !== undefined && !names.includes(task);
}

/**
 * Returns the error for a duplicate of a job of `firstTask`, unless it is a repetition. `otherKey` is the partition of
 * that job, if it is not the message's.
 */
export function conflictOf(message: Message, firstTask?: string, otherKey?: string): Error | undefined {
  const { queue, id, jobId, names } = message;
  const conflict = (owner: string, remedy: string) =>
    new IdConflictError(
      `task ${names![0]} cannot use the id ${jobId ?? id} in queue ${queue}, because a job of ${owner} has it; ` +
        `put ${remedy} in the id`,
    );
  if (isOtherTask(firstTask, names)) return conflict(`task ${firstTask}`, "the task's name");
  return names && jobId === id && otherKey !== undefined ? conflict(`the key ${otherKey}`, 'the key') : undefined;
}

export function checkPriority(priority = 0): void {
  checkInteger('priority', priority, 0, 5);
}

function isName(name: unknown, maxBytes = 255): boolean {
  return typeof name === 'string' && /^(?!\.\.?$)[^\p{Cc}\p{Cs}]+$/u.test(name) && Buffer.byteLength(name) <= maxBytes;
}

/** An invalid name would fail a whole request, and a name must be usable in a path. */
export function checkName(subject: string, name: string, maxBytes = 255): void {
  if (!isName(name, maxBytes)) {
    throw new RangeError(
      `${subject} must have 1 to ${maxBytes} bytes and no control characters, and cannot be . or ..: ${name}`,
    );
  }
}

/** Converts an id or a partition. */
export function toName(subject: string, value: string | number): string {
  if (typeof value === 'string' || Number.isSafeInteger(value)) return `${value}`;
  throw new TypeError(`${subject} must be a string or an integer`);
}

export function checkJobId(jobId: string): void {
  checkName('a job id', jobId);
}

export function jobPath(queue: string, jobId: string): string {
  return `jobs/${encodeURIComponent(queue)}/${encodeURIComponent(jobId)}`;
}

/** Serializes a result, or the value of a step or a signal. */
export function toStored(
  value: unknown,
  maxBytes = MAX_STORED_BYTES,
  replacer?: (this: unknown, key: string, value: unknown) => unknown,
): string {
  const json = value instanceof RawJson ? value.text : (JSON.stringify(value ?? null, replacer) as string | undefined);
  if (json === undefined) throw new TypeError(`a ${typeof value} is not a JSON value`);
  const size = Buffer.byteLength(json);
  if (size > maxBytes) throw new RangeError(`it has ${size} bytes, and the limit is ${maxBytes}`);
  return json;
}

/** The broker's keys are per queue, so those of a task include its name and the job's partition. */
function debounceFields({ key, delayMs, maxWaitMs }: Checked<Debounce>, task?: string, partition?: string) {
  if (typeof key !== 'string' && typeof key !== 'number')
    throw new TypeError('a debounce key must be a string or a number');
  const owner = partition ? `@${partition.replace(/[%@]/g, encodeURIComponent)}` : '';
  const debounceKey = task === undefined ? `${key}` : `${task}:${key}${owner}`;
  checkName("a debounce key, with its task's name and key,", debounceKey, 200);
  checkRange('debounce.delayMs', delayMs, 0, Number.MAX_SAFE_INTEGER);
  if (maxWaitMs !== undefined) checkRange('debounce.maxWaitMs', maxWaitMs, 0, Number.MAX_SAFE_INTEGER);
  return { debounceKey, delayMs: Math.ceil(delayMs), maxWaitMs: maxWaitMs && Math.ceil(maxWaitMs) };
}

/** Serializes a message at once, so that a bad payload fails its own call and later changes to it have no effect. */
export function encode(
  { queue, task, payload, options }: OutgoingJob,
  track: boolean,
  names?: readonly string[],
): Message {
  const debounce = options.debounce && debounceFields(options.debounce, task, options.partition);
  // The calls that replace each other share a job id, so each handle follows the job that runs.
  const {
    id,
    jobId = track ? (debounce?.debounceKey ?? id) : undefined,
    partition,
    priority,
    at,
    delayMs = at === undefined ? 0 : Math.max(toTime('at', at) - Date.now(), 0),
    headers,
  } = options;
  checkRange('delayMs', delayMs, 0, Number.MAX_SAFE_INTEGER);
  checkPriority(priority);
  requireUnchanged('the headers', headers);
  if (jobId !== undefined) checkJobId(jobId);
  // A delay would grow by the time that the message takes to reach the broker.
  const deliverAt =
    delayMs > 0 && options.delayMs === undefined && !debounce ? new Date(toTime('at', at!)).toISOString() : undefined;
  const item = {
    queue,
    partition,
    transactionId: id,
    jobId,
    priority: priority || undefined,
    payload: payload ?? null,
    headers: Object.keys(headers).length > 0 ? headers : undefined,
    deliverAt,
    delayMs: deliverAt ? undefined : Math.ceil(delayMs) || undefined,
    deduplicate: delayMs > 0 || undefined,
    taskName: isName(task) ? task : undefined, // an invalid one would abort the caller's transaction
    // The broker checks a job in a transaction for a conflict, because it cannot report one.
    taskAliases: options.connection && names?.[1] ? names.slice(1).filter((each) => isName(each)) : undefined,
    ...debounce,
  };
  // As jsonb, the payload's keys would be sorted and its numbers rewritten.
  const stagedJson =
    options.connection && JSON.stringify({ ...item, payload: undefined, payloadText: JSON.stringify(item.payload) });
  const [json, hasChosenJobId] = [JSON.stringify(item), options.jobId !== undefined];
  return { queue, id, jobId, json, stagedJson, debounceKey: debounce?.debounceKey, hasChosenJobId, names };
}

/** Rejects an enqueue as a broker would, so that the test mode does that too. */
export function checkLimits(queue: string, { partition, headers }: Checked<PushOptions>): void {
  if (headers && Buffer.byteLength(JSON.stringify(headers)) > MAX_HEADER_BYTES) {
    throw rejection('headers must have at most 64 KiB');
  }
  if (!partition || isName(partition, Math.min(255, MAX_QUEUE_AND_PARTITION_BYTES - Buffer.byteLength(queue)))) return;
  throw rejection(
    'a key or partition must have at most 255 bytes, or 411 with its queue, and no control characters, and cannot be . or ..',
  );
}

/** The error with which a broker would reject the message. */
function rejection(problem: string): BrokerError {
  return new BrokerError(`${problem} (status 400)`, 400, 'bad_request');
}

const DEBOUNCE: Table<Debounce> = { key: 'other', delayMs: 'ms', maxWaitMs: 'ms' };

export const PUSH: Table<PushOptions> = {
  id: 'other',
  jobId: 'string',
  priority: 'number',
  partition: 'other',
  delayMs: 'ms',
  at: 'other',
  debounce: DEBOUNCE,
  headers: 'object',
  connection: 'other',
};

/** Returns the member `start` of a message to that job. The broker gives each start its ids. */
export function toStart(message: Message, queue: string, jobId: string): string {
  if (message.id.startsWith(ONCE)) throw new TypeError('a start call cannot have reuse: false');
  if (message.queue !== queue || (message.hasChosenJobId && message.jobId !== jobId)) {
    throw new TypeError(`a start call must have its handle's queue ${queue} and job id ${jobId}`);
  }
  const item = parseVerbatim(message.json) as object;
  return JSON.stringify({ ...item, queue: undefined, jobId: undefined, transactionId: undefined });
}
