// Declares the App's queue options and schedules, at the start and for as long as the worker runs.
// The broker decides which version counts while workers with different code are running.
import { randomUUID } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { describe } from '../../base/errors.js';
import { now, pause, within } from '../../base/time.js';
import type { Internals } from '../../client/internals.js';
import { declareVersion, knowsLiveWorkers, type Features } from '../../protocol/compat.js';
import { objectWith } from '../../protocol/http/shapes.js';
import type { Declaration } from '../../protocol/queues.js';
import type { Declarer } from '../../protocol/schedules.js';
import { Timers } from './timers.js';

const DECLARATIONS_PER_RETENTION = 5;
/** A guess. */
const STOP_TIMEOUT_MS = 3000;

export class Declarations {
  readonly #app: Internals;
  readonly #declarer: Declarer;
  readonly #features: () => Features;
  readonly #signal: AbortSignal;
  readonly #timers: Timers;
  readonly #queues: Declaration[] = [];
  /** The last problem of each queue. */
  readonly #problems = new Map<string, string | undefined>();
  /** The warnings in each queue's last response. */
  readonly #warnings = new Map<string, string[] | undefined>();

  constructor(app: Internals, features: () => Features, signal: AbortSignal) {
    this.#app = app;
    this.#declarer = { ...app.ownership, worker: randomUUID() };
    this.#features = features;
    this.#signal = signal;
    this.#timers = new Timers(app, this.#declarer, features, signal);
  }

  async startQueue(queue: string): Promise<void> {
    const { registry, producer } = this.#app;
    const request = { signal: this.#signal };
    const declaration = registry.declarationOf(queue);
    if (declaration) {
      this.#queues.push(declaration);
      // The second call also decides whether the worker may run with the options as they are.
      if (!(await this.#declare(declaration, true))) await producer.queues.applyOnce(declaration, request);
    }
    if (registry.hasHooks(queue)) await producer.queues.subscribe(queue, request);
  }

  startSchedules(consumed: readonly string[]): Promise<void> {
    return this.#timers.start(consumed);
  }

  /** Removes what has left the code only after a whole retention period without a gap. */
  async maintain(): Promise<void> {
    const { ownership, log } = this.#app;
    const intervalMs = ownership.retentionMs / DECLARATIONS_PER_RETENTION;
    let unbrokenSince = now();
    let declaredAt = now();
    for (;;) {
      await pause(intervalMs, this.#signal);
      this.#signal.throwIfAborted();
      await Promise.all(this.#queues.map((each) => this.#reportFailure(each.queue, this.#declare(each, false))));
      // After a gap, the other workers may not have had their turn either.
      if (now() - declaredAt > 2 * intervalMs) unbrokenSince = now();
      declaredAt = now();
      try {
        const stale = await this.#timers.repeat(now() - unbrokenSince >= ownership.retentionMs);
        for (const queue of stale) await this.#reportFailure(queue, this.#withdraw(queue));
      } catch (error) {
        this.#signal.throwIfAborted();
        declaredAt = -Infinity;
        log.warn(`cannot declare the schedules: ${describe(error)}`);
      }
    }
  }

  /** Lets an older version apply at once. Otherwise that waits for the retention period. */
  async stop(): Promise<void> {
    if (!knowsLiveWorkers(this.#features())) return;
    const { producer, log } = this.#app;
    const abandoned = new AbortController();
    setMaxListeners(0, abandoned.signal);
    const request = { signal: abandoned.signal, deadline: now() };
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

  /** Returns false if the broker has no versions, or if the worker's role is too low. */
  async #declare({ queue, defaults, options }: Declaration, isFirst: boolean): Promise<boolean> {
    const { producer, log } = this.#app;
    const fields = { queue, ...this.#declarer, defaults, options };
    const request = { signal: this.#signal, deadline: isFirst ? undefined : now() };
    const response = await declareVersion(producer.transport, this.#features(), fields, request);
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

  async #withdraw(queue: string): Promise<void> {
    const { registry, producer, ownership, log } = this.#app;
    if (registry.declarationOf(queue)?.options) return; // only the queue's workers are down
    const path = `declarations/${encodeURIComponent(queue)}/${encodeURIComponent(ownership.owner!)}`;
    const request = { signal: this.#signal, deadline: now(), expect: objectWith('applied') };
    await producer.transport.request(path, { ...request, method: 'DELETE' });
    log.warn(`removed the options of queue ${queue}, which no worker declares`);
  }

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
