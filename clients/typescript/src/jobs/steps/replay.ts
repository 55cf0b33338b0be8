// Drives the state machine: decides when operations start and finish, and when the job suspends.
//
// The handler gets one completion in each turn of the event loop, in the stored order, so a replay sees what the
// earlier attempts saw. Nothing new starts, and the job does not suspend, until the handler has had all of them.
//
// A workflow never suspends while a step's function runs, because nothing shows what effects that function has had or
// has in flight. Only a task's step may wait, and its function then runs again.
import { clearTimeout, setImmediate, setTimeout } from 'node:timers';
import { lacksKey, QueenError, StepError, Suspended, WaitsForKey } from '../../base/errors.js';
import { now } from '../../base/time.js';
import { members, type Entry, type StepRequest, type StepResponse } from '../../protocol/steps.js';
import { RELEASED, UNDECRYPTABLE, type Outcome } from '../outcome.js';
import type { Branches } from './branches.js';
import type { RaceGuesser } from './race-guessing.js';
import { yieldsTo } from './rivals.js';
import type { Rules } from './rules.js';
import { Operation, PHASES, type Phase, type Scope, type Sort, type State } from './states.js';
import type { StepJob } from './step-job.js';
import { Takes } from './takes.js';

// These are guesses.
/** How often the waits beside a running step are checked. */
const POLL_MS = 500;
/** A longer back-off suspends the job. */
const MAX_REST_MS = 1000;

export class Replay {
  /** Why the attempt has halted. A task's operations reject with the error, and those of a workflow never settle. */
  halted?: { readonly error: unknown; readonly outcome?: Outcome };
  /** How the handler has ended. */
  ended?: 'returned' | 'failed';
  /** Resolves in the phase `closed`, when the running steps have finished. */
  readonly closed: Promise<void>;
  /** In the order in which the handler has reached them. */
  readonly takes = new Takes();
  readonly operations = new Set<Operation>();
  /** Receives each operation that never settles because its branch loses a race. */
  onWithdrawn?: (operation: Operation) => void;
  readonly #job: StepJob;
  readonly #branches: Branches;
  readonly #ready: Operation[] = [];
  readonly #deferred = new Set<Operation>();
  /** The steps that wait for the steps that their functions have left behind. */
  readonly #joining = new Set<Operation>();
  #phase: Phase = 'open';
  #queued = 0;
  #requests = 0;
  /** A request is not stored, so every attempt delivers it before any entry. */
  #requestOrder = Number.MIN_SAFE_INTEGER;
  #turn = 0;
  /** How often an operation has paused or ended, now and at the last poll. */
  #moves = 0;
  #movesAtPoll = 0;
  #immediate?: NodeJS.Immediate;
  #timer?: NodeJS.Timeout;
  #onClosed!: () => void;
  /** Halts the attempt of a job that continues. */
  #endRun?: () => void;

  constructor(
    job: StepJob,
    readonly rules: Rules,
    branches: Branches,
    readonly guesser?: RaceGuesser,
  ) {
    this.#job = job;
    this.#branches = branches;
    this.closed = new Promise((resolve) => (this.#onClosed = resolve));
  }

  /** Whether an operation can start without waiting for a turn. */
  get isClear(): boolean {
    return this.#phase === 'open' && this.#ready.length + this.#queued === 0 && !this.#branches.hasUnsaved;
  }

  enter(phase: Phase): void {
    if (PHASES.indexOf(phase) > PHASES.indexOf(this.#phase)) this.#phase = phase;
    if (phase === 'closed') this.#onClosed();
    else this.schedule();
  }

  halt(error: unknown, outcome?: Outcome): void {
    this.halted ??= { error, outcome };
    this.enter('halted');
  }

  end(how: 'returned' | 'failed'): void {
    this.ended ??= how;
    this.enter('draining');
  }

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
    if (!operation.parent && operation.sort !== 'request') this.#turn++;
    // A step may report its progress without end.
    const siblings = operation.sort === 'request' && operation.state === 'delivered' && operation.parent?.inner;
    if (siblings) operation.parent.inner = siblings.filter((each) => each !== operation);
    this.#remove(operation);
    this.#moves++;
    if (this.operations.size > 0 || this.#phase !== 'open') this.schedule();
  }

  /** Drops the waits that a step's function has left behind, which a replay would not reach. They never settle. */
  leave(step: Operation): void {
    for (const each of this.operations) {
      const isLeft = each.parent === step && (each.state === 'waiting' || each.state === 'resting');
      if (isLeft || (this.#suspendsInSteps(each) && each.isWithin(step))) this.operations.delete(each);
    }
  }

  /** Drops their paused operations. Any other is dropped when it pauses. */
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

  /** Ends the attempt with a wait for a saved step, so the broker releases the job at once. */
  runAgain(step: string, scope?: Scope): Promise<never> {
    const wait = this.#job.dialect.suspension([{ name: step }]);
    this.halt(new Suspended(`${this.#job.toString()} runs again after ${step}`), { status: 'postponed', wait });
    return this.blockAt(step, scope);
  }

  /** Calls `halt` when the steps of other branches have finished. Their waits take nothing more. */
  endRun(operation: Operation, halt: () => void): Promise<never> {
    this.#endRun ??= halt;
    return this.pause(operation, 'continuing') as Promise<never>;
  }

  /** Ends the caller of an attempt that has halted. */
  blockAt(name: string, scope?: Scope): Promise<never> {
    const operation = this.open(name, 'wait', scope);
    return this.block(operation).finally(() => this.close(operation));
  }

  /** Returns when the steps that a step's function has left behind have finished. */
  join(step: Operation): Promise<unknown> {
    this.#joining.add(step);
    this.schedule();
    return new Promise((resolve) => (step.resolve = resolve));
  }

  /** Returns in the turn in which the operation may go on. A wait returns its entry. */
  pause(operation: Operation, state: State, delayMs = 0): Promise<Entry | undefined> {
    operation.move(state);
    if (state === 'queued') this.#queued++;
    if (state === 'deferred') this.#deferred.add(operation);
    const endsAsLoser = operation.branch?.willLose && state !== 'ready' && state !== 'deferred';
    if (operation.branch?.hasLost || endsAsLoser) this.#withdraw(operation);
    this.#moves++;
    this.schedule();
    return new Promise((resolve, reject) => Object.assign(operation, { resolve, reject, dueAt: now() + delayMs }));
  }

  /** Ends an operation of an attempt that has halted, or whose job is cancelled. */
  block(operation: Operation): Promise<never> {
    return this.pause(operation, 'blocked') as Promise<never>;
  }

  /** Returns when the handler may see an outcome. A lone one that has just been written needs no turn. */
  finish(operation: Operation, order: number, isNew = false): Promise<unknown> | undefined {
    const isUncontested = this.operations.size === 1 && !operation.branch && !this.#immediate && this.#phase === 'open';
    if (isNew && isUncontested) return undefined;
    if (operation.sort === 'request' && this.#phase === 'closed') return undefined;
    operation.order = order;
    const later = this.#ready.findIndex((each) => each.order > order);
    this.#ready.splice(later < 0 ? this.#ready.length : later, 0, operation);
    return this.pause(operation, 'ready');
  }

  /** Makes no decision until the response has arrived, because that may have an earlier completion. */
  async link(...request: StepRequest): Promise<StepResponse> {
    this.#requests++;
    const response = await this.#job.link(...request);
    if (--this.#requests === 0 && this.operations.size > 1) this.schedule();
    return response;
  }

  /** Returns `undefined`, and halts the attempt, if the request has had no result. */
  async send(...request: StepRequest): Promise<StepResponse | undefined> {
    const response = await this.link(...request);
    const { status, error } = response;
    const isInterrupted = status === 'lost' || (status === 'cancelled' && !this.rules.finishesSteps);
    if (lacksKey(response)) this.halt(new WaitsForKey(), UNDECRYPTABLE);
    else if (isInterrupted) this.halt(this.#job.attemptSignal.reason);
    else if (status === 'failed') this.halt(new QueenError(error));
    else return response;
    return undefined;
  }

  schedule(): void {
    this.#immediate ??= setImmediate(() => this.#decide());
  }

  /** Makes one decision. */
  #decide(): void {
    this.#immediate = undefined;
    clearTimeout(this.#timer);
    const phase = this.#phase;
    if (phase === 'closed' || this.#requests > 0 || this.#passTurn() || this.#deliverNext() || this.#endJoin()) return;
    const operations = [...this.operations].filter(({ state }) => state !== 'deferred');
    const paused = operations.filter(({ isPaused }) => isPaused);
    const busy = operations.some((each) => !each.isPaused && !this.#cannotFinish(each));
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

  /** Moves a late race on, the innermost first. Returns whether it has done anything. */
  #passTurn(): boolean {
    for (const each of this.#deferred)
      if (each.state !== 'deferred' || !this.operations.has(each)) this.#deferred.delete(each);
    if (this.#deferred.size === 0) return false;
    const deferred = [...this.#deferred];
    const freed = deferred.filter(({ isDeferred }) => !isDeferred);
    for (const each of freed) this.#resume(each, 'active');
    if (freed.length > 0) return true;
    const others = [...this.operations].filter(({ state }) => state !== 'deferred');
    const [stuck] = deferred
      .flatMap((each) => each.branches.filter((branch) => branch.onStuck && branch.defers(each)))
      .filter((branch) => !others.some(({ branches }) => branches.includes(branch)))
      .sort((a, b) => b.withOuter.length - a.withOuter.length);
    if (!stuck) return false;
    stuck.onStuck!();
    this.schedule();
    return true;
  }

  #deliverNext(): boolean {
    const isWithheld = (each: Operation) =>
      !this.rules.catchesHalts && (this.halted ?? (this.#job.stopping === 'cancelled' && !each.isInStep));
    const index = this.#ready.findIndex((each) => each.sort === 'request' || !isWithheld(each));
    if (index >= 0) this.#resume(this.#ready.splice(index, 1)[0]!, 'delivered');
    return index >= 0;
  }

  #endJoin(): boolean {
    for (const step of this.#joining) {
      if ([...this.operations].some((each) => each.isWithin(step) && !this.#cannotFinish(each))) continue;
      this.#joining.delete(step);
      step.resolve();
      return true;
    }
    return false;
  }

  /** After a shutdown, the handler may still return or suspend. */
  #stop(paused: Operation[], busy: boolean): void {
    const job = this.#job;
    const isCancelled = job.stopping === 'cancelled';
    const live = paused.filter((each) => (isCancelled ? each.isInStep && !each.wait : !this.#isHeldBack(each)));
    const mayGoOn = busy || (job.stopping === 'shutdown' && live.length === paused.length);
    const mustSave = !isCancelled && paused.length > 0 && this.#branches.hasUnsaved;
    if (mayGoOn) this.#advance(live, busy);
    else if (mustSave) this.#saveFailures();
    else job.interrupt(job.stopping!);
  }

  /** The steps that were called before the handler returned still run, and a running step needs its inner ones. */
  #drain(paused: Operation[], busy: boolean): void {
    const owed = paused.filter((each) =>
      each.isInStep ? !this.#suspendsInSteps(each) : each.state === 'queued' && this.ended === 'returned',
    );
    const live = owed.filter((each) => !this.#isHeldBack(each));
    const hasUnawaitedContinuation = this.#endRun !== undefined && this.ended === 'returned';
    if (live.length > 0) this.#advance(live, true);
    else if (owed.length > 0 && !busy) this.halt(new Suspended('another worker must run the last steps'), RELEASED);
    else if (hasUnawaitedContinuation && !busy) this.#endRun!();
    else this.#closeUnless(busy);
  }

  #unwind(paused: Operation[], busy: boolean): void {
    const { halted, ended } = this;
    // The job's retry must not run beside a step that has outlasted its own timeout.
    const overruns = (each: Operation) => each.timeoutError && !each.isPaused && !this.#cannotFinish(each);
    if (ended && this.#job.interruption === 'timeout') return this.#closeUnless([...this.operations].some(overruns));
    // An interrupted handler goes on until it needs an operation.
    if (!halted && paused.length > 0) return this.halt(this.#job.attemptSignal.reason);
    // A task's handler may catch the halt, and its later operations must be rejected too.
    if (this.rules.catchesHalts && paused.length > 0) return paused.forEach((each) => this.#reject(each));
    if (ended ?? (halted && !this.rules.catchesHalts)) this.#closeUnless(busy);
  }

  /** A task that has returned does not wait for its steps. */
  #closeUnless(busy: boolean): void {
    if (!busy || (!this.rules.finishesSteps && this.ended === 'returned')) this.enter('closed');
  }

  /** Whether a request to stop keeps the operation from starting. */
  #isHeldBack({ state, isInStep }: Operation): boolean {
    const wouldStart = state === 'queued' || state === 'resting';
    return this.rules.finishesSteps && this.#job.stopping !== undefined && !isInStep && wouldStart;
  }

  #suspendsInSteps({ state }: Operation): boolean {
    return state === 'waiting' && this.rules.waitsInSteps;
  }

  /** Whether a step's function has reached an operation that does not return in this attempt. */
  #cannotFinish({ state, inner = [] }: Operation): boolean {
    const blocks = (each: Operation) =>
      each.isPaused ? this.halted !== undefined || this.#suspendsInSteps(each) : this.#cannotFinish(each);
    return state === 'running' && inner.some(blocks);
  }

  #advance(paused: Operation[], busy: boolean): void {
    if (paused.some(({ state }) => state === 'continuing')) {
      paused = paused.filter(({ state }) => state !== 'waiting' && state !== 'continuing');
      if (!busy && paused.length === 0) return this.#endRun!();
    }
    const time = now();
    const { dialect } = this.#job;
    const inState = (wanted: State) => paused.filter(({ state }) => state === wanted);
    const rests = inState('resting');
    const queued = this.#withoutYielding(inState('queued'), paused, busy);
    const starting = [...queued, ...rests.filter(({ dueAt, overrun }) => dueAt <= time || overrun)];
    const staysForRest = rests.some(({ dueAt }) => !dialect.stores('attempt') || dueAt <= time + MAX_REST_MS);
    const idle = !busy && starting.length === 0 && !staysForRest && paused.length > 0;
    if ((idle || starting.length > 0) && this.#branches.hasUnsaved) return this.#saveFailures();
    if (starting.length > 0) return starting.forEach((each) => this.#resume(each, 'active'));
    const waits = this.guesser?.eligible(inState('waiting'), this.operations, this.#turn) ?? inState('waiting');
    const polled = dialect.pollable(waits);
    const yielding = inState('queued').filter((each) => yieldsTo(each, polled));
    if (yielding.length > 0) return void this.#poll(waits, yielding);
    const hasMoved = this.#moves !== this.#movesAtPoll;
    if (polled.some(({ dueAt }) => (idle ? hasMoved : dueAt <= time))) return void this.#poll(waits);
    if (idle) return this.#suspend([...waits, ...rests, ...inState('postponed')], time);
    const dueAt = Math.min(...[...polled, ...rests].map((each) => each.dueAt));
    if (dueAt < Infinity) this.#timer = setTimeout(() => this.schedule(), dueAt - time + 1);
  }

  #withoutYielding(queued: Operation[], paused: Operation[], busy: boolean): Operation[] {
    if (!queued.some(({ branch }) => branch)) return queued;
    const rivals = [
      ...this.#job.dialect.pollable(paused.filter(({ isWait }) => isWait)),
      ...queued.filter(({ sort }) => sort === 'step'),
      ...(busy ? [...this.operations].filter(({ isPaused }) => !isPaused) : []),
    ];
    return queued.filter((each) => !yieldsTo(each, rivals));
  }

  /** The handler has survived these failures, so a replay must see them too. */
  #saveFailures(): void {
    void this.#branches.save().then(() => this.schedule());
  }

  /** `yielding` are the steps and children that start unless a wait has finished. */
  async #poll(operations: Operation[], yielding: Operation[] = []): Promise<void> {
    const waits = operations.map(({ wait }) => wait);
    this.#movesAtPoll = this.#moves;
    const response = await this.send('write', members({ op: 'await', waits, suspend: false }));
    this.schedule();
    if (!response) return;
    const byName = new Map(operations.filter((each) => this.operations.has(each)).map((each) => [each.name, each]));
    if (response.status === 'rejected') {
      this.#moves++;
      const error = new StepError(`cannot wait for ${response.name ?? operations[0]!.name}: ${response.error}`);
      if (!response.name) return this.halt(error, { status: 'dlq', error: error.message, errorType: error.name });
      byName.get(response.name)?.move('active');
      return byName.get(response.name)?.reject(error);
    }
    for (const each of operations) each.dueAt = now() + POLL_MS;
    // A receive takes no message in a poll in which another wait has finished before it.
    for (const each of yielding) each.hasCheckedRivals = !response.steps?.length;
    for (const { name, remainingMs } of response.pending ?? []) {
      // A deadline that stays at zero must not make this a tight loop.
      if (byName.has(name) && remainingMs! < POLL_MS) byName.get(name)!.dueAt = now() + Math.max(remainingMs!, 10);
    }
    this.takes.add(response.steps ?? []);
    for (const entry of response.steps ?? []) {
      if (byName.has(entry.name)) this.#resume(byName.get(entry.name)!, 'active', entry);
    }
  }

  #suspend(paused: Operation[], time: number): void {
    const waits = paused.flatMap(({ wait }) => wait ?? []);
    const times = paused.filter(({ wait }) => !wait).map(({ dueAt }) => Math.ceil(Math.max(dueAt - time, 0)));
    const delayMs = times.length > 0 ? Math.min(...times) : undefined;
    const isPostponed = paused.every(({ state }) => state === 'postponed');
    const wait = isPostponed ? undefined : this.#job.dialect.suspension(waits, delayMs, this.#job.resumePriority);
    const error = new Suspended(`${this.#job.toString()} waits for ${paused.map(({ name }) => name).join(', ')}`);
    // Only an ack can hold a key, so the waits are checked again after the hold.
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
