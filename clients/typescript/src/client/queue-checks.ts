// Prepares a queue for this process's messages, and finds out if it would not protect them.
import { describe, EncryptionError, hasStatus, isUnreachable, QueenError, UnavailableError } from '../base/errors.js';
import { warnOnce, type Logger, type Warn } from '../base/logger.js';
import { now } from '../base/time.js';
import type { Registry } from '../jobs/registry.js';
import type { RequestOptions } from '../protocol/http/transport.js';
import { isCumulative, type BrokerQueueOptions, type Queues } from '../protocol/queues.js';

/** How long a check that may be left out does not ask a broker that was down. A guess. */
const OUTAGE_PAUSE_MS = 30_000;
/** How long a queue that is declared as encrypted is trusted to be so. An operator may switch encryption off. */
const ENCRYPTION_TRUST_MS = 30_000;

export class QueueChecks {
  readonly #queues: Queues;
  readonly #registry: Registry;
  readonly #log: Logger;
  readonly #warn: Warn;
  readonly #nextAttempts = new Map<string, number>();
  /** When each queue that has been created needs its next check. */
  readonly #nextChecks = new Map<string, number>();
  /** The task queues that were cumulative when they were last read. */
  readonly #cumulative = new Set<string>();
  readonly #targets = new Set<string>();
  #knowsDatabase = false;

  constructor(queues: Queues, registry: Registry, log: Logger) {
    this.#queues = queues;
    this.#registry = registry;
    this.#log = log;
    this.#warn = warnOnce(log);
  }

  isReady(queue: string): boolean {
    const next = this.#nextChecks.get(queue);
    return next === Infinity || (next !== undefined && now() < next);
  }

  /** Creates a declared queue before its first message, which would otherwise create an ordered queue. */
  async create(queue: string, request: RequestOptions, encrypted = false): Promise<void> {
    const declaration = this.isReady(queue) ? undefined : this.#registry.declarationOf(queue);
    if (!declaration) return;
    const wantsEncryption = declaration.options?.encryptionEnabled;
    const isEncrypted = this.#nextChecks.has(queue)
      ? await this.#isStillEncrypted(queue)
      : await this.#declare(queue, request, encrypted);
    if (!isEncrypted) await this.#checkPlaintext(queue, wantsEncryption, request);
    this.#nextChecks.set(queue, wantsEncryption ? now() + ENCRYPTION_TRUST_MS : Infinity);
  }

  /** An outage must not stop a push, which the broker's spool may take. */
  async #isStillEncrypted(queue: string): Promise<boolean> {
    try {
      return await this.#queues.isEncrypted(queue, { deadline: now() });
    } catch (error) {
      if (error instanceof UnavailableError) return true;
      throw error;
    }
  }

  /** Returns whether the queue is encrypted. */
  async #declare(queue: string, request: RequestOptions, encrypted: boolean): Promise<boolean | undefined> {
    const declaration = this.#registry.declarationOf(queue)!;
    try {
      // Only a worker changes an existing queue, so that a producer with older code does not undo a deploy.
      const defaults: BrokerQueueOptions = {
        ...declaration.defaults,
        ...(encrypted && { encryptionEnabled: true }),
        ...declaration.options,
      };
      const settings = await this.#queues.declare({ queue, defaults }, request);
      if (isCumulative(settings) && this.#registry.hasTasks(queue)) this.#cumulative.add(queue);
      // With cumulative acks, a key only orders the jobs.
      if (defaults.keyed && !settings.keyed && !isCumulative(settings)) {
        this.#warn(
          `queue ${queue} is not keyed, so its keys get no fair share of the workers; ` +
            'start a worker whose code declares the key, or the queue option keyed',
        );
      }
      // A job may be cancelled before the first worker has started.
      if (this.#registry.hasHooks(queue)) await this.#queues.subscribe(queue, request);
      return settings.encryptionEnabled;
    } catch (error) {
      // A write-only token may push, but may not read or create a queue.
      if (!hasStatus(error, 403)) throw error;
      this.#log.info(`cannot check that queue ${queue} exists: ${describe(error)}`);
      return this.#queues.isEncrypted(queue, request);
    }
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
      const settings = await this.#queues.read(queue, { deadline: now() });
      if (settings && !isCumulative(settings)) this.#cumulative.delete(queue);
    });
    if (!this.#cumulative.has(queue)) return undefined;
    return new QueenError(
      `queue ${queue} has cumulative acks, so it cannot track a job; declare the option ackMode as individual, ` +
        "with app.queue(..., { ackMode: 'individual' }), and start a worker to apply it",
    );
  }

  /**
   * Throws if `target` lacks the encryption of `source`, which for example "emits to" it.
   * The App's own option settles the matter.
   */
  async checkTarget(source: string, target: string, relation: string, request: RequestOptions): Promise<void> {
    const pair = JSON.stringify([source, target]);
    if (source === target || this.#targets.has(pair)) return;
    const isDeclared = this.#registry.declarationOf(target)?.options?.encryptionEnabled !== undefined;
    if (!isDeclared && !(await this.#queues.isEncrypted(target, request))) throw readable(source, relation, target);
    this.#targets.add(pair);
  }

  /**
   * Throws if a connection's database is not the broker's. One match settles the matter, because a restart of the database
   * changes its identity. `readOwn` asks a broker for that.
   */
  async checkDatabase(identity: string, readOwn: () => Promise<string>): Promise<void> {
    if (this.#knowsDatabase) return;
    let own = identity;
    await this.#attempt("identify the broker's database", async () => {
      own = await readOwn();
      this.#knowsDatabase = own === identity;
    });
    if (own === identity) return;
    throw new QueenError(
      "the connection's database is not that of the App's broker, so no broker would relay the job; it may be a copy",
    );
  }

  /** Throws if a queue without encryption declares it, or if one of its tasks had it. */
  async #checkPlaintext(queue: string, wantsEncryption: unknown, request: RequestOptions): Promise<void> {
    if (wantsEncryption === false) return;
    if (wantsEncryption) {
      throw new EncryptionError(
        `queue ${queue} is declared as encrypted but is not, so its payloads would be readable; ` +
          'start a worker to apply the option',
      );
    }
    for (const { names, from } of this.#registry.moves.filter(({ to }) => to === queue)) {
      if (await this.#queues.isEncrypted(from, request))
        throw readable(from, `its task ${names[0]} has moved to`, queue);
    }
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
}

function readable(source: string, relation: string, target: string): EncryptionError {
  return new EncryptionError(
    `queue ${source} is encrypted and ${relation} queue ${target}, which is not, so those payloads would be ` +
      'readable; declare encryptionEnabled for that queue, as false if this is intended',
  );
}
