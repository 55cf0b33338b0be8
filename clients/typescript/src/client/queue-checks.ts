// Prepares a queue for this process's messages, and finds out if it would not protect them.
import { describe, hasStatus, isUnreachable, QueenError } from '../base/errors.js';
import { warnOnce, type Logger, type Warn } from '../base/logger.js';
import { now } from '../base/time.js';
import type { Registry } from '../jobs/registry.js';
import type { RequestOptions } from '../protocol/http/transport.js';
import {
  IMPLICIT_QUEUE,
  isCumulative,
  type BrokerQueueOptions,
  type Queues,
  type QueueSettings,
} from '../protocol/queues.js';

/** How long a check that may be left out does not ask a broker that was down. A guess. */
const OUTAGE_PAUSE_MS = 30_000;

export class QueueChecks {
  readonly #queues: Queues;
  readonly #registry: Registry;
  readonly #log: Logger;
  /** Strict mode does not throw these, because the cause is not in the call. */
  readonly #warn: Warn;
  readonly #nextAttempts = new Map<string, number>();
  readonly #created = new Set<string>();
  /** The task queues that were cumulative when they were last read. */
  readonly #cumulative = new Set<string>();
  readonly #targets = new Set<string>();

  constructor(queues: Queues, registry: Registry, log: Logger) {
    this.#queues = queues;
    this.#registry = registry;
    this.#log = log;
    this.#warn = warnOnce(log);
  }

  isCreated(queue: string): boolean {
    return this.#created.has(queue);
  }

  /** Creates a declared queue before its first message, which would otherwise create an ordered queue. */
  async create(queue: string, request: RequestOptions, encrypted = false): Promise<void> {
    const declaration = this.isCreated(queue) ? undefined : this.#registry.declarationOf(queue);
    if (!declaration) return;
    const wantsEncryption = declaration.options?.encryptionEnabled;
    try {
      // Only a worker changes an existing queue, so that a producer with older code does not undo a deploy.
      const defaults: BrokerQueueOptions = {
        ...declaration.defaults,
        ...(encrypted && { encryptionEnabled: true }),
        ...declaration.options,
      };
      const settings = await this.#queues.declare({ queue, defaults }, request);
      if (isCumulative(settings) && this.#registry.hasTasks(queue)) this.#cumulative.add(queue);
      if (wantsEncryption && !settings.encryptionEnabled) {
        this.#warn(
          `queue ${queue} is not encrypted, so its payloads are readable until a worker or an operator applies ` +
            'encryptionEnabled; a producer changes no queue',
        );
      }
      // With cumulative acks, a key only orders the jobs.
      if (defaults.keyed && !settings.keyed && !isCumulative(settings)) {
        this.#warn(
          `queue ${queue} is not keyed, so its keys get no fair share of the workers; ` +
            'start a worker whose code declares the key, or the queue option keyed',
        );
      }
      // A job may be cancelled before the first worker has started.
      if (this.#registry.hasHooks(queue)) await this.#queues.subscribe(queue, request);
    } catch (error) {
      // A write-only token may push, but may not read or create a queue.
      if (!hasStatus(error, 403)) throw error;
      const cause = describe(error);
      if (!wantsEncryption) this.#log.info(`cannot check that queue ${queue} exists: ${cause}`);
      else this.#warn(`cannot check that queue ${queue} is encrypted, so its payloads may be readable: ${cause}`);
    }
    this.#created.add(queue);
  }

  tryToCreate(queue: string): Promise<void> {
    return this.#attempt(`check that queue ${queue} exists`, () => this.create(queue, { deadline: now() }));
  }

  /**
   * Follows `create`. Returns an error if the queue cannot track a job.
   * A cumulative queue is read each time, because a worker or an operator may have changed it.
   */
  async jobIdError(queue: string): Promise<QueenError | undefined> {
    if (!this.#cumulative.has(queue)) return undefined;
    await this.#attempt(`check that queue ${queue} tracks jobs`, async () => {
      if (!isCumulative(await this.#read(queue))) this.#cumulative.delete(queue);
    });
    if (!this.#cumulative.has(queue)) return undefined;
    return new QueenError(
      `queue ${queue} has cumulative acks, so it cannot track a job; declare the option ackMode as individual, ` +
        "with app.queue(..., { ackMode: 'individual' }), and start a worker to apply it",
    );
  }

  /**
   * Warns if `target` lacks the encryption of `source`, which for example "emits to" it.
   * The App's own option settles the matter.
   */
  async checkTarget(source: string, target: string, relation: string): Promise<void> {
    const pair = JSON.stringify([source, target]);
    if (source === target || this.#targets.has(pair)) return;
    await this.#attempt(`check that queue ${target} is encrypted like ${source}`, async () => {
      const isDeclared = this.#registry.declarationOf(target)?.options?.encryptionEnabled !== undefined;
      if (!isDeclared && !(await this.#read(target)).encryptionEnabled) {
        this.#warn(
          `queue ${source} is encrypted and ${relation} queue ${target}, which is not, so those payloads are ` +
            'readable; declare encryptionEnabled for that queue, as false if this is intended',
        );
      }
      this.#targets.add(pair);
    });
  }

  /** For a caller that can proceed without a broker or a token, such as a transaction. */
  async #attempt(action: string, request: () => Promise<void>): Promise<void> {
    try {
      if (now() >= (this.#nextAttempts.get(action) ?? -Infinity)) await request();
    } catch (error) {
      if (!isUnreachable(error) || hasStatus(error, 400)) throw error;
      this.#nextAttempts.set(action, now() + OUTAGE_PAUSE_MS);
      this.#log.warn(`cannot ${action}: ${describe(error)}`);
    }
  }

  async #read(queue: string): Promise<QueueSettings> {
    return (await this.#queues.read(queue, { deadline: now() })) ?? IMPLICIT_QUEUE;
  }
}
