// Starts a worker's parts in the right order, and ends its jobs when it stops.
//
// `Worker` builds the parts and calls this class, in the application's thread. A *pool* holds the jobs of one queue and
// consumer group, and the *keeper* is the thread that renews their leases and sends their acks.
import { now, pause, within } from '../base/time.js';
import type { Internals } from '../client/internals.js';
import { INTERRUPT_MS } from '../jobs/attempt.js';
import { POP_LINGER_MS } from './common/limits.js';
import { sourceOf } from './common/queue.js';
import { Declarations } from './declare/declarations.js';
import { Drain } from './fetch/drain.js';
import { Fetcher } from './fetch/fetcher.js';
import { firstStart } from './fetch/group-start.js';
import { readSettings, watchSettings } from './fetch/settings.js';
import { describeSlots } from './heartbeat.js';
import { Isolation } from './schedule/isolation.js';
import type { Pool } from './schedule/pool.js';
import type { Shared } from './schedule/shared.js';

/**
 * How long the first pop waits until the schedules are set. The wait is limited because a broker with a full disk
 * accepts no timers, but can still deliver jobs. A guess.
 */
const SCHEDULE_TIMEOUT_MS = 5000;
/**
 * How often the keeper gets a new description of the worker. That is twice for each heartbeat, which comes every 8 s.
 */
const DESCRIBE_MS = 4000;

/** Runs the phases of one worker, and keeps the keeper informed of its readiness and its description. */
export class Control {
  /**
   * Whether an uncaught error has stopped the worker. Any running job may be its cause, so none is released. Its lease
   * expires instead, which counts as a delivery, so `maxDeliveries` can stop a job that always crashes.
   */
  hasCrashed = false;
  readonly #app: Internals;
  readonly #shared: Shared;
  readonly #pools: readonly Pool[];
  readonly #labels?: string;
  /** The loops of the fetchers that have started. */
  readonly #fetching: Promise<void>[] = [];
  #declarations?: Declarations;
  /** Whether every pool has its fetcher. */
  #isConsuming = false;

  constructor(app: Internals, shared: Shared, pools: readonly Pool[], labels?: string) {
    this.#app = app;
    this.#shared = shared;
    this.#pools = pools;
    this.#labels = labels;
  }

  /** Runs the start hooks, declares the queues and schedules, and pops until the worker stops or has drained. */
  async serve(drains = false): Promise<void> {
    const { state, keeper, runner } = this.#shared;
    const { transport } = this.#app.producer;
    const { signal } = state.stopping;
    const startedAt = now();
    await keeper.channel.call('start');
    signal.throwIfAborted();
    await runner.start();
    keeper.channel.notify('setHealth', { isStarting: false });
    signal.throwIfAborted();

    // This precedes every request of the keeper, which therefore makes no check of its own.
    await transport.checkVersion({ signal });

    // A runner that `kills` has child processes. A crash there ends only one call, so no job needs to run alone.
    const isolation = runner.kills ? undefined : new Isolation(this.#shared);
    const drain = drains ? new Drain(this.#shared, this.#pools) : undefined;
    const queues = new Set(this.#pools.map(({ subscription }) => sourceOf(subscription)));
    const declarations = (this.#declarations = new Declarations(this.#app, signal));
    const declared = new Map([...queues].map((queue) => [queue, declarations.startQueue(queue)]));
    const scheduled = Promise.all(declared.values()).then(() => declarations.startSchedules([...queues]));
    scheduled.catch(() => undefined); // it is awaited below, unless a queue has failed
    // Each pool begins to pop as soon as its own queue is ready. While a request takes long, `during` leaves the slots
    // that all queues share to the other pools.
    const prepared = this.#pools.map(async (pool) => {
      const { scheduler, queue } = pool;
      await scheduler.during(declared.get(sourceOf(pool.subscription))!);
      await within(SCHEDULE_TIMEOUT_MS, scheduled);
      await scheduler.during(readSettings(this.#app, queue, signal));
      // `start` is set only if the first pop must create a consumer group that wants only new messages.
      const start = await scheduler.during(firstStart(queue, transport, startedAt, signal));
      this.#fetching.push(state.supervise(new Fetcher(this.#shared, pool, isolation, drain).run(start)));
      void state.supervise(watchSettings(this.#app, queue, signal));
    });
    await Promise.all(prepared);
    this.#isConsuming = true;
    this.reportReadiness();
    void state.supervise(this.#keepDescribing());
    await scheduled;
    void state.supervise(declarations.maintain());
    await Promise.all(this.#fetching);
    if (drain?.finished) await drain.warnOfDueJobs(transport);
  }

  /** Releases the waiting jobs of a stopped worker, and gives the running ones the grace period. */
  async finishJobs(): Promise<void> {
    const { state, keeper, graceMs } = this.#shared;
    const pools = this.#pools;
    keeper.channel.notify('setHealth', { takesJobs: false, hasFailed: state.failure !== undefined });
    keeper.channel.notify('stopGathering');
    if (!this.hasCrashed) for (const pool of pools) pool.interruptions.askAllToStop();
    state.log.info(`stopping; running jobs have ${graceMs / 1000} s to finish`);
    for (const pool of pools) pool.scheduler.releaseWaiting();
    // An open pop gets a moment to end, because the jobs of an aborted response would stay leased.
    const linger = setTimeout(() => keeper.channel.notify('abortPops'), POP_LINGER_MS);
    const idle = state.until(() => pools.every((pool) => pool.idle));
    if (!(await within(graceMs, idle)) && !this.hasCrashed) {
      // The grace period is over. A handler gets `INTERRUPT_MS` to react, and then its job is released anyway.
      for (const pool of pools) pool.interruptions.interruptAll();
      if (!(await within(INTERRUPT_MS, idle))) for (const pool of pools) pool.releaseRunning();
    }
    // The pops are aborted after `POP_LINGER_MS`, and get as long again to end. The wait is limited, because a pop may
    // be waiting for an access token from the application's `token` function, which may never return.
    await within(2 * POP_LINGER_MS, Promise.all(this.#fetching));
    clearTimeout(linger);
  }

  /** Notifies the broker that this worker's queue options and schedules no longer count. */
  endDeclarations(): Promise<void> | undefined {
    return this.#declarations?.stop();
  }

  /** Notifies the keeper, which serves the readiness probe, whether the worker takes jobs now. */
  reportReadiness(): void {
    const { state, keeper } = this.#shared;
    const isPaused = this.#pools.some(({ scheduler }) => scheduler.paused);
    keeper.channel.notify('setHealth', { takesJobs: this.#isConsuming && !state.stopped && !isPaused });
  }

  /** Updates what the heartbeat says about this worker. The heartbeat begins once the worker consumes its queues. */
  describe(): void {
    if (!this.#isConsuming) return;
    const { keeper, turns } = this.#shared;
    const description = { app: this.#app.ownership.owner, labels: this.#labels, ...describeSlots(this.#pools, turns) };
    keeper.channel.notify('describe', description);
  }

  async #keepDescribing(): Promise<void> {
    const { signal } = this.#shared.state.stopping;
    do {
      this.describe();
      await pause(DESCRIBE_MS, signal);
    } while (!signal.aborted);
  }
}
