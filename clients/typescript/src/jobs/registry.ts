// Collects what a program declares: its tasks, consumers, queue options, schedules, middleware and hooks. Each App has
// one `Registry`, which the App and its tasks fill. The worker reads it to learn which queues to consume, and the
// producer to learn how to create a queue.
import { AsyncResource } from 'node:async_hooks';
import { checkInteger } from '../base/errors.js';
import type { Warn } from '../base/logger.js';
import type { OutgoingJob, Receipt } from '../protocol/message.js';
import {
  checkWeights,
  limitsOf,
  TASK_QUEUE,
  type BrokerQueueOptions,
  type Declaration,
  type QueueOptions,
} from '../protocol/queues.js';
import type { Schedule } from '../protocol/schedules.js';
import { requireDone } from './generators.js';
import type { DeclaredHook } from './hooks.js';
import type { Handler, Job, Subscription } from './job.js';
import { Chain } from './middleware.js';
import { Notices, type EndedJobReader } from './notices.js';
import { TaskQueue, type DeclaredTask } from './task-queue.js';
import { flushSpans, tracedEnqueue, tracedRun } from './tracing.js';

/** A start or stop hook, which runs once in each process that runs handlers. */
export type Hook = () => unknown;

/** A running worker, as far as the registry and the App need to know it. */
export interface RunningWorker {
  /** The queues to which the worker is restricted. Without them, it consumes all. */
  readonly queues?: readonly string[];
  /** Stops the worker, and resolves when its jobs have ended. */
  stop(): Promise<void>;
}

/** The result of running the start hooks. */
export interface Started {
  /** The asynchronous context in which each job begins. */
  readonly context: AsyncResource;
  /** Runs the stop hooks, the last one first. */
  stop(): Promise<void>;
}

/**
 * Everything that an application has declared. A running worker does not see later declarations, so the methods that
 * add one throw or warn if it comes too late.
 */
export class Registry {
  readonly schedules: Schedule[] = [];
  /**
   * The moves that tasks declare with `formerQueues`: a task's name and aliases, a queue that it has left, and one that
   * takes its new jobs. The producer looks for job ids in the former queues, and rejects a move from an encrypted queue
   * to one that is not.
   */
  readonly moves: { names: readonly string[]; from: string; to: string }[] = [];
  readonly aroundEnqueue = new Chain<OutgoingJob, Receipt>(() => tracedEnqueue(this.warn));
  readonly aroundRun = new Chain<Job, unknown>(() => tracedRun(this.warn));
  readonly onStart: Hook[] = [];
  readonly onStop: Hook[] = [];
  /** The workers that are running. They have read the schedules and the queues' options. */
  readonly workers = new Set<RunningWorker>();
  /**
   * The functions that the command line calls after an uncaught error, before it exits. Each stops a worker or an idle
   * child process, and resolves when the running jobs have ended or their time is up.
   */
  readonly onCrash = new Set<() => Promise<unknown>>();
  /** Whether an unhandled rejection would lead to `onCrash`. Only the command line sets this. */
  stopsOnRejection?: () => boolean;
  /**
   * Whether this process has enqueued a job, or is a child process that runs handlers. Queue options or a schedule that
   * are declared after that cause a warning, because they are probably in code that the worker never runs.
   */
  isInUse = false;

  /** Returns the App's producer. It is a function because the producer is created after the registry. */
  readonly #producer: () => EndedJobReader;
  readonly #consumers: Subscription[] = [];
  /** The App's own failure hooks, which apply to every task. */
  readonly #hooks: DeclaredHook[] = [];
  readonly #taskQueues = new Map<string, TaskQueue>();
  readonly #options = new Map<string, QueueOptions>();

  constructor(
    readonly name: string | undefined,
    producer: () => EndedJobReader,
    readonly warn: Warn,
  ) {
    this.#producer = producer;
  }

  /**
   * The queues that a worker consumes: those of tasks and consumers, and the notices of each queue with failure hooks.
   */
  get subscriptions(): Subscription[] {
    const all = [...this.#taskQueues.values()];
    // A task's own hook applies even if another program runs that task. The App's hooks apply only to the queues for
    // which this program has handlers.
    const hooked = all.filter((tasks) => tasks.hasHooks || (tasks.hasHandlers && this.#hooks.length > 0));
    const notices = hooked.map((tasks) => new Notices(tasks, this.#hooks, this.#producer));
    return [...all.filter((tasks) => tasks.hasHandlers), ...this.#consumers, ...notices];
  }

  hasTasks(queue: string): boolean {
    return this.#taskQueues.has(queue);
  }

  /** Whether any failure hook applies to the jobs of this queue. */
  hasHooks(queue: string): boolean {
    return this.subscriptions.some(({ noticesOf }) => noticesOf === queue);
  }

  /** Adds a task to each of `queues`. `keyed` lists those of them in which its new jobs have a key. */
  addTask(task: DeclaredTask, queues: readonly string[], keyed: readonly string[]): void {
    for (const queue of queues) {
      const tasks = this.#taskQueues.get(queue) ?? new TaskQueue(queue);
      if (task.handler && !tasks.hasHandlers)
        this.#checkNotWorking(`task ${task.name} of the new queue ${queue}`, queue);
      tasks.add(task);
      tasks.keyed ||= keyed.includes(queue);
      this.#taskQueues.set(queue, tasks);
    }
  }

  /** Sets the handler for the messages of a task queue that no task handles. */
  addFallback(queue: string, handler: Handler): void {
    const tasks = this.#taskQueues.get(queue) ?? new TaskQueue(queue);
    if (tasks.fallback) throw new Error(`queue ${queue} already has a fallback`);
    if (!tasks.hasHandlers) this.#checkNotWorking('a fallback', queue);
    this.#taskQueues.set(queue, Object.assign(tasks, { fallback: handler }));
  }

  addConsumer(consumer: Subscription): void {
    this.#checkNotWorking('a consumer', consumer.queue);
    if (/(^|\.)[*#](\.|$)|\*$/.test(consumer.queue)) {
      this.warn(
        `queue names have no wildcards, so the consumer of ${consumer.queue} gets only the messages of a queue with ` +
          'exactly that name',
      );
    }
    this.#consumers.push(consumer);
  }

  /**
   * Adds a failure hook. A task passes its own `list` of hooks and its `queues`. Without them, the hook is the App's,
   * and the queue `undefined` stands for any queue: no worker at all may be running.
   */
  addHook(hook: DeclaredHook, list = this.#hooks, queues: readonly (string | undefined)[] = [undefined]): void {
    if (typeof hook.call !== 'function') throw new TypeError('a failure hook must be a function');
    for (const queue of queues) this.#checkNotWorking('a failure hook', queue);
    list.push(hook);
  }

  addOptions(queue: string, options: QueueOptions): void {
    this.#checkNotWorking(`the options of queue ${queue}`);
    this.#warnIfInUse(`queue ${queue}`);
    if (this.#options.has(queue)) throw new Error(`the options of queue ${queue} have been declared already`);
    if (options.concurrency !== undefined) checkInteger('concurrency', options.concurrency, 1);
    limitsOf(options); // called only because it throws for an invalid limit
    if (options.weights !== undefined) checkWeights(options.weights);
    const drops = options.deadLetterQueue === false; // the broker needs all three
    this.#options.set(queue, { ...(drops && { dlqAfterMaxRetries: false, lossExpected: true }), ...options });
  }

  addSchedule(schedule: Schedule): void {
    this.#checkNotWorking(`schedule ${schedule.name}`);
    if (!this.name) {
      throw new TypeError(
        `schedule ${schedule.name} needs an App with a name, which lets workers remove the schedule when it leaves the code`,
      );
    }
    this.#warnIfInUse(`schedule ${schedule.name}`);
    if (this.schedules.some(({ queue, name }) => queue === schedule.queue && name === schedule.name)) {
      throw new Error(`queue ${schedule.queue} already has a schedule named ${schedule.name}`);
    }
    this.schedules.push(schedule);
  }

  addStartHook(hook: Hook): void {
    this.#checkNotWorking('a start hook');
    this.onStart.push(hook);
  }

  /** Warns of queue options and failure hooks that have no effect, because the App has no handler for them. */
  warnOfUnused(): void {
    const consumed = new Set(this.subscriptions.map(({ queue, noticesOf }) => noticesOf ?? queue));
    for (const queue of this.#options.keys()) {
      if (consumed.has(queue)) continue;
      this.warn(`the App has no handler for queue ${queue}, so its options have no effect once that queue exists`);
    }
    if (this.#hooks.length > 0 && !this.subscriptions.some(({ noticesOf }) => noticesOf)) {
      this.warn('the App runs no task, so its failure hook has no effect');
    }
  }

  concurrencyOf(queue: string): number | undefined {
    return this.#options.get(queue)?.concurrency;
  }

  /**
   * Returns what the library declares to the broker for a queue, or `undefined` if that has neither tasks nor options.
   * - `defaults` are the settings that the queue's tasks and limits imply.
   * - `options` come from `app.queue`, and a worker also applies them to an existing queue.
   * - `required` names the options without which a worker must not start.
   */
  declarationOf(queue: string): Declaration | undefined {
    const tasks = this.#taskQueues.get(queue);
    const declared = this.#options.get(queue);
    if (!tasks && !declared) return undefined;
    // The broker does not know these three options. `concurrency` is for the worker, and `limitsOf` translates the
    // other two.
    const own = { ...declared, concurrency: undefined, limit: undefined, limitPerKey: undefined } as BrokerQueueOptions;
    const limits = limitsOf(declared ?? {});
    const isOrdered = own.ordering === 'partition';
    // An ordered queue with tasks or limits needs individual acks, unless the program has chosen a mode. That mode is
    // sent among the defaults, because the options are only what the program has chosen.
    const isImplied = isOrdered && !own.ackMode && (tasks !== undefined || Object.keys(limits).length > 0);
    const implied = isImplied ? ({ ackMode: 'individual' } as const) : {};
    // A `keyed` queue gives each key of its jobs a fair share, and can limit it. With cumulative acks, a key only
    // orders the jobs, so such a queue is not declared as `keyed`.
    const isCumulative = isOrdered && !isImplied && own.ackMode !== 'individual';
    const hasKeys = tasks?.keyed || declared?.limitPerKey || Object.keys(own.weights ?? {}).length > 0;
    const keyed = hasKeys && !isCumulative ? { keyed: true } : {};
    const options = declared && { ...keyed, ...own, ...limits };
    const required = [...Object.keys(limits), ...(own.encryptionEnabled ? ['encryptionEnabled'] : [])];
    return { queue, defaults: tasks ? { ...TASK_QUEUE, ...keyed, ...implied } : implied, options, required };
  }

  /** Runs the start hooks, and returns the context for jobs and the function that runs the stop hooks. */
  async start(): Promise<Started> {
    for (const hook of this.onStart) requireDone('a start hook', await hook());
    const stop = async () => {
      await flushSpans();
      const errors: unknown[] = [];
      for (const hook of this.onStop.toReversed()) {
        try {
          requireDone('a stop hook', await hook());
        } catch (error) {
          errors.push(error);
        }
      }
      if (errors.length > 0) throw errors[0];
    };
    // This captures the asynchronous context as the start hooks have left it. The jobs and the stop hooks run in it,
    // and so see what a start hook has put in an `AsyncLocalStorage`.
    const context = new AsyncResource('queen-broker.worker');
    return { context, stop: () => context.runInAsyncScope(stop) };
  }

  /** Whether a worker is running. With `queue`, a worker that is restricted to other queues does not count. */
  #isWorking(queue?: string): boolean {
    return [...this.workers].some(({ queues }) => queue === undefined || !queues || queues.includes(queue));
  }

  #checkNotWorking(what: string, queue?: string): void {
    if (this.#isWorking(queue)) throw new Error(`declare ${what} before the worker starts`);
  }

  #warnIfInUse(what: string): void {
    if (!this.isInUse) return;
    this.warn(
      `${what} is declared after the App has begun to handle jobs; ` +
        'only a worker applies it, so it must be in the code that workers run before they start',
    );
  }
}
