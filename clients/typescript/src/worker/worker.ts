// Starts and stops a worker: the keeper's thread, a runner, and one fetcher and one pool for each subscription.
import { hostname } from 'node:os';
import type { Duration } from '../base/durations.js';
import { checkInteger, checkRange, QueenError } from '../base/errors.js';
import type { Checked, Table } from '../base/options.js';
import { MAX_TIMER_MS, now, pause, within } from '../base/time.js';
import type { Internals } from '../client/internals.js';
import { INTERRUPT_MS } from '../jobs/attempt.js';
import type { Subscription } from '../jobs/job.js';
import {
  featuresOf,
  requireFeature,
  supportedDescription,
  tooOldFor,
  watchUpgrade,
  type Features,
} from '../protocol/compat.js';
import { IMPLICIT_QUEUE } from '../protocol/queues.js';
import { Declarations } from './declarations.js';
import { Drain } from './drain.js';
import { localRunner } from './execution.js';
import { Fetcher } from './fetcher.js';
import { firstStart } from './group-start.js';
import { HooklessTasks } from './hookless-tasks.js';
import { Isolation } from './isolation.js';
import { JobLog } from './job-log.js';
import { KeeperClient } from './keeper/client.js';
import type { HealthOptions, HostApi } from './keeper/protocol.js';
import { formatLabels } from './labels.js';
import { Pool, POP_LINGER_MS, type Shared } from './pool.js';
import { onStopRequest } from './signals.js';
import { WorkerState } from './state.js';
import { Supervisor } from './supervisor.js';
import { Turns } from './turns.js';

/** How long the first job waits for the schedules. A broker with a full disk takes no timers. A guess. */
const SCHEDULE_TIMEOUT_MS = 5000;
/** How often the keeper gets the counts for its reports. Half their interval. */
const DESCRIBE_MS = 4000;
const GRACE_MS = 20_000;
export const MAX_GATHER_MS = 1000; // the broker's limit

/** The workers that this process has created. */
let created = 0;

/** The options of a worker. */
export interface WorkOptions extends HealthOptions {
  /** How many jobs of each queue run at a time. The default is `slots` or `processes`, or else 10. */
  concurrency?: number;
  /** How many jobs of all queues together run at a time. The queues take turns. */
  slots?: number;
  /** A free slot or process goes to the first of these queues that has jobs. */
  queueOrder?: readonly string[];
  /** Restricts the worker to these queues. */
  queues?: readonly string[];
  /** How long running jobs may continue after the worker is stopped. The default is 20 s. */
  graceMs?: Duration;
  /** How long the jobs of a busy queue wait to share a pop or an ack, up to 1 s. The default is 25 ms, and 0 is off. */
  gatherMs?: Duration;
  /** Stops the worker when all its queues have been empty for a second. */
  drain?: boolean;
  /** Stops the worker. Without it, SIGTERM and SIGINT do. */
  signal?: AbortSignal;
  /** Runs the handlers in this many child processes. Each runs this program again, up to its call of `work`. */
  processes?: number;
  /** Ends the job of a child process whose resident memory exceeds this. */
  maxMemoryMb?: number;
  /** Logs the start and end of each job. The default is to do so on a terminal. */
  logJobs?: boolean;
  /** Such as `{ region: 'eu' }`. The broker's source may choose workers by them. */
  labels?: Readonly<Record<string, string>>;
}

export const WORK: Table<WorkOptions> = {
  concurrency: 'number',
  slots: 'number',
  queueOrder: 'list',
  queues: 'list',
  graceMs: 'ms',
  gatherMs: 'ms',
  drain: 'boolean',
  signal: 'object',
  processes: 'number',
  maxMemoryMb: 'number',
  healthFile: 'string',
  healthPort: 'number',
  healthHost: 'string',
  readyPath: 'string',
  logJobs: 'boolean',
  labels: 'object',
};

export class Worker {
  readonly #app: Internals;
  readonly #options: WorkOptions;
  readonly #shared: Shared;
  readonly #labels?: string;
  readonly #pools: Pool[];
  readonly #fetching: Promise<void>[] = [];
  #features: Features = [];
  #declarations?: Declarations;
  #isConsuming = false;
  /** Whether an uncaught error has stopped the worker. Any running job may be its cause, so none is released. */
  #hasCrashed = false;

  /** With `numberTag`, handlers receive the numbers that JavaScript would round as tagged strings. */
  constructor(app: Internals, options: Checked<WorkOptions>, numberTag?: string) {
    const { processes, maxMemoryMb, concurrency = options.slots ?? processes ?? 10, graceMs = GRACE_MS } = options;
    const { healthFile, healthPort, healthHost, readyPath, gatherMs = 25 } = options;
    if (processes !== undefined) checkInteger('processes', processes, 1);
    if (options.slots !== undefined) checkInteger('slots', options.slots, 1);
    checkInteger('concurrency', concurrency, 1);
    checkRange('graceMs', graceMs, 0, MAX_TIMER_MS);
    checkRange('gatherMs', gatherMs, 0, MAX_GATHER_MS);
    if (healthPort !== undefined) checkInteger('healthPort', healthPort, 1, 65_535);
    if (readyPath !== undefined && !(readyPath.startsWith('/') && healthPort))
      throw new TypeError('readyPath must begin with a slash, and needs healthPort');
    if (maxMemoryMb !== undefined) checkInteger('maxMemoryMb', maxMemoryMb, 1);
    if (maxMemoryMb !== undefined && !processes) throw new TypeError('maxMemoryMb needs processes');
    const consumerLabels = formatLabels(options.labels);
    this.#labels = consumerLabels;
    const { registry, producer, log } = app;
    const subscriptions = select(registry.subscriptions, options.queues);
    const turns = toTurns(options, registry.subscriptions, subscriptions.length);

    this.#app = app;
    this.#options = options;
    const state = new WorkerState(log);
    const runner = processes ? new Supervisor(state, processes, maxMemoryMb, () => turns.offer()) : localRunner(app);
    const holdMs = runner.kills ? Infinity : graceMs;
    const transport = { ...producer.transport.settings, numberTag };
    const consumerId = `${hostname()}:${process.pid}${++created > 1 ? `:${created}` : ''}`;
    const health = { healthFile, healthPort, healthHost, readyPath };
    const keeper = new KeeperClient({ transport, holdMs, consumerId, consumerLabels, ...health }, this.#host(), state);
    const jobLog = (options.logJobs ?? process.stderr.isTTY) ? new JobLog(log) : undefined;
    this.#shared = { state, keeper, runner, turns, graceMs, gatherMs, jobLog };
    this.#pools = subscriptions.map((each) => {
      const slots = Math.min(registry.concurrencyOf(sourceOf(each)) ?? concurrency, turns.slots);
      return new Pool(this.#shared, each, slots, new HooklessTasks(producer.transport, state, each));
    });
  }

  get healthy(): boolean {
    return !this.#shared.state.stopped;
  }

  setConcurrency(concurrency: number, queue?: string): void {
    checkInteger('concurrency', concurrency, 1);
    const pools = this.#pools.filter(({ subscription }) => {
      const name = sourceOf(subscription);
      return queue === undefined ? this.#app.registry.concurrencyOf(name) === undefined : name === queue;
    });
    if (queue !== undefined && pools.length === 0) throw new RangeError(`the worker does not consume queue ${queue}`);
    for (const pool of pools) {
      pool.concurrency = concurrency;
      pool.dispatch();
    }
    this.#shared.state.notify();
    this.#describe();
  }

  /** Pauses the pops, or resumes them. Running jobs continue. */
  setPaused(reason: 'endpoint' | undefined): void {
    for (const pool of this.#pools) pool.setPaused(reason);
    this.#reportReadiness();
  }

  /** Resolves when the acks so far have been confirmed or given up, or when the worker has ended. */
  async flush(): Promise<void> {
    await this.#shared.keeper.channel.call('flush').catch(() => undefined); // `run` reports a failure
  }

  /** Resolves only if the worker was asked to stop, or has drained. */
  async run(signal?: AbortSignal): Promise<void> {
    const { state, keeper, runner } = this.#shared;
    const fail = (error: unknown) => state.fail(error);
    const stopListening = onStopRequest(signal, () => state.stop());
    const stopped = state.until(() => state.stopped);
    const undeclared = stopped.then(() => this.#declarations?.stop()).catch(fail);
    const finished = stopped.then(() => this.#finishJobs()).catch(fail);
    const closed = finished
      .then(() => keeper.close())
      .catch(fail)
      .then(() => undeclared);
    // A stop hook may close the App, so `stop` does not wait for the hooks.
    const running = { queues: this.#options.queues, stop: () => (state.stop(), closed) };
    const crash = () => {
      this.#hasCrashed = true;
      fail(new QueenError('an uncaught error has stopped the worker'));
      return closed;
    };
    this.#app.registry.workers.add(running);
    this.#app.registry.onCrash.add(crash);
    this.#app.registry.warnOfUnused();
    void state.supervise(this.#serve().then(() => state.stop()));
    // A stop hook can make a job fail that still runs after a crash, and that failure must not reach the broker.
    const ended = finished.then(() => (this.#hasCrashed ? closed : undefined));
    await Promise.all([closed, ended.then(() => runner.stop()).catch(fail)]);
    this.#app.registry.onCrash.delete(crash);
    this.#app.registry.workers.delete(running);
    stopListening();
    if (state.failure) throw state.failure.error;
  }

  async #serve(): Promise<void> {
    const { state, keeper, runner } = this.#shared;
    const { producer } = this.#app;
    const { signal } = state.stopping;
    const startedAt = now();
    await keeper.channel.call('start');
    signal.throwIfAborted();
    await runner.start();
    keeper.channel.notify('setHealth', { isStarting: false });
    signal.throwIfAborted();

    await this.#checkBroker();

    // A crash in a child process takes no other job along.
    const isolation = runner.kills ? undefined : new Isolation(this.#shared);
    const drain = this.#options.drain ? new Drain(this.#shared, [...this.#pools]) : undefined;
    const queues = new Set(this.#pools.map(({ subscription }) => sourceOf(subscription)));
    const declarations = (this.#declarations = new Declarations(this.#app, () => this.#features, signal));
    const declared = new Map([...queues].map((queue) => [queue, declarations.startQueue(queue)]));
    const scheduled = Promise.all(declared.values()).then(() => declarations.startSchedules([...queues]));
    scheduled.catch(() => undefined); // it is awaited below, unless a queue has failed
    const prepared = this.#pools.map(async (pool) => {
      await pool.during(declared.get(sourceOf(pool.subscription))!);
      await within(SCHEDULE_TIMEOUT_MS, scheduled);
      await pool.during(this.#prepare(pool));
      const start = await pool.during(firstStart(pool, producer.transport, startedAt, signal));
      const fetcher = new Fetcher(this.#shared, pool, isolation, drain);
      this.#fetching.push(state.supervise(fetcher.run(start)));
      void state.supervise(fetcher.watchSettings(producer.queues));
    });
    await Promise.all(prepared);
    this.#isConsuming = true;
    this.#reportReadiness();
    void state.supervise(this.#keepDescribing());
    await scheduled;
    void state.supervise(declarations.maintain());
    await Promise.all(this.#fetching);
    if (drain?.finished) await drain.warnOfDueJobs(producer.transport);
  }

  #reportReadiness(): void {
    const takesJobs = this.#isConsuming && this.healthy && !this.#pools.some(({ paused }) => paused);
    this.#shared.keeper.channel.notify('setHealth', { takesJobs });
  }

  async #checkBroker(): Promise<void> {
    const { transport } = this.#app.producer;
    const { signal } = this.#shared.state.stopping;
    const use = (features: Features) => {
      this.#features = features;
      for (const pool of this.#pools) pool.features = features;
    };
    use(await featuresOf(transport, { signal }));
    if (this.#app.storesLogs && !this.#features.includes('output'))
      this.#app.registry.warn(tooOldFor('storeLogs, so no log is stored'));
    for (const { subscription } of this.#pools) {
      const { queue, noticesOf, hasWorkflows, hasAtMostOnce, compensates } = subscription;
      if (noticesOf) requireFeature(this.#features, 'notices', `failure hooks, which queue ${noticesOf} has`);
      if (hasAtMostOnce) requireFeature(this.#features, 'workflows', `atMostOnce, which queue ${queue} has`);
      if (compensates) requireFeature(this.#features, 'sagas', `hooks that compensate, which queue ${noticesOf} has`);
      if (hasWorkflows) requireFeature(this.#features, 'workflows', `workflows, which queue ${queue} has`);
    }
    void watchUpgrade(transport, this.#features, signal, (features) => {
      use(features);
      this.#describe();
    });
  }

  async #keepDescribing(): Promise<void> {
    const { signal } = this.#shared.state.stopping;
    do {
      this.#describe();
      await pause(DESCRIBE_MS, signal);
    } while (!signal.aborted);
  }

  #describe(): void {
    const tasks = new Map<string, readonly string[]>();
    for (const { subscription } of this.#pools) {
      tasks.set(subscription.queue, subscription.tasks ?? tasks.get(subscription.queue) ?? []);
    }
    const slotsOf = (counts: (subscription: Pool['subscription']) => boolean) => {
      const slots = this.#pools.reduce((sum, pool) => sum + (counts(pool.subscription) ? pool.concurrency : 0), 0);
      return Math.min(slots, this.#shared.turns.slots);
    };
    const description = supportedDescription(this.#features, {
      app: this.#app.ownership.owner,
      labels: this.#labels,
      slots: slotsOf(({ noticesOf }) => noticesOf === undefined),
      sharesSlots:
        this.#shared.turns.isShared && this.#pools.filter(({ subscription }) => !subscription.noticesOf).length > 1,
      queues: [...tasks].map(([name, names]) => ({
        name,
        tasks: names,
        slots: slotsOf(({ queue }) => queue === name),
        failedInARow: Math.max(
          ...this.#pools.map((pool) => (pool.subscription.queue === name ? pool.failedInARow : 0)),
        ),
      })),
    });
    if (description) this.#shared.keeper.channel.notify('describe', description);
  }

  async #prepare(pool: Pool): Promise<void> {
    const { registry, producer, log } = this.#app;
    const { signal } = this.#shared.state.stopping;
    const { queue } = pool.subscription;
    const declaration = registry.declarationOf(queue);
    pool.settings = (await producer.queues.read(queue, { signal })) ?? IMPLICIT_QUEUE;
    if (pool.subscription.taskOf && pool.settings.ordering !== 'none' && !declaration?.options?.ordering) {
      log.warn(`queue ${queue} is ordered, so each of its partitions runs one job at a time`);
    }
    for (const { task, from, to } of pool.settings.encryptionEnabled ? registry.moves : []) {
      if (from === queue) await producer.checkTarget(from, to, `its task ${task} has moved to`);
    }
    log.info(`consuming queue ${queue}`);
  }

  #host(): HostApi {
    const { log, producer } = this.#app;
    const { tokens } = producer.transport;
    return {
      log: (level, message) => log[level](message),
      warnOnce: producer.transport.warnOnce,
      token: (rejected) => (rejected === undefined ? tokens.get() : tokens.replace(rejected)),
      interrupt: (...job) => this.#pools.forEach((pool) => pool.interrupt(...job)),
      abandoned: (...job) => this.#pools.forEach((pool) => pool.abandoned(...job)),
      lost: (leaseId) => this.#pools.forEach((pool) => pool.lost(leaseId)),
      ping: () => undefined,
    };
  }

  async #finishJobs(): Promise<void> {
    const { state, keeper, graceMs } = this.#shared;
    const pools = this.#pools;
    keeper.channel.notify('setHealth', { takesJobs: false, hasFailed: state.failure !== undefined });
    keeper.channel.notify('stopGathering');
    if (!this.#hasCrashed) for (const pool of pools) pool.askToStop();
    state.log.info(`stopping; running jobs have ${graceMs / 1000} s to finish`);
    for (const pool of pools) pool.releaseWaiting();
    const linger = setTimeout(() => keeper.channel.notify('abortPops'), POP_LINGER_MS);
    const idle = state.until(() => pools.every((pool) => pool.idle));
    if (!(await within(graceMs, idle)) && !this.#hasCrashed) {
      for (const pool of pools) pool.interruptRunning();
      if (!(await within(INTERRUPT_MS, idle))) for (const pool of pools) pool.releaseRunning();
    }
    // A pop may wait for a token that never comes.
    await within(2 * POP_LINGER_MS, Promise.all(this.#fetching));
    clearTimeout(linger);
  }
}

/** The notices of a queue belong to that queue. */
function sourceOf({ queue, noticesOf }: Subscription): string {
  return noticesOf ?? queue;
}

function toTurns({ slots, processes, queueOrder = [] }: WorkOptions, known: Subscription[], pools: number): Turns {
  const shared = Math.min(slots ?? Infinity, processes || Infinity);
  const unknown = queueOrder.find((name) => !known.some((each) => sourceOf(each) === name));
  if (unknown !== undefined) throw new Error(`queue ${unknown} of the queue order has no task or consumer`);
  if (queueOrder.length > 0 && shared === Infinity) {
    throw new TypeError('a queue order needs slots or processes, which the queues then share');
  }
  return new Turns(shared, queueOrder, pools);
}

function select(subscriptions: Subscription[], queues?: readonly string[]): Subscription[] {
  const unknown = queues?.find((name) => !subscriptions.some((each) => sourceOf(each) === name));
  if (unknown !== undefined) throw new Error(`queue ${unknown} has no task or consumer`);
  const selected = subscriptions.filter((each) => queues?.includes(sourceOf(each)) ?? true);
  if (selected.length === 0) throw new Error('the worker has no task or consumer');
  const keys = selected.map(({ queue, group }) => JSON.stringify([queue, group || '']));
  const repeated = selected.find((_, index) => keys.indexOf(keys[index]!) !== index);
  if (repeated) throw new Error(`queue ${repeated.queue} has two consumers in the same group`);
  return selected;
}
