// A schedule, and the recurring timer that stands for it in the broker.
import type { Duration } from '../base/durations.js';
import type { Checked, Table } from '../base/options.js';

export const KEY_PREFIX = 'schedule:';
const TIME_ZONE = /^((CRON_)?TZ=|[A-Za-z]+\/[A-Za-z]|UTC|GMT)/;

/** The options of `Task.schedule`. Give either `cron`, optionally with a `timezone`, or `everyMs`. */
export type ScheduleOptions = {
  /** Distinguishes the schedules of one task. The default is the task's name. */
  name?: string;
  priority?: number;
  headers?: Record<string, unknown>;
  /** The default is the task's key. */
  partition?: string | number;
  /** One of the task's `otherQueues`. */
  queue?: string;
  /**
   * An occurrence is tracked under this id, and is skipped while the previous one is unfinished.
   * Without it, each occurrence of a tracked task has its own id.
   */
  jobId?: string;
  /** An occurrence that has not started this long after its time becomes a dead letter. */
  expiresInMs?: Duration;
} & ({ cron: string; timezone?: string; everyMs?: never } | { everyMs: Duration; cron?: never; timezone?: never });

export type Schedule = Checked<ScheduleOptions> & {
  queue: string;
  name: string;
  payload: { task: string };
  checked?: Promise<unknown>;
  track?: boolean;
};

export interface Ownership {
  /** The application's name. Without one, its timers have no owner, and none is removed. */
  readonly owner?: string;
  /** How long a declaration counts after the last worker that repeated it. */
  readonly retentionMs: number;
}

export interface Declarer extends Ownership {
  /** A random id, because containers may share a host name and a process id. */
  readonly worker: string;
}

export interface Timer {
  queue: string;
  timerKey: string;
}

/** Some libraries begin with a field for the seconds, or add a time zone. */
export function toCron(schedule: string, cron: string): string {
  const fields = cron.trim().split(/\s+/);
  const subject = `schedule ${schedule}: the cron expression '${cron}'`;
  const zone = fields.find((field) => TIME_ZONE.test(field));
  if (zone) throw new RangeError(`${subject} has the time zone ${zone}; pass that as timezone`);
  if (fields.length !== 6) return cron;
  if (fields[0] === '0') return fields.slice(1).join(' ');
  throw new RangeError(
    `${subject} has six fields, so the first is the seconds, which can only be 0; use everyMs for a shorter interval`,
  );
}

export type Operation = ReturnType<typeof toOperation>;

export function toOperation(schedule: Schedule) {
  const { queue, name, payload, cron, timezone, everyMs, priority, jobId, partition, headers, track } = schedule;
  return {
    op: 'schedule',
    queue,
    timerKey: KEY_PREFIX + name,
    txn: name,
    partition: partition?.toString(),
    headers: headers && { ...headers },
    payload: Buffer.from(JSON.stringify(payload)).toString('base64'),
    cron,
    timezone,
    everyMs,
    priority: priority || undefined,
    jobId,
    track: (track && jobId === undefined) || undefined,
    taskName: payload.task,
  };
}

export const SCHEDULE: Table<ScheduleOptions> = {
  name: 'string',
  priority: 'number',
  headers: 'object',
  partition: 'other',
  queue: 'string',
  jobId: 'string',
  cron: 'string',
  timezone: 'string',
  everyMs: 'ms',
  expiresInMs: 'ms',
};
