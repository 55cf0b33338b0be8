// Failure hooks. The broker records a notice when a job dies or is cancelled, and the hooks run as that notice's job.
import { convert, type Schema } from '../base/arguments.js';
import { lacksKey, Postpone, QueenError, WaitsForKey } from '../base/errors.js';
import type { Warn } from '../base/logger.js';
import type { Table } from '../base/options.js';
import { recordsHooks } from '../protocol/compat.js';
import { idempotencyKey, originOf, type MessageIds } from '../protocol/identity.js';
import { members, type ChildRow, type StepResponse } from '../protocol/steps.js';
import type { Attempt } from './attempt.js';
import { isGeneratorObject } from './generators.js';
import { toPolicy, type Handler, type Job, type Subscription } from './job.js';
import { isEnvelope, type TaskQueue } from './task-queue.js';
import { isLateRecord } from './steps/race-names.js';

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
  /** The steps that may have had their effect: they were cut off, or their value is unstorable. */
  readonly uncertain: readonly string[];
  /** The waits that have timed out. Their value in `steps` is null. */
  readonly timedOut: readonly string[];
  /** Whether the job has been retried, or a newer job with its `jobId` may have started. */
  readonly superseded: boolean;
  /** Returns what `job.idempotencyKey` has returned in the job. */
  readonly idempotencyKey: (name: string) => string;
}

/** `job` is the hook's own job, which is retried if the hook throws, and can have steps. */
export type FailureHook<Args = Record<string, unknown>> = (failed: FailedJob<Args>, job: Job) => unknown;

/** What has become of the child of `job.invoke`. */
export interface InvokedChild {
  readonly jobId: string;
  readonly state: string;
  /** Present if it has completed. */
  readonly result?: unknown;
  readonly error?: string;
}

/** The job that a failure hook receives. */
export interface EndedJob<Args = Record<string, unknown>> extends FailedJob<Args> {
  /** By the names of their steps. For a hook that compensates, all have stopped. */
  readonly children: Readonly<Record<string, InvokedChild>>;
}

/** A `FailureHook` that may also read the job's children. */
export type EndedJobHook<Args = Record<string, unknown>> = (failed: EndedJob<Args>, job: Job) => unknown;

/** The options of `onFailure`. */
export interface HookOptions {
  /** The hook undoes steps of a tracked job. Once it has started, a retry needs `restart` or `force`. */
  compensates?: boolean;
}

/** The part of a producer that the hooks need. */
export interface EndedJobReader {
  readonly warn: Warn;
  steps(queue: string, jobId: string, uid?: string): Promise<StepResponse | undefined>;
  children(queue: string, jobId: string, uid: string, name: string): Promise<ChildRow[]>;
}

export interface DeclaredHook extends HookOptions {
  readonly call: EndedJobHook;
}

type Nullable = 'jobId' | 'headers' | 'error' | 'errorType' | 'failedStep';

/** The payload of a notice. */
export type Notice = Pick<FailedJob, 'state' | 'cause' | 'attempts'> & {
  [Key in Nullable]?: FailedJob[Key] | null;
} & MessageIds & { uid?: string | null; data: unknown };

const POLICY = toPolicy({ retries: 15, backoffMs: [1000, 3_600_000] });
/** How long a hook waits for a retry that is in progress, or for children that are stopping. A guess. */
const PAUSE_MS = { min: 100, max: 2000 };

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

/** Reports the start of the hooks to the broker. */
async function startHooks(job: Attempt, compensates: boolean): Promise<'saved' | 'superseded' | 'retried'> {
  const notice = job.payload as Notice;
  const { jobId } = notice;
  if (!jobId || !(compensates || recordsHooks(notice))) return 'saved';
  const { status, error } = await job.link('write', members({ op: 'hook', name: jobId, compensates }));
  if (status === 'saved' || status === 'superseded' || status === 'retried') return status;
  const ageMs = Date.now() - job.enqueuedAt.getTime();
  if (status === 'again') throw new Postpone(Math.min(Math.max(Math.ceil(ageMs / 4), PAUSE_MS.min), PAUSE_MS.max));
  throw new QueenError(`cannot start the failure hooks: ${error ?? status}`);
}

export const HOOK: Table<HookOptions> = { compensates: 'boolean' };

/** The notices of one queue. */
export class Notices implements Subscription {
  readonly queue: string;
  readonly noticesOf: string;
  readonly #tasks: TaskQueue;
  readonly #appHooks: readonly DeclaredHook[];
  readonly #producer: () => EndedJobReader;

  constructor(tasks: TaskQueue, appHooks: readonly DeclaredHook[], producer: () => EndedJobReader) {
    this.queue = `${tasks.queue}$failures`;
    this.noticesOf = tasks.queue;
    this.#tasks = tasks;
    this.#appHooks = appHooks;
    this.#producer = producer;
  }

  get compensates(): boolean {
    return [...this.#tasks.hooks, ...this.#appHooks].some((hook) => hook.compensates);
  }

  get hasAppHooks(): boolean {
    return this.#appHooks.length > 0;
  }

  get tasks(): string[] {
    return this.#tasks.hookedRemoteTasks;
  }

  lacksTaskOf(notice: unknown): boolean {
    const name = failedTaskOf(notice);
    return name !== undefined && !this.#tasks.find(name);
  }

  handlerOf(_: unknown, payload: unknown): Handler | undefined {
    const name = failedTaskOf(payload);
    const task = this.#tasks.find(name);
    if (this.lacksTaskOf(payload) && this.#appHooks.length === 0) return undefined;
    const hooks = [...(task?.hooks ?? []), ...this.#appHooks];
    const compensates = hooks.some((hook) => hook.compensates);
    const run = async (job: Job) => {
      if (hooks.length === 0) return;
      const status = await startHooks(job as Attempt, compensates);
      const failed = await this.#read(job as Attempt, status !== 'saved', task?.name ?? name, task?.schema);
      const due = status === 'retried' ? hooks.filter((hook) => !hook.compensates) : hooks;
      const results = [];
      for (const { call } of due) results.push(await call(failed, job));
      return results.find(isGeneratorObject); // the worker warns of it
    };
    return { run, policy: POLICY, warn: this.#producer().warn };
  }

  async #readChildren({ jobId, uid }: Notice, listing?: StepResponse): Promise<EndedJob['children']> {
    const children: [string, InvokedChild][] = [];
    for (const list of listing?.children ?? []) {
      if (!('name' in list) || list.created !== 1) continue;
      for (const row of await this.#producer().children(this.noticesOf, jobId!, uid!, list.name).catch(waitForKey)) {
        const result = row.state === 'completed' ? row.result : undefined;
        children.push([
          list.name,
          { jobId: row.jobId, state: row.state ?? 'removed', result, error: row.error ?? undefined },
        ]);
      }
    }
    return Object.fromEntries(children);
  }

  async #read(job: Attempt, superseded: boolean, task?: string, schema?: Schema): Promise<EndedJob> {
    const notice = job.payload as Notice;
    const { jobId, uid, data, state, cause, attempts } = notice;
    const queue = this.noticesOf;
    const listing = jobId && uid ? await this.#producer().steps(queue, jobId, uid).catch(waitForKey) : undefined;
    const saved = (listing?.steps ?? []).filter(
      ({ name, kind }) => !['failure', 'abandoned', 'unstorable'].includes(kind) && !isLateRecord(name),
    );
    let args = isEnvelope(data) ? data.args : {};
    try {
      if (schema) args = (await convert(task!, schema, structuredClone(args))) as typeof args;
    } catch {
      // Invalid arguments may be why the job has failed.
    }
    const failed: EndedJob = {
      id: notice.originalTransactionId ?? notice.transactionId,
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
      uncertain: listing?.uncertain ?? [],
      timedOut: listing?.timedOut ?? [],
      superseded,
      children: job.dialect.stopsChildren ? await this.#readChildren(notice, listing) : {},
      idempotencyKey: (name) => idempotencyKey(originOf(notice), listing, name),
    };
    // A hook may clone or store the job, which a function would prevent.
    return Object.defineProperty(failed, 'idempotencyKey', { enumerable: false });
  }
}
