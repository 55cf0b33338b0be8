// A task's message is {"task": NAME, "args": OBJECT} in every language.
import { PermanentError } from './errors.js';
import { toHandler, type Handler, type HandlerOptions, type Job, type Subscription } from './job.js';
import type { PushOptions, Receipt } from './message.js';
import type { Producer } from './producer.js';
import type { Schedule, ScheduleOptions } from './schedules.js';

export interface TaskOptions extends HandlerOptions {
  /** The default is `default`. */
  queue?: string;
}

interface Envelope<Args = object> {
  task: string;
  args: Args;
}

/** A named function that runs in a worker. */
export class Task<Args extends object> {
  readonly #queue: TaskQueue;
  readonly #producer: Producer;

  constructor(
    readonly name: string,
    queue: TaskQueue,
    producer: Producer,
  ) {
    this.#queue = queue;
    this.#producer = producer;
  }

  /** Resolves when the broker has stored the job. */
  async enqueue(args: Args, options: PushOptions = {}): Promise<Receipt> {
    return this.#producer.push(this.#queue.queue, this.#envelope(args), options);
  }

  /** Declares a recurring job. It takes effect when a worker for the task's queue starts. */
  schedule(args: Args, options: ScheduleOptions): void {
    this.#queue.addSchedule({ ...options, name: options.name ?? this.name, payload: this.#envelope(args) });
  }

  #envelope(args: Args): Envelope {
    if (!isObject(args)) throw new TypeError(`the arguments of task ${this.name} must be an object`);
    return { task: this.name, args };
  }
}

/** The tasks and schedules of one queue. */
export class TaskQueue implements Subscription {
  readonly schedules: Schedule[] = [];
  readonly #handlers = new Map<string, Handler>();

  constructor(readonly queue: string) {}

  get hasHandlers(): boolean {
    return this.#handlers.size > 0;
  }

  addHandler<Args>(name: string, run: (args: Args, job: Job) => unknown, options: HandlerOptions): void {
    if (this.#handlers.has(name)) throw new Error(`queue ${this.queue} already has a task named ${name}`);
    const unwrap = (job: Job) => run((job.payload as Envelope<Args>).args, job);
    this.#handlers.set(name, toHandler(unwrap, options));
  }

  addSchedule(schedule: Schedule): void {
    if (this.schedules.some(({ name }) => name === schedule.name)) {
      throw new Error(`queue ${this.queue} already has a schedule named ${schedule.name}`);
    }
    this.schedules.push(schedule);
  }

  route(payload: unknown): Handler {
    if (!isObject(payload) || typeof payload.task !== 'string' || !isObject(payload.args)) {
      throw new PermanentError('the payload is not a task: expected {"task": NAME, "args": OBJECT}');
    }
    const handler = this.#handlers.get(payload.task);
    // This is retried, because a newer worker may know the task.
    if (!handler) throw new Error(`unknown task ${payload.task}`);
    return handler;
  }
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
