// The journal is an attempt's copy of what the broker has stored for the job's steps, with the requests that add to it.
// `Steps` loads it before the handler starts, and the other parts of the attempt share it.
//
// The broker has two types of record, both identified by name. An entry is a finished step or wait, with its value or
// failure. A pending record is a wait that has begun, a stored list of children, or a step between its retries.
//
// To halt is to end the attempt whatever its handler does.
import { describe, StepError } from '../../base/errors.js';
import {
  REPLAY_PATH,
  type ChildList,
  type ChildRow,
  members,
  RENEW,
  type Entry,
  type Pending,
  type StepResponse,
  type Types,
} from '../../protocol/steps.js';
import { OUTPUT } from '../output.js';
import { labelsIn } from './race-names.js';
import type { Replay } from './replay.js';
import { toSaved } from './saved-error.js';
import type { Failure, Operation } from './states.js';
import type { StepJob } from './step-job.js';
import { encodeValue } from './value-types.js';

/** The members of a save besides its name and value. Without `kind`, it saves the value of a step. */
interface Fields {
  kind?: Entry['kind'] | 'attempt';
  attempts?: number;
  timeoutMs?: number;
  types?: Types;
}

/** The stored records of one job, as one attempt knows them. */
export class Journal {
  /**
   * The entries of earlier attempts. Of this attempt's entries, it has only those inside a step, because a retry of
   * that step reaches them again.
   */
  readonly entries = new Map<string, Entry>();
  /** The pending records of earlier attempts. */
  readonly pending = new Map<string, Pending>();
  /** The names of all stored or started operations. They count against the broker's limit for one job. */
  readonly names = new Set<string>();
  /**
   * The names of the records that a workflow has yet to replay. While there are any, the handler repeats what an
   * earlier attempt has done, so its progress and its log lines are not stored.
   */
  readonly ahead = new Set<string>();
  /**
   * The stored `invoke` calls that own their child in a race, and that the handler has not reached in this attempt.
   * Each name maps to the labels of the enclosing races. owned.ts stops those children if a deploy has removed the
   * call.
   */
  readonly unreachedInRaces = new Map<string, string[]>();
  /** How often an operator has made the job forget each step. */
  forgotten = new Map<string, number>();
  /**
   * The names of the lists of children that the broker has, in whole or in part. One that has neither an entry nor a
   * pending record was begun with requests that have no list id. Each such request starts its children at once,
   * whereas with an id none starts before the list is complete. That list must go on without an id.
   */
  readonly lists: string[] = [];
  /** The child of each list that had finished with exactly one, by the name of its step. */
  readonly onlyChildren = new Map<string, ChildRow>();
  /**
   * Whether the job may have unread messages: it had some at the start, has reached a receive, or has released a wait.
   */
  hasMail = false;
  /** The name of the step whose value cannot be stored, if that has halted the attempt. */
  unstorable?: string;
  readonly #job: StepJob;
  readonly #replay: Replay;
  /** The requests that `recordCutOff` has sent, by the name of the step. */
  readonly #cutOff = new Map<string, Promise<unknown>>();

  constructor(job: StepJob, replay: Replay) {
    this.#job = job;
    this.#replay = replay;
    replay.onWithdrawn = ({ name }) => this.ahead.delete(name);
  }

  /** Reads the job's records from the broker. A failure halts the attempt instead of throwing. */
  async load(): Promise<void> {
    const job = this.#job;
    const replay = this.#replay;
    const { resumes } = replay.rules; // true for a workflow, and false for a task
    const listing = await replay.send('read', REPLAY_PATH);
    if (!listing) return;
    if (listing.status === 'rejected') return replay.halt(new StepError(listing.error));
    // This job is cancelled, and the listing may already be that of a newer job with the same id.
    if (listing.holderCancelled) return job.interrupt('cancelled');
    this.hasMail = Object.keys(listing.unread!).length > 0;
    if (listing.outputBytes !== undefined) job[OUTPUT].resume(listing);
    for (const entry of listing.steps!) this.entries.set(entry.name, entry);
    for (const pending of listing.pending!) this.pending.set(pending.name, pending);
    replay.storedEvents.load(listing);
    replay.takes.load(listing.steps!, listing.pending!);
    for (const { name, parent } of this.records) {
      this.names.add(name);
      // `parent` names the enclosing step or, for an `invoke` that owns its child, the enclosing races.
      const races = labelsIn(parent);
      if (races.length > 0) this.unreachedInRaces.set(name, races);
      // A replay does not enter a saved step, so it is not expected to reach the records inside one.
      if (resumes && (!parent || races.length > 0)) this.ahead.add(name);
    }
    this.forgotten = new Map(Object.entries(listing.forgotten ?? {}));
    for (const { name, child } of listing.children as ChildList[]) {
      this.lists.push(name);
      if (child) this.onlyChildren.set(name, child);
    }
  }

  get records(): (Entry | Pending)[] {
    return [...this.entries.values(), ...this.pending.values()];
  }

  hasStored(name: string): boolean {
    return this.entries.has(name) || this.pending.has(name);
  }

  /**
   * Saves a step's value, and returns its entry. The entry has the value as it was stored, so this attempt sees the
   * same as later ones. If the value cannot be saved, the attempt halts and this does not return.
   */
  async save(step: Operation, value: unknown): Promise<Entry> {
    const { name } = step;
    let json: string, types: Types | undefined;
    try {
      ({ json, types } = encodeValue(value));
    } catch (error) {
      return this.#saveUnstorable(step, describe(error));
    }
    step.move('saving');
    const response = await this.#write(step, { types }, json);
    step.move('active');
    if (!response) {
      // The save has failed and halted the attempt, so the step has run but may have no entry.
      if (!this.#job.interruption) this.recordCutOff(step);
      return this.#replay.block(step);
    }
    if (response.error) return this.#saveUnstorable(step, response.error);
    if ('value' in response) return { ...response, name } as Entry; // an earlier write has won
    return { name, kind: 'step', seq: response.seq, value: JSON.parse(json), types };
  }

  /**
   * Stores a failed call of a step that will be retried. `timeoutMs` is its back-off. Returns the time left of that.
   */
  async saveAttempt(step: Operation, error: unknown, attempts: number, timeoutMs: number): Promise<number> {
    const response = await this.#writeError(step, { kind: 'attempt', attempts, timeoutMs }, toSaved(error));
    return (response ?? (await this.#replay.block(step))).remainingMs ?? timeoutMs;
  }

  /** Saves a failure that the handler has gone on from, so that later attempts get the same error. */
  async saveFailure({ operation, value }: Failure): Promise<void> {
    const { name, parent } = operation;
    const response = await this.#writeError(operation, { kind: 'failure' }, value);
    if (parent) this.entries.set(name, { name, kind: 'failure', seq: response?.seq, value });
  }

  /**
   * Records that a step was cut off, and may or may not have had its effect. Failure hooks see it as `uncertain` until
   * its value is saved.
   */
  recordCutOff({ name, sort }: Operation): void {
    if (sort !== 'step' || this.#cutOff.has(name)) return;
    this.#cutOff.set(name, this.#job.link('write', members({ op: 'save', kind: 'interrupted', name })));
  }

  /** Resolves when the requests of `recordCutOff` have ended. They need the lease, so they must precede the ack. */
  flush(): Promise<unknown> {
    return Promise.all(this.#cutOff.values());
  }

  /**
   * Names a step as the job's `failedStep`. With `forget`, the broker also deletes the step's saved failure, so that it
   * runs again. Returns whether the broker has applied the request.
   */
  async reportFailure(name: string, forget: boolean): Promise<boolean> {
    return (await this.#job.link('write', members({ op: 'fail', name, forget }))).status === 'saved';
  }

  /**
   * Deletes these finished waits, so that other waits can take their signals or messages. Returns the error of a
   * request that has failed, if any.
   */
  async release(waits: readonly Entry[]): Promise<string | undefined> {
    for (const { name } of waits) {
      this.hasMail = true;
      const { status, error } = await this.#job.link('write', members({ op: 'release', name }));
      if (status === 'failed') return error;
    }
    return undefined;
  }

  /** Halts the attempt, because a step has run but its value cannot be stored. */
  haltAtUnstorable(name: string, cause: string): void {
    const advice = 'the step has run, and runs again only if the job is retried with `forget`';
    this.unstorable ??= name;
    this.#replay.halt(new StepError(`the value of step ${name} cannot be stored: ${cause}; ${advice}`));
  }

  /**
   * Halts the attempt, and records that the step has run without a storable value, so that a retry does not repeat it.
   */
  async #saveUnstorable(step: Operation, cause: string): Promise<never> {
    // The conversion to UTF-8 replaces half of a character, which the cut may leave and the broker would reject.
    const message = Buffer.from(cause.slice(0, 500)).toString();
    this.haltAtUnstorable(step.name, message);
    await this.#write(step, { kind: 'unstorable' }, JSON.stringify({ message }));
    return this.#replay.block(step);
  }

  /** Saves the error of an operation. Returns `undefined`, and halts the attempt, if the broker has not stored it. */
  async #writeError(operation: Operation, fields: Fields, value: object): Promise<StepResponse | undefined> {
    const response = await this.#write(operation, fields, JSON.stringify(value));
    if (response?.status !== 'rejected') return response;
    this.#replay.halt(new StepError(`the failure of step ${operation.name} cannot be stored: ${response.error}`));
    return undefined;
  }

  /**
   * Sends a save. In a workflow, `RENEW` also gives the job all its retries back, because it has made progress. The
   * kind `attempt` does not, because it only records a step's failed call.
   */
  #write({ name, parent, durationMs }: Operation, fields: Fields, json: string): Promise<StepResponse | undefined> {
    const head = { name, parent: parent?.name, durationMs, ...fields };
    const tail = this.#replay.rules.resumes && fields.kind !== 'attempt' ? RENEW : '';
    return this.#replay.send('write', `"op":"save",${members(head)},"value":${json}${tail}`);
  }
}
