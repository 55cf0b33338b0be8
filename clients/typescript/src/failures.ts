// Failure hooks. The broker records a notice when a job dies or is cancelled, and the hooks run as that notice's job.
import { convert, type Schema } from './arguments.js';
import { lacksKey, WaitsForKey } from './errors.js';
import { toPolicy, type Handler, type Job, type Subscription } from './job.js';
import type { Producer } from './producer.js';
import { isEnvelope, type TaskQueue } from './task-queue.js';

/** A job that has ended as dead or cancelled. */
export interface FailedJob<Args = Record<string, unknown>> {
  readonly id: string;
  readonly jobId?: string;
  /** The task's current name. It is missing, and `args` is empty, if the message was not a task. */
  readonly task?: string;
  readonly queue: string;
  /** As the handler would get them or, if the task's schema rejects them, as JSON. */
  readonly args: Args;
  readonly headers: Readonly<Record<string, unknown>>;
  readonly state: 'dead' | 'cancelled';
  readonly cause: 'failed' | 'expired' | 'cancelled';
  readonly error?: string;
  /** The first line of the error's message, without the class and stack of `error`. */
  readonly errorMessage?: string;
  /** The error's name, or one such as `Timeout`, `Crash` and `MaxDeliveriesReached`. */
  readonly errorType?: string;
  readonly attempts: number;
  readonly failedStep?: string;
  /** The values of its finished steps and waits, by name. */
  readonly steps: Readonly<Record<string, unknown>>;
}

/** `job` is the hook's own job, which is retried if the hook throws, and can have steps. */
export type FailureHook<Args = Record<string, unknown>> = (failed: FailedJob<Args>, job: Job) => unknown;

type Nullable = 'jobId' | 'headers' | 'error' | 'errorType' | 'failedStep';

/** The payload of a notice. */
export type Notice = Pick<FailedJob, 'state' | 'cause' | 'attempts'> & {
  [Key in Nullable]?: FailedJob[Key] | null;
} & { transactionId: string; uid?: string | null; data: unknown };

const POLICY = toPolicy({ retries: 15, backoffMs: [1000, 3_600_000] });

export function failedTaskOf(notice: unknown): string | undefined {
  const { data } = Object(notice) as Notice;
  return isEnvelope(data) ? data.task : undefined;
}

function messageOf({ error, errorType }: Notice): string | undefined {
  if (error == null) return undefined;
  const lines = error.split('\n');
  const isNamed = (line: string) => line.split(': ')[0]!.split(/[ .]/).at(-1) === errorType;
  // In a traceback from Python, the error comes last.
  const line = /^[ +\w]*Traceback \(/m.test(error) ? (lines.filter(isNamed).at(-1) ?? lines.at(-1)) : lines[0];
  return line!.replace(/^[ |]*[\w.<>]+( \[\w+\])?(: |$)/, '');
}

function waitForKey(error: unknown): never {
  throw lacksKey(error) ? new WaitsForKey() : error;
}

/** The notices of one queue. */
export class Notices implements Subscription {
  readonly queue: string;
  readonly noticesOf: string;
  readonly #tasks: TaskQueue;
  readonly #appHooks: readonly FailureHook[];
  readonly #producer: () => Producer;

  constructor(tasks: TaskQueue, appHooks: readonly FailureHook[], producer: () => Producer) {
    this.queue = `${tasks.queue}$failures`;
    this.noticesOf = tasks.queue;
    this.#tasks = tasks;
    this.#appHooks = appHooks;
    this.#producer = producer;
  }

  handlerOf(_: unknown, payload: unknown): Handler | undefined {
    const name = failedTaskOf(payload);
    const task = this.#tasks.find(name);
    if (name !== undefined && !task && this.#appHooks.length === 0) return undefined;
    const hooks = [...(task?.hooks ?? []), ...this.#appHooks];
    const run = async (job: Job) => {
      if (hooks.length === 0) return;
      const failed = await this.#read(job.payload as Notice, task?.name ?? name, task?.schema);
      for (const hook of hooks) await hook(failed, job);
    };
    return { run, policy: POLICY, warn: this.#producer().warn };
  }

  async #read(notice: Notice, task?: string, schema?: Schema): Promise<FailedJob> {
    const { transactionId: id, jobId, uid, data, state, cause, attempts } = notice;
    const queue = this.noticesOf;
    const entries = jobId && uid ? await this.#producer().steps(queue, jobId, uid).catch(waitForKey) : [];
    const saved = entries.filter(({ kind }) => kind !== 'failure' && kind !== 'abandoned');
    let args = isEnvelope(data) ? data.args : {};
    try {
      if (schema) args = (await convert(task!, schema, structuredClone(args))) as typeof args;
    } catch {
      // Invalid arguments may be why the job has failed.
    }
    return {
      id,
      jobId: jobId ?? undefined,
      task,
      queue,
      args,
      headers: notice.headers ?? {},
      state,
      cause: notice.errorType === 'Expired' && state === 'dead' ? 'expired' : cause,
      error: notice.error ?? undefined,
      errorMessage: messageOf(notice),
      errorType: notice.errorType ?? undefined,
      attempts,
      failedStep: notice.failedStep ?? undefined,
      steps: Object.fromEntries(saved.map(({ name, value }) => [name, value])),
    };
  }
}
