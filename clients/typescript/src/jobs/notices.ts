// Runs failure hooks. When a job dies or is cancelled, the broker pushes a message about it, called a notice, to the
// queue `QUEUE$failures`. The registry gives the worker a `Notices` subscription for that queue, whose handler calls
// the hooks. The hooks thus run as a job of their own, with a lease and retries.
import { convert, type Schema } from '../base/arguments.js';
import { lacksKey, Postpone, QueenError, WaitsForKey } from '../base/errors.js';
import { idempotencyKey, originOf, type MessageIds } from '../protocol/identity.js';
import { members, type ChildRow, type StepResponse } from '../protocol/steps.js';
import type { Attempt } from './attempt.js';
import { DEFAULTS, withDefaults, type Default } from './defaults.js';
import { requireDone } from './generators.js';
import type { DeclaredHook, FailedJob, InvokedChild } from './hooks.js';
import { toPolicy, type Handler, type Job, type Subscription } from './job.js';
import { isEnvelope, type TaskQueue } from './task-queue.js';
import { isLateRecord } from './steps/race-names.js';

/**
 * Reads the steps and children of a job that has ended. The producer implements it. `uid` comes from the notice, and
 * tells that job from a later one with the same `jobId`.
 */
export interface EndedJobReader {
  steps(queue: string, jobId: string, uid?: string): Promise<StepResponse | undefined>;
  children(queue: string, jobId: string, uid: string, name: string): Promise<ChildRow[]>;
}

/** The fields of a `FailedJob` that may be null in a notice. */
type Nullable = 'jobId' | 'headers' | 'error' | 'errorType' | 'failedStep';

/** The payload of a notice. Its ids are those of the failed job, and `data` is that job's payload. */
export type Notice = Pick<FailedJob, 'state' | 'cause' | 'attempts'> & {
  [Key in Nullable]?: FailedJob[Key] | null;
} & MessageIds & { uid?: string | null; data: unknown };

/** The retries and the back-off of a notice whose hook throws. */
const POLICY = toPolicy({ retries: 15, backoffMs: [1000, 3_600_000] });
/**
 * The bounds of the delay after which a notice tries again, if the broker does not let its hooks start yet. That
 * happens while a retry may be in progress, or while the job's children are stopping. The values are a guess.
 */
const PAUSE_MS = { min: 100, max: 2000 };

/** Returns the task name of the job that a notice reports, or `undefined` if that job was not a task. */
export function failedTaskOf(notice: unknown): string | undefined {
  const { data } = Object(notice) as Notice;
  return isEnvelope(data) ? data.task : undefined;
}

/** Returns the first line of the error's message, without its class. Either library may have written the error. */
function messageOf({ error, errorType }: Notice): string | undefined {
  if (error == null) return undefined;
  const lines = error.split('\n');
  // Whether a line begins with the error's class. For `CardDeclined`, the line `shop.CardDeclined: no funds` does.
  const isNamed = (line: string) => line.split(': ')[0]!.split(/[ .]/).at(-1) === errorType;
  // In a traceback from Python, the error comes last, and in a JavaScript stack first. The expression matches
  // `Traceback (most recent call last):`, and also `  + Exception Group Traceback (…`.
  const line = /^[ +\w]*Traceback \(/m.test(error) ? (lines.filter(isNamed).at(-1) ?? lines.at(-1)) : lines[0];
  // Remove the class, as in `TypeError: `, `Error [ERR_CODE]: ` or, in an exception group, `  | shop.CardDeclined: `.
  return line!.replace(/^[ |]*[\w.<>]+( \[\w+\])?(: |$)/, '');
}

/**
 * Rethrows the error of a read. If the broker lacks the encryption key, this throws `WaitsForKey` instead, which
 * postpones the notice without using a retry.
 */
function waitForKey(error: unknown): never {
  throw lacksKey(error) ? new WaitsForKey() : error;
}

/**
 * Reports to the broker that a tracked job's hooks are about to run. A hook that `compensates` undoes the job's steps,
 * so the broker lets either that hook or a retry of the job start, but not both. Returns `retried` if the job has been
 * retried, `superseded` if a newer job has its id, and otherwise `saved`. Throws `Postpone` if the hooks must wait.
 */
async function startHooks(job: Attempt, compensates: boolean): Promise<'saved' | 'superseded' | 'retried'> {
  const { jobId } = job.payload as Notice;
  if (!jobId) return 'saved';
  const { status, error } = await job.link('write', members({ op: 'hook', name: jobId, compensates }));
  if (status === 'saved' || status === 'superseded' || status === 'retried') return status;
  // `again` means that the hooks must wait. The pause is a quarter of the notice's age, so it grows during a long wait.
  const ageMs = Date.now() - job.enqueuedAt.getTime();
  if (status === 'again') throw new Postpone(Math.min(Math.max(Math.ceil(ageMs / 4), PAUSE_MS.min), PAUSE_MS.max));
  throw new QueenError(`cannot start the failure hooks: ${error ?? status}`);
}

/** The subscription to the notices of one task queue. Its handler calls the task's hooks, and then the App's. */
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
    // Without a handler, the worker postpones the notice, because a worker with newer code may have the task's hooks.
    if (this.lacksTaskOf(payload) && this.#appHooks.length === 0) return undefined;
    const hooks = [...(task?.hooks ?? []), ...this.#appHooks];
    const compensates = hooks.some((hook) => hook.compensates);
    const run = async (job: Job) => {
      if (hooks.length === 0) return;
      const status = await startHooks(job as Attempt, compensates);
      const superseded = status !== 'saved';
      const failed = await this.#read(job as Attempt, superseded, task?.name ?? name, task?.schema);
      // A job that has been retried relies on its saved steps, so no hook may undo them.
      const due = status === 'retried' ? hooks.filter((hook) => !hook.compensates) : hooks;
      for (const { call } of due) requireDone('a failure hook', await call(failed, job));
    };
    return { run, policy: POLICY };
  }

  /** Reads the outcome of each step that has exactly one child, as `job.invoke` has. `listing` has the job's steps. */
  async #readChildren({ jobId, uid }: Notice, listing?: StepResponse): Promise<FailedJob['children']> {
    const children: [string, InvokedChild][] = [];
    for (const list of listing?.children ?? []) {
      // A listing has only lists of children. The test for `name` just narrows the type.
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

  /** Builds the argument of the hooks from the notice, which is the payload of `job`, and the failed job's steps. */
  async #read(job: Attempt, superseded: boolean, task?: string, schema?: Schema): Promise<FailedJob> {
    const notice = job.payload as Notice;
    const { jobId, uid, data, state, cause, attempts } = notice;
    const queue = this.noticesOf;
    const listing = jobId && uid ? await this.#producer().steps(queue, jobId, uid).catch(waitForKey) : undefined;
    // Hooks see only the steps that have a value. These three kinds are steps that have failed, that a Python handler
    // has cancelled, or whose value could not be stored. A late record is a step that the library saves for a race.
    const saved = (listing?.steps ?? []).filter(
      ({ name, kind }) => !['failure', 'abandoned', 'unstorable'].includes(kind) && !isLateRecord(name),
    );
    const { [DEFAULTS]: defaults = [], ...steps } = Object.fromEntries(saved.map(({ name, value }) => [name, value]));
    let args = withDefaults(isEnvelope(data) ? data.args : {}, defaults as Default[]);
    try {
      if (schema) args = (await convert(task!, schema, structuredClone(args))) as typeof args;
    } catch {
      // Invalid arguments may be why the job has failed.
    }
    const failed: FailedJob = {
      // The replay of a dead letter has a new `transactionId`, but the job keeps the id of its first message.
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
      steps,
      uncertain: listing?.uncertain ?? [],
      timedOut: listing?.timedOut ?? [],
      superseded,
      children: await this.#readChildren(notice, listing),
      // A key derives from the job's first message, and from the listing's counts of restarts and forgotten steps.
      idempotencyKey: (name) => idempotencyKey(originOf(notice), listing, name),
    };
    // A hook may clone or store this object. An enumerable function would make that fail, so the property is hidden.
    return Object.defineProperty(failed, 'idempotencyKey', { enumerable: false });
  }
}
