// The operations of one attempt. Each returns its stored entry if there is one, and otherwise runs and is saved.
import { toTime, type Time } from '../../base/durations.js';
import {
  chainOf,
  describe,
  isPermanent,
  isPostpone,
  QueenError,
  StepError,
  StepTimeoutError,
  withAdvice,
  wrappedBy,
} from '../../base/errors.js';
import type { Logger, Warn } from '../../base/logger.js';
import type { Checked } from '../../base/options.js';
import { toStored } from '../../protocol/message.js';
import type { ChildCounts } from '../../protocol/status.js';
import {
  MAX_WAIT_MS,
  START_RECORD,
  type Entry,
  type Pending,
  type StepRequest,
  type StepResponse,
  type Wait,
} from '../../protocol/steps.js';
import { toPolicy, type Handler } from '../job.js';
import { backoff, RELEASED, type Outcome } from '../outcome.js';
import type {
  Call,
  Calls,
  Children,
  JoinOptions,
  RaceBranches,
  ReceivedMessage,
  Signal,
  StepOptions,
  Winner,
} from './api.js';
import { Branches, isSaved } from './branches.js';
import { readOutcomes, sendChildren, toError } from './children.js';
import { continueWith } from './continuation.js';
import { Functions } from './functions.js';
import { Journal } from './journal.js';
import { Lifecycle } from './lifecycle.js';
import { checked, leftBranch } from './misuse.js';
import { OwnedChildren } from './owned.js';
import { RaceGuesser } from './race-guessing.js';
import { labelsIn, toParent } from './race-names.js';
import { runRace } from './races.js';
import { Replay } from './replay.js';
import { TASK_RULES, WORKFLOW_RULES, type Rules } from './rules.js';
import type { Operation } from './states.js';
import type { StepJob } from './step-job.js';
import { toSources } from './waits.js';

const DEFAULT_BACKOFF_MS = [1000, 60_000] as const;
/** How many reports of progress may overtake a completion. Without a bound, a loop of them would never see it. */
const MAX_REPORTS_IN_TURN = 100;
const NO_CHILDREN: ChildCounts = { total: 0, completed: 0, dead: 0, cancelled: 0, removed: 0 };

export class Steps {
  readonly replay: Replay;
  readonly functions: Functions;
  readonly #job: StepJob;
  readonly #handler: Handler;
  readonly #rules: Rules;
  readonly #log: Logger;
  readonly #journal: Journal;
  readonly #owned: OwnedChildren;
  readonly #lifecycle: Lifecycle;
  readonly #branches = new Branches((failure) => this.#journal.saveFailure(failure));
  /** Resolves when the last progress has been written. A handler need not await it. */
  #reported?: Promise<unknown>;

  constructor(job: StepJob, log: Logger, handler: Handler, warnOfGuess?: Warn) {
    this.#job = job;
    this.#handler = handler;
    this.#rules = handler.workflow ? WORKFLOW_RULES : TASK_RULES;
    this.#log = log;
    const guesser =
      warnOfGuess && new RaceGuesser((text) => warnOfGuess(job.task ? `in task ${job.task}, ${text}` : text));
    this.replay = new Replay(job, this.#rules, this.#branches, guesser);
    this.#journal = new Journal(job, handler, this.replay);
    this.functions = new Functions(job, this.replay, this.#journal, this.#branches, handler.warn);
    this.#owned = new OwnedChildren(this.#journal, this.replay);
    this.#lifecycle = new Lifecycle(job, handler, log, {
      replay: this.replay,
      journal: this.#journal,
      functions: this.functions,
      branches: this.#branches,
      owned: this.#owned,
    });
    if (job.interruption) this.interrupt();
  }

  /** Whether the handler has reached a step or a wait. */
  get isUsed(): boolean {
    return this.#lifecycle.reached.size > 0;
  }

  /** Follows the job's interruption. */
  interrupt(): void {
    this.replay.enter('halted');
    this.functions.interrupt(this.#job.attemptSignal.reason);
  }

  /** Reads the stored steps before the handler starts, which could take an error here for the failure of a step. */
  async load(): Promise<void> {
    await this.#journal.load();
    if (this.replay.halted) throw this.replay.halted.error;
    if (this.#job.interruption) this.#job.attemptSignal.throwIfAborted();
  }

  /** Calls a workflow's handler. Resolves without it if the job suspends, and waits for the running steps. */
  async run(handler: () => unknown): Promise<unknown> {
    const { replay } = this;
    this.#lifecycle.inHandler = true;
    const result = this.functions.callHandler(handler);
    result.then(
      () => replay.end('returned'),
      () => this.#endWithFailure(),
    );
    await replay.closed;
    this.#lifecycle.inHandler = false;
    const { halted, ended } = replay;
    if (!ended) void Promise.allSettled([result]).then(() => this.#lifecycle.warnIfSuspended());
    if (halted?.outcome?.status === 'postponed') return undefined;
    if (halted && ended !== 'returned') throw halted.error;
    const [left] = this.#branches.unfollowed;
    if (left && ended === 'returned') throw leftBranch(left);
    return result;
  }

  /** Returns the attempt's outcome. `ending` is what the handler and the middleware have made of it. */
  async finish(ending: Outcome, error?: unknown): Promise<Outcome> {
    const job = this.#job;
    const { replay } = this;
    if (ending.status === 'completed') replay.end('returned');
    else this.#endWithFailure();
    await replay.closed;
    if (!this.#rules.catchesHalts) this.functions.interrupt(replay.halted?.error); // the halt has ended them at an inner step
    await this.#journal.flush();
    await this.#reported; // the broker would drop progress that arrives after the ack
    if (replay.halted?.outcome) return this.#releaseUnseen(replay.halted.outcome);
    if (job.jobId === undefined || job.interruption) return ending;

    // A task cannot rebuild its own classes of errors, so its replay may take another branch. The step then runs again.
    const [left] = this.#rules.keepsFailures ? [] : this.#branches.unfollowed;
    if (left && (await this.#journal.reportFailure(left.operation.name, true))) return RELEASED;
    const outcome = await (ending.status === 'completed' ? this.#releaseUnseen(ending) : this.#failAt(ending, error));
    if (outcome.status === 'completed' || outcome.status === 'dlq') this.#warnOfUnreached();
    return outcome.status === 'completed' && this.#journal.hasMail ? { ...outcome, hasMail: true } : outcome;
  }

  async step(name: string, run: () => unknown, options?: Checked<StepOptions>): Promise<unknown> {
    const entry = await this.#lifecycle.perform(name, 'step', async (step, pending) => {
      const { retries = 0, backoffMs = DEFAULT_BACKOFF_MS } = options ? checked(() => toPolicy(options)) : {};
      const timeoutMs = options?.timeoutMs === Infinity ? undefined : options?.timeoutMs;
      for (let attempts = pending?.attempts ?? 0, restMs = pending?.remainingMs; ;) {
        if (restMs !== undefined) await this.replay.pause(step, 'resting', restMs);
        await this.#lifecycle.admit(step);
        for (const branch of step.branches) branch.startStep(name);
        let value: unknown;
        try {
          value = await this.functions.call(step, run, timeoutMs, attempts < retries);
        } catch (error) {
          const isCutOff = step.containsStop || step.overrun || this.#job.interruption;
          if (isCutOff) throw error;
          // The end of the attempt would interrupt the enclosing step.
          const keepsWorker = !this.#rules.waitsInSteps && step.isInStep;
          if (isPostpone(error) && keepsWorker) restMs = error.delayMs;
          else if (++attempts > retries || !this.#mayRetry(error)) throw error;
          else restMs = await this.#journal.saveAttempt(step, error, attempts, backoff(backoffMs, attempts - 1));
          for (const [inner, each] of this.#lifecycle.reached)
            if (each.isWithin(step)) this.#lifecycle.reached.delete(inner);
          continue;
        }
        return step.containsStop ? this.replay.block(step) : this.#journal.save(step, value);
      }
    });
    return entry.value;
  }

  async progress(value: unknown, wait: boolean): Promise<void> {
    const job = this.#job;
    const { replay } = this;
    this.#lifecycle.checkTracked();
    // In a workflow, neither a suspension nor an interruption enters a catch block.
    const check = () => {
      if (!this.#rules.catchesHalts) return;
      if (replay.halted?.outcome) throw replay.halted.error;
      if (job.interruption) job.attemptSignal.throwIfAborted();
    };
    check();
    const json = checked(() => toStored(value), 'the value of progress cannot be stored: ');
    const write = async (): Promise<StepResponse> => {
      if (this.#journal.ahead.size > 0) return { status: 'saved' };
      return (this.#reported = replay.link(wait ? 'write' : 'progress', `"op":"progress","value":${json}`));
    };
    const { status, error } = await this.#lifecycle.request(write, ++this.#lifecycle.reports <= MAX_REPORTS_IN_TURN);
    if (status === 'rejected') throw new StepError(error);
    if (status === 'failed') throw new QueenError(error);
    if (status !== 'saved') check();
  }

  async waitForAny(name: string, signals: readonly string[], timeoutMs = MAX_WAIT_MS): Promise<Signal> {
    const { kind, signal, value } = await this.#wait(name, 'wait', (isNew) => ({
      signals: toSources('signal', signals),
      ...(isNew && { timeoutMs }),
    }));
    if (kind !== 'timeout') return { name: signal ?? name, value };
    throw this.#endAt(name, new StepTimeoutError(`the signal ${signals.join(' or ')} has not arrived in time`));
  }

  receive(name: string, topics: readonly string[], timeoutMs = MAX_WAIT_MS): Promise<ReceivedMessage> {
    this.#journal.hasMail = true;
    const entry = this.#wait(name, 'receive', (isNew) => ({
      topics: toSources('topic', topics),
      ...(isNew && { timeoutMs }),
    }));
    const message = entry.then(({ kind, topic, value }) => {
      if (kind !== 'timeout') return { topic: topic!, value };
      throw this.#endAt(
        name,
        new StepTimeoutError(`no message of the topic ${topics.join(' or ')} has arrived in time`),
      );
    });
    return this.replay.guesser?.watch(message, topics, this.#lifecycle.reached.get(name)) ?? message;
  }

  race(name: string, branches: RaceBranches): Promise<Winner> {
    const { functions, replay } = this;
    const save = (step: string, value: unknown) => this.step(step, () => value);
    const reach = (step: string) => {
      const operation = this.#lifecycle.reach(step, 'step');
      this.#journal.ahead.delete(step);
      if (operation) replay.close(operation);
    };
    return runRace(
      { functions, replay, journal: this.#journal, owned: this.#owned, dialect: this.#job.dialect, save, reach },
      name,
      branches,
    );
  }

  continueWith(args: object): Promise<never> {
    const run = { job: this.#job, workflow: this.#handler.workflow, replay: this.replay, journal: this.#journal };
    return continueWith({ ...run, reached: this.#lifecycle.reached, scope: this.functions.scope }, args);
  }

  async sleep(name: string, durationMs: number): Promise<void> {
    await this.#wait(name, 'wait', (isNew) => ({
      signals: [name],
      sleep: true,
      ...(isNew && { timeoutMs: durationMs }),
    }));
  }

  async sleepUntil(name: string, time: Time): Promise<void> {
    await this.#wait(name, 'wait', () => {
      const until = new Date(toTime('the time of sleepUntil', time));
      return { signals: [name], sleep: true, until: until.toISOString() };
    });
  }

  async invoke(name: string, call: Call, options?: Checked<JoinOptions>): Promise<unknown> {
    const owns = options?.cancelOnTimeout && this.#job.dialect.ownsChildren(this.#log);
    const children = await this.children(name, [call?.invoked?.() ?? call], options, owns);
    for await (const outcome of children.total === 1 ? children.outcomes() : []) {
      if (outcome.state === 'completed') return outcome.result ?? undefined; // as from a handle
      const error = toError(name, outcome, (saved) => this.#lifecycle.rebuild(saved));
      this.#branches.childErrors.set(error, name);
      if (owns) this.#branches.giveUp(name);
      throw this.#endAt(name, error);
    }
    throw new StepError(`${name} invokes one child now, but is saved as a list of children`);
  }

  async children(name: string, calls: Calls, options?: Checked<JoinOptions>, owns = false): Promise<Children> {
    const produce = async (operation: Operation, pending?: Pending) => {
      const entry = pending ? undefined : await this.#create(operation, calls, options, owns);
      return entry ?? this.#await(operation, { join: true, timeoutMs: MAX_WAIT_MS });
    };
    const { kind, value } = await this.#lifecycle.perform(name, 'list of children', produce, owns);
    if (kind === 'signal') throw new StepError(`step ${name} has received a signal instead of its children`);
    if (kind === 'timeout') {
      throw this.#endAt(name, new StepTimeoutError(`the children of step ${name} have not finished in time`));
    }
    const counts = value as ChildCounts;
    const read = (...request: StepRequest) =>
      this.#lifecycle.request((operation) => this.#lifecycle.send(operation, ...request));
    return { ...counts, failed: counts.total - counts.completed, outcomes: () => readOutcomes(read, name) };
  }

  /** Stores the children, or else returns the operation's entry. */
  async #create(
    operation: Operation,
    calls: Calls,
    options: Checked<JoinOptions> | undefined,
    owns: boolean,
  ): Promise<Entry | undefined> {
    const { name, branch } = operation;
    const parent = owns && branch ? toParent(branch.races) : operation.parent?.name;
    const { dialect } = this.#job;
    const timeout = checked(() => dialect.joinTimeout(options?.timeoutMs, options?.cancelOnTimeout));
    operation.owns = owns;
    await this.#lifecycle.admitWait(operation);
    if (owns) this.#owned.joins.add(operation);
    const list = [...(typeof calls === 'function' ? await this.functions.call(operation, calls) : calls)];
    if (list.length === 0 && !dialect.stores('join')) return this.#journal.save(operation, NO_CHILDREN);
    const asList = dialect.stores('join') && !this.#journal.lists.includes(name);
    const head = dialect.head({ name, parent, ...timeout, owned: owns || undefined });
    const send = (...request: StepRequest) => this.#lifecycle.send(operation, ...request);
    if (list.length > 0 || asList) await sendChildren(send, head, list, asList, this.#job);
    return undefined;
  }

  /** Only a continuation keeps signals. */
  async #releaseUnseen(outcome: Outcome): Promise<Outcome> {
    const continues = outcome.wait?.op === 'continue';
    if (!continues && outcome.status !== 'completed') return outcome;
    const unseen = this.replay.takes
      .unseen(this.#lifecycle.reached)
      .filter(({ kind }) => continues || kind === 'message');
    const error = await this.#journal.release(unseen);
    return error === undefined ? outcome : { status: 'failed', error, errorType: 'QueenError' };
  }

  #mayRetry(error: unknown): boolean {
    return !isPostpone(error) && !isPermanent(error) && !this.#handler.forbidsRetry?.(error);
  }

  #endAt(name: string, error: unknown): unknown {
    this.#lifecycle.endedAt = name;
    return error;
  }

  /** The first attempt fixes a deadline. A later one may compute a duration that is no longer valid. */
  #wait(name: string, sort: 'wait' | 'receive', describeWait: (isNew: boolean) => Partial<Wait>): Promise<Entry> {
    return this.#lifecycle.perform(name, sort, async (operation, pending) => {
      let wait: Partial<Wait>;
      try {
        wait = this.#job.dialect.wait(name, describeWait(!pending));
      } catch (error) {
        // A task may try again with another duration, so it keeps neither the name nor the failure.
        if (this.#rules.catchesHalts) this.#lifecycle.reached.delete(name);
        throw new StepError(describe(error));
      }
      if (!pending) await this.#lifecycle.admitWait(operation);
      return this.#await(operation, wait);
    });
  }

  async #await(operation: Operation, wait: Partial<Wait>): Promise<Entry> {
    operation.wait = { name: operation.name, parent: operation.parent?.name, ...wait };
    return (await this.replay.pause(operation, 'waiting'))!;
  }

  #endWithFailure(): void {
    this.#branches.leave();
    this.replay.end('failed');
  }

  /** Reports the steps at which the attempt has failed, and applies the rules for a saved failure. */
  async #failAt(ending: Outcome, error: unknown): Promise<Outcome> {
    const { keepsFailures } = this.#rules;
    const origins = this.#branches.originsOf(error, keepsFailures ? chainOf : wrappedBy);
    const kept = this.#branches.saved.find((failure) => !origins.includes(failure));
    const { last } = this.#branches;
    // A task that turns a failure into a `Postpone`, or again and again into its own error, wants the step to run again.
    const repeats = last && (ending.status === 'postponed' ? isSaved(last) : last.state === 'stored');
    const guessesOrigin = !keepsFailures && origins.length === 0 && last !== this.#lifecycle.failureBeforeWait;
    if (repeats && guessesOrigin) origins.push(last);
    for (const failure of origins)
      await this.#journal.reportFailure(failure.operation.name, !keepsFailures && isSaved(failure));
    if (ending.status === 'postponed') return ending;
    const child = this.#branches.childOf(error);
    const endedAt = this.#journal.unstorable ?? this.#branches.fallbackOf(child) ?? child ?? this.#lifecycle.endedAt;
    if (endedAt !== undefined) await this.#journal.reportFailure(endedAt, false);
    const retryReplaysFailure = kept && !keepsFailures && !child && ending.status === 'failed';
    if (retryReplaysFailure) {
      const advice = 'with saveFailures: false, a retry runs every failed step again';
      return {
        ...ending,
        error: withAdvice(ending.error!, `The failure of step ${kept.operation.name} was saved; ${advice}`),
      };
    }
    // Compensation may have run, and a retry would replay the same failure.
    const isFinal = child ?? (keepsFailures && origins.some(isSaved));
    return isFinal
      ? { status: 'dlq', error: ending.error, errorType: ending.errorType, result: ending.result }
      : ending;
  }

  #warnOfUnreached(): void {
    if (!this.#job.hasSteps) return;
    const isSkipped = ({ name, parent }: Pending | Entry) =>
      name !== START_RECORD &&
      !this.#lifecycle.reached.has(name) &&
      !this.#journal.names.has(parent!) &&
      labelsIn(parent).length === 0;
    const names = this.#journal.records.filter(isSkipped).map(({ name }) => name);
    if (names.length === 0 || !this.#job.dialect.stores('parent')) return;
    const listed = names.slice(0, 10).join(', ') + (names.length > 10 ? ` and ${names.length - 10} more` : '');
    this.#log.warn(`${this.#job.toString()} has ended without reaching these saved steps: ${listed}`);
  }
}
