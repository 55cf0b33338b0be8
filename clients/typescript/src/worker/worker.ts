// The worker, which takes jobs from the broker and runs their handlers. This file builds its parts and runs them.
//
// A job passes through the folders `fetch`, `schedule`, `run` and `report`; clients/README.md has the diagram. The
// requests for jobs are made by the *keeper*, a thread of its own. Lease renewals, acks and timeouts therefore go on
// even while a handler blocks the event loop. The application's thread, the *host*, decides when to pop.
import { hostname } from 'node:os';
import { getCACertificates } from 'node:tls';
import { checkInteger, QueenError } from '../base/errors.js';
import type { Checked } from '../base/options.js';
import type { Internals } from '../client/internals.js';
import type { Subscription } from '../jobs/job.js';
import { IMPLICIT_QUEUE } from '../protocol/queues.js';
import { checkOptions, formatLabels, type WorkOptions } from './common/options.js';
import { sourceOf } from './common/queue.js';
import { onStopRequest } from './common/signals.js';
import { WorkerState } from './common/state.js';
import { Control } from './control.js';
import { describeGroups } from './heartbeat.js';
import { KeeperClient } from './keeper/client.js';
import type { HostApi } from './keeper/protocol.js';
import { Supervisor } from './processes/supervisor.js';
import { JobLog } from './run/job-log.js';
import { localRunner } from './run/local.js';
import { HooklessTasks } from './schedule/hookless-tasks.js';
import { Pool } from './schedule/pool.js';
import type { Shared } from './schedule/shared.js';
import { Turns } from './schedule/turns.js';

/** How many workers this process has created. The number makes their ids differ. */
let created = 0;

/**
 * One worker: the keeper's thread, a runner for the handlers, and a pool for each subscription, which is a queue with a
 * consumer group and its handlers. The App and the command line create it.
 */
export class Worker {
  readonly #app: Internals;
  readonly #options: WorkOptions;
  readonly #shared: Shared;
  readonly #pools: Pool[];
  readonly #control: Control;

  /**
   * With `numberTag`, a number that JavaScript would round reaches the handler as a string with that tag. `--exec` and
   * `--http` use this to pass payloads on exactly.
   */
  constructor(app: Internals, options: Checked<WorkOptions>, numberTag?: string) {
    const { concurrency, graceMs, gatherMs } = checkOptions(options);
    const { processes, maxMemoryMb, healthFile, healthPort, healthHost, readyPath, drain: drains = false } = options;
    const consumerLabels = formatLabels(options.labels);
    const { registry, producer, log } = app;
    const subscriptions = select(registry.subscriptions, options.queues);
    const turns = toTurns(options, registry.subscriptions, subscriptions.length);

    this.#app = app;
    this.#options = options;
    const state = new WorkerState(log);
    // When a child process becomes free, `offer` lets the pools start their next jobs.
    const runner = processes ? new Supervisor(state, processes, maxMemoryMb, () => turns.offer()) : localRunner(app);
    // A job keeps its lease for `holdMs` after its timeout, and then fails although its handler still runs. A child
    // process is killed instead, which ends its job.
    const holdMs = runner.kills ? Infinity : graceMs;
    const transport = { ...producer.transport.settings, numberTag };
    const consumerId = `${hostname()}:${process.pid}${++created > 1 ? `:${created}` : ''}`;
    const health = { healthFile, healthPort, healthHost, readyPath };
    const hasTls = transport.brokers.some(({ url, proxy }) =>
      [url, proxy?.url].some((each) => each?.startsWith('https:')),
    );
    const certificates = hasTls ? getCACertificates('default') : undefined;
    const settings = { transport, certificates, holdMs, consumerId, consumerLabels, ...health };
    const keeper = new KeeperClient(settings, this.#host(), state);
    const jobLog = (options.logJobs ?? process.stderr.isTTY) ? new JobLog(log) : undefined;
    this.#shared = { state, keeper, runner, turns, graceMs, gatherMs, jobLog };
    this.#pools = subscriptions.map((each) => {
      const slots = Math.min(registry.concurrencyOf(sourceOf(each)) ?? concurrency, turns.slots);
      // These values apply until the broker has reported the real ones.
      const assumed = { settings: IMPLICIT_QUEUE, limited: false };
      const queue = { subscription: each, drains, concurrency: slots, ...assumed };
      return new Pool(this.#shared, queue, new HooklessTasks(producer.transport, state, each));
    });
    this.#control = new Control(app, this.#shared, this.#pools, consumerLabels);
  }

  /** Whether the worker has neither failed nor been asked to stop. */
  get healthy(): boolean {
    return !this.#shared.state.stopped;
  }

  /** Changes the concurrency of one queue or, without `queue`, of all queues that have not declared their own. */
  setConcurrency(concurrency: number, queue?: string): void {
    checkInteger('concurrency', concurrency, 1);
    const pools = this.#pools.filter(({ subscription }) => {
      const name = sourceOf(subscription);
      return queue === undefined ? this.#app.registry.concurrencyOf(name) === undefined : name === queue;
    });
    if (queue !== undefined && pools.length === 0) throw new RangeError(`the worker does not consume queue ${queue}`);
    for (const pool of pools) {
      pool.queue.concurrency = concurrency;
      pool.scheduler.fill();
    }
    this.#shared.state.notify();
    this.#control.describe();
  }

  /** Pauses the pops while the endpoint of `--http` is down, or resumes them. Running jobs continue. */
  setPaused(reason: 'endpoint' | undefined): void {
    for (const pool of this.#pools) pool.scheduler.setPaused(reason);
    this.#control.reportReadiness();
  }

  /** Resolves when the acks of the jobs that have ended are confirmed or given up, or when the worker has ended. */
  async flush(): Promise<void> {
    await this.#shared.keeper.channel.call('flush').catch(() => undefined); // `run` reports a failure
  }

  /**
   * Runs the worker until it has been asked to stop or has drained, and then shuts it down. Rejects with the first
   * error if the worker has failed. Without `signal`, SIGTERM and SIGINT stop it.
   */
  async run(signal?: AbortSignal): Promise<void> {
    const { state, keeper, runner } = this.#shared;
    const fail = (error: unknown) => state.fail(error);
    const stopListening = onStopRequest(signal, () => state.stop());
    // The shutdown is a chain of promises. After the stop, the worker ends its declarations and its jobs side by side.
    // The keeper then sends the last acks, while the runner runs the stop hooks.
    const stopped = state.until(() => state.stopped);
    const undeclared = stopped.then(() => this.#control.endDeclarations()).catch(fail);
    const finished = stopped.then(() => this.#control.finishJobs()).catch(fail);
    const closed = finished
      .then(() => keeper.close())
      .catch(fail)
      .then(() => undeclared);
    // The App uses this entry to stop the worker. `stop` does not wait for the stop hooks, because one of them may
    // itself be closing the App.
    const running = { queues: this.#options.queues, stop: () => (state.stop(), closed) };
    // The command line calls this after an uncaught error, and waits for the result before it exits.
    const crash = () => {
      this.#control.hasCrashed = true;
      fail(new QueenError('an uncaught error has stopped the worker'));
      return closed;
    };
    this.#app.registry.workers.add(running);
    this.#app.registry.onCrash.add(crash);
    this.#app.registry.warnOfUnused();
    void state.supervise(this.#control.serve(this.#options.drain).then(() => state.stop()));
    // After a crash, a job may still be running, so the stop hooks wait until the keeper has closed. A hook could make
    // that job fail, as by closing its database connection, and that failure must not reach the broker.
    const ended = finished.then(() => (this.#control.hasCrashed ? closed : undefined));
    await Promise.all([closed, ended.then(() => runner.stop()).catch(fail)]);
    this.#app.registry.onCrash.delete(crash);
    this.#app.registry.workers.delete(running);
    stopListening();
    if (state.failure) throw state.failure.error;
  }

  /** Returns the functions that the keeper calls in this thread. A pool ignores the calls about other pools' jobs. */
  #host(): HostApi {
    const { log, producer } = this.#app;
    const { tokens } = producer.transport;
    return {
      log: (level, message) => log[level](message),
      warnOnce: producer.transport.warnOnce,
      token: (rejected) => (rejected === undefined ? tokens.get() : tokens.replace(rejected)),
      interrupt: (...job) => this.#pools.forEach((pool) => pool.interruptions.interrupt(...job)),
      abandoned: (...job) => this.#pools.forEach((pool) => pool.interruptions.abandon(...job)),
      lost: (leaseId) => this.#pools.forEach((pool) => pool.interruptions.onLostLease(leaseId)),
      groups: () => describeGroups(this.#pools, this.#shared.turns),
      ping: () => undefined,
    };
  }
}

/**
 * Checks the queue order, and creates the object that divides the shared slots among the pools. `known` has all
 * subscriptions of the App, so the order may name a queue that this worker does not consume.
 */
function toTurns({ slots, processes, queueOrder = [] }: WorkOptions, known: Subscription[], pools: number): Turns {
  const shared = Math.min(slots ?? Infinity, processes || Infinity);
  const unknown = queueOrder.find((name) => !known.some((each) => sourceOf(each) === name));
  if (unknown !== undefined) throw new Error(`queue ${unknown} of the queue order has no task or consumer`);
  if (queueOrder.length > 0 && shared === Infinity) {
    throw new TypeError('a queue order needs slots or processes, which the queues then share');
  }
  return new Turns(shared, queueOrder, pools);
}

/** Returns the subscriptions that the option `queues` selects. Throws if a worker cannot serve that selection. */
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
