// The position and the state of a consumer group.
import { toTime, type Time } from '../base/durations.js';
import { checkInteger } from '../base/errors.js';
import { checkOptions, limitArguments } from '../base/options.js';
import { toName } from '../protocol/message.js';

/** `'all'` is the oldest stored message, `'new'` the next one to arrive, and a time the first at or after it. */
export type Position = Time;

/** The messages of one consumer group in each state. */
export interface GroupCounts {
  readonly waiting: number;
  readonly running: number;
  /** The waiting messages that can start now. */
  readonly ready: number;
  readonly dead: number;
  /** The unfinished messages: `waiting` and `running`. */
  readonly lag: number;
  /** The age of the oldest of them. */
  readonly lagSeconds: number;
}

/** A message that a consumer group has given up. */
export interface DeadLetter {
  /** The id of the dead letter, which `queenctl dlq replay` takes. */
  readonly id: string;
  readonly partition: string;
  readonly payload: unknown;
  readonly headers: Readonly<Record<string, unknown>>;
  readonly error?: string;
  readonly errorType?: string;
  readonly failedAt: Date;
}

export type Eventually<Value> = Value | Promise<Value>;

/** What a broker or the test mode does for a `Group`. */
export interface GroupBackend {
  counts(): Eventually<GroupCounts>;
  deadLetters(limit: number): Eventually<DeadLetter[]>;
  retryFailed(to?: string): Eventually<number>;
  clearFailed(): Eventually<number>;
  seek(time?: Date): Eventually<void>;
  seekPartition(partition: string, offset: number): Eventually<number>;
}

/** Returns `undefined` for `new`. */
export function timeOf(name: string, position: Position): Date | undefined {
  if (position === 'new') return undefined;
  return new Date(position === 'all' ? 0 : toTime(`${name}, unless it is "all" or "new",`, position));
}

/** Controls one consumer group of a queue. `app.queues(name).group(name)` returns it. */
export class Group {
  static {
    limitArguments(this.prototype, { retryFailed: 1, clearFailed: 0, seek: 1, seekPartition: 1 });
  }

  readonly #backend: () => GroupBackend;

  /** @internal */
  constructor(
    readonly name: string,
    backend: () => GroupBackend,
  ) {
    this.#backend = backend;
  }

  /** Returns the number of messages in each state, and the group's lag. */
  async counts(): Promise<GroupCounts> {
    return this.#backend().counts();
  }

  /** Lists up to `limit` (100) of the group's dead letters, newest first. */
  async deadLetters(options: { limit?: number } = {}): Promise<DeadLetter[]> {
    const { limit = 100 } = checkOptions('deadLetters', options, { limit: 'number' });
    checkInteger('limit', limit, 1);
    return this.#backend().deadLetters(limit);
  }

  /**
   * Appends the dead letters to their partitions for this group, and returns their number. They stay, with a warning,
   * if the group no longer exists. With `to`, another group of the queue receives them instead, as after a rename.
   */
  async retryFailed(options: { to?: string } = {}): Promise<number> {
    const { to } = checkOptions('retryFailed', options, { to: 'string' });
    return this.#backend().retryFailed(to);
  }

  /** Deletes the group's dead letters, and returns their number. */
  async clearFailed(): Promise<number> {
    return this.#backend().clearFailed();
  }

  /** Moves the group to `all`, `new` or a time. Its running jobs lose their leases. */
  async seek(to: Position): Promise<void> {
    await this.#backend().seek(timeOf('the position of seek', to));
  }

  /**
   * Makes the message at `offset` the next one that the group receives from a partition, whose running jobs lose their
   * leases. Returns the offset that it has reached, which is the oldest stored one if retention has removed that
   * message. It rejects with a `BrokerError` for an offset beyond the next one to be written.
   */
  async seekPartition(to: { partition: string | number; offset: number }): Promise<number> {
    if (typeof to !== 'object') throw new TypeError('seekPartition takes an object with partition and offset');
    checkOptions('seekPartition', to, { partition: 'other', offset: 'other' });
    const partition = toName('partition', to.partition);
    if (partition === '') throw new RangeError('partition must not be empty');
    checkInteger('offset', to.offset, 0, Number.MAX_SAFE_INTEGER);
    return this.#backend().seekPartition(partition, to.offset);
  }
}
