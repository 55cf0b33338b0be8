// Starts and stops a worker: one fetcher and one pool for each subscription.
import { setMaxListeners } from 'node:events';
import { checkRange } from '../errors.js';
import type { Subscription } from '../job.js';
import type { Logger } from '../logger.js';
import { loadSettings, type QueueSettings } from '../queues.js';
import { register } from '../schedules.js';
import { TaskQueue } from '../task.js';
import { MAX_TIMER_MS } from '../time.js';
import type { Transport } from '../transport.js';
import { Fetcher } from './fetcher.js';
import { isolate } from './isolation.js';
import { Pool } from './pool.js';
import { WorkerState } from './state.js';

/** The jobs in the response to an aborted pop stay leased, so a pop that is not waiting gets time to end. A guess. */
const POP_LINGER_MS = 500;
/** How long a stopping worker tries to send its last acks. With the default grace period, this stays within 30 s. */
const FLUSH_MS = 5000;

export interface WorkOptions {
  /** How many jobs of each queue run at a time. The default is 10. */
  concurrency?: number;
  /** Restricts the worker to these queues. */
  queues?: readonly string[];
  /** How long running jobs may continue after the worker is stopped. The default is 20 s. */
  graceMs?: number;
  /** Stops the worker when its queues have been empty for a second. */
  drain?: boolean;
  /** Stops the worker. Without it, SIGTERM and SIGINT do. */
  signal?: AbortSignal;
}

export class Worker {
  readonly #state: WorkerState;
  readonly #options: WorkOptions;
  readonly #graceMs: number;
  readonly #pools: Map<Subscription, Pool>;
  readonly #pops = new AbortController();

  constructor(transport: Transport, subscriptions: Subscription[], options: WorkOptions, log: Logger) {
    const { concurrency = 10, graceMs = 20_000, queues } = options;
    if (!Number.isInteger(concurrency) || concurrency < 1)
      throw new RangeError('concurrency must be a positive integer');
    checkRange('graceMs', graceMs, 0, MAX_TIMER_MS);
    this.#state = new WorkerState(transport, log);
    this.#options = options;
    this.#graceMs = graceMs;
    this.#pools = new Map(
      select(subscriptions, queues).map((each) => [each, new Pool(this.#state, each, concurrency)]),
    );
    setMaxListeners(0, this.#pops.signal);
  }

  async run(): Promise<void> {
    const state = this.#state;
    const stopListening = onStopRequest(this.#options.signal, () => this.#stop());
    const serving = [...this.#pools].flatMap(([subscription, pool]) => {
      const prepared = this.#prepare(subscription);
      return [
        prepared.then((settings) => this.#fetch(subscription, pool, settings)),
        prepared.then(() => this.#registerSchedules(subscription)),
      ];
    });
    try {
      await Promise.race([Promise.all(serving), state.until(() => state.stopped)]);
    } catch (error) {
      if (!state.stopped) throw error;
    } finally {
      this.#stop();
      await this.#shutDown(Promise.allSettled(serving));
      stopListening();
    }
  }

  async #prepare(subscription: Subscription): Promise<QueueSettings> {
    const { transport, log, stopping } = this.#state;
    const { queue } = subscription;
    const create = subscription instanceof TaskQueue;
    const settings = await loadSettings(transport, queue, { create, signal: stopping.signal });
    if (create && settings.ordering !== 'none') {
      log.warn(`queue ${queue} is ordered, so each of its partitions runs one job at a time`);
    }
    log.info(`consuming queue ${queue}`);
    return settings;
  }

  async #registerSchedules(subscription: Subscription): Promise<void> {
    if (!(subscription instanceof TaskQueue)) return;
    const { transport, stopping } = this.#state;
    for (const schedule of subscription.schedules)
      await register(transport, subscription.queue, schedule, stopping.signal);
  }

  #fetch(subscription: Subscription, pool: Pool, settings: QueueSettings): Promise<void> {
    return new Fetcher(this.#state, subscription, pool, settings).run({
      drain: this.#options.drain ?? false,
      signal: this.#pops.signal,
      isolate: (job) => void isolate(this.#state, [...this.#pools.values()], pool, job),
    });
  }

  #stop(): void {
    this.#state.stopping.abort();
    for (const pool of this.#pools.values()) pool.releaseWaiting();
    this.#state.notify();
  }

  async #shutDown(fetchers: Promise<unknown>): Promise<void> {
    const state = this.#state;
    const pools = [...this.#pools.values()];
    state.log.info(`stopping; running jobs have ${this.#graceMs / 1000} s to finish`);
    const timers = [
      setTimeout(() => this.#pops.abort(), POP_LINGER_MS),
      setTimeout(() => pools.forEach((pool) => pool.abandonRunning()), this.#graceMs),
    ];
    await fetchers;
    await state.until(() => !state.isolating && !pools.some((pool) => pool.busy));
    timers.push(setTimeout(() => state.closed.abort(), FLUSH_MS));
    await state.until(() => pools.every((pool) => pool.idle));
    state.closed.abort();
    timers.forEach(clearTimeout);
  }
}

function select(subscriptions: Subscription[], queues?: readonly string[]): Subscription[] {
  const unknown = queues?.find((name) => !subscriptions.some(({ queue }) => queue === name));
  if (unknown !== undefined) throw new Error(`queue ${unknown} has no task or consumer`);
  const selected = subscriptions.filter(({ queue }) => queues?.includes(queue) ?? true);
  if (selected.length === 0) throw new Error('the worker has no task or consumer');
  const keys = selected.map(({ queue, group }) => JSON.stringify([queue, group || '']));
  const repeated = selected.find((_, index) => keys.indexOf(keys[index]!) !== index);
  if (repeated) throw new Error(`queue ${repeated.queue} has two consumers in the same group`);
  return selected;
}

/** Returns a function that stops listening. A second SIGTERM or SIGINT has its default effect. */
function onStopRequest(signal: AbortSignal | undefined, stop: () => void): () => void {
  const listener = () => {
    remove();
    stop();
  };
  const remove = () => {
    signal?.removeEventListener('abort', listener);
    process.off('SIGTERM', listener).off('SIGINT', listener);
  };
  if (!signal) process.on('SIGTERM', listener).on('SIGINT', listener);
  else if (signal.aborted) stop();
  else signal.addEventListener('abort', listener);
  return remove;
}
