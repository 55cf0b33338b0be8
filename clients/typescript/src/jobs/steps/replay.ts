// The scheduler of an attempt's operations, which are its calls of `job.step`, `job.sleep` and the like. It decides
// when each starts, when the handler sees its outcome, and when the job suspends, which gives up its worker.
//
// An operation calls `pause`, and `#decide` later resumes it. The paused states are:
// - `queued` before it starts, and `ready` before the handler gets its outcome;
// - `waiting` for the broker, `resting` before a step's own retry, and `postponed` after a `Postpone`;
// - `deferred` by a late race (late.ts), `continuing` for `continueWith`, and `blocked` for the rest of the attempt.
//
// The handler gets one outcome in each turn of the event loop, in the stored order, so a replay sees what the earlier
// attempts saw. Nothing new starts, and the job does not suspend, until the handler has had all outcomes that are due.
//
// A workflow never suspends while a step's function runs, because nothing shows what effects that function has had or
// has in flight. Only a task's step may wait, and its function then runs again. In `rules`, `catchesHalts` and
// `waitsInSteps` are true for a task, and `finishesSteps` for a workflow.
import { clearTimeout, setImmediate, setTimeout } from 'node:timers';
import { lacksKey, QueenError, StepError, Suspended, WaitsForKey } from '../../base/errors.js';
import { now } from '../../base/time.js';
import {
  members,
  type Entry,
  type StepRequest,
  type StepResponse,
  type Suspension,
  type Wait,
} from '../../protocol/steps.js';
import { RELEASED, UNDECRYPTABLE, type Outcome } from '../outcome.js';
import type { Branches } from './branches.js';
import { holdsBack, yieldsTo } from './rivals.js';
import type { Rules } from './rules.js';
import { byDeclaration, Operation, PHASES, type Phase, type Scope, type Sort, type State } from './states.js';
import type { StepJob } from './step-job.js';
import { StoredEvents } from './stored-events.js';
import { Takes } from './takes.js';

/** How often the broker is polled for the waits that are pending beside a running step. The value is a guess. */
const POLL_MS = 500;
/**
 * The longest back-off of a step for which the job keeps its worker. A longer one suspends it. The value is a guess.
 */
const MAX_REST_MS = 1000;

/** Schedules the operations of one attempt, whether or not it has stored steps to replay. */
export class Replay {
  /**
   * Set once the attempt has halted, which means that it ends whatever its handler does. A task's operations then
   * reject with `error`, and those of a workflow never settle. `outcome`, if present, replaces the handler's own.
   */
  halted?: { readonly error: unknown; readonly outcome?: Outcome };
  /** Whether a workflow's handler is running, as opposed to the middleware before or after it. */
  inHandler = false;
  /** How the handler has ended. */
  ended?: 'returned' | 'failed';
  readonly #closed = Promise.withResolvers<void>();
  /** Resolves in the phase `closed`, when the running steps have finished. */
  readonly closed = this.#closed.promise;
  /** The signals and messages that waits have taken, and that the handler has not seen yet. */
  readonly takes = new Takes();
  readonly storedEvents = new StoredEvents();
  /** The open operations, in the order in which the handler has reached them. */
  readonly operations = new Set<Operation>();
  /** Is called for each operation that is dropped, and never settles, because its branch has lost a race. */
  onWithdrawn?: (operation: Operation) => void;
  readonly #job: StepJob;
  readonly #branches: Branches;
  /** The operations whose outcome waits for its turn, sorted by `order`. */
  readonly #ready: Operation[] = [];
  /** The operations that a late race has deferred. `#passTurn` removes those that have moved on. */
  readonly #deferred = new Set<Operation>();
  /** The steps whose function has thrown, and which wait in `join` for their inner operations. */
  readonly #joining = new Set<Operation>();
  #phase: Phase = 'open';
  /** The number of operations in the state `queued`. */
  #queued = 0;
  /** The number of requests in flight. No decision is made while there are any. */
  #requests = 0;
  /**
   * The `order` of the next operation of the sort `request`, such as a report of progress. A request has no stored
   * place, so it is given one before all stored outcomes, which is the same in every attempt.
   */
  #requestOrder = Number.MIN_SAFE_INTEGER;
  /** The number of operations that have ended, apart from requests. Calls that are made together have the same. */
  #turn = 0;
  /**
   * Counts the pauses and ends of operations. If it differs from `#movesAtPoll`, its value at the last poll, the waits
   * are polled again before the job suspends.
   */
  #moves = 0;
  #movesAtPoll = 0;
  /** The scheduled call of `#decide`, if there is one. */
  #immediate?: NodeJS.Immediate;
  /** The timer for the next poll, or for the end of a back-off. */
  #timer?: NodeJS.Timeout;
  /** Set when the handler has called `continueWith`. Calling it halts the attempt and starts the job's next run. */
  #endRun?: () => void;

  constructor(
    job: StepJob,
    readonly rules: Rules,
    branches: Branches,
  ) {
    this.#job = job;
    this.#branches = branches;
  }

  /** Whether an operation can start without waiting for a turn. */
  get isClear(): boolean {
    return this.#phase === 'open' && this.#ready.length + this.#queued === 0 && !this.#branches.hasUnsaved;
  }

  /** Whether no operation has ended since this one began. */
  isNew(operation: Operation): boolean {
    return operation.turn === this.#turn;
  }

  /** Moves the attempt to a phase, unless it is already in a later one. */
  enter(phase: Phase): void {
    if (PHASES.indexOf(phase) > PHASES.indexOf(this.#phase)) this.#phase = phase;
    if (phase === 'closed') this.#closed.resolve();
    else this.schedule();
  }

  /** Ends the attempt whatever its handler does. Only the first halt counts. */
  halt(error: unknown, outcome?: Outcome): void {
    this.halted ??= { error, outcome };
    this.enter('halted');
  }

  /** Records that the handler has ended. Its running steps still finish. */
  end(how: 'returned' | 'failed'): void {
    this.ended ??= how;
    this.enter('draining');
  }

  /** Creates an operation for a call from `scope`. The caller must `close` it when it has ended. */
  open(name: string, sort: Sort, scope?: Scope): Operation {
    const parent = scope?.step;
    const operation = new Operation(name, sort, this.#turn, parent, scope?.branch);
    this.operations.add(operation);
    if (sort === 'request') operation.order = this.#requestOrder++;
    if (parent) (parent.inner ??= []).push(operation);
    return operation;
  }

  close(operation: Operation): void {
    if (!operation.hasEnded) operation.move('delivered');
    if (operation.sort !== 'request') this.#turn++;
    // A delivered request is removed from its step's `inner`, because a step may report progress any number of times.
    const siblings = operation.sort === 'request' && operation.state === 'delivered' && operation.parent?.inner;
    if (siblings) operation.parent.inner = siblings.filter((each) => each !== operation);
    this.#remove(operation);
    this.#moves++;
    if (this.operations.size > 0 || this.#phase !== 'open') this.schedule();
  }

  /**
   * Drops the waits and back-offs that a step's function has left behind, which then never settle. A replay would not
   * reach them, because it does not enter a saved step.
   */
  leave(step: Operation): void {
    for (const each of this.operations) {
      const isLeft = each.parent === step && (each.state === 'waiting' || each.state === 'resting');
      if (isLeft || (this.#suspendsInSteps(each) && each.isWithin(step))) this.operations.delete(each);
    }
  }

  /** Drops the paused operations of the branches that have lost a race. Their others are dropped when they pause. */
  withdrawLosers(): void {
    for (const each of this.operations) if (each.isPaused && each.branch?.hasLost) this.#withdraw(each);
  }

  #withdraw(operation: Operation): void {
    const { state, parent } = operation;
    if (state === 'queued') this.#queued--;
    if (state === 'ready') this.#ready.splice(this.#ready.indexOf(operation), 1);
    if (parent) parent.inner = parent.inner?.filter((each) => each !== operation);
    this.#remove(operation);
    this.onWithdrawn?.(operation);
    this.schedule();
  }

  #remove(operation: Operation): void {
    this.operations.delete(operation);
    for (const notify of operation.onGone) notify();
  }

  /**
   * Ends the attempt so that the job runs again at once. It suspends the job with a wait for `step`, which is already
   * saved, so the job is released immediately.
   */
  runAgain(step: string, scope?: Scope): Promise<never> {
    const wait = toSuspension([{ name: step }]);
    this.halt(new Suspended(`${this.#job.toString()} runs again after ${step}`), { status: 'postponed', wait });
    return this.blockAt(step, scope);
  }

  /**
   * Pauses a `continueWith`, and calls `halt` when the parallel steps have finished. Pending waits are not polled
   * meanwhile, so they take no further signal or message.
   */
  endRun(operation: Operation, halt: () => void): Promise<never> {
    this.#endRun ??= halt;
    return this.pause(operation, 'continuing') as Promise<never>;
  }

  /** Like `block`, for a caller that has no open operation. */
  blockAt(name: string, scope?: Scope): Promise<never> {
    const operation = this.open(name, 'wait', scope);
    return this.block(operation).finally(() => this.close(operation));
  }

  /** Resolves when the operations that a step's function has left behind have finished, or cannot finish. */
  join(step: Operation): Promise<unknown> {
    this.#joining.add(step);
    this.schedule();
    return new Promise((resolve) => (step.resolve = resolve));
  }

  /**
   * Puts an operation in a paused state, and resolves when it may go on. A wait resolves with its entry. `delayMs` is
   * the length of a back-off or a postponement.
   */
  pause(operation: Operation, state: State, delayMs = 0): Promise<Entry | undefined> {
    operation.move(state);
    if (state === 'queued') this.#queued++;
    if (state === 'deferred') this.#deferred.add(operation);
    // A branch that an earlier attempt has saved as a loser replays its stored outcomes, but starts nothing.
    const endsAsLoser = operation.branch?.willLose && state !== 'ready' && state !== 'deferred';
    if (operation.branch?.hasLost || endsAsLoser) this.#withdraw(operation);
    this.#moves++;
    this.schedule();
    return new Promise((resolve, reject) => Object.assign(operation, { resolve, reject, dueAt: now() + delayMs }));
  }

  /**
   * Pauses an operation for good, because the attempt has halted or its job is cancelled. In a task the promise rejects
   * with the error of the halt, and in a workflow it never settles.
   */
  block(operation: Operation): Promise<never> {
    return this.pause(operation, 'blocked') as Promise<never>;
  }

  /**
   * Queues an operation's outcome at the place `order`, and resolves when the handler may see it. Returns `undefined`
   * if it need not wait, as for a new outcome (`isNew`) that no other operation can overtake.
   */
  finish(operation: Operation, order: number, isNew = false): Promise<unknown> | undefined {
    const isUncontested = this.operations.size === 1 && !operation.branch && !this.#immediate && this.#phase === 'open';
    if (isNew && isUncontested) return undefined;
    if (operation.sort === 'request' && this.#phase === 'closed') return undefined;
    operation.order = order;
    const later = this.#ready.findIndex((each) => each.order > order);
    this.#ready.splice(later < 0 ? this.#ready.length : later, 0, operation);
    return this.pause(operation, 'ready');
  }

  /**
   * Sends a request. No decision is made until its response arrives, because that may have an outcome that comes first.
   */
  async link(...request: StepRequest): Promise<StepResponse> {
    this.#requests++;
    const response = await this.#job.link(...request);
    // A lone operation has made this request itself, and goes on without a decision.
    if (--this.#requests === 0 && this.operations.size > 1) this.schedule();
    return response;
  }

  /**
   * Like `link`, but halts the attempt and returns `undefined` if the request has failed, the broker lacks the
   * encryption key, or the response interrupts the job.
   */
  async send(...request: StepRequest): Promise<StepResponse | undefined> {
    const response = await this.link(...request);
    const { status, error } = response;
    // A cancelled workflow is not halted here, because its running steps must finish and be saved.
    const isInterrupted = status === 'lost' || (status === 'cancelled' && !this.rules.finishesSteps);
    if (lacksKey(response)) this.halt(new WaitsForKey(), UNDECRYPTABLE);
    else if (isInterrupted) this.halt(this.#job.attemptSignal.reason);
    else if (status === 'failed') this.halt(new QueenError(error));
    else return response;
    return undefined;
  }

  /** Arranges one call of `#decide` in the next turn of the event loop, after the handler's microtasks have run. */
  schedule(): void {
    this.#immediate ??= setImmediate(() => this.#decide());
  }

  /**
   * Makes one decision. Moving a late race on and delivering an outcome come first. Otherwise the phase decides. Its
   * method gets the `paused` operations, and `busy`, which says that another operation is at work and can still finish.
   */
  #decide(): void {
    this.#immediate = undefined;
    clearTimeout(this.#timer);
    const phase = this.#phase;
    if (phase === 'closed' || this.#requests > 0 || this.#passTurn() || this.#deliverNext() || this.#endJoin()) return;
    const operations = [...this.operations].filter(({ state }) => state !== 'deferred');
    const busy = operations.some((each) => !each.isPaused && !this.#cannotFinish(each));
    // A step that has quit ends the attempt, once the other running steps have finished.
    const hasQuit = operations.some((each) => each.hasQuit);
    if (hasQuit && !busy && phase !== 'halted') return this.#job.interrupt(this.#job.stopReason!);
    const paused = operations.filter(({ isPaused }) => isPaused);
    switch (phase) {
      case 'open':
        return this.#advance(paused, busy);
      case 'stopping':
        return this.#stop(paused, busy);
      case 'draining':
        return this.#drain(paused, busy);
      case 'halted':
        return this.#unwind(paused, busy);
    }
  }

  /**
   * Moves a late race on (see late.ts), and returns whether it has done anything. It resumes the deferred operations
   * that are now allowed. If there are none, it ends the turn of the innermost branch that has only deferred
   * operations.
   */
  #passTurn(): boolean {
    for (const each of this.#deferred)
      if (each.state !== 'deferred' || !this.operations.has(each)) this.#deferred.delete(each);
    if (this.#deferred.size === 0) return false;
    const deferred = [...this.#deferred];
    const freed = deferred.filter(({ isDeferred }) => !isDeferred);
    for (const each of freed) this.#resume(each, 'active');
    if (freed.length > 0) return true;
    const others = [...this.operations].filter(({ state }) => state !== 'deferred');
    // A branch is stuck if it has the turn, which `onStuck` shows, and has no operation that can still go on. The
    // innermost has the longest list `withOuter`.
    const [stuck] = deferred
      .flatMap((each) => each.branches.filter((branch) => branch.onStuck && branch.defers(each)))
      .filter((branch) => !others.some(({ branches }) => branches.includes(branch)))
      .sort((a, b) => b.withOuter.length - a.withOuter.length);
    if (!stuck) return false;
    stuck.onStuck!();
    this.schedule();
    return true;
  }

  /**
   * Gives the handler the first outcome that is ready, and returns whether there was one. A workflow gets only the
   * responses of requests after a halt. After a cancellation, its running steps still get their inner outcomes.
   */
  #deliverNext(): boolean {
    const isWithheld = (each: Operation) =>
      !this.rules.catchesHalts && (this.halted ?? (this.#job.stopReason === 'cancelled' && !each.isInStep));
    const index = this.#ready.findIndex((each) => each.sort === 'request' || !isWithheld(each));
    if (index >= 0) this.#resume(this.#ready.splice(index, 1)[0]!, 'delivered');
    return index >= 0;
  }

  /** Resumes one step in `join` whose inner operations are done, and returns whether there was one. */
  #endJoin(): boolean {
    for (const step of this.#joining) {
      if ([...this.operations].some((each) => each.isWithin(step) && !this.#cannotFinish(each))) continue;
      this.#joining.delete(step);
      step.resolve();
      return true;
    }
    return false;
  }

  /**
   * Decides in the phase `stopping`. Running steps finish, and the job is then interrupted. After a shutdown, the
   * handler may still return or suspend, as long as it needs no new top-level operation.
   */
  #stop(paused: Operation[], busy: boolean): void {
    const job = this.#job;
    const isCancelled = job.stopReason === 'cancelled';
    // These operations may still go on. After a cancellation, they are only those that running steps need to finish.
    const live = paused.filter((each) => (isCancelled ? each.isInStep && !each.wait : !this.#isHeldBack(each)));
    // Without a running step, only a shutdown lets the handler go on, and only while none of its operations is held
    // back.
    const mayGoOn = busy || (job.stopReason === 'shutdown' && live.length === paused.length);
    // The job will run again elsewhere, and that attempt must see the failures that this handler has gone on from.
    const mustSave = !isCancelled && paused.length > 0 && this.#branches.hasUnsaved;
    if (mayGoOn) this.#advance(live, busy);
    else if (mustSave) this.#saveFailures();
    else job.interrupt(job.stopReason!);
  }

  /**
   * Decides in the phase `draining`, after the handler has ended. Running steps still get their inner operations, and
   * the steps that the handler called before it returned still start. If a request to stop prevents that, the job is
   * released.
   */
  #drain(paused: Operation[], busy: boolean): void {
    // The attempt must still run the operations inside running steps, and the steps that the handler has called without
    // awaiting them. A handler that has failed starts no further step.
    const owed = paused.filter((each) =>
      each.isInStep ? !this.#suspendsInSteps(each) : each.state === 'queued' && this.ended === 'returned',
    );
    const live = owed.filter((each) => !this.#isHeldBack(each));
    const hasUnawaitedContinuation = this.#endRun !== undefined && this.ended === 'returned';
    if (live.length > 0) this.#advance(live, /* busy */ true);
    else if (owed.length > 0 && !busy) this.halt(new Suspended('another worker must run the last steps'), RELEASED);
    else if (hasUnawaitedContinuation && !busy) this.#endRun!();
    else this.#closeUnless(busy);
  }

  /**
   * Decides in the phase `halted`, in which nothing starts. It closes the attempt when the running steps have ended.
   */
  #unwind(paused: Operation[], busy: boolean): void {
    const { halted, ended } = this;
    // The job's retry must not run beside a step that has outlasted its own timeout.
    const overruns = (each: Operation) => each.timeoutError && !each.isPaused && !this.#cannotFinish(each);
    if (ended && this.#job.interruption === 'timeout') return this.#closeUnless([...this.operations].some(overruns));
    // An interruption enters this phase without setting `halted`. The handler goes on until it needs an operation.
    if (!halted && paused.length > 0) return this.halt(this.#job.attemptSignal.reason);
    // A task's handler may catch the halt, and its later operations must be rejected too.
    if (this.rules.catchesHalts && paused.length > 0) return paused.forEach((each) => this.#reject(each));
    // A task's handler gets the halt as an error, so its end is awaited. That of a halted workflow never continues.
    if (ended ?? (halted && !this.rules.catchesHalts)) this.#closeUnless(busy);
  }

  /** Closes the attempt unless steps are still running. A task whose handler has returned does not wait for them. */
  #closeUnless(busy: boolean): void {
    if (!busy || (!this.rules.finishesSteps && this.ended === 'returned')) this.enter('closed');
  }

  /** Whether the operation is new top-level work of a workflow that has been asked to stop, and so must not start. */
  #isHeldBack({ state, isInStep }: Operation): boolean {
    const wouldStart = state === 'queued' || state === 'resting';
    return this.rules.finishesSteps && this.#job.stopReason !== undefined && !isInStep && wouldStart;
  }

  /** Whether an operation is a task's wait, which suspends the job even from inside a step. */
  #suspendsInSteps({ state }: Operation): boolean {
    return state === 'waiting' && this.rules.waitsInSteps;
  }

  /** Whether a step's function has reached an operation that does not return in this attempt. */
  #cannotFinish({ state, inner = [] }: Operation): boolean {
    const blocks = (each: Operation) =>
      each.isPaused
        ? this.halted !== undefined || each.hasQuit || this.#suspendsInSteps(each)
        : this.#cannotFinish(each);
    return state === 'running' && inner.some(blocks);
  }

  /**
   * Takes the next action of an attempt that has no outcome to deliver. The first of these that applies is done:
   * - End the run, if the handler has called `continueWith` and only waits remain.
   * - Save the unsaved failures, if something is about to start or the job is about to suspend.
   * - Start the queued operations, and the steps whose back-off has ended.
   * - Poll the waits, if a race needs their state, if a poll is due, or before a suspension.
   * - Suspend the job, if nothing is running.
   * - Set a timer for the next poll or the end of a back-off.
   */
  #advance(paused: Operation[], busy: boolean): void {
    if (paused.some(({ state }) => state === 'continuing')) {
      paused = paused.filter(({ state }) => state !== 'waiting' && state !== 'continuing');
      if (!busy && paused.length === 0) return this.#endRun!();
    }
    const time = now();
    const inState = (wanted: State) => paused.filter(({ state }) => state === wanted);
    const rests = inState('resting');
    const queued = this.#withoutYielding(inState('queued'), paused, busy);
    // With `overrun`, an enclosing step has timed out. The back-off then ends at once, so that the step throws that
    // error.
    const starting = [...queued, ...rests.filter(({ dueAt, overrun }) => dueAt <= time || overrun)];
    // The job keeps its worker during a short back-off.
    const staysForRest = rests.some(({ dueAt }) => dueAt <= time + MAX_REST_MS);
    const idle = !busy && starting.length === 0 && !staysForRest && paused.length > 0;
    if ((idle || starting.length > 0) && this.#branches.hasUnsaved) return this.#saveFailures();
    if (starting.length > 0) return starting.forEach((each) => this.#resume(each, 'active'));
    const overdue = inState('waiting').filter(({ wait }) => this.storedEvents.has(wait!));
    const waits = busy && holdsBack(this.operations, overdue) ? [] : inState('waiting').sort(byDeclaration);
    const yielding = inState('queued').filter((each) => yieldsTo(each, waits));
    if (yielding.length > 0) return void this.#poll(waits, yielding);
    const hasMoved = this.#moves !== this.#movesAtPoll;
    if (waits.some(({ dueAt }) => (idle ? hasMoved : dueAt <= time))) return void this.#poll(waits);
    if (idle) return this.#suspend([...waits, ...rests, ...inState('postponed')], time);
    const dueAt = Math.min(...[...waits, ...rests].map((each) => each.dueAt));
    // A timer can fire slightly early, so one millisecond is added.
    if (dueAt < Infinity) this.#timer = setTimeout(() => this.schedule(), dueAt - time + 1);
  }

  /**
   * Returns the queued operations that may start, without those that must let a rival in a race go first (rivals.ts).
   */
  #withoutYielding(queued: Operation[], paused: Operation[], busy: boolean): Operation[] {
    if (!queued.some(({ branch }) => branch)) return queued;
    // The candidates for going first are the waits, the queued steps, and the operations that are at work.
    const rivals = [
      ...paused.filter(({ isWait }) => isWait),
      ...queued.filter(({ sort }) => sort === 'step'),
      ...(busy ? [...this.operations].filter(({ isPaused }) => !isPaused) : []),
    ];
    return queued.filter((each) => !yieldsTo(each, rivals));
  }

  /** Saves the failures that the handler has caught and gone on from, because a replay must see them too. */
  #saveFailures(): void {
    void this.#branches.save().then(() => this.schedule());
  }

  /**
   * Asks the broker which of these waits have finished, without suspending the job, and resumes those. `yielding` are
   * the queued steps and children of a race that may start only if no wait has finished.
   */
  async #poll(operations: Operation[], yielding: Operation[] = []): Promise<void> {
    const waits = operations.map(({ wait }) => wait);
    this.#movesAtPoll = this.#moves;
    const response = await this.send('write', members({ op: 'await', waits, suspend: false }));
    this.schedule();
    if (!response) return;
    const byName = new Map(operations.filter((each) => this.operations.has(each)).map((each) => [each.name, each]));
    if (response.status === 'rejected') {
      this.#moves++;
      // If the broker names the invalid wait, only that one fails, and the added move has the others polled again.
      // Otherwise, it has rejected the whole request, and the job becomes a dead letter.
      const error = new StepError(`cannot wait for ${response.name ?? operations[0]!.name}: ${response.error}`);
      if (!response.name) return this.halt(error, { status: 'dlq', error: error.message, errorType: error.name });
      byName.get(response.name)?.move('active');
      return byName.get(response.name)?.reject(error);
    }
    for (const each of operations) each.dueAt = now() + POLL_MS;
    // Only a poll that finishes nothing shows that no rival can win. One that finishes a wait may leave the events of
    // the others to the next.
    for (const each of yielding) each.hasCheckedRivals = !response.steps?.length;
    for (const { name, remainingMs } of response.pending ?? []) {
      // Poll again at a near deadline, but after at least 10 ms, so that a remaining time of zero causes no tight loop.
      if (byName.has(name) && remainingMs! < POLL_MS) byName.get(name)!.dueAt = now() + Math.max(remainingMs!, 10);
    }
    this.takes.add(response.steps ?? []);
    this.storedEvents.take(response.steps ?? []);
    for (const entry of response.steps ?? []) {
      if (byName.has(entry.name)) this.#resume(byName.get(entry.name)!, 'active', entry);
    }
  }

  /**
   * Halts the attempt with an outcome that frees its worker. The job returns when one of its waits finishes, or when
   * the first back-off or postponement ends.
   */
  #suspend(paused: Operation[], time: number): void {
    const waits = paused.flatMap(({ wait }) => wait ?? []);
    const times = paused.filter(({ wait }) => !wait).map(({ dueAt }) => Math.ceil(Math.max(dueAt - time, 0)));
    const delayMs = times.length > 0 ? Math.min(...times) : undefined;
    // If steps have only thrown `Postpone`, the job waits for nothing, and an ack with a delay is enough.
    const isPostponed = paused.every(({ state }) => state === 'postponed');
    const wait = isPostponed ? undefined : toSuspension(waits, delayMs, this.#job.resumePriority);
    const error = new Suspended(`${this.#job.toString()} waits for ${paused.map(({ name }) => name).join(', ')}`);
    // A step that has thrown `Throttled` pauses its partition or queue, which only an ack can do. The job is then
    // postponed instead of suspended, and its waits are checked again after that pause.
    const [throttled] = paused.filter(({ hold }) => hold).sort((a, b) => b.dueAt - a.dueAt);
    if (!throttled) return this.halt(error, { status: 'postponed', delayMs, wait });
    const holdMs = Math.ceil(Math.max(throttled.dueAt - time, 0));
    this.halt(error, { status: 'postponed', delayMs: holdMs, hold: throttled.hold });
  }

  #resume(operation: Operation, state: State, entry?: Entry): void {
    if (operation.state === 'queued') this.#queued--;
    operation.move(state);
    operation.resolve(entry);
    this.schedule();
  }

  #reject(operation: Operation): void {
    operation.move('stopped');
    operation.reject(this.halted!.error);
  }
}

/** Returns the write that suspends a job for at most `timeoutMs`. It then has at least this priority. */
function toSuspension(waits: Wait[], timeoutMs?: number, priority?: number): Suspension {
  return { op: 'await', waits, suspend: true, timeoutMs, priority };
}
