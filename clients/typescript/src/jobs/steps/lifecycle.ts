import { setImmediate } from 'node:timers/promises';
import { isPostpone, StepError } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import { checkName } from '../../protocol/message.js';
import { MAX_NAMES, type Entry, type Pending, type StepRequest, type StepResponse } from '../../protocol/steps.js';
import type { Handler } from '../job.js';
import type { Branches } from './branches.js';
import type { Functions } from './functions.js';
import type { Journal } from './journal.js';
import { checked, leftBranch } from './misuse.js';
import type { OwnedChildren } from './owned.js';
import type { Replay } from './replay.js';
import type { Rules } from './rules.js';
import { rebuild, toSaved, type SavedError } from './saved-error.js';
import type { Failure, Operation } from './states.js';
import type { StepJob } from './step-job.js';
import { TAKEN } from './takes.js';

/** The stored kinds that each operation accepts. An older library has saved an empty list of children as a step. */
const KINDS = {
  step: ['failure', 'step', 'unstorable', 'attempt'],
  receive: ['failure', 'message', 'timeout', 'receive'],
  wait: ['failure', 'signal', 'timeout', 'wait'],
  'list of children': ['failure', 'children', 'timeout', 'join', 'step'],
};

interface Parts {
  readonly replay: Replay;
  readonly journal: Journal;
  readonly functions: Functions;
  readonly branches: Branches;
  readonly owned: OwnedChildren;
}

export class Lifecycle {
  readonly reached = new Map<string, Operation>();
  inHandler = false;
  /** The highest `seq` that the handler has seen. */
  #seen = 0;
  /** The wait or the child that has failed, until a step follows. */
  endedAt?: string;
  /** The last failure before the last wait. */
  failureBeforeWait?: Failure;
  /** The reports of progress since the last completion. */
  reports = 0;
  readonly #job: StepJob;
  readonly #handler: Handler;
  readonly #log: Logger;
  readonly #rules: Rules;
  readonly #replay: Replay;
  readonly #journal: Journal;
  readonly #functions: Functions;
  readonly #branches: Branches;
  readonly #owned: OwnedChildren;

  constructor(job: StepJob, handler: Handler, log: Logger, parts: Parts) {
    this.#job = job;
    this.#handler = handler;
    this.#log = log;
    this.#rules = parts.replay.rules;
    this.#replay = parts.replay;
    this.#journal = parts.journal;
    this.#functions = parts.functions;
    this.#branches = parts.branches;
    this.#owned = parts.owned;
  }

  /** Gives the handler the outcome of `name` in its turn. `produce` is called unless that is stored. */
  async perform(
    name: string,
    sort: keyof typeof KINDS,
    produce: (operation: Operation, pending?: Pending) => Promise<Entry>,
    owns = false,
  ): Promise<Entry> {
    const replay = this.#replay;
    // A replay that has left an earlier branch starts nothing, and may reach the invoke next time.
    const stopping =
      this.#branches.unfollowed.length === 0 && this.#owned.stopBefore(name, owns, this.#functions.scope);
    if (stopping) await stopping;
    const operation = this.reach(name, sort);
    if (!operation) return new Promise(() => undefined);
    try {
      if (operation.branch && operation.isDeferred) await replay.pause(operation, 'deferred');
      if (owns && this.#journal.hasStored(name)) this.#owned.joins.add(operation);
      if (this.#job.hasSteps) await Promise.resolve(); // lets the handler reach this operation's siblings
      if (replay.halted || this.#job.interruption) await replay.block(operation);
      const stored = this.#journal.entries.get(name);
      const pending = this.#journal.pending.get(name);
      this.#claimName(name, sort, this.#job.dialect.kindOf(stored ?? pending));
      if (stored?.kind === 'unstorable') {
        this.#journal.haltAtUnstorable(name, (stored.value as { message: string }).message);
        await replay.block(operation);
      }
      let entry = stored;
      try {
        entry ??= await produce(operation, pending);
      } catch (error) {
        return await this.#fail(operation, error);
      }
      if (operation.parent) this.#journal.entries.set(name, entry);
      const seq = entry.seq ?? 0;
      const failure = entry.kind === 'failure' ? (entry.value as SavedError) : undefined;
      // The failures that followed the same entry keep their order.
      const turn = replay.finish(operation, failure?.after === undefined ? seq : failure.after + seq / 1e6, !stored);
      if (turn) await turn;
      replay.takes.deliver(name);
      if (owns) this.#owned.finish(operation, entry);
      for (const branch of sort === 'step' ? [] : operation.branches) {
        branch.hasTaken = branch.hasUnusedTake = TAKEN.includes(entry.kind);
      }
      this.#seen = Math.max(this.#seen, failure?.after ?? seq);
      if (!failure) return entry;
      const error = this.rebuild(failure);
      return this.#throw({ operation, value: failure, error, origins: [], state: 'stored' });
    } finally {
      this.#journal.ahead.delete(name);
      this.reports = 0;
      replay.close(operation);
    }
  }

  /** Gives the handler a response in its turn, so that the time that it takes cannot decide a race. */
  async request(send: (operation: Operation) => Promise<StepResponse>, inTurn = true): Promise<StepResponse> {
    const operation = this.#replay.open('a request', 'request', this.#functions.scope);
    try {
      const response = await send(operation);
      await (inTurn && !operation.isAloneInStep ? this.#replay.finish(operation, operation.order) : setImmediate());
      return response;
    } finally {
      this.#replay.close(operation);
    }
  }

  #claimName(name: string, sort: keyof typeof KINDS, storedKind?: string): void {
    const { names } = this.#journal;
    if (storedKind && !KINDS[sort].includes(storedKind)) {
      throw new StepError(`${name} is now a ${sort}, but an earlier attempt has stored it with the kind ${storedKind}`);
    }
    if (!names.has(name) && names.size >= MAX_NAMES) {
      throw new StepError(`cannot start ${name}: a job has at most ${MAX_NAMES} steps and waits`);
    }
    names.add(name);
  }

  /** Returns `undefined` for a branch that has outlived the handler. */
  reach(name: string, sort: keyof typeof KINDS): Operation | undefined {
    this.checkTracked();
    const { scope } = this.#functions;
    const isWorkflowMiddleware = !this.#rules.catchesHalts && !this.inHandler && !scope;
    if (isWorkflowMiddleware) throw new StepError('the middleware of a workflow cannot use steps');
    this.warnIfSuspended();
    const parent = scope?.step;
    if (this.#replay.ended && parent?.hasEnded !== false) return undefined;
    checked(() => checkName('the name of a step', name));
    if (this.reached.has(name)) throw new StepError(`the step name ${name} is used twice in one attempt`);
    const operation = this.#replay.open(name, sort, scope);
    operation.hasEntry = this.#journal.entries.has(name);
    this.reached.set(name, operation);
    this.#journal.unreachedInRaces.delete(name);
    this.#branches.reach(operation);
    operation.follows = this.#branches.unfollowed;
    // A wait may have finished after the last attempt, but a saved step has not.
    if (sort !== 'step' || this.#journal.pending.has(name)) this.#journal.ahead.delete(name);
    if (sort === 'step' || sort === 'list of children') this.endedAt = undefined;
    if (sort !== 'step') this.failureBeforeWait = this.#branches.last;
    for (const branch of operation.branches) branch.reach(operation, !this.#journal.hasStored(name));
    return operation;
  }

  /** A wait that has lost a race is still pending, and nothing shows that the handler awaits something else. */
  warnIfSuspended(): void {
    if (this.#rules.catchesHalts || !this.#replay.halted?.outcome?.wait) return;
    this.#log.warn(`${this.#job.toString()} was suspended while it awaited something else; put that in a step`);
  }

  checkTracked(): void {
    if (this.#job.jobId === undefined) throw new StepError('steps need a tracked job');
  }

  /** Returns when something new may start. */
  async admit(operation: Operation): Promise<void> {
    const replay = this.#replay;
    const mustQueue = !replay.isClear || operation.branch || operation.follows.length > 0;
    if (mustQueue) {
      await replay.pause(operation, 'queued');
      const left = operation.follows.find(
        (failure) => failure.operation.parent === operation.parent && this.#branches.unfollowed.includes(failure),
      );
      if (left) replay.halt(leftBranch(left));
      if (replay.halted) await replay.block(operation);
    }
    if (operation.overrun) throw operation.overrun;
    if (this.#journal.ahead.size > 0) this.#journal.ahead.clear();
  }

  /** No handler catches the error of a wait in a step, because it might take that for a timeout. */
  admitWait(operation: Operation): Promise<void> {
    const { name, parent } = operation;
    if (!this.#rules.waitsInSteps && operation.isInStep) {
      const advice = 'because its function would run again; move the wait out of the step';
      this.#replay.halt(new StepError(`step ${parent!.name} cannot wait for ${name}, ${advice}`));
    }
    return this.admit(operation);
  }

  async send(operation: Operation, ...request: StepRequest): Promise<StepResponse> {
    const replay = this.#replay;
    const stopped = replay.halted ?? this.#job.interruption;
    const response = stopped && request[0] === 'create' ? undefined : await replay.send(...request);
    return response && response.status !== 'cancelled' ? response : replay.block(operation);
  }

  /** Gives the handler a new failure, which is saved only if the handler survives it. */
  async #fail(operation: Operation, cause: unknown): Promise<never> {
    const replay = this.#replay;
    const isStopped = operation.containsStop || this.#job.interruption;
    const passesThrough =
      this.#rules.catchesHalts && (isStopped || isPostpone(cause) || !this.reached.has(operation.name));
    if (passesThrough) throw cause;
    if (isStopped) await replay.block(operation);
    if (operation.overrun) throw operation.overrun;
    if (isPostpone(cause)) {
      operation.hold = cause.hold;
      await replay.pause(operation, 'postponed', cause.delayMs);
    }
    const value = toSaved(cause, this.#handler.workflow);
    const origins = this.#branches.originsOf(cause);
    await replay.finish(operation, Infinity);
    value.after = this.#seen;
    const isFinal =
      !this.#job.dialect.stores('failure') || (replay.ended && !operation.parent) || operation.parent?.hasEnded;
    const error = this.#rules.keepsFailures ? this.rebuild(value) : cause;
    return this.#throw({
      operation,
      value,
      error,
      origins,
      state: isFinal || this.#handler.repeatsFailures ? 'dropped' : 'unsaved',
    });
  }

  rebuild(saved: SavedError): unknown {
    return rebuild(saved, this.#handler.workflow, (text) => this.#log.warn(`in ${this.#job.toString()}, ${text}`));
  }

  #throw(failure: Failure): never {
    this.#branches.add(failure, (name) => this.reached.has(name));
    throw failure.error;
  }
}
