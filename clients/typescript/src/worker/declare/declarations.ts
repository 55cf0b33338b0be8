// Declares the App's queue options and schedules to the broker, at the start and for as long as the worker runs.
// `Control` calls this in the application's thread, and timers.ts handles the schedules.
//
// During a deploy, workers declare different *versions* of the same options, and the broker applies the newest one that
// a live worker has. A declaration counts for the *retention period* after it was last repeated.
// docs/reference/declarations.md has the rules.
import { randomUUID } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { describe, hasStatus } from '../../base/errors.js';
import { now, pause, within } from '../../base/time.js';
import type { Internals } from '../../client/internals.js';
import { objectWith } from '../../protocol/http/shapes.js';
import type { Declaration } from '../../protocol/queues.js';
import type { Declarer } from '../../protocol/schedules.js';
import { Timers } from './timers.js';

/** How often the declarations are repeated within one retention period. */
const DECLARATIONS_PER_RETENTION = 5;
/** How long a stopping worker tries to end its declarations. A guess. */
const STOP_TIMEOUT_MS = 3000;

/** The broker's response to the declaration of a queue. */
interface Declared {
  status: string;
  applied: string[];
  detail?: string;
  warnings?: string[];
}

/** Starts, repeats and ends the declarations of one worker. */
export class Declarations {
  readonly #app: Internals;
  readonly #declarer: Declarer;
  readonly #signal: AbortSignal;
  readonly #timers: Timers;
  /** The declarations of the queues that the worker consumes. */
  readonly #queues: Declaration[] = [];
  /** The last problem with each queue's declaration, so that a lasting one is logged only once. */
  readonly #problems = new Map<string, string | undefined>();
  /** The warnings in each queue's last response, so that only new ones are logged. */
  readonly #warnings = new Map<string, string[] | undefined>();

  constructor(app: Internals, signal: AbortSignal) {
    this.#app = app;
    this.#declarer = { ...app.ownership, worker: randomUUID() };
    this.#signal = signal;
    this.#timers = new Timers(app, this.#declarer, signal);
  }

  /** Declares a queue for the first time. If it has failure hooks, this also asks the broker for failure notices. */
  async startQueue(queue: string): Promise<void> {
    const { registry, producer } = this.#app;
    const request = { signal: this.#signal };
    const declaration = registry.declarationOf(queue);
    if (declaration) {
      this.#queues.push(declaration);
      const isRecorded = await this.#declare(declaration, /* isFirst */ true);
      // If the token may not record a version, `applyOnce` applies the options directly. It throws if the worker
      // must not run with the options that the queue then has.
      if (!isRecorded) await producer.queues.applyOnce(declaration, request);
    }
    if (registry.hasHooks(queue)) await producer.queues.subscribe(queue, request);
  }

  /** Declares and sets the App's schedules. `consumed` names the worker's queues. */
  startSchedules(consumed: readonly string[]): Promise<void> {
    return this.#timers.start(consumed);
  }

  /**
   * Repeats the declarations until the worker stops. It also removes the schedules and options that no worker declares
   * any more, but only after it has itself reached the broker for a whole retention period.
   */
  async maintain(): Promise<void> {
    const { ownership, log } = this.#app;
    const intervalMs = ownership.retentionMs / DECLARATIONS_PER_RETENTION;
    let unbrokenSince = now();
    let declaredAt = now();
    for (;;) {
      await pause(intervalMs, this.#signal);
      this.#signal.throwIfAborted();
      const repeat = (each: Declaration) => this.#reportFailure(each.queue, this.#declare(each, /* isFirst */ false));
      await Promise.all(this.#queues.map(repeat));
      // A gap of two intervals means that a round was missed. That starts the retention period again, because the other
      // workers may not have been able to declare either.
      if (now() - declaredAt > 2 * intervalMs) unbrokenSince = now();
      declaredAt = now();
      try {
        const stale = await this.#timers.repeat(now() - unbrokenSince >= ownership.retentionMs);
        for (const queue of stale) await this.#reportFailure(queue, this.#withdraw(queue));
      } catch (error) {
        this.#signal.throwIfAborted();
        declaredAt = -Infinity; // the next round sees a gap
        log.warn(`cannot declare the schedules: ${describe(error)}`);
      }
    }
  }

  /**
   * Notifies the broker that this worker's declarations have ended, so that an older version can apply at once.
   * Otherwise that version would wait for the retention period.
   */
  async stop(): Promise<void> {
    const { producer, log } = this.#app;
    const abandoned = new AbortController();
    setMaxListeners(0, abandoned.signal); // 0 lifts Node's limit, because the request of each queue listens
    const request = { signal: abandoned.signal, deadline: now() }; // with this deadline, each broker gets one attempt
    const requests = this.#queues.map(({ queue }) => {
      const body = JSON.stringify({ queue, ...this.#declarer, stopped: true });
      return producer.transport.request('declarations', { ...request, body, expect: objectWith('status') });
    });
    requests.push(this.#timers.stop(request));
    Promise.all(requests).catch((error: unknown) => {
      log.info(`cannot end the worker's declarations: ${describe(error)}`);
    });
    await within(STOP_TIMEOUT_MS, Promise.allSettled(requests));
    abandoned.abort();
  }

  /**
   * Sends a queue's declaration, and logs what is new in the response. Returns false if the token may not use the
   * route, or if its role is too low for the first declaration.
   */
  async #declare({ queue, defaults, options }: Declaration, isFirst: boolean): Promise<boolean> {
    const { producer, log } = this.#app;
    const body = JSON.stringify({ queue, ...this.#declarer, defaults, options });
    // The first declaration waits through an outage. A later one gets a single attempt, because the next round follows.
    const request = { body, signal: this.#signal, deadline: isFirst ? undefined : now(), expect: objectWith('status') };
    const response = await producer.transport.request<Declared>('declarations', request).catch((error: unknown) => {
      if (!hasStatus(error, 403)) throw error;
    });
    const isForbiddenAtStart = isFirst && response?.status === 'forbidden';
    if (!response || isForbiddenAtStart) return false;
    if (response.applied.length > 0) log.info(`applied the options ${response.applied.join(', ')} to queue ${queue}`);
    const logged = this.#warnings.get(queue) ?? [];
    this.#warnings.set(queue, response.warnings);
    const warnings = response.warnings?.filter((each) => !logged.includes(each));
    producer.queues.logWarnings(queue, warnings);
    this.#report(queue, response.detail);
    return true;
  }

  /** Removes this App's options from a queue that none of its workers declares any more. */
  async #withdraw(queue: string): Promise<void> {
    const { registry, producer, ownership, log } = this.#app;
    // The code still has options for this queue, so its workers are only down.
    if (registry.declarationOf(queue)?.options) return;
    const path = `declarations/${encodeURIComponent(queue)}/${encodeURIComponent(ownership.owner!)}`;
    const request = { signal: this.#signal, deadline: now(), expect: objectWith('applied') };
    await producer.transport.request(path, { ...request, method: 'DELETE' });
    log.warn(`removed the options of queue ${queue}, which no worker declares`);
  }

  /** Awaits a request for a queue, and logs its failure instead of throwing, unless the worker is stopping. */
  async #reportFailure(queue: string, request: Promise<unknown>): Promise<void> {
    try {
      await request;
    } catch (error) {
      this.#signal.throwIfAborted();
      this.#report(queue, describe(error));
    }
  }

  #report(queue: string, problem?: string): void {
    if (problem && problem !== this.#problems.get(queue)) {
      this.#app.log.warn(`cannot apply the declaration of queue ${queue}: ${problem}`);
    }
    this.#problems.set(queue, problem);
  }
}
