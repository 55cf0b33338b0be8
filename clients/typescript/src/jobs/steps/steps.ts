// The entry point of this folder. `Attempt` passes the handler's calls of `job.step`, `job.sleep` and the like to
// `Steps`, and the worker calls `load`, `run` and `finish` around the handler. docs/reference/workflows.md has the
// rules.
//
// The files of this folder share these terms:
// - An operation is one such call. The handler reaches it by making the call.
// - An entry is the stored outcome of a finished operation. The journal has those of earlier attempts.
// - Each attempt runs the handler from the top. In this replay, an operation that has an entry returns it without
//   running again. Any other runs and is saved.
// - An outcome gets its turn when `Replay` lets the handler see it. That order is the same in every attempt.
// - A job suspends when it can only wait. It gives up its worker, and wakes as a new attempt.
// - An attempt halts when it must end whatever its handler does, as at a suspension.
// - A failure is saved if the handler catches it and goes on. Later attempts then get the same error (branches.ts).
// - The rules say how a tracked task differs from a workflow. `catchesHalts` and `waitsInSteps` are true for a task,
//   and `keepsFailures` for a workflow.
//
// This file has what is particular to each method, and the end of an attempt. lifecycle.ts has what all operations
// share.
import { toTime, type Time } from '../../base/durations.js';
import {
  chainOf,
  CodeError,
  describe,
  isPermanent,
  isPostpone,
  QueenError,
  StepError,
  StepTimeoutError,
  withAdvice,
  wrappedBy,
} from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import type { Checked } from '../../base/options.js';
import { toStored } from '../../protocol/message.js';
import type { ChildCounts } from '../../protocol/status.js';
import {
  MAX_WAIT_MS,
  START_RECORD,
  type Entry,
  type JoinRules,
  type Pending,
  type StepRequest,
  type StepResponse,
  type Wait,
} from '../../protocol/steps.js';
import { toPolicy, type Handler, type Policy } from '../job.js';
import { backoff, outcomeOf, RELEASED, type Outcome } from '../outcome.js';
import { areBranches, runAll } from './all.js';
import type {
  Call,
  Calls,
  Children,
  ChildrenOptions,
  JoinOptions,
  RaceBranches,
  ReceivedMessage,
  Signal,
  StepOptions,
  Winner,
} from './api.js';
import { Branches, isSaved } from './branches.js';
import { InvalidList, readOutcomes, sendChildren, toCountError, toError, type Send } from './children.js';
import { continueWith } from './continuation.js';
import { Functions } from './functions.js';
import { Journal } from './journal.js';
import { Lifecycle } from './lifecycle.js';
import { checked, Misuses } from './misuse.js';
import { OwnedChildren } from './owned.js';
import { labelsIn, toParent } from './race-names.js';
import { runRace } from './races.js';
import { Replay } from './replay.js';
import { TASK_RULES, WORKFLOW_RULES, type Rules } from './rules.js';
import type { Operation } from './states.js';
import type { StepJob } from './step-job.js';
import { decodeValue } from './value-types.js';
import { toLength, toSources } from './waits.js';

const DEFAULT_BACKOFF_MS = [1000, 60_000] as const;
/**
 * How many calls of `progress` in a row may be delivered before an outcome that is ready. Without a limit, a loop that
 * reports progress until a step ends would never see it end.
 */
const MAX_REPORTS_IN_TURN = 100;

/** The steps, waits and children of one attempt. It creates and connects the other classes of this folder. */
export class Steps {
  readonly replay: Replay;
  readonly functions: Functions;
  readonly misuses: Misuses;
  readonly #job: StepJob;
  readonly #handler: Handler;
  readonly #rules: Rules;
  readonly #log: Logger;
  readonly #journal: Journal;
  readonly #owned: OwnedChildren;
  readonly #lifecycle: Lifecycle;
  readonly #branches = new Branches((failure) => this.#journal.saveFailure(failure));
  /**
   * Resolves when the latest request for progress has its response. `finish` awaits it, because the handler may not.
   */
  #reported?: Promise<unknown>;

  constructor(job: StepJob, log: Logger, handler: Handler) {
    this.#job = job;
    this.#handler = handler;
    this.#rules = handler.workflow ? WORKFLOW_RULES : TASK_RULES;
    this.#log = log;
    this.replay = new Replay(job, this.#rules, this.#branches);
    this.#journal = new Journal(job, this.replay);
    this.functions = new Functions(job, this.replay, this.#journal, this.#branches);
    this.#owned = new OwnedChildren(this.#journal, this.replay);
    this.misuses = new Misuses(job, log, this.replay, this.#journal, this.functions);
    this.#lifecycle = new Lifecycle(job, handler, log, {
      replay: this.replay,
      journal: this.#journal,
      functions: this.functions,
      branches: this.#branches,
      owned: this.#owned,
      misuses: this.misuses,
    });
    if (job.interruption) this.interrupt();
  }

  /** Whether the handler has reached a step or a wait. */
  get isUsed(): boolean {
    return this.#lifecycle.reached.size > 0;
  }

  /** Halts the steps after the job's signal has been aborted, and records the running ones as cut off. */
  interrupt(): void {
    this.replay.enter('halted');
    this.functions.interrupt(this.#job.attemptSignal.reason);
  }

  /**
   * Reads the stored steps, and throws if the attempt cannot go on. This precedes the handler, which could otherwise
   * catch an error of the read and take it for the failure of a step.
   */
  async load(): Promise<void> {
    await this.#journal.load();
    if (this.replay.halted) throw this.replay.halted.error;
    if (this.#job.interruption) this.#job.attemptSignal.throwIfAborted();
  }

  /**
   * Calls a workflow's handler, and returns its result when the running steps have finished. If the job suspends, this
   * resolves with `undefined`, and the handler stays paused for good.
   */
  async run(handler: () => unknown): Promise<unknown> {
    const { replay } = this;
    replay.inHandler = true;
    const result = this.functions.callHandler(handler);
    result.then(
      () => {
        if (!this.#job.stopReason) this.misuses.checkReturn();
        replay.end('returned');
      },
      () => this.#endWithFailure(),
    );
    await replay.closed;
    replay.inHandler = false;
    const { halted, ended } = replay;
    // A suspended handler should never end. If it does, it was awaiting something else, such as a timer.
    if (!ended) void Promise.allSettled([result]).then(() => this.#lifecycle.warnIfSuspended());
    // A halt with this outcome is a suspension, a release or a continuation. `finish` returns that outcome.
    if (halted?.outcome?.status === 'postponed') return undefined;
    // A misuse fails the job even if the handler has not awaited that call.
    if (halted && (ended !== 'returned' || this.misuses.hasFailed)) throw halted.error;
    // The handler has got a saved failure, but has not reached the operation to which an earlier attempt went on.
    const [left] = this.#branches.unfollowed;
    if (!left || ended !== 'returned') return result;
    this.misuses.leaveBranch(left);
    return undefined;
  }

  /**
   * Ends the attempt, and returns the outcome for its ack. `ending` is the outcome of the handler and the middleware,
   * and `error` is what they have thrown. A halt or a saved failure may change that outcome.
   */
  async finish(ending: Outcome, error?: unknown): Promise<Outcome> {
    const job = this.#job;
    const { replay } = this;
    if (ending.status === 'completed') replay.end('returned');
    else this.#endWithFailure();
    await replay.closed;
    // A workflow's step that still counts as running is paused for good at an inner operation, so it was cut off.
    if (!this.#rules.catchesHalts) this.functions.interrupt(replay.halted?.error);
    await this.#journal.flush();
    await this.#reported; // the broker would drop progress that arrives after the ack
    const dropped = ending.status === 'completed' && !job.interruption && this.misuses.checkAwaited();
    if (dropped) [ending, error] = [outcomeOf(dropped, this.#handler, 0), dropped];
    if (replay.halted?.outcome) return this.#releaseUnseen(replay.halted.outcome);
    // A halt has left an operation undone, so the job must not complete, even if its handler has returned.
    if (job.interruption && job.unfinishedBy && replay.halted) return RELEASED;
    if (job.jobId === undefined || job.interruption) return ending;

    // A task cannot list error classes, so the copy of a saved error may send its replay down another branch. That
    // failure is then forgotten and the job released, so that the step runs again and throws the real error.
    const [left] = this.#rules.keepsFailures ? [] : this.#branches.unfollowed;
    if (left && (await this.#journal.reportFailure(left.operation.name, /* forget */ true))) return RELEASED;
    const outcome = await (ending.status === 'completed' ? this.#releaseUnseen(ending) : this.#failAt(ending, error));
    if (outcome.status === 'completed' || outcome.status === 'dlq') this.#warnOfUnreached();
    return outcome.status === 'completed' && this.#journal.hasMail ? { ...outcome, hasMail: true } : outcome;
  }

  /** Whether an earlier attempt has stored this operation. */
  hasStored(name: string): boolean {
    return this.#journal.hasStored(name);
  }

  /** Returns a step's saved value, or else calls `run`, with the step's own retries, and saves its result. */
  async step(name: string, run: () => unknown, options?: Checked<StepOptions>): Promise<unknown> {
    // Its effect has happened, and each retry would repeat it.
    if (typeof run !== 'function') {
      const problem = `step ${name} needs a function, but has a value of type ${typeof run}; put () => before the call`;
      return this.misuses.fail(new StepError(problem));
    }
    const entry = await this.#lifecycle.perform(name, 'step', async (step, pending) => {
      let policy: Partial<Policy> = {};
      try {
        if (options) policy = checked(() => toPolicy(options));
      } catch (error) {
        await this.misuses.reject(error, step);
      }
      const { retries = 0, backoffMs = DEFAULT_BACKOFF_MS } = policy;
      const timeoutMs = options?.timeoutMs === Infinity ? undefined : options?.timeoutMs;
      // `pending` is set if an earlier attempt of the job has left the step between two of its own retries.
      for (let attempts = pending?.attempts ?? 0, restMs = pending?.remainingMs; ;) {
        if (restMs !== undefined) await this.replay.pause(step, 'resting', restMs);
        await this.#lifecycle.admit(step);
        for (const branch of step.branches) branch.startStep(name);
        let value: unknown;
        try {
          value = await this.functions.call(step, run, timeoutMs, /* willRetry */ attempts < retries);
        } catch (error) {
          // The step is not retried if the attempt has halted inside it, an enclosing step has timed out, or the job is
          // interrupted.
          const isCutOff = step.containsStop || step.overrun || this.#job.interruption;
          if (isCutOff) throw error;
          if (!isPostpone(error) && this.functions.hasQuit(step)) return this.#quit(step);
          // A `Postpone` inside another step of a workflow becomes a pause on this worker, because the end of the
          // attempt would cut the enclosing step off.
          const keepsWorker = !this.#rules.waitsInSteps && step.isInStep;
          if (isPostpone(error) && keepsWorker) restMs = error.delayMs;
          else if (++attempts > retries || !this.#mayRetry(error)) throw error;
          else restMs = await this.#journal.saveAttempt(step, error, attempts, backoff(backoffMs, attempts - 1));
          // The next call of the function reaches its inner operations again, so their names must not count as used.
          for (const [inner, each] of this.#lifecycle.reached)
            if (each.isWithin(step)) this.#lifecycle.reached.delete(inner);
          continue;
        }
        if (this.functions.hasQuit(step)) return this.#quit(step);
        // A task's function may have caught a halt and returned. That value is not the step's result, so it is not
        // saved.
        return step.containsStop ? this.replay.block(step) : this.#journal.save(step, value);
      }
    });
    return decodeValue(entry);
  }

  /**
   * Reports progress, except during a workflow's replay. With `wait`, it resolves when the broker has stored the value.
   */
  async progress(value: unknown, wait: boolean): Promise<void> {
    const job = this.#job;
    const { replay } = this;
    this.#lifecycle.checkTracked();
    // A task gets a suspension or an interruption as an error here. A workflow must never see them in a catch block.
    const check = () => {
      if (!this.#rules.catchesHalts) return;
      if (replay.halted?.outcome) throw replay.halted.error;
      if (job.interruption) job.signal.throwIfAborted();
    };
    check();
    const json = checked(() => toStored(value), 'the value of progress cannot be stored: ');
    const write = async (): Promise<StepResponse> => {
      // The handler has yet to replay these records, so an earlier attempt has already reported this progress.
      if (this.#journal.ahead.size > 0) return { status: 'saved' };
      return (this.#reported = replay.link(wait ? 'write' : 'progress', `"op":"progress","value":${json}`));
    };
    const inTurn = ++this.#lifecycle.reports <= MAX_REPORTS_IN_TURN;
    const { status, error } = await this.#lifecycle.request(write, inTurn);
    if (status === 'rejected') throw new StepError(error);
    if (status === 'failed') throw new QueenError(error);
    if (status !== 'saved') check();
  }

  async waitForAny(name: string, signals: readonly string[], timeoutMs = MAX_WAIT_MS): Promise<Signal> {
    const { kind, signal, value } = await this.#wait(name, 'wait', (isNew) => ({
      signals: toSources('signal', signals),
      ...(isNew && { timeoutMs: toLength(timeoutMs) }),
    }));
    if (kind !== 'timeout') return { name: signal ?? name, value };
    throw this.#endAt(name, new StepTimeoutError(`the signal ${signals.join(' or ')} has not arrived in time`));
  }

  async receive(name: string, topics: readonly string[], timeoutMs = MAX_WAIT_MS): Promise<ReceivedMessage> {
    this.#journal.hasMail = true;
    const { kind, topic, value } = await this.#wait(name, 'receive', (isNew) => ({
      topics: toSources('topic', topics),
      ...(isNew && { timeoutMs: toLength(timeoutMs) }),
    }));
    if (kind !== 'timeout') return { topic: topic!, value };
    throw this.#endAt(name, new StepTimeoutError(`no message of the topic ${topics.join(' or ')} has arrived in time`));
  }

  race(name: string, branches: RaceBranches): Promise<Winner> {
    const { functions, replay, misuses } = this;
    const save = (step: string, value: unknown) => this.step(step, () => value);
    const reach = (step: string) => {
      const operation = this.#lifecycle.reach(step, 'step');
      this.#journal.ahead.delete(step);
      if (operation) replay.close(operation);
    };
    return runRace(
      { functions, replay, journal: this.#journal, owned: this.#owned, misuses, save, reach },
      name,
      branches,
    );
  }

  all(name: string, branches: RaceBranches): Promise<object> {
    if (areBranches(branches)) return runAll(this.functions, this.replay, branches);
    return this.misuses.reject(new StepError(`job.all needs an object of functions for ${name}`));
  }

  continueWith(args: object): Promise<never> {
    const run = { job: this.#job, workflow: this.#handler.workflow, replay: this.replay, journal: this.#journal };
    return continueWith({ ...run, reached: this.#lifecycle.reached, scope: this.functions.scope }, args);
  }

  /** A sleep is a wait for a signal with its own name, which ends it early. Its timeout is the normal end. */
  async sleep(name: string, durationMs: number): Promise<void> {
    await this.#wait(name, 'wait', (isNew) => ({
      signals: [name],
      sleep: true,
      ...(isNew && { timeoutMs: toLength(durationMs) }),
    }));
  }

  async sleepUntil(name: string, time: Time): Promise<void> {
    await this.#wait(name, 'wait', () => {
      const until = new Date(toTime('the time of sleepUntil', time));
      return { signals: [name], sleep: true, until: until.toISOString() };
    });
  }

  /** Runs one child, and returns its result or throws its error. By default, it owns the child (owned.ts). */
  async invoke(name: string, call: Call, options?: Checked<JoinOptions>): Promise<unknown> {
    const owned = options?.cancelOnTimeout ?? true;
    const rules = { timeoutMs: options?.timeoutMs, cancelOnTimeout: owned, owned };
    // `invoked` makes the child store its error. Any value that is not a call is passed on, and rejected there.
    const [children, entry] = await this.#fanOut(name, [call?.invoked?.() ?? call], rules);
    for await (const outcome of children.total === 1 ? children.outcomes() : []) {
      try {
        // A stored null becomes `undefined`, as it does in the result of a job's handle.
        if (outcome.state === 'completed') return outcome.result ?? undefined;
      } catch (lost) {
        return this.misuses.reject(lost); // the child has done its work, so no fallback may follow
      }
      if (entry.owned) this.#branches.giveUp(name);
      throw this.#endAtChild(
        name,
        toError(name, outcome, (saved) => this.#lifecycle.rebuild(saved)),
      );
    }
    const text = `${name} invokes one child now, but is saved as a list of children; give it a new name`;
    return this.misuses.fail(new StepError(text));
  }

  /** It throws for failed children only if its join was stored with that rule. One that has returned returns again. */
  async children(name: string, calls: Calls, options?: Checked<ChildrenOptions>): Promise<Children> {
    const { timeoutMs, cancelOnTimeout, allowFailures } = options ?? {};
    const rules = { timeoutMs, cancelOnTimeout, requiresAll: !allowFailures };
    const [children, { requiresAll }, read] = await this.#fanOut(name, calls, rules);
    if (children.failed > 0 && requiresAll && !allowFailures)
      throw this.#endAtChild(name, await toCountError(name, children, read));
    return children;
  }

  /**
   * Stores the children unless an earlier attempt has, and waits until all have finished. That wait is called a join.
   * Returns their counts, and the join's entry.
   */
  async #fanOut(name: string, calls: Calls, rules: Checked<JoinOptions> & JoinRules): Promise<[Children, Entry, Send]> {
    const produce = async (operation: Operation, pending?: Pending) => {
      // With a `pending` record, an earlier attempt has stored the whole list.
      if (!pending) await this.#create(operation, calls, rules);
      return this.#await(operation, { join: true, timeoutMs: MAX_WAIT_MS });
    };
    const { owned } = this.#journal.entries.get(name) ?? this.#journal.pending.get(name) ?? rules;
    const entry = await this.#lifecycle.perform(name, 'list of children', produce, owned);
    if (entry.kind === 'signal') throw new StepError(`step ${name} has received a signal instead of its children`);
    if (entry.kind === 'timeout') {
      throw this.#endAt(name, new StepTimeoutError(`the children of step ${name} have not finished in time`));
    }
    const counts = entry.value as ChildCounts;
    const read = async (...request: StepRequest) => {
      const child = this.#journal.onlyChildren.get(name);
      this.#journal.onlyChildren.delete(name); // the handler may change it
      if (child) return { children: [child] };
      return this.#lifecycle.request((operation) => this.#lifecycle.send(operation, ...request));
    };
    return [
      { ...counts, failed: counts.total - counts.completed, outcomes: () => readOutcomes(read, name) },
      entry,
      read,
    ];
  }

  /** Stores the children in the broker. */
  async #create(operation: Operation, calls: Calls, rules: Checked<JoinOptions> & JoinRules): Promise<void> {
    const { name, branch } = operation;
    // An owned child is stored with the names of its races, so that it can be stopped if a deploy removes its `invoke`.
    const parent = rules.owned && branch?.races.length ? toParent(branch.races) : operation.parent?.name;
    const head = { ...rules, name, parent };
    try {
      if (rules.timeoutMs !== undefined) head.timeoutMs = checked(() => toLength(rules.timeoutMs!));
    } catch (error) {
      await this.misuses.reject(error, operation);
    }
    operation.owns = rules.owned ?? false;
    await this.#lifecycle.admitWait(operation);
    if (rules.owned) this.#owned.joins.add(operation);
    const list = [...(typeof calls === 'function' ? await this.functions.call(operation, calls) : calls)];
    if (this.functions.hasQuit(operation)) await this.#quit(operation);
    // With `asList`, no child starts until the list is complete. If the broker already has a part of this list, an
    // earlier attempt has begun it without an id, which starts each chunk at once, and it must go on that way.
    const asList = !this.#journal.lists.includes(name);
    const send = (...request: StepRequest) => this.#lifecycle.send(operation, ...request);
    try {
      if (list.length > 0 || asList) await sendChildren(send, head, list, asList, this.#job);
    } catch (error) {
      if (error instanceof CodeError) await this.misuses.awaitCorrection(error.message, operation);
      if (error instanceof InvalidList) await this.misuses.reject(new StepError(error.message), operation);
      throw error;
    }
  }

  /**
   * Before a job completes or continues, makes the messages unread again that waits have taken but the handler has not
   * seen. Signals are released only for a continuation, whose next run can take them. Returns `outcome`, or a failure
   * if a release has failed.
   */
  async #releaseUnseen(outcome: Outcome): Promise<Outcome> {
    const continues = outcome.wait?.op === 'continue';
    if (!continues && outcome.status !== 'completed') return outcome;
    const unseen = this.replay.takes
      .unseen(this.#lifecycle.reached)
      .filter(({ kind }) => continues || kind === 'message');
    const error = await this.#journal.release(unseen);
    return error === undefined ? outcome : { status: 'failed', error, errorType: 'QueenError' };
  }

  /** Blocks an operation that was told to stop. Its value may be incomplete, and its error must not lead to a fallback. */
  #quit(operation: Operation): Promise<never> {
    operation.hasQuit = true;
    this.#journal.recordCutOff(operation);
    return this.replay.block(operation);
  }

  /** Whether a step's own retries apply to this error. */
  #mayRetry(error: unknown): boolean {
    return !isPostpone(error) && !isPermanent(error) && !this.#handler.forbidsRetry?.(error);
  }

  /** Records the operation whose timeout or child's error the handler is about to get, and returns that error. */
  #endAt(name: string, error: unknown): unknown {
    this.#lifecycle.endedAt = name;
    return error;
  }

  /** Like `#endAt`, for an error of children, which a retry would get again. */
  #endAtChild(name: string, error: unknown): unknown {
    this.#branches.childErrors.set(error, name);
    return this.#endAt(name, error);
  }

  /**
   * Performs a wait, and returns its entry. `describeWait` should include the timeout only if `isNew`: the first
   * attempt fixes the deadline, and a later one may compute a duration that is no longer valid.
   */
  #wait(name: string, sort: 'wait' | 'receive', describeWait: (isNew: boolean) => Partial<Wait>): Promise<Entry> {
    return this.#lifecycle.perform(name, sort, async (operation, pending) => {
      let wait: Partial<Wait>;
      try {
        wait = describeWait(!pending);
      } catch (error) {
        // A task may catch this error and wait again with valid arguments, so its name is freed and no failure is
        // saved.
        if (this.#rules.catchesHalts) this.#lifecycle.reached.delete(name);
        return this.misuses.reject(new StepError(describe(error)), operation);
      }
      if (!pending) await this.#lifecycle.admitWait(operation);
      return this.#await(operation, wait);
    });
  }

  /** Pauses an operation until the broker has finished its wait, and returns the entry. */
  async #await(operation: Operation, wait: Partial<Wait>): Promise<Entry> {
    operation.wait = { name: operation.name, parent: operation.parent?.name, ...wait };
    try {
      return (await this.replay.pause(operation, 'waiting'))!;
    } catch (error) {
      return this.misuses.reject(error, operation); // in a workflow, only a wait that the broker rejects gets here
    }
  }

  /** Records that the handler has thrown. It has not gone on from its unsaved failures, so those are dropped. */
  #endWithFailure(): void {
    this.#branches.leave();
    this.replay.end('failed');
  }

  /**
   * Reports the steps at which the attempt has failed, and returns the final outcome. A task forgets the saved failures
   * behind its error, so that their steps run again. A job whose retry would only get the same error becomes a dead
   * letter.
   */
  async #failAt(ending: Outcome, error: unknown): Promise<Outcome> {
    const { keepsFailures } = this.#rules;
    // The origins are the failures behind the error. `chainOf` follows its causes, and `wrappedBy` also its properties.
    const origins = this.#branches.originsOf(error, keepsFailures ? chainOf : wrappedBy);
    // A saved failure that is not an origin stays saved, so a retry gets it again.
    const kept = this.#branches.saved.find((failure) => !origins.includes(failure));
    const { last } = this.#branches;
    // A task's error may not refer to the failure that caused it, as with a plain `throw new Error(…)` in a catch
    // block. Every later attempt would then replay that failure and end alike. The latest failure is therefore taken as
    // the origin if it is saved and the task postpones, or if it comes from an earlier attempt (`stored`) and the task
    // fails.
    const repeats = last && (ending.status === 'postponed' ? isSaved(last) : last.state === 'stored');
    // A failure that a wait has followed is not taken as the origin.
    const guessesOrigin = !keepsFailures && origins.length === 0 && last !== this.#lifecycle.failureBeforeWait;
    if (repeats && guessesOrigin) origins.push(last);
    for (const failure of origins)
      await this.#journal.reportFailure(failure.operation.name, /* forget */ !keepsFailures && isSaved(failure));
    if (ending.status === 'postponed') return ending;
    const child = this.#branches.childOf(error);
    // The job may also have failed at one of these, which then becomes its `failedStep`: a step whose value cannot be
    // stored, a fallback for a failed child, that child's `invoke`, or a wait that has timed out.
    const endedAt =
      this.#journal.unstorable ??
      this.misuses.failedAt ??
      this.#branches.fallbackOf(child) ??
      child ??
      this.#lifecycle.endedAt;
    if (endedAt !== undefined) await this.#journal.reportFailure(endedAt, /* forget */ false);
    const retryReplaysFailure = kept && !keepsFailures && !child && ending.status === 'failed';
    if (retryReplaysFailure) {
      const advice = 'to run the step again, throw an error that has its error as the cause, or an AggregateError';
      return {
        ...ending,
        error: withAdvice(ending.error!, `The failure of step ${kept.operation.name} was saved; ${advice}`),
      };
    }
    // A retry would replay the same error of a child, or the same saved failure of a workflow, and the handler may
    // already have undone its earlier steps.
    const isFinal = child ?? (keepsFailures && origins.some(isSaved));
    return isFinal
      ? { status: 'dlq', error: ending.error, errorType: ending.errorType, result: ending.result }
      : ending;
  }

  /** Warns of stored steps that the job has ended without reaching, which suggests that its code has changed. */
  #warnOfUnreached(): void {
    if (!this.#job.hasSteps) return;
    // Three types of record are not expected to be reached: the start of a job that runs at most once, a record inside
    // another step, and the owned child of a race, whose `parent` has the labels of races.
    const isSkipped = ({ name, parent }: Pending | Entry) =>
      name !== START_RECORD &&
      !this.#lifecycle.reached.has(name) &&
      !this.#journal.names.has(parent!) &&
      labelsIn(parent).length === 0;
    const names = this.#journal.records.filter(isSkipped).map(({ name }) => name);
    if (names.length === 0) return;
    const listed = names.slice(0, 10).join(', ') + (names.length > 10 ? ` and ${names.length - 10} more` : '');
    this.#log.warn(`${this.#job.toString()} has ended without reaching these saved steps: ${listed}`);
  }
}
