// Ends an attempt whose handler uses its steps wrongly, so that no `catch` can hide the mistake. A loop that catches the
// error of each item would otherwise complete without its steps.
//
// A *misuse*, such as a repeated name or an exceeded limit, makes a workflow's job a dead letter. An *error in the code*
// only postpones the job, because jobs that are healthy can meet one after a deploy.
import { CodeError, describe, StepError, Suspended } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import { miscoded } from '../outcome.js';
import type { Functions } from './functions.js';
import type { Journal } from './journal.js';
import type { Replay } from './replay.js';
import type { Failure, Operation } from './states.js';
import type { StepJob } from './step-job.js';
import { Unawaited } from './unawaited.js';

/**
 * Handles the mistakes of one attempt. A method that takes an `operation` blocks that one, which is the caller's. Its
 * promise never settles in a workflow.
 */
export class Misuses {
  /** Whether a misuse has ended the attempt, and at which operation. */
  hasFailed = false;
  failedAt?: string;
  readonly unawaited = new Unawaited();
  #hasReturnedEarly = false;
  readonly #job: StepJob;
  readonly #log: Logger;
  readonly #replay: Replay;
  readonly #journal: Journal;
  readonly #functions: Functions;

  constructor(job: StepJob, log: Logger, replay: Replay, journal: Journal, functions: Functions) {
    this.#job = job;
    this.#log = log;
    this.#replay = replay;
    this.#journal = journal;
    this.#functions = functions;
  }

  /** Whether the caller gets an ordinary error, as it does in a task, in middleware and inside a step. */
  get areCatchable(): boolean {
    return !this.#replay.inHandler || this.#replay.ended !== undefined || this.#functions.scope?.step !== undefined;
  }

  /** Ends the attempt for a misuse. If an earlier attempt has got past this place, the job is only postponed. */
  reject(error: unknown, operation?: Operation): Promise<never> {
    const isHealthy = this.#journal.ahead.size > 0 && !this.areCatchable;
    return isHealthy ? this.awaitCorrection(describe(error), operation) : this.fail(error, operation);
  }

  /** Like `reject`, for an error that fails the job wherever it happens. */
  async fail(error: unknown, operation?: Operation): Promise<never> {
    if (this.areCatchable) throw error;
    if (!this.#replay.halted) [this.hasFailed, this.failedAt] = [true, operation?.name];
    this.#replay.halt(error);
    return this.#block(operation);
  }

  /** Ends the attempt for an error in its code. */
  awaitCorrection(text: string, operation?: Operation): Promise<never> {
    this.#postpone(text);
    return this.#block(operation);
  }

  /**
   * Ends the attempt if a workflow's own code has made the call, outside its steps. Returns `undefined` otherwise.
   *
   * While a step runs, the call may be that step's, whose context a shared limiter has lost. It then passes, and a replay
   * finds it if it is not.
   */
  requireStep(action: string): Promise<never> | undefined {
    const { scope, isRunning } = this.#functions;
    const { inHandler, ended, halted } = this.#replay;
    // A handler that has not awaited its first such call goes on after the end of its attempt.
    const isLive = (inHandler && !ended && !isRunning) || halted?.outcome?.errorType === CodeError.name;
    if (!scope || scope.step || !isLive) return undefined;
    const advice = 'because it repeats the rest whenever it wakes; move the call into job.step';
    return this.awaitCorrection(`a workflow can ${action} only inside a step, ${advice}`);
  }

  /**
   * Halts the attempt if an operation that has just been reached would be open together with a receive, outside
   * `job.race` and `job.all`.
   *
   * After `Promise.race`, a receive that has lost would take the next message, which nobody reads. The library cannot
   * tell it from one that is still wanted, so it accepts neither.
   */
  checkReceives(reached: Operation): void {
    if (reached.branch?.hasLost) return;
    for (const other of this.#replay.operations) {
      const beginsTogether = reached.sort === 'receive' && other.sort !== 'request' && other.turn === reached.turn;
      if (!((other.sort === 'receive' || beginsTogether) && isBeside(other, reached))) continue;
      const [receive, work] = other.sort === 'receive' ? [other, reached] : [reached, other];
      return this.#postpone(
        `${work.name} runs beside the receive ${receive.name}, which could take a message that nobody reads; ` +
          'put them into two branches of job.race or job.all',
      );
    }
  }

  /**
   * Halts a workflow's attempt whose handler has just returned before code that it has started, as `forEach` does with an
   * async function. That is so if the code awaits operations, and none has ended since they began.
   *
   * A single step may run in the background, so it counts only if that code goes on to another; see `checkLate`.
   */
  checkReturn(): void {
    const open = [...this.#replay.operations].filter(
      (each) => each.sort !== 'request' && !each.parent && !each.branch?.hasLost && !this.unawaited.has(each.name),
    );
    this.#hasReturnedEarly =
      open.length > 0 && open.every((each) => this.#replay.isNew(each) && !this.unawaited.hasEarlierRival(each.name));
    if (open.length > 1 || open[0]?.sort !== 'step') this.checkLate(open[0]?.name);
  }

  /** Follows the call of an operation outside all steps. */
  checkLate(name?: string): void {
    if (!this.#hasReturnedEarly) return;
    this.#postpone(`the handler has returned before ${name}; await it, with a loop or Promise.all instead of forEach`);
  }

  /** Halts a workflow's attempt whose handler has left the branch that it once took after a saved failure. */
  leaveBranch(failure: Failure): void {
    this.#postpone(`${leftBranch(failure).message}; put any new step behind ${failure.value.next}`);
  }

  /**
   * For an attempt that would complete its job. If an operation that nothing has awaited has failed, it returns the
   * job's error. So it does for a task's unfinished wait, because a task would repeat its work if it were postponed.
   */
  checkAwaited(): StepError | undefined {
    const dropped = this.unawaited.first;
    if (!dropped) return undefined;
    const text = `the handler has returned, and has never awaited ${dropped.name}`;
    if (dropped.failure !== undefined) return new StepError(`${text}, which has failed: ${dropped.failure}`);
    if (!this.#replay.rules.resumes) return new StepError(text);
    this.#postpone(`${text}; add an await`);
    return undefined;
  }

  #postpone(text: string): void {
    if (this.#replay.halted) return;
    const outcome = miscoded(new CodeError(text), this.#job.enqueuedAt);
    this.#log.error(`${this.#job.toString()} is postponed until its code is corrected: ${outcome.error}`);
    this.#replay.halt(new Suspended(text), outcome);
  }

  #block(operation?: Operation): Promise<never> {
    return operation ? this.#replay.block(operation) : this.#replay.blockAt('a mistake', this.#functions.scope);
  }
}

/** Whether `other` is still wanted, and no call of `race` or `all` separates it from `reached`. */
function isBeside(other: Operation, reached: Operation): boolean {
  // An operation inside a step counts as that step.
  let peer: Operation | undefined = other;
  while (peer && peer.parent !== reached.parent) peer = peer.parent;
  if (!peer || peer === reached || other.hasEnded || other.branch?.hasLost || peer.branch?.hasLost) return false;
  return !peer.branches.some((one) => reached.branches.some((each) => each.isSiblingOf(one)));
}

/**
 * Returns the error for a handler that gets a saved failure, and does not go on as the earlier attempt did. For
 * example, that attempt caught the failure of `sms` and ran `mail`, which is saved as `next`, but this one never
 * reaches `mail`.
 */
export function leftBranch({ operation, value }: Failure): StepError {
  return new StepError(
    `an earlier attempt went on to ${value.next} after ${operation.name} failed, and this one does not`,
  );
}

/** Calls a validation and returns its result. Any error of it is thrown as a `StepError`. */
export function checked<Result>(check: () => Result, prefix = ''): Result {
  try {
    return check();
  } catch (error) {
    throw new StepError(prefix + describe(error));
  }
}
