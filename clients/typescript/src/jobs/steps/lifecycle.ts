// The path that every operation takes, from the handler's call to its outcome. An operation is one call such as a step,
// a wait or a list of children, and steps.ts supplies what is particular to each. `perform` is the place to start.
//
// An entry is the stored outcome of an operation, and the journal has those of earlier attempts. `Replay` gives each
// outcome its turn, so that every attempt sees them in the same order. A halt ends the attempt whatever its handler
// does. `replay.block` then never returns: it throws in a task, for which `rules.catchesHalts` is true, and stays
// pending in a workflow.
//
// The number and order of the awaits here decide the order in which a handler sees its outcomes. Saved jobs depend on
// that order, so do not add or remove one lightly.
import { setImmediate } from 'node:timers/promises';
import { isPostpone, StepError } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import { checkName } from '../../protocol/message.js';
import { MAX_NAMES, type Entry, type Pending, type StepRequest, type StepResponse } from '../../protocol/steps.js';
import type { Handler } from '../job.js';
import type { Branches } from './branches.js';
import type { Functions } from './functions.js';
import type { Journal } from './journal.js';
import { checked, leftBranch, type Misuses } from './misuse.js';
import type { OwnedChildren } from './owned.js';
import type { Replay } from './replay.js';
import type { Rules } from './rules.js';
import { rebuild, toSaved, type SavedError } from './saved-error.js';
import type { Failure, Operation } from './states.js';
import type { StepJob } from './step-job.js';
import { TAKEN } from './takes.js';

/**
 * The kinds of stored record that each sort of operation accepts. Any other kind means that changed code uses the name
 * for something else. Children accept `step`, because a stored history may have an empty list as one.
 */
const KINDS = {
  step: ['failure', 'step', 'unstorable', 'attempt'],
  receive: ['failure', 'message', 'timeout', 'receive'],
  wait: ['failure', 'signal', 'timeout', 'wait'],
  'list of children': ['failure', 'children', 'timeout', 'join', 'step'],
};

/** The parts of an attempt that `Steps` shares with its `Lifecycle`. */
interface Parts {
  readonly replay: Replay;
  readonly journal: Journal;
  readonly functions: Functions;
  readonly branches: Branches;
  readonly owned: OwnedChildren;
  readonly misuses: Misuses;
}

/** Takes the operations of one attempt through their states, and keeps track of how far the handler has come. */
export class Lifecycle {
  /** The operations that the handler has reached in this attempt, by name. */
  readonly reached = new Map<string, Operation>();
  /**
   * The highest `seq` of the entries that the handler has seen. The broker numbers entries in the order of their
   * writes.
   */
  #seen = 0;
  /**
   * The name of the wait or list of children that has last thrown a timeout or a child's error. A later step or child
   * clears it. If the handler fails while it is set, it is reported as the job's `failedStep`.
   */
  endedAt?: string;
  /**
   * The latest failure at the time when the handler last reached a wait or a list of children. `Steps` does not take it
   * for the cause of a task's later error.
   */
  failureBeforeWait?: Failure;
  /** The number of calls of `progress` since a step, a wait or a list of children has last ended. */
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
  readonly #misuses: Misuses;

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
    this.#misuses = parts.misuses;
  }

  /**
   * Performs one operation, and returns its entry when `Replay` lets the handler see it. A failure is thrown instead.
   * `produce` does the work, and is called only if the journal has no entry for `name`. `owns` says that the operation
   * is an `invoke` that owns its child.
   */
  async perform(
    name: string,
    sort: keyof typeof KINDS,
    produce: (operation: Operation, pending?: Pending) => Promise<Entry>,
    owns = false,
  ): Promise<Entry> {
    const replay = this.#replay;
    // First stop the owned children that the handler has left behind. Skip that while a saved failure is
    // `unfollowed`, which means that the handler has not reached the operation to which an earlier attempt went on from
    // it. The handler then starts nothing, and may reach the `invoke` in its next attempt.
    const stopping =
      this.#branches.unfollowed.length === 0 && this.#owned.stopBefore(name, owns, this.#functions.scope);
    if (stopping) await stopping;
    let operation: Operation | undefined;
    try {
      operation = this.reach(name, sort);
    } catch (error) {
      return this.#misuses.reject(error);
    }
    if (!operation) return new Promise(() => undefined);
    this.#misuses.checkReceives(operation);
    try {
      // In a late race (late.ts), the branches go on one after another, and this one may have to wait.
      if (operation.branch && operation.isDeferred) await replay.pause(operation, 'deferred');
      // An earlier attempt has started this child, which must be stopped if its branch loses a race.
      if (owns && this.#journal.hasStored(name)) this.#owned.joins.add(operation);
      // Yield once, so that the handler reaches the operations that it calls together with this one, as in
      // `Promise.all`. Their stored entries can then be delivered in their original order.
      if (this.#job.hasSteps) await Promise.resolve();
      if (replay.halted || this.#job.interruption) await replay.block(operation);
      const stored = this.#journal.entries.get(name);
      const pending = this.#journal.pending.get(name);
      const misuse = this.#claimName(operation, sort, (stored ?? pending)?.kind);
      if (misuse) await misuse;
      // The step has run in an earlier attempt, but its value could not be stored. It must not run again.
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
      // A retry of the enclosing step reaches this operation again, and must get the same entry.
      if (operation.parent) this.#journal.entries.set(name, entry);
      if (entry.kind !== 'failure') this.#misuses.unawaited.succeeded(name);
      const seq = entry.seq ?? 0;
      const failure = entry.kind === 'failure' ? (entry.value as SavedError) : undefined;
      // A failure is saved later than it happens, so its place is just behind the entry `after`. The fraction keeps the
      // order of several failures that followed the same entry.
      const order = failure?.after === undefined ? seq : failure.after + seq / 1e6;
      const turn = replay.finish(operation, order, /* isNew */ !stored);
      if (turn) await turn;
      replay.takes.deliver(name);
      if (owns) this.#owned.finish(operation, entry);
      // Record whether a wait has taken a signal or a message, which decides who goes first in a race (rivals.ts). A
      // step changes nothing here, because it is what handles that message.
      for (const branch of sort === 'step' ? [] : operation.branches) {
        branch.hasTaken = branch.isHandling = TAKEN.includes(entry.kind);
        branch.unusedTake = branch.hasTaken ? name : undefined;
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

  /**
   * Makes a request whose response is not stored: a report of progress, or a read of children's outcomes. The handler
   * gets the response before any other outcome, so that the request's duration cannot decide a race. Without `inTurn`,
   * or if nothing in its step can race it, the response only waits for the event loop.
   */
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

  /**
   * Checks that a stored record of this name has a matching kind, and that the job stays within the limit of names.
   * Returns a promise, which never resolves, only if a check fails.
   */
  #claimName(operation: Operation, sort: keyof typeof KINDS, storedKind?: string): Promise<never> | undefined {
    const { name } = operation;
    const { names } = this.#journal;
    if (storedKind && !KINDS[sort].includes(storedKind)) {
      const text = `${name} is now a ${sort}, but an earlier attempt has stored it with the kind ${storedKind}`;
      return this.#misuses.fail(new StepError(`${text}; give it a new name`), operation);
    }
    if (!names.has(name) && names.size >= MAX_NAMES) {
      const text = `cannot start ${name}: a job has at most ${MAX_NAMES} steps and waits`;
      return this.#misuses.reject(new StepError(`${text}; use continueWith, or give each item to a child`), operation);
    }
    names.add(name);
    return undefined;
  }

  /**
   * Validates an operation that the handler has called, opens it, and reports it to the other parts of the attempt.
   * Returns `undefined` if the handler has ended and no running step has made the call. Such a call never settles.
   */
  reach(name: string, sort: keyof typeof KINDS): Operation | undefined {
    this.checkTracked();
    const { scope } = this.#functions;
    const isWorkflowMiddleware = !this.#rules.catchesHalts && !this.#replay.inHandler && !scope;
    if (isWorkflowMiddleware) throw new StepError('the middleware of a workflow cannot use steps');
    this.warnIfSuspended();
    const parent = scope?.step;
    // `parent?.hasEnded` is false only inside a step that has not ended.
    if (this.#replay.ended && parent?.hasEnded !== false) return undefined;
    checked(() => checkName('the name of a step', name));
    if (this.reached.has(name)) {
      throw new StepError(
        `the step name ${name} is used twice in one attempt; in a loop, add the item's id to the name`,
      );
    }
    const operation = this.#replay.open(name, sort, scope);
    operation.hasEntry = this.#journal.entries.has(name);
    this.reached.set(name, operation);
    this.#journal.unreachedInRaces.delete(name);
    this.#branches.reach(operation);
    // The step that saves a race's winner is new if a deploy has put old code into that race.
    if (!this.#owned.endedRaces.includes(name)) operation.follows = this.#branches.unfollowed;
    // `ahead` has the records that are yet to be replayed, and no log line or progress is stored until it is empty. A
    // name must thus leave it before any code that may be running for the first time. That can be the code after a
    // wait: the last attempt may have suspended at a sleep that has ended since. A wait, like a step with a retry
    // pending, therefore leaves now. A saved step leaves when its outcome is delivered.
    if (sort !== 'step' || this.#journal.pending.has(name)) this.#journal.ahead.delete(name);
    if (sort === 'step' || sort === 'list of children') this.endedAt = undefined;
    if (sort !== 'step') this.failureBeforeWait = this.#branches.last;
    for (const branch of operation.branches) branch.reach(operation, !this.#journal.hasStored(name));
    return operation;
  }

  /**
   * Warns if a workflow's handler goes on after its job was suspended. It must have awaited something that is not an
   * operation, such as a timer, beside a pending wait. The library cannot see such a promise, and so has not waited.
   */
  warnIfSuspended(): void {
    if (this.#rules.catchesHalts || !this.#replay.halted?.outcome?.wait) return;
    this.#log.warn(`${this.#job.toString()} was suspended while it awaited something else; put that in a step`);
  }

  checkTracked(): void {
    if (this.#job.jobId !== undefined) return;
    throw new StepError(
      'steps need a tracked job, and this one has no jobId; ' +
        'declare its task with app.workflow, and give an HTTP push a jobId',
    );
  }

  /**
   * Returns when an operation may start new work. It is queued if outcomes are due, failures are unsaved, or it is in a
   * race. The attempt halts instead if the handler does not go on from a saved failure as the earlier attempt did.
   */
  async admit(operation: Operation): Promise<void> {
    const replay = this.#replay;
    const mustQueue = !replay.isClear || operation.branch || operation.follows.length > 0;
    if (mustQueue) {
      await replay.pause(operation, 'queued');
      // By now, the handler has had every stored outcome. If it has still not reached the operation that once followed
      // a failure in the same function, it has taken another path.
      const left = operation.follows.find(
        (failure) => failure.operation.parent === operation.parent && this.#branches.unfollowed.includes(failure),
      );
      if (left && this.#rules.keepsFailures) this.#misuses.leaveBranch(left);
      else if (left) replay.halt(leftBranch(left));
      if (replay.halted) await replay.block(operation);
    }
    operation.throwIfOverrun();
    // New work ends the replay, even if changed code has skipped some records.
    if (this.#journal.ahead.size > 0) this.#journal.ahead.clear();
  }

  /**
   * Like `admit`, for a wait or a list of children. A workflow cannot have those inside a step. That misuse halts the
   * attempt instead of throwing, because the handler might catch the error and take it for a timeout.
   */
  admitWait(operation: Operation): Promise<void> {
    const { name, parent } = operation;
    if (!this.#rules.waitsInSteps && operation.isInStep) {
      const advice = 'because its function would run again; move the wait out of the step';
      this.#replay.halt(new StepError(`step ${parent!.name} cannot wait for ${name}, ${advice}`));
    }
    return this.admit(operation);
  }

  /**
   * Sends a request about children for an operation. It blocks the operation if the job is cancelled or the request has
   * no result, and creates no children once the attempt has halted or is interrupted.
   */
  async send(operation: Operation, ...request: StepRequest): Promise<StepResponse> {
    const replay = this.#replay;
    const stopped = replay.halted ?? this.#job.interruption;
    const response = stopped && request[0] === 'create' ? undefined : await replay.send(...request);
    return response && response.status !== 'cancelled' ? response : replay.block(operation);
  }

  /**
   * Handles an error of `produce`. A stop or a `Postpone` is not a failure: a task's handler gets it unchanged, and a
   * workflow's operation pauses for good. Any other error is thrown in its turn as a new failure, which is saved only
   * if the handler goes on (see branches.ts).
   */
  async #fail(operation: Operation, cause: unknown): Promise<never> {
    const replay = this.#replay;
    const isStopped = operation.containsStop || this.#job.interruption;
    // A task's wait with invalid arguments is no longer in `reached`, and its error is not a failure either.
    const passesThrough =
      this.#rules.catchesHalts && (isStopped || isPostpone(cause) || !this.reached.has(operation.name));
    if (passesThrough) throw cause;
    if (isStopped) await replay.block(operation);
    operation.throwIfOverrun();
    if (isPostpone(cause)) {
      operation.hold = cause.hold;
      await replay.pause(operation, 'postponed', cause.delayMs);
    }
    const value = toSaved(cause, this.#handler.workflow);
    this.#misuses.unawaited.failed(operation.name, value.message);
    const origins = this.#branches.originsOf(cause);
    // A new failure has no stored place, so it comes after every other outcome that is ready.
    await replay.finish(operation, Infinity);
    value.after = this.#seen;
    // Nothing can go on from a failure whose handler or enclosing step has ended.
    const cannotBeSaved = (replay.ended && !operation.parent) || operation.parent?.hasEnded;
    // A workflow gets a copy of the error even now, so that this attempt sees the same as a replay.
    const error = this.#rules.keepsFailures ? this.rebuild(value) : cause;
    return this.#throw({ operation, value, error, origins, state: cannotBeSaved ? 'dropped' : 'unsaved' });
  }

  /** Returns a copy of a saved error. */
  rebuild(saved: SavedError): unknown {
    return rebuild(saved, this.#handler.workflow, (text) => this.#log.warn(`in ${this.#job.toString()}, ${text}`));
  }

  /** Records a failure, and throws its error to the handler. */
  #throw(failure: Failure): never {
    this.#branches.add(failure, (name) => this.reached.has(name));
    throw failure.error;
  }
}
