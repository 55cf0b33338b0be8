// Failure hooks. The broker records a notice when a job dies or is cancelled, and the hooks run as that notice's job.
import { convert, type Schema } from './arguments.js';
import { recordsHooks } from './compat.js';
import { lacksKey, Postpone, QueenError, WaitsForKey } from './errors.js';
import { idempotencyKey, originOf, type MessageIds } from './identity.js';
import { toPolicy, type Handler, type Job, type Subscription } from './job.js';
import type { Producer } from './producer.js';
import { members } from './steps/protocol.js';
import { isEnvelope, type TaskQueue } from './task-queue.js';
import type { Attempt } from './worker/attempt.js';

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

/** The options of `onFailure`. */
export interface HookOptions {
  /** The hook undoes steps of a tracked job. Once it has started, a retry needs `restart` or `force`. */
  compensates?: boolean;
}

export interface DeclaredHook extends HookOptions {
  readonly call: FailureHook;
}

type Nullable = 'jobId' | 'headers' | 'error' | 'errorType' | 'failedStep';

/** The payload of a notice. */
export type Notice = Pick<FailedJob, 'state' | 'cause' | 'attempts'> & {
  [Key in Nullable]?: FailedJob[Key] | null;
} & MessageIds & { uid?: string | null; data: unknown };

const POLICY = toPolicy({ retries: 15, backoffMs: [1000, 3_600_000] });
/** How long a hook waits for a retry that is in progress. A guess. */
const RETRY_PAUSE_MS = 100;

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
  if (status === 'again') throw new Postpone(RETRY_PAUSE_MS);
  throw new QueenError(`cannot start the failure hooks: ${error ?? status}`);
}

/** The notices of one queue. */
export class Notices implements Subscription {
  readonly queue: string;
  readonly noticesOf: string;
  readonly #tasks: TaskQueue;
  readonly #appHooks: readonly DeclaredHook[];
  readonly #producer: () => Producer;

  constructor(tasks: TaskQueue, appHooks: readonly DeclaredHook[], producer: () => Producer) {
    this.queue = `${tasks.queue}$failures`;
    this.noticesOf = tasks.queue;
    this.#tasks = tasks;
    this.#appHooks = appHooks;
    this.#producer = producer;
  }

  get compensates(): boolean {
    return [...this.#tasks.hooks, ...this.#appHooks].some((hook) => hook.compensates);
  }

  handlerOf(_: unknown, payload: unknown): Handler | undefined {
    const name = failedTaskOf(payload);
    const task = this.#tasks.find(name);
    if (name !== undefined && !task && this.#appHooks.length === 0) return undefined;
    const hooks = [...(task?.hooks ?? []), ...this.#appHooks];
    const compensates = hooks.some((hook) => hook.compensates);
    const run = async (job: Job) => {
      if (hooks.length === 0) return;
      const status = await startHooks(job as Attempt, compensates);
      const failed = await this.#read(job.payload as Notice, status !== 'saved', task?.name ?? name, task?.schema);
      const due = status === 'retried' ? hooks.filter((hook) => !hook.compensates) : hooks;
      for (const { call } of due) await call(failed, job);
    };
    return { run, policy: POLICY, warn: this.#producer().warn };
  }

  async #read(notice: Notice, superseded: boolean, task?: string, schema?: Schema): Promise<FailedJob> {
    const { jobId, uid, data, state, cause, attempts } = notice;
    const queue = this.noticesOf;
    const listing = jobId && uid ? await this.#producer().steps(queue, jobId, uid).catch(waitForKey) : undefined;
    const saved = (listing?.steps ?? []).filter(({ kind }) => !['failure', 'abandoned', 'unstorable'].includes(kind));
    let args = isEnvelope(data) ? data.args : {};
    try {
      if (schema) args = (await convert(task!, schema, structuredClone(args))) as typeof args;
    } catch {
      // Invalid arguments may be why the job has failed.
    }
    const failed: FailedJob = {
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
      idempotencyKey: (name) => idempotencyKey(originOf(notice), listing, name),
    };
    // A hook may clone or store the job, which a function would prevent.
    return Object.defineProperty(failed, 'idempotencyKey', { enumerable: false });
  }
}
