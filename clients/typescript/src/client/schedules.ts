// The schedules that a program sets while it runs. No deploy removes them.
import { checkInteger } from '../base/errors.js';
import { limitArguments } from '../base/options.js';
import { checkName } from '../protocol/message.js';
import { toOperation, type Schedule, type ScheduleOptions } from '../protocol/schedules.js';
import type { Producer } from './producer.js';

const MAX_PAGE = 1000; // the broker's limit

/** A schedule as the broker has it. */
export interface StoredSchedule {
  readonly name: string;
  /** As JSON. Missing in a list, or if the broker cannot decrypt them. */
  readonly args?: Record<string, unknown>;
  readonly cron?: string;
  readonly timezone?: string;
  readonly everyMs?: number;
  /** Missing in the test mode. */
  readonly nextAt?: Date;
}

interface StoredTimer extends Pick<StoredSchedule, 'cron' | 'timezone' | 'everyMs'> {
  timerKey: string;
  deliverAt?: string;
}

type Payload = Pick<StoredSchedule, 'args'>;

/** The value of `Task.schedules`. A name belongs to its task. */
export class Schedules<Args> {
  static {
    limitArguments(this.prototype, { set: 3, remove: 1, run: 1 });
  }

  readonly #producer: Producer;
  readonly #queue: string;
  readonly #prefix: string;
  readonly #describe: (args: never, options: ScheduleOptions) => Schedule;

  /** @internal */
  constructor(
    producer: Producer,
    queue: string,
    task: string,
    describe: (args: Args, options: ScheduleOptions) => Schedule,
  ) {
    this.#producer = producer;
    this.#queue = queue;
    this.#prefix = `task:${task.replace(/[%:]/g, encodeURIComponent)}:`;
    this.#describe = describe;
  }

  /** Creates or replaces a schedule. With the same times, its next occurrence stays. */
  async set(name: string, args: Args, options: ScheduleOptions & { name?: never; queue?: never }): Promise<void> {
    const timerKey = this.#key(name);
    const schedule = this.#describe(args as never, { ...options, name });
    if (schedule.queue !== this.#queue) throw new TypeError(`schedule ${name} must be in its task's own queue`);
    if ((schedule.cron == null) === (schedule.everyMs == null))
      throw new TypeError(`schedule ${name} needs either cron or everyMs`);
    // The ids of occurrences begin with `txn`, and must differ from those of other tasks.
    const timer = { ...toOperation(schedule), timerKey, txn: timerKey };
    await schedule.checked;
    await this.#producer.prepareQueue(this.#queue);
    if (schedule.jobId !== undefined) await this.#producer.checkJobId(this.#queue);
    await this.#apply(timer);
  }

  /** Returns a schedule with its arguments. */
  async get(name: string): Promise<StoredSchedule | undefined> {
    type Found = StoredTimer & { found: boolean; payload: string; data?: Payload };
    const timer = await this.#producer.timers<Found>(toPath('timers', this.#queue, this.#key(name)), 'found');
    if (!timer.found) return undefined;
    const { args } = timer.data ?? (JSON.parse(Buffer.from(timer.payload, 'base64').toString()) as Payload);
    return { ...this.#toStored(timer), args };
  }

  /** Returns the schedules whose names follow `after` in byte order, without their arguments. */
  async list({ after = '', limit = 100 }: { after?: string; limit?: number } = {}): Promise<StoredSchedule[]> {
    checkInteger('limit', limit, 1);
    const found: StoredSchedule[] = [];
    for (;;) {
      const size = Math.min(limit - found.length, MAX_PAGE);
      const start = encodeURIComponent(this.#prefix + (found.at(-1)?.name ?? after));
      const path = `${toPath('timers', this.#queue)}?after=${start}&limit=${size}`;
      const { rows } = await this.#producer.timers<{ rows: StoredTimer[] }>(path, 'rows');
      const own = rows.filter(({ timerKey }) => timerKey.startsWith(this.#prefix));
      if (found.push(...own.map((timer) => this.#toStored(timer))) >= limit || own.length < size) return found;
    }
  }

  /** Returns whether the schedule existed. The jobs that it has enqueued stay. */
  async remove(name: string): Promise<boolean> {
    return this.#apply({ op: 'cancel', queue: this.#queue, timerKey: this.#key(name) });
  }

  /** Enqueues an occurrence now. It rejects with a `BrokerError` (404) if there is no such schedule. */
  async run(name: string): Promise<void> {
    await this.#producer.timers(toPath('schedules', this.#queue, 'run', this.#key(name)), 'timerKey', {});
  }

  async #apply(operation: object): Promise<boolean> {
    return (await this.#producer.timers<{ results: [{ ok: boolean }] }>('timers', 'results', [operation])).results[0]
      .ok;
  }

  #key(name: string): string {
    checkName('the name of a schedule', name, 200 - Buffer.byteLength(this.#prefix));
    return this.#prefix + name;
  }

  #toStored({ timerKey, cron, timezone, everyMs, deliverAt }: StoredTimer): StoredSchedule {
    const times = cron ? { cron, timezone: timezone ?? 'UTC' } : { everyMs };
    return { name: timerKey.slice(this.#prefix.length), ...times, nextAt: deliverAt ? new Date(deliverAt) : undefined };
  }
}

function toPath(...segments: string[]): string {
  return segments.map(encodeURIComponent).join('/');
}
