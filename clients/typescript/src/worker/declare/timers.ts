// Keeps the broker's recurring timers in step with the App's schedules. `Declarations` calls this in the application's
// thread.
//
// Each schedule is one timer. To *declare* the timers is to send their names and a hash of each, which is its
// *version*. The broker's response says which of them the worker must *set*, by sending their whole content.
import { createHash } from 'node:crypto';
import { BrokerError, describe, hasStatus } from '../../base/errors.js';
import { now } from '../../base/time.js';
import type { Internals } from '../../client/internals.js';
import { objectWith } from '../../protocol/http/shapes.js';
import type { RequestOptions } from '../../protocol/http/transport.js';
import { KEY_PREFIX, toOperation, type Declarer, type Operation, type Timer } from '../../protocol/schedules.js';

/** The broker's response to a declaration of timers. */
interface Declared {
  /** The declared timers that the worker must set. */
  missing: Timer[];
  /** The App's timers that the broker has just removed, because no worker declares them. */
  removed?: Timer[];
  /** The timers in the worker's queues that belong to no App. */
  unowned?: Timer[];
  /** The declared timers of which another worker has a newer version. */
  waiting?: Timer[];
  /** The queues that have options of the App which no worker declares. */
  staleQueues?: string[];
}

/** Declares and sets the timers of one worker. */
export class Timers {
  readonly #app: Internals;
  readonly #declarer: Declarer;
  readonly #signal: AbortSignal;
  /**
   * The App's schedules, each as the request that sets its timer. They are encoded once, because the application may
   * change an object that it has passed.
   */
  readonly #timers: Operation[];
  /** The timers that this worker must not set, because a newer version of them applies. */
  #waiting: Operation[] = [];
  /** False if the token may not declare timers. They are then only set. */
  #canDeclare = true;

  constructor(app: Internals, declarer: Declarer, signal: AbortSignal) {
    this.#app = app;
    this.#declarer = declarer;
    this.#signal = signal;
    this.#timers = app.registry.schedules.map(toOperation);
  }

  /**
   * Declares and sets the timers, and warns of the schedules in `queues` that have no owner and are not in the code. It
   * also sets the unchanged timers, so that they take their queue's current encryption.
   */
  async start(queues: readonly string[]): Promise<void> {
    const { registry, ownership, log } = this.#app;
    // If a task has an asynchronous schema, `checked` rejects when the schedule's arguments do not match it.
    for (const { checked } of registry.schedules) await checked;
    try {
      const { unowned = [] } = await this.#declare({ queues });
      for (const timer of unowned) {
        // Only a timer with this prefix comes from a schedule in some version of the code.
        if (!timer.timerKey.startsWith(KEY_PREFIX) || this.#find(timer)) continue;
        log.warn(`${describeTimer(timer)} has no owner and is not declared here; cancel it if it is obsolete`);
      }
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      this.#canDeclare = !hasStatus(error, 403); // after any other rejection, a later declaration may succeed
      if (ownership.owner) log.warn(`schedules that leave the code will not be removed: ${describe(error)}`);
    }
    await this.#setAll(this.#timers.filter((timer) => !this.#waiting.includes(timer)));
  }

  /**
   * Declares the timers again, and sets the missing ones. With `removes`, the broker also removes those that no worker
   * of the App declares, and the result names the queues whose options none declares.
   */
  async repeat(removes: boolean): Promise<string[]> {
    const { retentionMs } = this.#app.ownership;
    if (!this.#repeats()) return [];
    const removeAfterMs = removes ? retentionMs : undefined;
    // With this deadline, the request is not resent. A resent one could be the first after an outage, and remove the
    // timers of workers that have had no chance to declare them.
    const { missing, removed = [], staleQueues = [] } = await this.#declare({ removeAfterMs }, { deadline: now() });
    for (const timer of removed) this.#app.log.warn(`removed ${describeTimer(timer)}, which no worker declares`);
    await this.#setAll(missing.map((timer) => this.#find(timer)!));
    return staleQueues;
  }

  /** Notifies the broker that this worker no longer declares its timers. */
  async stop(request: RequestOptions): Promise<void> {
    if (this.#repeats()) await this.#declare({ stopped: true }, request);
  }

  /** Whether the declaration of timers must be repeated, and ended at the stop. */
  #repeats(): boolean {
    return this.#canDeclare && Boolean(this.#declarer.owner);
  }

  #find({ queue, timerKey }: Timer): Operation | undefined {
    return this.#timers.find((each) => each.queue === queue && each.timerKey === timerKey);
  }

  /**
   * Sends a declaration with the additional `fields`, and updates `#waiting`. `messageIds` identifies the timers that
   * have just been set.
   */
  async #declare(fields: object, options?: RequestOptions, messageIds?: Map<Operation, string>): Promise<Declared> {
    const { producer, log } = this.#app;
    const timers = this.#timers.map((timer) => ({
      queue: timer.queue,
      timerKey: timer.timerKey,
      version: createHash('sha256').update(JSON.stringify(timer)).digest('hex'),
      messageId: messageIds?.get(timer),
    }));
    const body = JSON.stringify({ ...this.#declarer, timers, ...fields });
    const request = { body, signal: this.#signal, ...options, expect: objectWith('missing') };
    const declared = await producer.transport.request<Declared>('timers/declare', request);
    const waiting = (declared.waiting ?? []).map((timer) => this.#find(timer)!);
    for (const timer of waiting) {
      if (this.#waiting.includes(timer)) continue;
      log.warn(
        `${describeTimer(timer)} waits, because it is an older version; ` +
          'it applies once the workers with newer code have stopped (see `queenctl workers list`)',
      );
    }
    this.#waiting = waiting;
    return declared;
  }

  /**
   * Sets these timers, and then declares them again with the message ids that the broker has returned. The ids show
   * which version each timer now has.
   */
  async #setAll(timers: Operation[]): Promise<void> {
    const messageIds = new Map<Operation, string>();
    for (const timer of timers) messageIds.set(timer, await this.#set(timer));
    try {
      // This declaration only confirms the timers with `messageIds`. It needs no additional fields (`{}`), and no
      // special options for its request (`undefined`).
      if (timers.length > 0 && this.#canDeclare) await this.#declare({}, undefined, messageIds);
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      this.#app.log.info(`cannot confirm the schedules, so they will be set again: ${describe(error)}`);
    }
  }

  /** Sets one timer, and returns its message id. An unchanged timer keeps its next occurrence. */
  async #set(timer: Operation): Promise<string> {
    type Response = { results: [{ messageId: string }] };
    const { producer } = this.#app;
    const signal = this.#signal;
    await producer.createQueue(timer.queue, { signal });
    const body = JSON.stringify([timer]);
    try {
      const request = { body, signal, expect: objectWith('results') };
      return (await producer.transport.request<Response>('timers', request)).results[0].messageId;
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      // `timer.txn` holds the schedule's name. The broker calls the field so because it builds the transaction id of
      // each occurrence from it, as in `nightly@2027-01-04T03:00:00.000Z`.
      const message = `cannot set schedule ${timer.txn} of queue ${timer.queue}: ${error.message}`;
      throw new BrokerError(message, error.status, error.code);
    }
  }
}

function describeTimer({ queue, timerKey }: Timer): string {
  return `timer ${timerKey} of queue ${queue}`;
}
