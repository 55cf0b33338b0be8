import { randomUUID } from 'node:crypto';
import { convert, type Schema } from '../base/arguments.js';
import { toTime, type Duration, type Time } from '../base/durations.js';
import { ErrorClasses, type ErrorClass } from '../base/error-names.js';
import { checkRange, StepOverrunError } from '../base/errors.js';
import { checkOptions, limitArguments, type Checked, type Table } from '../base/options.js';
import { checkArguments, checkRestored, requireUnchanged, snapshot } from '../base/round-trip.js';
import type { Attempt } from '../jobs/attempt.js';
import {
  BATCH,
  HANDLER,
  toBatchLimits,
  toPolicy,
  type Batch,
  type Handler,
  type HandlerOptions,
  type RunningJob,
  type Workflow,
} from '../jobs/job.js';
import { HOOK, type DeclaredHook, type FailureHook, type HookOptions } from '../jobs/hooks.js';
import type { Registry } from '../jobs/registry.js';
import type { Call } from '../jobs/steps/api.js';
import { isObject, type Envelope } from '../jobs/task-queue.js';
import { argumentsOf, withArguments } from '../jobs/waking.js';
import { checkJobId, checkPriority, ONCE, PUSH, toName, type PushOptions, type Receipt } from '../protocol/message.js';
import { SCHEDULE, toCron, type Schedule, type ScheduleOptions } from '../protocol/schedules.js';
import { JobHandle } from './handle.js';
import type { Place, Producer } from './producer.js';
import { Schedules } from './schedules.js';

/** The options of `App.task`. */
export interface TaskOptions<Args = object> extends HandlerOptions {
  /** The default is `default`. */
  queue?: string;
  /** Enqueueing returns a `JobHandle`, with the job's state and return value. */
  track?: boolean;
  /** A tracked job that has started becomes a dead letter after any failure, crash or interruption. */
  atMostOnce?: boolean;
  /** Returns the job's partition, to which the queue's `limitPerKey` and `Throttled` apply. */
  key?: (args: Args) => string | number | null | undefined;
  /** For an enqueue that has no `delayMs`, `at` or `debounce` of its own. */
  delayMs?: Duration;
  /** Earlier names. Their jobs run as this task. */
  aliases?: readonly string[];
  /** The queues that the task has left. Workers still run its jobs from them. */
  formerQueues?: readonly string[];
  /** The queues that an enqueue may choose instead of `queue`. */
  otherQueues?: readonly string[];
  /** Any other error makes the job a dead letter at once. This does not affect timeouts and crashes. */
  retryOn?: readonly ErrorClass[];
  /** These errors make the job a dead letter at once, even if `retryOn` has their base class. */
  noRetryOn?: readonly ErrorClass[];
}

/** The options of `App.workflow`. */
export interface WorkflowOptions<Args = object> extends Omit<TaskOptions<Args>, 'track' | 'atMostOnce'> {
  /**
   * Minified code needs this. It names the classes of errors that the handler tests with `instanceof`, as in
   * `{ CardDeclined }`. The keys are stored, so a minifier may rename the classes.
   */
  errors?: readonly ErrorClass[] | Readonly<Record<string, ErrorClass>>;
  /** A cancellation or a lost lease interrupts the running steps at once, instead of giving them the grace period. */
  interruptible?: boolean;
  /** The least priority of a job after a wait, and of its children. With 1, the jobs that have begun go first. */
  resumePriority?: number;
}

/** The options of tasks and workflows for which an App can have its own defaults. */
export type TaskDefaults = Pick<TaskOptions, keyof HandlerOptions | 'queue' | 'retryOn' | 'noRetryOn'>;

/** The schema checks the JSON form of the arguments in the producer, and converts it for the handler. */
export type TaskOptionsWithSchema = TaskOptions<never> & { schema?: Schema; batch?: Batch };

type DeclaredOptions = Checked<TaskOptionsWithSchema> & Pick<WorkflowOptions, 'interruptible' | 'resumePriority'>;

/** The options of `Task.enqueue`. */
export interface EnqueueOptions extends PushOptions {
  /** One of the task's `otherQueues`. */
  queue?: string;
  /** If the job has not started by then, it becomes a dead letter without running. */
  expiresAt?: Time;
  /** The same, counted from this call. */
  expiresInMs?: Duration;
  /** If false, a finished job keeps its `jobId` too, for as long as the broker keeps it. */
  reuse?: boolean;
}

/** The options of `Task.call`, which describes a child job. */
export type CallOptions = Omit<EnqueueOptions, 'delayMs' | 'at' | 'debounce' | 'connection'>;

export const TASK_DEFAULTS: Table<TaskDefaults> = { ...HANDLER, queue: 'string', retryOn: 'list', noRetryOn: 'list' };

const ANY_TASK = {
  ...TASK_DEFAULTS,
  key: 'function',
  delayMs: 'ms',
  aliases: 'list',
  formerQueues: 'list',
  otherQueues: 'list',
  schema: 'other',
} as const;

export const TASK: Table<TaskOptionsWithSchema> = {
  ...ANY_TASK,
  track: 'boolean',
  atMostOnce: 'boolean',
  batch: BATCH,
};

export const WORKFLOW: Table<WorkflowOptions> = {
  ...ANY_TASK,
  errors: 'other',
  interruptible: 'boolean',
  resumePriority: 'number',
};

const ENQUEUE: Table<EnqueueOptions> = {
  ...PUSH,
  queue: 'string',
  expiresAt: 'other',
  expiresInMs: 'ms',
  reuse: 'boolean',
};

/**
 * A named function that runs in a worker. `Enqueued` is a `JobHandle` if the task is tracked, and `Received` is what
 * the handler gets for `Args`. `Result` is what `job.invoke` returns for a task that is not tracked.
 */
export class Task<Args extends object, Enqueued = Receipt, Received = unknown, Result = unknown> {
  static {
    limitArguments(this.prototype, { enqueue: 2, call: 2, schedule: 2 });
  }

  readonly queue: string;
  readonly #options: Checked<TaskOptionsWithSchema>;
  readonly #registry: Registry;
  readonly #producer: Producer;
  readonly #queues: readonly string[];
  readonly #names: readonly string[];
  readonly #isWorkflow: boolean;
  readonly #hooks: DeclaredHook[] = [];

  /** @internal */
  constructor(
    readonly name: string,
    options: DeclaredOptions,
    registry: Registry,
    producer: Producer,
    handle?: (args: never, job: RunningJob) => unknown,
    errors?: WorkflowOptions['errors'],
  ) {
    const { queue = 'default', key, aliases = [], otherQueues = [], formerQueues = [], retryOn, noRetryOn } = options;
    checkLists({ aliases, otherQueues, formerQueues }, 'string');
    checkLists({ retryOn, noRetryOn }, 'function');
    if (options.schema && !options.schema['~standard'])
      throw new TypeError(`the option schema of task ${name} must be a Standard Schema`);
    if (options.atMostOnce && !errors && (options.retries || !options.track)) {
      throw new TypeError('a task with atMostOnce must be tracked, and cannot have retries');
    }
    if (options.atMostOnce && options.batch) {
      throw new TypeError(
        'a task with atMostOnce cannot have a batch, because the jobs of a batch that fails run again',
      );
    }
    this.queue = queue;
    this.#names = [name, ...aliases];
    this.#options = options;
    this.#isWorkflow = errors !== undefined;
    this.#registry = registry;
    this.#producer = producer;
    this.#queues = [...new Set([queue, ...otherQueues, ...formerQueues])];
    const classes = errors === undefined ? errors : new ErrorClasses(errors, [retryOn ?? [], noRetryOn ?? []].flat());
    for (const short of (handle && classes?.minified) ?? []) {
      producer.log.warn(
        `workflow ${name} lists the error class "${short}", whose name looks minified, so another build may not ` +
          'recognize its saved errors; name the class in an object, as in errors: { CardDeclined }',
      );
    }
    checkPriority(options.resumePriority);
    const toArgs = async (args: object) => {
      const { payload, checked } = this.#wrap(args as Args, {});
      await checked;
      return payload.args;
    };
    const workflow = classes && { errors: classes, resumePriority: options.resumePriority, toArgs };
    const handler = handle && toHandler(name, handle, options, workflow);
    const declared = { name, aliases, handler, schema: options.schema, hooks: this.#hooks };
    const current = [queue, ...otherQueues];
    registry.addTask(declared, this.#queues, key ? current : []);
    for (const from of formerQueues.filter((each) => !current.includes(each))) {
      registry.moves.push(...current.map((to) => ({ names: this.#names, from, to })));
    }
  }

  /** Sets and removes recurring jobs at run time, such as one for each user. */
  get schedules(): Schedules<Args> {
    return new Schedules<Args>(this.#producer, this.queue, this.name, (args, options) =>
      this.#toSchedule(args, options),
    );
  }

  /** Resolves when the broker has stored the job. */
  async enqueue(args: Args, given: EnqueueOptions = {}): Promise<Enqueued> {
    const own = checkOptions(`enqueue of task ${this.name}`, given, ENQUEUE);
    const { track, delayMs } = this.#options;
    const options = delayMs && (own.delayMs ?? own.at ?? own.debounce) == null ? { ...own, delayMs } : own;
    const mayWait = track || options.jobId !== undefined || options.delayMs || options.at || options.debounce;
    const { queue, payload, partition, checked } = this.#wrap(args, options, mayWait ? Date.now() : undefined);
    if (checked) await checked;
    const pushed = toPushOptions(options, partition);
    if (!track) return (await this.#producer.push(queue, payload, pushed, this.#names)) as Enqueued;
    let place: Place | undefined;
    const receipt = await this.#producer.push(queue, payload, pushed, this.#names, track, (each) => (place = each));
    // A job id that is only the message's id may pass to a job of another key. A hook may have changed the key.
    const sent = place?.job.options;
    const key = sent && (sent.jobId ?? sent.id) === sent.id && !sent.debounce ? sent.partition || 'Default' : undefined;
    const origin = { receipt, names: this.#names, key, debounceKey: place?.message.debounceKey };
    return new JobHandle(this.#producer, place?.queue ?? queue, receipt.jobId!, origin) as Enqueued;
  }

  /** Describes a job for `job.children`, `job.invoke` or `JobHandle.send` to start. */
  call(args: Args, given: CallOptions = {}): Call<Enqueued extends JobHandle<infer Stored> ? Stored : Result> {
    const { delayMs, at, debounce, connection } = Object(given) as PushOptions;
    if (delayMs || at || debounce || connection) {
      throw new TypeError('a child cannot have a delay, debounce or a connection');
    }
    [args, given] = snapshot([args, given]); // they are encoded later, and a loop may reuse them
    const encoder =
      (isInvoked: boolean): Call['encode'] =>
      async (isEncrypted, leastPriority = 0, source) => {
        // A replay does not get here for a stored child, so it does not check that child again.
        const options = checkOptions(`call of task ${this.name}`, given, ENQUEUE);
        const { queue, payload, partition, checked } = this.#wrap(args, options, Date.now());
        if (isInvoked) payload.invoked = true;
        if (checked) await checked;
        const pushed = toPushOptions(options, partition);
        if (leastPriority > 0) pushed.priority = Math.max(pushed.priority ?? 0, leastPriority);
        const message = await this.#producer.prepare(queue, payload, pushed, this.name, isEncrypted);
        if (source !== undefined) await this.#producer.checkTarget(source, queue, 'starts children in');
        return message;
      };
    const check = async () => {
      const { payload, checked } = this.#wrap(args, checkOptions(`call of task ${this.name}`, given, ENQUEUE));
      await checked;
      JSON.stringify(payload);
    };
    return { encode: encoder(false), check, invoked: () => ({ encode: encoder(true), check }) };
  }

  /** Declares a recurring job. The App needs a name. It takes effect when one of its workers starts. */
  schedule(args: Args, options: ScheduleOptions): void {
    this.#registry.addSchedule(this.#toSchedule(args, options));
  }

  #toSchedule(args: Args, given: ScheduleOptions): Schedule {
    const options = checkOptions(`the schedule of task ${this.name}`, given, SCHEDULE);
    checkPriority(options.priority);
    requireUnchanged('the headers', options.headers);
    if (options.jobId !== undefined) checkJobId(options.jobId);
    const wrapped = this.#wrap(args, { queue: options.queue, partition: options.partition });
    const { name = this.name, expiresInMs } = options;
    if (expiresInMs != null) {
      checkRange('expiresInMs', expiresInMs, 1, Number.MAX_SAFE_INTEGER);
      wrapped.payload.expiresInMs = expiresInMs;
    }
    const timing = options.cron === undefined ? options : { ...options, cron: toCron(name, options.cron) };
    return { ...timing, ...wrapped, name, track: this.#options.track };
  }

  /** Adds a function that a worker runs at least once for each job of this task that ends as dead or cancelled. */
  onFailure(hook: FailureHook<Received>, options: HookOptions = {}): void {
    const { compensates } = checkOptions('onFailure', options, HOOK);
    if (compensates == null && this.#isWorkflow) {
      throw new TypeError(
        `a failure hook of workflow ${this.name} needs { compensates: true } if it undoes steps, so that no retry ` +
          'skips them as saved, and otherwise { compensates: false }',
      );
    }
    if (compensates && !this.#options.track) {
      throw new TypeError(`task ${this.name} must be tracked to have a hook that compensates`);
    }
    this.#registry.addHook({ call: hook as FailureHook, compensates }, this.#hooks, this.#queues);
  }

  /** `checked` is the outcome of an asynchronous schema. Any other has thrown already. */
  #wrap(args: Args, options: Checked<EnqueueOptions>, enqueuedAt?: number) {
    const { name } = this;
    const { schema, key, otherQueues } = this.#options;
    const { queue = this.queue } = options;
    if (!isObject(args)) throw new TypeError(`the arguments of task ${name} must be an object`);
    if (queue !== this.queue && !otherQueues?.includes(queue)) {
      throw new RangeError(`queue ${queue} is not among the otherQueues of task ${name}`);
    }
    checkArguments(name, args, schema !== undefined);
    const json = schema && JSON.stringify(args);
    const input: unknown = json && JSON.parse(json);
    const output = json && convert(name, schema, input);
    const check = (received: unknown) => checkRestored(name, args, input, received);
    const checked = output instanceof Promise ? output.then(check) : undefined;
    if (json && !checked) check(output);
    checked?.catch(() => undefined); // a schedule awaits it only when a worker starts
    const payload: Envelope = { task: name, args: json ? (JSON.parse(json) as Envelope['args']) : args };
    const expiresAt = expiryOf(options);
    if (enqueuedAt !== undefined) payload.enqueuedAt = enqueuedAt;
    if (expiresAt !== undefined) payload.expiresAt = expiresAt;
    return { queue, payload, checked, partition: options.partition ?? toKey(name, key?.(args as never)) };
  }
}

/** A spread that is followed by a new property is slow. */
function toPushOptions(options: Checked<EnqueueOptions>, partition: PushOptions['partition']): Checked<PushOptions> {
  if (options.reuse !== false) return Object.assign({}, options, { partition });
  if (options.jobId === undefined || options.debounce || options.id !== undefined) {
    throw new TypeError('reuse: false needs a jobId, and excludes id and debounce');
  }
  return Object.assign({}, options, { partition, id: ONCE + randomUUID() });
}

function toKey(task: string, key?: string | number | null): string | undefined {
  if (key === '') throw new TypeError(`the key of task ${task} cannot be empty`);
  return key == null ? undefined : toName(`the key of task ${task}`, key);
}

function expiryOf({ expiresAt, expiresInMs }: Checked<EnqueueOptions>): number | undefined {
  if (expiresInMs === undefined) return expiresAt ? toTime('expiresAt', expiresAt) : undefined;
  if (expiresAt) throw new TypeError('a job cannot have both expiresAt and expiresInMs');
  checkRange('expiresInMs', expiresInMs, 1, Number.MAX_SAFE_INTEGER);
  return Math.ceil(Date.now() + expiresInMs);
}

function checkLists(lists: Record<string, unknown>, type: 'string' | 'function'): void {
  for (const [name, list = []] of Object.entries(lists)) {
    if (Array.isArray(list) && list.every((each) => typeof each === type)) continue;
    throw new TypeError(`${name} must be a list of ${type === 'string' ? 'names' : 'classes'}`);
  }
}

function toHandler(
  name: string,
  handle: (args: never, job: RunningJob) => unknown,
  options: DeclaredOptions,
  workflow?: Workflow,
): Handler {
  const { schema, track, retryOn, noRetryOn } = options;
  const argsOf = (job: RunningJob) => (job.payload as Envelope).args;
  const converted = schema && argumentsOf(name, schema, workflow !== undefined);
  const runOne = converted
    ? async (job: RunningJob) => handle((await converted(job as Attempt, argsOf(job))) as never, job)
    : (job: RunningJob) => handle(argsOf(job) as never, job);
  const runBatch = async (call: RunningJob) => {
    const jobs = await withArguments(call as Attempt, converted && ((job) => converted(job, argsOf(job))));
    return jobs.length > 0 ? handle(jobs as never, call) : undefined;
  };
  const batch = toBatchLimits(options.batch);
  const run = batch ? runBatch : runOne;
  const forbidsRetry = (error: unknown) => noRetryOn?.some((each) => error instanceof each) ?? false;
  const retries = (error: unknown) =>
    !forbidsRetry(error) && (!retryOn || [...retryOn, StepOverrunError].some((each) => error instanceof each));
  const policy = {
    ...toPolicy(options),
    isWorkflow: workflow !== undefined,
    interruptible: options.interruptible,
    batch,
  };
  const atMostOnce = !workflow && options.atMostOnce;
  return { run, policy, storesResult: track, workflow, atMostOnce, retries, forbidsRetry };
}
