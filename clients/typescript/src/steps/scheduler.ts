// Decides when the operations of one attempt start and complete, and when the job suspends.
//
// The handler gets one completion in each turn of the event loop, in the stored order, so a replay sees what the
// earlier attempts saw. Nothing new starts, and the job does not suspend, until the handler has had all of them.
//
// A workflow never suspends while a step's function runs, because nothing shows what effects that function has had or
// has in flight. Only a task's step may wait, and its function then runs again.
import { clearTimeout, setImmediate, setTimeout } from 'node:timers';
import { lacksKey, QueenError, StepError, Suspended, WaitsForKey, type Hold } from '../errors.js';
import { now } from '../time.js';
import type { Attempt } from '../worker/attempt.js';
import { UNDECRYPTABLE, type Outcome } from '../worker/outcome.js';
import type { Failure, Failures } from './failures.js';
import { members, type Entry, type StepRequest, type StepResponse, type Suspension, type Wait } from './protocol.js';

// These are guesses.
/** How often the waits beside a running step are checked. */
const POLL_MS = 500;
/** A longer back-off suspends the job. */
const MAX_REST_MS = 1000;

/** `held` is about to start, `resting` is in a back-off, and `ready` has completed without the handler knowing. */
type State = 'running' | 'held' | 'waiting' | 'resting' | 'postponed' | 'ready';

/** A step, a wait or a request that the handler has reached. */
export class Operation {
  state: State = 'running';
  /** The open operations that this one's function has reached. */
  nested?: Set<Operation>;
  closed = false;
  /** The attempt has halted inside this operation, so its outcome is not its own and must not be saved. */
  aborted = false;
  /** When its back-off ends, or its wait is next checked. */
  dueAt = 0;
  /** Its place among the completions. */
  order = 0;
  durationMs = 0;
  wait?: Wait;
  /** Set if its function has thrown `Throttled`. */
  hold?: Hold;
  /** The stored failures whose branch the handler had yet to follow when it reached this operation. */
  follows: readonly Failure[] = [];
  resolve!: (entry?: Entry) => void;
  reject!: (error: unknown) => void;

  constructor(
    readonly name: string,
    readonly parent?: Operation,
  ) {}

  /** Whether it belongs to a step that has not ended. */
  get isInStep(): boolean {
    return this.parent?.closed === false;
  }

  isWithin(other: Operation): boolean {
    return this.parent !== undefined && (this.parent === other || this.parent.isWithin(other));
  }
}

export class Scheduler {
  /** Why nothing more starts. A task's operations reject with the error, and those of a workflow never settle. */
  halted?: { readonly error: unknown; readonly outcome?: Outcome };
  /** How the handler has ended. */
  ended?: 'returned' | 'failed';
  /** Resolves when the attempt has ended or halted, and its running steps have finished. */
  readonly finished: Promise<void>;
  readonly #job: Attempt;
  readonly #isWorkflow: boolean;
  readonly #failures: Failures;
  readonly #open = new Set<Operation>();
  readonly #ready: Operation[] = [];
  #writes = 0;
  #scheduled = false;
  /** Whether an operation is held. A later one must not start before it. */
  #holds = false;
  /** Whether the handler has not moved since the last check of the waits. */
  #polled = false;
  #timer?: NodeJS.Timeout;
  #finish?: () => void;

  constructor(job: Attempt, isWorkflow: boolean, failures: Failures) {
    this.#job = job;
    this.#isWorkflow = isWorkflow;
    this.#failures = failures;
    this.finished = new Promise((resolve) => (this.#finish = resolve));
  }

  /** Whether an operation can start without waiting for a turn. */
  get isClear(): boolean {
    const isQueued = this.#ready.length > 0 || this.#holds || this.#failures.hasUnsaved;
    return !(isQueued || this.halted || this.ended || this.#job.interruption);
  }

  open(name: string, parent?: Operation): Operation {
    const operation = new Operation(name, parent);
    this.#open.add(operation);
    if (parent) (parent.nested ??= new Set()).add(operation);
    return operation;
  }

  close(operation: Operation): void {
    operation.closed = true;
    this.#open.delete(operation);
    operation.parent?.nested?.delete(operation);
    this.#polled = false;
    if (this.#open.size > 0 || this.ended || this.halted) this.schedule();
  }

  /** Drops the waits that a step's function has left behind, which a replay would not reach. They never settle. */
  leave(step: Operation): void {
    if (!step.nested?.size) return;
    step.nested.clear();
    for (const each of this.#open) {
      const isLeft = each.parent === step && (each.state === 'waiting' || each.state === 'resting');
      if (isLeft || (this.#suspendsInSteps(each) && each.isWithin(step))) this.#open.delete(each);
    }
  }

  /** Returns in the turn in which the operation may go on. A wait returns its entry. */
  pause(operation: Operation, state: State, delayMs = 0): Promise<Entry | undefined> {
    if (state === 'held') this.#holds = true;
    this.#polled = false;
    this.schedule();
    return new Promise((resolve, reject) => {
      Object.assign(operation, { state, resolve, reject, dueAt: now() + delayMs });
    });
  }

  /** Returns when the handler may see a completion. A lone one that has just been written needs no turn. */
  complete(operation: Operation, order: number, written = false): Promise<unknown> | undefined {
    if (written && this.#open.size === 1 && !this.#scheduled && !this.halted) return undefined;
    operation.order = order;
    const later = this.#ready.findIndex((each) => each.order > order);
    this.#ready.splice(later < 0 ? this.#ready.length : later, 0, operation);
    return this.pause(operation, 'ready');
  }

  halt(error: unknown, outcome?: Outcome): void {
    this.halted ??= { error, outcome };
    this.schedule();
  }

  /** Ends an operation of an attempt that has halted, or has been interrupted. */
  abort(operation: Operation): Promise<never> {
    return this.pause(operation, 'held') as Promise<never>;
  }

  end(how: 'returned' | 'failed'): void {
    this.ended ??= how;
    this.schedule();
  }

  /** Returns `undefined`, and halts the attempt, if the request has had no result. */
  async send(...request: StepRequest): Promise<StepResponse | undefined> {
    const isWrite = request[0] === 'write';
    if (isWrite) this.#writes++;
    const response = await this.#job.link(...request);
    if (isWrite) this.#writes--;
    const { status, error } = response;
    if (lacksKey(response)) this.halt(new WaitsForKey(), UNDECRYPTABLE);
    else if (status === 'lost' || status === 'cancelled') this.halt(this.#job.signal.reason);
    else if (status === 'failed') this.halt(new QueenError(error));
    else return response;
    return undefined;
  }

  schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    setImmediate(() => this.#turn());
  }

  #turn(): void {
    this.#scheduled = false;
    clearTimeout(this.#timer);
    const { ended } = this;
    const { interruption } = this.#job;
    if (!this.#finish) return;
    if (ended && interruption === 'timeout') return this.#stop();
    // A write in flight may get a lower number than a completion that has arrived. Its response schedules a turn.
    if (this.#writes > 0) return;
    if (this.#ready.length > 0 && !(this.halted && this.#isWorkflow)) return this.#resume(this.#ready.shift()!);

    const open = [...this.#open];
    const busy = open.some((each) => each.state === 'running' && !this.#cannotFinish(each));
    const paused = open.filter(({ state }) => state !== 'running' && state !== 'ready');
    if (interruption && paused.length > 0) this.halted ??= { error: this.#job.signal.reason };
    if (this.halted && !this.#isWorkflow && paused.length > 0) return paused.forEach((each) => this.#reject(each));
    if (!this.halted && !ended) return this.#advance(paused, busy);

    // The steps that were called before the handler returned still run, and a running step needs its nested ones.
    const isNeeded = (each: Operation) =>
      each.isInStep ? !this.#suspendsInSteps(each) : each.state === 'held' && ended === 'returned';
    const needed = this.halted ? [] : paused.filter(isNeeded);
    if (needed.length > 0) return this.#advance(needed, true);
    // A task's handler may catch the halt, and its later operations must be rejected too.
    if (this.#isWorkflow ? !busy : ended === 'returned' || (ended && !busy)) this.#stop();
  }

  #suspendsInSteps({ state }: Operation): boolean {
    return state === 'waiting' && !this.#isWorkflow;
  }

  /** Whether a step's function has reached an operation that does not return in this attempt. */
  #cannotFinish({ nested }: Operation): boolean {
    const blocks = (each: Operation) =>
      each.state === 'running' ? this.#cannotFinish(each) : this.halted !== undefined || this.#suspendsInSteps(each);
    return nested !== undefined && [...nested].some(blocks);
  }

  #advance(paused: Operation[], busy: boolean): void {
    const time = now();
    const { oldBroker } = this.#job;
    const waits = paused.filter(({ state }) => state === 'waiting');
    const rests = paused.filter(({ state }) => state === 'resting');
    const starting = [...paused.filter(({ state }) => state === 'held'), ...rests.filter(({ dueAt }) => dueAt <= time)];
    const staysForRest = rests.some(({ dueAt }) => oldBroker || dueAt <= time + MAX_REST_MS);
    const idle = !busy && starting.length === 0 && !staysForRest && paused.length > 0;
    // The handler has survived these failures, so a replay must see them too.
    if ((idle || starting.length > 0) && this.#failures.hasUnsaved) {
      return void this.#failures.save().then(() => this.schedule());
    }
    this.#holds = false;
    if (starting.length > 0) return starting.forEach((each) => this.#resume(each));
    const polled = oldBroker ? [] : waits;
    if (polled.some(({ dueAt }) => (idle ? !this.#polled : dueAt <= time))) return void this.#poll(waits);
    if (idle) return this.#suspend(paused, time);
    const dueAt = Math.min(...[...polled, ...rests].map((each) => each.dueAt));
    if (dueAt < Infinity) this.#timer = setTimeout(() => this.schedule(), dueAt - time + 1);
  }

  async #poll(operations: Operation[]): Promise<void> {
    const waits = operations.map(({ wait }) => wait);
    this.#polled = true;
    const response = await this.send('write', members({ op: 'await', waits, suspend: false }));
    this.schedule();
    if (!response) return;
    const byName = new Map(operations.filter((each) => this.#open.has(each)).map((each) => [each.name, each]));
    if (response.status === 'rejected') {
      this.#polled = false;
      const error = new StepError(`cannot wait for ${response.name ?? operations[0]!.name}: ${response.error}`);
      if (!response.name) return this.halt(error, { status: 'dlq', error: error.message, errorType: error.name });
      return byName.get(response.name)?.reject(error);
    }
    for (const each of operations) each.dueAt = now() + POLL_MS;
    for (const { name, remainingMs } of response.pending ?? []) {
      // A deadline that stays at zero must not make this a tight loop.
      if (byName.has(name) && remainingMs! < POLL_MS) byName.get(name)!.dueAt = now() + Math.max(remainingMs!, 10);
    }
    for (const entry of response.steps ?? []) byName.get(entry.name)?.resolve(entry);
  }

  #suspend(paused: Operation[], time: number): void {
    const waits = paused.flatMap(({ wait }) => wait ?? []);
    const times = paused.filter(({ wait }) => !wait).map(({ dueAt }) => Math.ceil(Math.max(dueAt - time, 0)));
    const delayMs = times.length > 0 ? Math.min(...times) : undefined;
    let wait: Suspension | undefined = { op: 'await', waits, suspend: true, timeoutMs: delayMs };
    if (paused.every(({ state }) => state === 'postponed')) wait = undefined;
    else if (this.#job.oldBroker) wait = { op: 'wait', name: waits[0]!.name, timeoutMs: waits[0]!.timeoutMs };
    const error = new Suspended(`${this.#job.toString()} waits for ${paused.map(({ name }) => name).join(', ')}`);
    // Only an ack can hold a key, so the waits are checked again after the hold.
    const [throttled] = paused.filter(({ hold }) => hold).sort((a, b) => b.dueAt - a.dueAt);
    if (!throttled) return this.halt(error, { status: 'postponed', delayMs, wait });
    const holdMs = Math.ceil(Math.max(throttled.dueAt - time, 0));
    this.halt(error, { status: 'postponed', delayMs: holdMs, hold: throttled.hold });
  }

  #resume(operation: Operation): void {
    operation.state = 'running';
    operation.resolve();
    this.schedule();
  }

  #reject(operation: Operation): void {
    for (let each: Operation | undefined = operation; each; each = each.parent) each.aborted = true;
    operation.state = 'running';
    operation.reject(this.halted!.error);
  }

  #stop(): void {
    this.#finish!();
    this.#finish = undefined;
  }
}
