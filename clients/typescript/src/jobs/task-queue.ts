// Finds the task of a message. Several tasks can share a queue, so in every language a task's payload is an envelope
// that names it: {"task": NAME, "args": OBJECT}. The registry has one `TaskQueue` for each queue with tasks, and the
// worker consumes that as a `Subscription`.
import type { Schema } from '../base/arguments.js';
import { PermanentError } from '../base/errors.js';
import type { DeclaredHook } from './hooks.js';
import type { Handler, Subscription } from './job.js';

/** The payload of a task's message. `enqueuedAt` and `expiresAt` are milliseconds since the epoch. */
export interface Envelope {
  task: string;
  args: Record<string, unknown>;
  /** When the job was enqueued. It is present if the message's own time may be later, as after a delay or a wait. */
  enqueuedAt?: number;
  expiresAt?: number;
  /** For an occurrence of a schedule: how long after its due time it may still start. */
  expiresInMs?: number;
  /** Set for the child of `job.invoke`, whose ack must include its result or error. */
  invoked?: true;
}

/** One declaration of a task, as the registry keeps it. */
export interface DeclaredTask {
  readonly name: string;
  /** Other names under which the task's messages may arrive. */
  readonly aliases: readonly string[];
  /** The task's handler. It is missing if another program runs the task. */
  readonly handler?: Handler;
  readonly schema?: Schema;
  readonly hooks: DeclaredHook[];
}

/** The tasks that a program has declared for one queue. */
export class TaskQueue implements Subscription {
  /** Whether any task gives a key to the jobs that it enqueues here. */
  keyed = false;
  hasBatches = false;
  /** Maps each alias of a task to its current name. */
  aliases?: Map<string, string>;
  /** The handler for every message that no task handles, including one that is not a task. */
  fallback?: Handler;
  readonly #all: DeclaredTask[] = [];
  /**
   * The declaration for each name and alias. A task may be declared several times, but only once with a handler. That
   * declaration is the one in this map, and `find` collects the hooks of all. The key `undefined` is never set: looking
   * it up for a message that is not a task simply finds nothing.
   */
  readonly #byName = new Map<string | undefined, DeclaredTask>();

  constructor(readonly queue: string) {}

  get hasHandlers(): boolean {
    return this.handlers.length > 0;
  }

  get handlers(): Handler[] {
    return this.#all.flatMap(({ handler }) => handler ?? []).concat(this.fallback ?? []);
  }

  get hooks(): DeclaredHook[] {
    return this.#all.flatMap(({ hooks }) => hooks);
  }

  get hasHooks(): boolean {
    return this.#all.some(({ hooks }) => hooks.length > 0);
  }

  get hasWorkflows(): boolean {
    return this.#all.some(({ handler }) => handler?.workflow);
  }

  get tasks(): string[] {
    return this.#all.flatMap(({ name, aliases, handler }) => (handler ? [name, ...aliases] : []));
  }

  /** The names and aliases of the tasks that another program runs, and for which this one has hooks. */
  get hookedRemoteTasks(): string[] {
    return [...this.#byName].flatMap(([name, { handler }]) => (!handler && this.find(name) ? [name!] : []));
  }

  add(task: DeclaredTask): void {
    const names = new Set([task.name, ...task.aliases]);
    // Only two handlers conflict. A declaration without a handler may share its name with any other.
    const taken = task.handler && [...names].find((name) => this.#byName.get(name)?.handler);
    if (taken !== undefined) throw new Error(`queue ${this.queue} already has a task named ${taken}`);
    this.#all.push(task);
    this.hasBatches ||= task.handler?.policy.batch !== undefined;
    for (const name of names) {
      if (this.#byName.get(name)?.handler) continue;
      this.#byName.set(name, task);
      // This declaration now has the name. If an earlier one without a handler had it as an alias, that alias ends.
      if (name === task.name) this.aliases?.delete(name);
      else (this.aliases ??= new Map()).set(name, task.name);
    }
  }

  /** Returns the current name, the schema and the hooks of a task that this program runs, or has a hook for. */
  find(name?: string): Pick<DeclaredTask, 'name' | 'schema' | 'hooks'> | undefined {
    const task = this.#byName.get(name);
    const hooks = this.#all.flatMap((each) => (each.name === task?.name ? each.hooks : []));
    return task && (task.handler || hooks.length > 0) ? { name: task.name, schema: task.schema, hooks } : undefined;
  }

  taskOf(payload: unknown): string | undefined {
    if (isEnvelope(payload)) return this.aliases?.get(payload.task) ?? payload.task;
    if (this.fallback) return undefined;
    throw new PermanentError('the payload is not a task: expected {"task": NAME, "args": OBJECT}');
  }

  handlerOf(task?: string): Handler | undefined {
    return this.#byName.get(task)?.handler ?? this.fallback;
  }
}

export function isEnvelope(payload: unknown): payload is Envelope {
  return isObject(payload) && typeof payload.task === 'string' && isObject(payload.args);
}

export function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
