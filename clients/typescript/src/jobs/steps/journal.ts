// What the broker has stored of a job's steps, and the requests that add to it.
import { describe, StepError } from '../../base/errors.js';
import { toStored } from '../../protocol/message.js';
import { MAX_STEP_BYTES, members, RENEW, type Entry, type Pending, type StepResponse } from '../../protocol/steps.js';
import type { Handler } from '../job.js';
import { OUTPUT } from '../output.js';
import { labelsIn } from './race-names.js';
import type { Replay } from './replay.js';
import { toSaved } from './saved-error.js';
import type { Failure, Operation } from './states.js';
import type { StepJob } from './step-job.js';

interface Fields {
  kind?: Entry['kind'] | 'attempt';
  attempts?: number;
  timeoutMs?: number;
}

export class Journal {
  /** What earlier attempts have stored, and the entries that the retry of an enclosing step may reach again. */
  readonly entries = new Map<string, Entry>();
  readonly pending = new Map<string, Pending>();
  /** The names that count against the broker's limit. */
  readonly names = new Set<string>();
  /** What a workflow has yet to replay. Until that is empty, its progress is old. */
  readonly ahead = new Set<string>();
  /** The owned joins that the handler has not reached, and the labels of their races. */
  readonly unreachedInRaces = new Map<string, string[]>();
  /** How often an operator has made the job forget each step. */
  forgotten = new Map<string, number>();
  /** The lists of children that the broker has, in whole or in part. */
  lists: string[] = [];
  /** Whether the job has reached a receive, or has had unread messages. */
  hasMail = false;
  /** The step whose value cannot be stored. */
  unstorable?: string;
  readonly #job: StepJob;
  readonly #handler: Handler;
  readonly #replay: Replay;
  readonly #cutOff = new Map<string, Promise<unknown>>();

  constructor(job: StepJob, handler: Handler, replay: Replay) {
    this.#job = job;
    this.#handler = handler;
    this.#replay = replay;
    replay.onWithdrawn = ({ name }) => this.ahead.delete(name);
  }

  async load(): Promise<void> {
    const job = this.#job;
    const replay = this.#replay;
    const { repeatsFailures } = this.#handler;
    const { resumes } = replay.rules;
    const listing = await replay.send('read', job.dialect.listingPath);
    if (!listing) return;
    if (listing.status === 'rejected') return replay.halt(new StepError(listing.error));
    if (listing.holderCancelled) return job.interrupt('cancelled');
    job.dialect.learn(listing);
    this.hasMail = !!listing.messages?.length;
    if (listing.outputBytes !== undefined) job[OUTPUT].resume(listing);
    if (resumes && job.dialect.workflowError) return replay.halt(job.dialect.workflowError);
    for (const entry of listing.steps!) {
      // A failure may have been saved before the task had its option.
      const repeats = repeatsFailures && entry.kind === 'failure';
      if (!repeats || !(await this.reportFailure(entry.name, true))) this.entries.set(entry.name, entry);
    }
    for (const pending of listing.pending ?? []) this.pending.set(pending.name, pending);
    replay.takes.load(listing.steps!, listing.pending ?? []);
    for (const { name, parent } of this.records) {
      this.names.add(name);
      const races = labelsIn(parent);
      if (races.length > 0) this.unreachedInRaces.set(name, races);
      if (resumes && (!parent || races.length > 0)) this.ahead.add(name);
    }
    this.forgotten = new Map(Object.entries(listing.forgotten ?? {}));
    this.lists = (listing.children as { name: string }[]).map(({ name }) => name);
  }

  get records(): (Entry | Pending)[] {
    return [...this.entries.values(), ...this.pending.values()];
  }

  hasStored(name: string): boolean {
    return this.entries.has(name) || this.pending.has(name);
  }

  /** Returns the entry, with the value as every attempt gets it. */
  async save(step: Operation, value: unknown): Promise<Entry> {
    const { name } = step;
    let json: string;
    try {
      json = toStored(value, MAX_STEP_BYTES);
    } catch (error) {
      return this.#saveUnstorable(step, describe(error));
    }
    step.move('saving');
    const response = await this.#write(step, {}, json);
    step.move('active');
    if (!response) {
      if (!this.#job.interruption) this.recordCutOff(step);
      return this.#replay.block(step);
    }
    if (response.error) return this.#saveUnstorable(step, response.error);
    if ('value' in response) return { ...response, name } as Entry; // an earlier write has won
    return { name, kind: 'step', seq: response.seq, value: JSON.parse(json) };
  }

  /** Stores a failed attempt of a step. Returns how long it must rest. */
  async saveAttempt(step: Operation, error: unknown, attempts: number, timeoutMs: number): Promise<number> {
    if (!this.#job.dialect.stores('attempt')) return timeoutMs;
    const response = await this.#writeError(step, { kind: 'attempt', attempts, timeoutMs }, toSaved(error));
    return (response ?? (await this.#replay.block(step))).remainingMs ?? timeoutMs;
  }

  async saveFailure({ operation, value }: Failure): Promise<void> {
    const { name, parent } = operation;
    const response = await this.#writeError(operation, { kind: 'failure' }, value);
    if (parent) this.entries.set(name, { name, kind: 'failure', seq: response?.seq, value });
  }

  /** Lists a step as uncertain for the failure hooks, until its value is saved. */
  recordCutOff({ name, sort }: Operation): void {
    if (sort !== 'step' || !this.#job.dialect.stores('interrupted') || this.#cutOff.has(name)) return;
    this.#cutOff.set(name, this.#job.link('write', members({ op: 'save', kind: 'interrupted', name })));
  }

  /** Resolves when the broker has those records, which must precede the ack. */
  flush(): Promise<unknown> {
    return Promise.all(this.#cutOff.values());
  }

  async reportFailure(name: string, forget: boolean): Promise<boolean> {
    if (!this.#job.dialect.stores('failure')) return false;
    return (await this.#job.link('write', members({ op: 'fail', name, forget }))).status === 'saved';
  }

  /** Lets other waits take the signals or messages that these have taken. Returns the error of a request, if any. */
  async release(waits: readonly Entry[]): Promise<string | undefined> {
    for (const { name } of this.#job.dialect.releasesWaits ? waits : []) {
      this.hasMail = true;
      const { status, error } = await this.#job.link('write', members({ op: 'release', name }));
      if (status === 'failed') return error;
    }
    return undefined;
  }

  haltAtUnstorable(name: string, cause: string): void {
    const advice = this.#job.dialect.stores('unstorable')
      ? '; the step has run, and runs again only if the job is retried with `forget`'
      : '';
    this.unstorable ??= name;
    this.#replay.halt(new StepError(`the value of step ${name} cannot be stored: ${cause}${advice}`));
  }

  /** Records that the step has run. */
  async #saveUnstorable(step: Operation, cause: string): Promise<never> {
    const message = Buffer.from(cause.slice(0, 500)).toString();
    this.haltAtUnstorable(step.name, message);
    if (this.#job.dialect.stores('unstorable'))
      await this.#write(step, { kind: 'unstorable' }, JSON.stringify({ message }));
    return this.#replay.block(step);
  }

  /** Returns `undefined`, and halts the attempt, if the broker has not stored the error. */
  async #writeError(operation: Operation, fields: Fields, value: object): Promise<StepResponse | undefined> {
    const response = await this.#write(operation, fields, JSON.stringify(value));
    if (response?.status !== 'rejected') return response;
    this.#replay.halt(new StepError(`the failure of step ${operation.name} cannot be stored: ${response.error}`));
    return undefined;
  }

  #write({ name, parent, durationMs }: Operation, fields: Fields, json: string): Promise<StepResponse | undefined> {
    const head = this.#job.dialect.head({ name, parent: parent?.name, durationMs, ...fields });
    const tail = this.#replay.rules.resumes && fields.kind !== 'attempt' ? RENEW : '';
    return this.#replay.send('write', `"op":"save",${members(head)},"value":${json}${tail}`);
  }
}
