// A task's message is {"task": NAME, "args": OBJECT} in every language.
import { convert, type Schema } from './arguments.js';
import { PermanentError } from './errors.js';
import { JobHandle } from './handle.js';
import { toPolicy, type Handler, type HandlerOptions, type Job, type Subscription, type Workflow } from './job.js';
import { checkJobId, checkPriority, type PushOptions, type Receipt } from './message.js';
import type { Producer } from './producer.js';
import type { Registry } from './registry.js';
import type { ScheduleOptions } from './schedules.js';
import type { Call } from './steps/api.js';
import type { ErrorClass } from './steps/saved-error.js';

export interface TaskOptions extends HandlerOptions {
  /** The default is `default`. */
  queue?: string;
  /** Enqueueing returns a `JobHandle`, and the broker stores the handler's return value. */
  track?: boolean;
}

export interface WorkflowOptions extends Omit<TaskOptions, 'track'> {
  /** The classes for which `instanceof` works on a step's error, apart from the built-in ones and the library's. */
  errors?: readonly ErrorClass[];
}

/** The schema checks the JSON form of the arguments in the producer, and converts it for the handler. */
export type TaskOptionsWithSchema = TaskOptions & { schema?: Schema };

export type CallOptions = Omit<PushOptions, 'delayMs' | 'debounce' | 'connection'>;

interface Envelope {
  task: string;
  args: object;
}

/** A named function that runs in a worker. `Enqueued` is a `JobHandle` if the task is tracked. */
export class Task<Args extends object, Enqueued = Receipt> {
  readonly #options: TaskOptionsWithSchema;
  readonly #registry: Registry;
  readonly #producer: Producer;

  constructor(
    readonly name: string,
    readonly queue: string,
    options: TaskOptionsWithSchema,
    registry: Registry,
    producer: Producer,
  ) {
    this.#options = options;
    this.#registry = registry;
    this.#producer = producer;
  }

  /** Resolves when the broker has stored the job. */
  async enqueue(args: Args, options: PushOptions = {}): Promise<Enqueued> {
    const { name, queue } = this;
    const { track } = this.#options;
    const { payload, checked } = this.#wrap(args);
    if (checked) await checked;
    const receipt = await this.#producer.push(queue, payload, options, name, track);
    return (track ? new JobHandle(this.#producer, queue, receipt.jobId!, receipt) : receipt) as Enqueued;
  }

  /** Describes a child for `job.children`, and enqueues nothing. */
  call(args: Args, options: CallOptions = {}): Call {
    const { delayMs, debounce, connection } = options as PushOptions;
    if (delayMs || debounce || connection) throw new TypeError('a child cannot have a delay, debounce or a connection');
    return {
      encode: async (isEncrypted) => {
        const { payload, checked } = this.#wrap(args);
        if (checked) await checked;
        return this.#producer.encodeChild(this.queue, payload, options, this.name, isEncrypted);
      },
    };
  }

  /** Declares a recurring job. It takes effect when a worker of this application starts. */
  schedule(args: Args, options: ScheduleOptions): void {
    checkPriority(options.priority);
    if (options.jobId !== undefined) checkJobId(options.jobId);
    const { payload, checked } = this.#wrap(args);
    checked?.catch(() => undefined); // the worker reports it when it starts
    const { name = this.name } = options;
    this.#registry.addSchedule({ ...options, queue: this.queue, name, payload, checked, track: this.#options.track });
  }

  /** `checked` is the outcome of an asynchronous schema. Any other has thrown already. */
  #wrap(args: Args): { payload: Envelope; checked?: Promise<unknown> } {
    if (!isObject(args)) throw new TypeError(`the arguments of task ${this.name} must be an object`);
    const { schema } = this.#options;
    if (!schema) return { payload: { task: this.name, args } };
    const json = JSON.stringify(args);
    const output = convert(this.name, schema, JSON.parse(json));
    const payload = { task: this.name, args: JSON.parse(json) as object };
    return { payload, checked: output instanceof Promise ? output : undefined };
  }
}

/** The handlers of one queue's tasks. */
export class TaskQueue implements Subscription {
  readonly #handlers = new Map<string | undefined, Handler>();

  constructor(readonly queue: string) {}

  get hasHandlers(): boolean {
    return this.#handlers.size > 0;
  }

  get hasWorkflows(): boolean {
    return [...this.#handlers.values()].some(({ workflow }) => workflow);
  }

  addHandler(
    name: string,
    handle: (args: never, job: Job) => unknown,
    options: TaskOptionsWithSchema,
    workflow?: Workflow,
  ): void {
    if (this.#handlers.has(name)) throw new Error(`queue ${this.queue} already has a task named ${name}`);
    const { schema, track } = options;
    const argsOf = (job: Job) => (job.payload as Envelope).args;
    const run = schema
      ? async (job: Job) => handle((await convert(name, schema, argsOf(job))) as never, job)
      : (job: Job) => handle(argsOf(job) as never, job);
    this.#handlers.set(name, { run, policy: toPolicy(options), storesResult: track, workflow });
  }

  taskOf(payload: unknown): string {
    if (isObject(payload) && typeof payload.task === 'string' && isObject(payload.args)) return payload.task;
    throw new PermanentError('the payload is not a task: expected {"task": NAME, "args": OBJECT}');
  }

  handlerOf(task?: string): Handler | undefined {
    return this.#handlers.get(task);
  }
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
