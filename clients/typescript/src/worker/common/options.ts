// The options of a worker, with their defaults and their checks. The App validates their types with `WORK`, and
// `Worker` their values with `checkOptions`.
import type { Duration } from '../../base/durations.js';
import { checkInteger, checkRange } from '../../base/errors.js';
import type { Checked, Table } from '../../base/options.js';
import { MAX_TIMER_MS } from '../../base/time.js';

export const GRACE_MS = 20_000;
export const MAX_GATHER_MS = 1000; // the broker's limit
/** A label's name or value. `=` and `,` are the separators in the list of labels. */
const LABEL_PART = /^[^=,\p{Cc}]+$/u;

export interface HealthOptions {
  /** A file that is touched every second while the worker is healthy. */
  healthFile?: string;
  /** A port that responds to HTTP with 200 while the worker is healthy, and otherwise with 503. */
  healthPort?: number;
  /** The address of that port. The default is all addresses. */
  healthHost?: string;
  /** This path of that port responds with 200 only while the worker takes jobs. */
  readyPath?: string;
}

/** The options of a worker. */
export interface WorkOptions extends HealthOptions {
  /** How many jobs of each queue run at a time. The default is `slots` or `processes`, or else 10. */
  concurrency?: number;
  /** How many jobs of all queues together run at a time. The queues take turns. */
  slots?: number;
  /** A free slot or process goes to the first of these queues that has jobs. */
  queueOrder?: readonly string[];
  /** Restricts the worker to these queues. */
  queues?: readonly string[];
  /** How long running jobs may continue after the worker is stopped. The default is 20 s. */
  graceMs?: Duration;
  /** How long the jobs of a busy queue wait to share a pop or an ack, up to 1 s. The default is 25 ms, and 0 is off. */
  gatherMs?: Duration;
  /** Stops the worker when all its queues have been empty for a second. */
  drain?: boolean;
  /** Stops the worker. Without it, SIGTERM and SIGINT do. */
  signal?: AbortSignal;
  /** Runs the handlers in this many child processes. Each runs this program again, up to its call of `work`. */
  processes?: number;
  /** Ends the job of a child process whose resident memory exceeds this. */
  maxMemoryMb?: number;
  /** Logs the start and end of each job. The default is to do so on a terminal. */
  logJobs?: boolean;
  /** Such as `{ region: 'eu' }`. The broker's source may choose workers by them. */
  labels?: Readonly<Record<string, string>>;
}

/** The type of each option. */
export const WORK: Table<WorkOptions> = {
  concurrency: 'number',
  slots: 'number',
  queueOrder: 'list',
  queues: 'list',
  graceMs: 'ms',
  gatherMs: 'ms',
  drain: 'boolean',
  signal: 'object',
  processes: 'number',
  maxMemoryMb: 'number',
  healthFile: 'string',
  healthPort: 'number',
  healthHost: 'string',
  readyPath: 'string',
  logJobs: 'boolean',
  labels: 'object',
};

/** Throws for an invalid option. Returns the values of those that have a default. */
export function checkOptions(options: Checked<WorkOptions>): Record<'concurrency' | 'graceMs' | 'gatherMs', number> {
  const { processes, maxMemoryMb, concurrency = options.slots ?? processes ?? 10, graceMs = GRACE_MS } = options;
  const { healthPort, readyPath, gatherMs = 25 } = options;
  if (processes !== undefined) checkInteger('processes', processes, 1);
  if (options.slots !== undefined) checkInteger('slots', options.slots, 1);
  checkInteger('concurrency', concurrency, 1);
  checkRange('graceMs', graceMs, 0, MAX_TIMER_MS);
  checkRange('gatherMs', gatherMs, 0, MAX_GATHER_MS);
  if (healthPort !== undefined) checkInteger('healthPort', healthPort, 1, 65_535);
  const isBadPath = readyPath !== undefined && !(readyPath.startsWith('/') && healthPort);
  if (isBadPath) throw new TypeError('readyPath must begin with a slash, and needs healthPort');
  if (maxMemoryMb !== undefined) checkInteger('maxMemoryMb', maxMemoryMb, 1);
  if (maxMemoryMb !== undefined && !processes) throw new TypeError('maxMemoryMb needs processes');
  return { concurrency, graceMs, gatherMs };
}

/** Returns the labels as the parameter `consumerLabels` of a pop, by which a candidate source may choose a worker. */
export function formatLabels(labels: Readonly<Record<string, string>> = {}): string | undefined {
  const entries = Object.entries(labels);
  const invalid = entries.find((label) => !label.every((part) => typeof part === 'string' && LABEL_PART.test(part)));
  if (invalid) throw new TypeError(`a label needs a name and a value without = or , not ${JSON.stringify(invalid)}`);
  const text = entries.map((label) => label.join('=')).join(',');
  if (entries.length > 8 || Buffer.byteLength(text) > 255) {
    throw new RangeError('a worker may have 8 labels, of 255 bytes together');
  }
  return text || undefined;
}
