// Keeps the broker's recurring timers in step with the schedules of the code.
import { featuresOf, lacksRoute } from './compat.js';
import type { Duration } from './durations.js';
import { describe } from './errors.js';
import { objectWith } from './http/response.js';
import type { RequestOptions } from './http/transport.js';
import type { Logger } from './logger.js';
import type { Checked } from './options.js';
import type { Producer } from './producer.js';
import { now, pause } from './time.js';

const KEY_PREFIX = 'schedule:';
const DECLARATIONS_PER_RETENTION = 5;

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
  /** How long a timer stays after the last worker that declared it. */
  readonly retentionMs: number;
}

interface Timer {
  queue: string;
  timerKey: string;
}

/** Some libraries begin with a field for the seconds, which the broker lacks. */
export function toCron(cron: string): string {
  const [seconds, ...rest] = cron.trim().split(/\s+/);
  if (rest.length !== 5) return cron;
  if (seconds === '0') return rest.join(' ');
  throw new RangeError(`the seconds of the cron expression ${cron} can only be 0; use everyMs for a shorter interval`);
}

export class Scheduler {
  readonly #producer: Producer;
  readonly #schedules: readonly Schedule[];
  readonly #ownership: Ownership;
  readonly #log: Logger;

  constructor(producer: Producer, schedules: readonly Schedule[], ownership: Ownership, log: Logger) {
    this.#producer = producer;
    this.#schedules = schedules;
    this.#ownership = ownership;
    this.#log = log;
  }

  /** Sets the timers, and logs the other schedules of `queues`. Returns whether `maintain` should follow. */
  async start(queues: readonly string[], signal: AbortSignal): Promise<boolean> {
    const { owner } = this.#ownership;
    for (const schedule of this.#schedules) await this.#set(schedule, signal);
    try {
      const { unowned = [] } = await this.#declare({ queues }, { signal });
      for (const timer of unowned) {
        if (!timer.timerKey.startsWith(KEY_PREFIX) || this.#find(timer)) continue;
        this.#log.warn(`${describeTimer(timer)} has no owner and is not declared here; cancel it if it is obsolete`);
      }
      return owner !== undefined;
    } catch (error) {
      if (!lacksRoute(error)) throw error;
      if (owner !== undefined) this.#log.warn(`schedules that leave the code will not be removed: ${describe(error)}`);
      return false;
    }
  }

  /** Declares the timers again and again, and has those removed that no worker declares any more. */
  async maintain(signal: AbortSignal): Promise<void> {
    const { retentionMs } = this.#ownership;
    const intervalMs = retentionMs / DECLARATIONS_PER_RETENTION;
    let unbrokenSince = now();
    let declaredAt = now();
    for (;;) {
      await pause(intervalMs, signal);
      signal.throwIfAborted();
      // After a gap, the other workers may not have had their turn either.
      if (now() - declaredAt > 2 * intervalMs) unbrokenSince = now();
      const removeAfterMs = now() - unbrokenSince >= retentionMs ? retentionMs : undefined;
      try {
        // One attempt, because a removal must not be the first request after an outage.
        const { missing, removed = [] } = await this.#declare({ removeAfterMs }, { deadline: now(), signal });
        declaredAt = now();
        for (const timer of removed) this.#log.warn(`removed ${describeTimer(timer)}, which no worker declares`);
        for (const timer of missing) await this.#set(this.#find(timer)!, signal);
      } catch (error) {
        signal.throwIfAborted();
        declaredAt = -Infinity;
        this.#log.warn(`cannot declare the schedules: ${describe(error)}`);
      }
    }
  }

  #find({ queue, timerKey }: Timer): Schedule | undefined {
    return this.#schedules.find((each) => each.queue === queue && KEY_PREFIX + each.name === timerKey);
  }

  #declare(fields: object, request: RequestOptions) {
    const { owner } = this.#ownership;
    const owned = owner === undefined ? [] : this.#schedules;
    const timers = owned.map(({ queue, name }) => ({ queue, timerKey: KEY_PREFIX + name }));
    return this.#producer.transport.request<{ missing: Timer[]; removed?: Timer[]; unowned?: Timer[] }>(
      'timers/declare',
      { ...request, body: JSON.stringify({ owner, timers, ...fields }), expect: objectWith('missing') },
    );
  }

  /** The broker keeps the next occurrence of an unchanged timer, so every worker can do this. */
  async #set(schedule: Schedule, signal: AbortSignal): Promise<void> {
    const { queue, name, payload, cron, timezone, everyMs, priority, jobId, partition, headers } = schedule;
    await schedule.checked;
    await this.#producer.createQueue(queue, { signal });
    const track =
      schedule.track &&
      jobId === undefined &&
      (await featuresOf(this.#producer.transport, { signal })).includes('workflows');
    const timer = {
      op: 'schedule',
      queue,
      timerKey: KEY_PREFIX + name,
      txn: name,
      partition: partition?.toString(),
      headers,
      payload: Buffer.from(JSON.stringify(payload)).toString('base64'),
      cron,
      timezone,
      everyMs,
      priority: priority || undefined,
      jobId,
      track: track || undefined,
      taskName: payload.task,
    };
    const body = JSON.stringify([timer]);
    await this.#producer.transport.request('timers', { body, signal, expect: objectWith('results') });
  }
}

function describeTimer({ queue, timerKey }: Timer): string {
  return `timer ${timerKey} of queue ${queue}`;
}
