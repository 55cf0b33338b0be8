// Calls the application's functions for `Steps` and for races: a workflow's handler, the branches of a race, and the
// functions of steps. Each runs in a scope, which follows its asynchronous calls, so that a later call on the job can
// be traced to its step or branch. A step's function also gets its timeout, its span and its lines in the log.
//
// An `Operation` is one call such as a step or a wait, and its `inner` are those that its function has made. A halt
// ends the attempt whatever its handler does. A step is cut off if it ends without a known outcome.
import { AsyncLocalStorage } from 'node:async_hooks';
import { clearTimeout, setTimeout } from 'node:timers';
import { isPostpone, StepError, StepOverrunError } from '../../base/errors.js';
import { now } from '../../base/time.js';
import { isGeneratorObject, neverRan } from '../generators.js';
import { Interrupted } from '../job.js';
import { OUTPUT } from '../output.js';
import { tracedStep } from '../tracing.js';
import type { Branches } from './branches.js';
import type { Journal } from './journal.js';
import type { Replay } from './replay.js';
import type { Branch, Operation, Scope } from './states.js';
import type { StepJob } from './step-job.js';

/** How long a step may take to stop after its timeout, before the attempt ends. A guess. */
const STOP_MS = 3000;

/** The scope of the handler, branch or step whose function has led to the current call. */
const scopes = new AsyncLocalStorage<Scope & { job: StepJob }>();

/** Calls and interrupts the functions of one attempt. */
export class Functions {
  readonly #job: StepJob;
  readonly #replay: Replay;
  readonly #journal: Journal;
  readonly #branches: Branches;

  constructor(job: StepJob, replay: Replay, journal: Journal, branches: Branches) {
    this.#job = job;
    this.#replay = replay;
    this.#journal = journal;
    this.#branches = branches;
  }

  /**
   * The scope of the current call, or `undefined` outside this job's functions. The job is compared because, in the
   * test mode, a step's function can run another job.
   */
  get scope(): Scope | undefined {
    const scope = scopes.getStore();
    return scope?.job === this.#job ? scope : undefined;
  }

  /**
   * Whether the current call comes from a workflow's handler, outside any step, that is still replaying saved steps.
   */
  get isReplaying(): boolean {
    return this.#journal.ahead.size > 0 && !this.scope?.step;
  }

  /** Whether the function of any step is running. */
  get isRunning(): boolean {
    return [...this.#replay.operations].some((step) => step.state === 'running');
  }

  /** The signal of the nearest enclosing step that has a timeout. */
  get signal(): AbortSignal | undefined {
    let step = this.scope?.step;
    while (step && !step.controller) step = step.parent;
    return step?.controller?.signal;
  }

  callHandler(handler: () => unknown): Promise<unknown> {
    return scopes.run({ job: this.#job }, async () => await handler());
  }

  callBranch(branch: Branch, run: () => unknown): Promise<unknown> {
    return scopes.run({ job: this.#job, step: this.scope?.step, branch }, async () => await run());
  }

  /**
   * Calls the function of a step once, and returns its value. It also calls a function that lists children. `willRetry`
   * says that the step has a retry left if this call fails.
   */
  async call<Value>(step: Operation, run: () => Value, timeoutMs?: number, willRetry = false): Promise<Awaited<Value>> {
    const job = this.#job;
    const startedAt = now();
    // A retry of the step starts without what its previous call has left.
    step.inner = step.timeoutError = step.awareness = undefined;
    step.move('running');
    const cancelTimer = timeoutMs === undefined ? undefined : this.#startTimer(step, timeoutMs);
    const output = step.sort === 'step' ? job[OUTPUT] : undefined;
    output?.startStep(step.name);
    try {
      const value = await scopes.run({ job, step }, tracedStep(job, step, run));
      if (step.sort === 'step' && isGeneratorObject(value)) throw new StepError(neverRan(`step ${step.name}`));
      const timeout = step.timeoutError ?? step.overrun;
      if (timeout && this.#isTold(step)) throw timeout;
      output?.endStep(step.name, this.hasQuit(step) ? 'was cut off' : 'completed');
      return value;
    } catch (cause) {
      // A halt with an `outcome` is a planned end, such as a suspension, so the step has not failed.
      const isCutOff = job.interruption ?? this.#replay.halted?.outcome ?? this.hasQuit(step);
      output?.endStep(step.name, isCutOff ? 'was cut off' : isPostpone(cause) ? 'was postponed' : 'failed');
      throw await this.#toFailure(step, cause, willRetry);
    } finally {
      cancelTimer?.();
      step.durationMs = Math.round(now() - startedAt);
      this.#leave(step);
      step.move('active');
    }
  }

  /** Whether a function that has just ended was told that its job must stop. */
  hasQuit(step: Operation): boolean {
    return this.#job.unfinishedBy !== undefined && this.#isTold(step);
  }

  #isTold(step: Operation): boolean {
    return step.isTold || Boolean(this.#job.awareness?.isTold);
  }

  /**
   * Records the running steps as cut off, and aborts the signals of those with a timeout. It does not wait for their
   * functions, which may never end. With `within`, only that step and the steps inside it are affected.
   */
  interrupt(reason: unknown, within?: Operation): void {
    for (const step of [...this.#replay.operations]) {
      const isOutside = within && step !== within && !step.isWithin(within);
      if (step.state !== 'running' || isOutside) continue;
      this.#journal.recordCutOff(step);
      step.controller?.abort(reason);
    }
  }

  /**
   * Returns the error for a function that has thrown, which is the step's timeout if that has passed. Before a retry
   * and after a timeout, it first waits for the inner steps that are still running, because no retry or fallback may
   * run beside them.
   */
  async #toFailure(step: Operation, cause: unknown, willRetry: boolean): Promise<unknown> {
    const { timeoutError } = step;
    if (step.inner && (willRetry || timeoutError)) {
      // The inner failures that have ended the function are dropped, so that they are not saved and their steps can run
      // again. After a timeout, that applies to all. Otherwise, parallel code in the function may still go on from
      // another failure that it has caught, which must then be saved.
      if (timeoutError) this.#branches.leave(step);
      else this.#branches.dropOriginsOf(cause);
      this.#replay.leave(step);
      await this.#replay.join(step);
    }
    return timeoutError && timeoutError !== cause ? Object.assign(timeoutError, { cause }) : cause;
  }

  /**
   * Drops the unsaved failures and the waits that a step's function has left behind. If the attempt has halted inside
   * the function with an error, the step is recorded as cut off.
   */
  #leave(step: Operation): void {
    if (!step.inner) return;
    this.#branches.leave(step);
    this.#replay.leave(step);
    if (step.containsStop && !this.#replay.halted?.outcome) this.#journal.recordCutOff(step);
  }

  /**
   * Starts a step's timeout, and returns a function that cancels it. The timeout interrupts the step's function. If
   * that is still running `STOP_MS` later, the worker is asked to end the attempt.
   */
  #startTimer(step: Operation, timeoutMs: number): () => void {
    const text = `step ${step.name} timed out after ${timeoutMs / 1000} s`;
    step.controller = new AbortController();
    let timer = setTimeout(() => {
      timer = setTimeout(() => void this.#job.link('overrun', `${text}, and has not stopped`), STOP_MS);
      step.timeoutError = new StepOverrunError(text);
      this.interrupt(new Interrupted('timeout'), step);
      this.#replay.schedule();
    }, timeoutMs);
    // The attempt may end while the function is paused at an inner operation. It then never returns to cancel the
    // timer.
    void this.#replay.closed.then(() => clearTimeout(timer));
    return () => {
      clearTimeout(timer);
      // After a timeout, the controller stays, so code that the function has left running still sees an aborted signal.
      if (!step.timeoutError) step.controller = undefined;
    };
  }
}
