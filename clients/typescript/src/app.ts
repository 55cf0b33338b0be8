import type { Json, Saved, Schema } from './base/arguments.js';
import type { Duration } from './base/durations.js';
import { checkRange, QueenError, report } from './base/errors.js';
import { defaultLogger, warnOnce, type Logger } from './base/logger.js';
import { checkOptions, limitArguments, type Checked, type Table } from './base/options.js';
import { requireUnchanged } from './base/round-trip.js';
import { CONSUMER, toConsumer, type ConsumerOptions } from './client/consumer.js';
import { JobHandle } from './client/handle.js';
import { INTERNALS, type Internals } from './client/internals.js';
import { Producer, type ProducerOptions } from './client/producer.js';
import { Queue } from './client/queue.js';
import {
  TASK,
  Task,
  TASK_DEFAULTS,
  WORKFLOW,
  type TaskDefaults,
  type TaskOptions,
  type TaskOptionsWithSchema,
  type WorkflowOptions,
} from './client/task.js';
import { HOOK, type FailureHook, type HookOptions } from './jobs/hooks.js';
import {
  HANDLER,
  toPolicy,
  type Batch,
  type BatchJob,
  type HandlerOptions,
  type RunningJob,
  type WorkflowJob,
} from './jobs/job.js';
import type { EnqueueMiddleware, RunMiddleware } from './jobs/middleware.js';
import { Registry, type Hook } from './jobs/registry.js';
import { toSettings, type TransportOptions } from './protocol/http/settings.js';
import { Tokens } from './protocol/http/tokens.js';
import { Transport } from './protocol/http/transport.js';
import { PUSH, type PushOptions, type Receipt } from './protocol/message.js';
import { QUEUE, type QueueOptions } from './protocol/queues.js';
import { GRACE_MS, WORK, type WorkOptions } from './worker/common/options.js';
import { isChild, serveSupervisor } from './worker/processes/child.js';
import { Worker } from './worker/worker.js';

/** Workers renew their leases, so a longer one is probably meant as milliseconds. */
const LONG_LEASE_SECONDS = 3600;

/** The options of `new App`. */
export interface AppOptions<Track extends boolean = false> extends TransportOptions, ProducerOptions {
  /** The default of each task's `track`. */
  track?: Track;
  /**
   * The owner of this application's queue options and schedules, so that those that leave the code are removed.
   * A schedule needs one.
   */
  name?: string;
  /**
   * How long such a schedule stays, and how long a worker that has fallen silent counts as live.
   * The default is `QUEEN_SCHEDULE_RETENTION` in seconds, or else five minutes.
   */
  scheduleRetentionMs?: Duration;
  /** The default writes warnings and errors to standard error. */
  logger?: Logger;
  /** Stores what the handlers of tracked jobs log through `console` or `storePinoLine`, with each job. */
  storeLogs?: boolean;
  /** Options for every task and workflow that does not give its own. */
  taskDefaults?: TaskDefaults;
}

/** A worker inside a program that has other work, such as a web server. */
export interface EmbeddedWorker {
  /** False once the worker has failed or stopped. An outage of the brokers does not change it. */
  readonly healthy: boolean;
  /** Settles when the worker has ended. If it fails and nothing handles this promise, Node ends the process. */
  readonly done: Promise<void>;
  /** Changes how many jobs of `queue` run at a time, or of each queue that declares no `concurrency` of its own. */
  setConcurrency(concurrency: number, queue?: string): void;
  /** Lets the running jobs finish within the grace period. It never rejects. */
  stop(): Promise<void>;
  /** Calls `stop` at the end of a block with `await using`. */
  [Symbol.asyncDispose](): Promise<void>;
}

type Handle<Args, Result = unknown> = (args: Args, job: RunningJob) => Result | PromiseLike<Result>;
type HandleWorkflow<Args, Next, Result> = (args: Args, job: WorkflowJob<Next>) => Result | PromiseLike<Result>;
type HandleBatch<Args, Results> = (jobs: BatchJob<unknown, Args>[]) => Results | PromiseLike<Results>;
type BatchTaskOptions<Args, Own> = Omit<TaskOptions<Args>, 'track' | 'atMostOnce'> & {
  batch: Batch;
  track?: Own;
};
type OneOf<Results> = Results extends readonly (infer Result)[] ? Result : unknown;
type AsJson<Args> = Json<Args> & object;
/** Keeps an overload without a schema from fixing the parameter types of a task that has one. */
type WithoutSchema<Options> = Options & { schema?: undefined };
/** The broker stores no result for `null`. */
type Tracked<Result> = JobHandle<Saved<Result, undefined>>;
type ByDefault<Track, Result> = Track extends true ? Tracked<Result> : Receipt;

const APP: Table<AppOptions> = {
  token: 'token',
  tenant: 'string',
  tls: 'object',
  headers: 'object',
  pushTimeoutMs: 'ms',
  maxBufferBytes: 'number',
  track: 'boolean',
  name: 'string',
  scheduleRetentionMs: 'ms',
  logger: 'other',
  storeLogs: 'boolean',
  taskDefaults: 'object',
};

/** An application's tasks and consumers, and its connection to the brokers. */
export class App<Track extends boolean = false> {
  static {
    limitArguments(this.prototype, { push: 3 });
  }

  readonly #parts: Internals;
  readonly #track: boolean;
  readonly #taskDefaults: Checked<TaskDefaults>;

  /** @param url One or more brokers. The default is `QUEEN_URL` (comma-separated), or else the local broker. */
  constructor(url?: string | readonly string[], options?: AppOptions<Track>);
  constructor(options: AppOptions<Track>);
  constructor(first?: string | readonly string[] | AppOptions<Track>, second: AppOptions<Track> = {}) {
    const hasUrl = first == null || typeof first === 'string' || Array.isArray(first);
    const [url, given] = hasUrl ? [first as string[] | undefined, second] : [undefined, first as AppOptions<Track>];
    const { name, logger: log = defaultLogger } = given;
    const options = checkOptions('App', given, APP);
    this.#taskDefaults = checkOptions('taskDefaults', given.taskDefaults ?? {}, TASK_DEFAULTS);
    const retentionMs = options.scheduleRetentionMs ?? Number(process.env.QUEEN_SCHEDULE_RETENTION || 300) * 1000;
    checkRange('scheduleRetentionMs', retentionMs, 1, Number.MAX_SAFE_INTEGER);
    this.#track = options.track ?? false;
    const registry: Registry = new Registry(name, () => producer, warnOnce(log));
    const transport = new Transport(toSettings(url, options), Tokens.from(options.token), log);
    const producer = new Producer(transport, registry, options, log);
    this.#parts = {
      registry,
      producer,
      log,
      storesLogs: options.storeLogs,
      ownership: { owner: name, retentionMs: Math.ceil(retentionMs) },
    };
    Object.defineProperty(this, INTERNALS, { value: this.#parts });
  }

  /** Declares a task whose handler takes a list of jobs. If it is tracked, that may return the result of each. */
  task<Input extends object, Output, Results = unknown, Own extends boolean = Track>(
    name: string,
    options: BatchTaskOptions<Input, Own> & { schema: Schema<Input, Output> },
    handler: HandleBatch<Output, Results>,
  ): Task<Input, ByDefault<Own, OneOf<Results>>, Output>;
  task<Args extends object, Results = unknown, Own extends boolean = Track>(
    name: string,
    options: WithoutSchema<BatchTaskOptions<Args, Own>>,
    handler: HandleBatch<Args, Results>,
  ): Task<AsJson<Args>, ByDefault<Own, OneOf<Results>>, Args>;
  /** Declares a task. Omit `handler` to enqueue a task that another program runs. */
  task<Input extends object, Output, Result = unknown>(
    name: string,
    options: TaskOptions<Input> & { schema: Schema<Input, Output>; track: true },
    handler?: Handle<Output, Result>,
  ): Task<Input, Tracked<Result>, Output>;
  task<Input extends object, Output, Result = unknown>(
    name: string,
    options: TaskOptions<Input> & { schema: Schema<Input, Output>; track?: undefined },
    handler?: Handle<Output, Result>,
  ): Task<Input, ByDefault<Track, Result>, Output, Saved<Result, undefined>>;
  task<Input extends object, Output, Result = unknown>(
    name: string,
    options: TaskOptions<Input> & { schema: Schema<Input, Output> },
    handler?: Handle<Output, Result>,
  ): Task<Input, Receipt, Output, Saved<Result, undefined>>;
  task<Args extends object, Result = unknown>(
    name: string,
    options: WithoutSchema<TaskOptions<Args>> & { track: true },
    handler?: Handle<Args, Result>,
  ): Task<AsJson<Args>, Tracked<Result>, Args>;
  task<Args extends object, Result = unknown>(
    name: string,
    options: WithoutSchema<TaskOptions<Args>> & { track?: undefined },
    handler?: Handle<Args, Result>,
  ): Task<AsJson<Args>, ByDefault<Track, Result>, Args, Saved<Result, undefined>>;
  task<Args extends object, Result = unknown>(
    name: string,
    options: WithoutSchema<TaskOptions<Args>> & { track?: false },
    handler?: Handle<Args, Result>,
  ): Task<AsJson<Args>, Receipt, Args, Saved<Result, undefined>>;
  task<Args extends object>(
    name: string,
    options: WithoutSchema<TaskOptions<Args>>,
    handler?: Handle<Args>,
  ): Task<AsJson<Args>, Receipt | JobHandle, Args>;
  task(name: string, options: TaskOptionsWithSchema, handler?: Handle<never>): Task<object, unknown> {
    const checked = checkOptions(`task ${name}`, options, TASK);
    const { retries = checked.atMostOnce ? 0 : undefined } = checked;
    return this.#declare(name, { ...checked, track: checked.track ?? this.#track, retries }, handler);
  }

  /**
   * Declares a tracked task that has the effects of running straight through, however often it waits or is retried.
   * Its side effects and I/O must be in steps.
   */
  workflow<Input extends object, Output, Result = unknown>(
    name: string,
    options: WorkflowOptions<Input> & { schema: Schema<Input, Output> },
    handler?: HandleWorkflow<Output, Input, Result>,
  ): Task<Input, Tracked<Result>, Output>;
  workflow<Args extends object, Result = unknown>(
    name: string,
    options: WithoutSchema<WorkflowOptions<Args>>,
    handler?: HandleWorkflow<Args, AsJson<Args>, Result>,
  ): Task<AsJson<Args>, Tracked<Result>, Args>;
  workflow(
    name: string,
    options: WorkflowOptions<never>,
    handler?: HandleWorkflow<never, object, unknown>,
  ): Task<object, unknown> {
    if ('batch' in Object(options)) throw new TypeError('a batch cannot have steps, so a workflow cannot have one');
    const { errors = [], ...checked } = checkOptions(`workflow ${name}`, options, WORKFLOW);
    return this.#declare(name, { ...checked, track: true }, handler as Handle<never> | undefined, errors);
  }

  /** Declares a handler that takes the messages of a queue in lists. */
  consumer<Payload = unknown>(
    queue: string,
    options: ConsumerOptions & { batch: Batch },
    handler: (jobs: BatchJob<Payload>[]) => unknown,
  ): void;
  /** Declares a handler for every message of a queue. Each `group` receives all messages. */
  consumer<Payload = unknown>(
    queue: string,
    options: ConsumerOptions,
    handler: (job: RunningJob<Payload>) => unknown,
  ): void;
  consumer(queue: string, options: ConsumerOptions, handler: (jobs: never) => unknown): void {
    const checked = checkOptions(`the consumer of queue ${queue}`, options, CONSUMER);
    this.#parts.registry.addConsumer(toConsumer(queue, checked, handler));
  }

  /** Declares a handler for every job of a task queue that no task here takes. A tracked job stores its return value. */
  fallback(queue: string, options: HandlerOptions, handler: (job: RunningJob) => unknown): void {
    const policy = toPolicy(checkOptions(`the fallback of queue ${queue}`, options, HANDLER));
    this.#parts.registry.addFallback(queue, { run: handler, policy, storesResult: true });
  }

  /** Declares a queue's options. The newest running version of the code decides them. */
  queue(name: string, options: QueueOptions): void {
    const checked = checkOptions(`queue ${name}`, options, QUEUE);
    this.#parts.registry.addOptions(name, checked);
    const { leaseTime = 0 } = checked;
    if (leaseTime <= LONG_LEASE_SECONDS) return;
    const hours = (leaseTime / 3600).toFixed(1);
    this.#parts.log.warn(`leaseTime is in seconds: a crashed worker's jobs of queue ${name} return after ${hours} h`);
  }

  /** Returns an object that controls a queue. It declares nothing. */
  queues(name: string): Queue {
    return new Queue(this.#parts, name);
  }

  /** Adds a function that runs at least once for each job of any task that ends as dead or cancelled. */
  onFailure(hook: FailureHook, options: HookOptions = {}): void {
    const { compensates } = checkOptions('onFailure', options, HOOK);
    this.#parts.registry.addHook({ call: hook, compensates });
  }

  /** Adds middleware around every `enqueue` and `push`. The first one added is the outermost. */
  aroundEnqueue(middleware: EnqueueMiddleware): void {
    this.#parts.registry.aroundEnqueue.add(middleware);
  }

  /** Adds middleware around every handler. The first one added is the outermost. */
  aroundRun(middleware: RunMiddleware): void {
    this.#parts.registry.aroundRun.add(middleware);
  }

  /** Adds a function that runs before the first job, in each process that runs handlers. */
  onStart(hook: Hook): void {
    this.#parts.registry.addStartHook(hook);
  }

  /** Adds a function that runs after the last job, in each process that runs handlers. The last one added runs first. */
  onStop(hook: Hook): void {
    this.#parts.registry.onStop.push(hook);
  }

  /** Pushes any JSON value to any queue, and resolves when the broker has stored it. */
  async push(queue: string, payload: unknown, options: PushOptions = {}): Promise<Receipt> {
    requireUnchanged(`a message for queue ${queue}`, payload);
    return this.#parts.producer.push(queue, payload, checkOptions('push', options, PUSH));
  }

  /** Returns a handle for a tracked job that has been enqueued before, by any program. */
  job<Result = unknown>(queue: string, jobId: string): JobHandle<Result> {
    return new JobHandle(this.#parts.producer, queue, jobId);
  }

  /** Runs the declared tasks and consumers until the worker is stopped. It rejects if the worker fails. */
  async work(options: WorkOptions = {}): Promise<void> {
    if (!(options.processes && isChild())) return this.#worker(options).run(options.signal);
    const { maxMemoryMb = 0, graceMs = GRACE_MS } = checkOptions('the worker', options, WORK);
    await serveSupervisor(this.#parts, maxMemoryMb, graceMs);
  }

  /** Starts a worker in the background. It leaves SIGTERM and SIGINT to the program, which must call `stop`. */
  start(options: Omit<WorkOptions, 'signal' | 'processes' | 'maxMemoryMb'> = {}): EmbeddedWorker {
    if ((options as WorkOptions).processes) throw new TypeError('an embedded worker cannot have processes');
    const stop = new AbortController();
    const worker = this.#worker(options);
    const running = worker.run(stop.signal);
    const ended = running.catch((error: unknown) => this.#parts.log.error(`the worker has failed: ${report(error)}`));
    const end = () => {
      stop.abort();
      return ended;
    };
    return {
      get healthy() {
        return worker.healthy;
      },
      setConcurrency: (concurrency, queue) => worker.setConcurrency(concurrency, queue),
      done: ended.then(() => running),
      stop: end,
      [Symbol.asyncDispose]: end,
    };
  }

  /** Stops the workers, waits for the pushes in progress and closes the connections. A process can exit without it. */
  async close(): Promise<void> {
    const { registry, producer } = this.#parts;
    if (registry.workers.size > 0) await Promise.all([...registry.workers].map((worker) => worker.stop()));
    await producer.close();
  }

  #declare(
    name: string,
    own: Checked<TaskOptionsWithSchema>,
    handler?: Handle<never>,
    errors?: WorkflowOptions['errors'],
  ) {
    const given = Object.entries(own).filter(([, value]) => value !== undefined);
    const options = { ...this.#taskDefaults, ...Object.fromEntries(given) };
    return new Task<object, unknown>(name, options, this.#parts.registry, this.#parts.producer, handler, errors);
  }

  #worker(options: WorkOptions): Worker {
    if (this.#parts.producer.interceptor) throw new QueenError('a worker cannot start while a test captures the jobs');
    return new Worker(this.#parts, checkOptions('the worker', options, WORK));
  }
}
