// The steps and waits of one attempt. Each returns its stored entry if there is one, and otherwise runs and is saved.
import { AsyncLocalStorage } from 'node:async_hooks';
import { checkRange, describe, isPermanent, isPostpone, QueenError, StepError, StepTimeoutError } from '../errors.js';
import { chainOf, withAdvice, wrappedBy } from '../errors.js';
import { toPolicy, type Handler, type Workflow } from '../job.js';
import type { Logger } from '../logger.js';
import { checkName, toStored } from '../message.js';
import { now } from '../time.js';
import type { Attempt } from '../worker/attempt.js';
import { backoff, RELEASED, type Outcome } from '../worker/outcome.js';
import type { Calls, ChildCounts, Children, Signal, StepOptions } from './api.js';
import { readOutcomes, sendChildren } from './children.js';
import { Failures, isSaved, type Failure } from './failures.js';
import { MAX_NAMES, MAX_SIGNALS_OF_WAIT, MAX_STEP_BYTES, MAX_WAIT_MS, members, RENEW } from './protocol.js';
import type { Entry, Pending, StepRequest, StepResponse, Wait } from './protocol.js';
import { rebuild, toSaved, type SavedError } from './saved-error.js';
import { Scheduler, type Operation } from './scheduler.js';

const DEFAULT_BACKOFF_MS = [1000, 60_000] as const;
const NO_CHILDREN: ChildCounts = { total: 0, completed: 0, dead: 0, cancelled: 0, removed: 0 };

/** The stored kinds that each operation accepts. An older library has saved an empty list of children as a step. */
const KINDS = {
  step: ['failure', 'step', 'attempt'],
  wait: ['failure', 'signal', 'timeout', 'wait'],
  'list of children': ['failure', 'children', 'timeout', 'join', 'step'],
};

/** The workflow's handler, or the step, whose function has led to the current call. */
const enclosing = new AsyncLocalStorage<{ steps: Steps; step?: Operation }>();

export class Steps {
  readonly scheduler: Scheduler;
  readonly #job: Attempt;
  readonly #workflow?: Workflow;
  readonly #repeatsFailures: boolean;
  readonly #log: Logger;
  readonly #failures = new Failures((failure) => this.#saveFailure(failure));
  readonly #reached = new Map<string, Operation>();
  /** What earlier attempts have stored, and the entries that the retry of an enclosing step may reach again. */
  readonly #entries = new Map<string, Entry>();
  readonly #pending = new Map<string, Pending>();
  /** The names that count against the broker's limit. */
  readonly #names = new Set<string>();
  /** The lists of children that the broker has, in whole or in part. */
  #lists: string[] = [];
  #inHandler = false;
  /** The highest `seq` that the handler has seen. */
  #seen = 0;
  /** The wait that has timed out, until a step follows. */
  #timedOut?: string;
  /** The last failure before the last wait. */
  #failureBeforeWait?: Failure;
  /** Resolves when the last progress has been written. A handler need not await it. */
  #reported?: Promise<unknown>;

  constructor(job: Attempt, log: Logger, { workflow, repeatsFailures = false }: Handler) {
    this.#job = job;
    this.#workflow = workflow;
    this.#repeatsFailures = repeatsFailures;
    this.#log = log;
    this.scheduler = new Scheduler(job, workflow !== undefined, this.#failures);
  }

  /** Reads the stored steps before the handler starts, which could take an error here for the failure of a step. */
  async load(): Promise<void> {
    await this.#read();
    if (this.scheduler.halted) throw this.scheduler.halted.error;
    if (this.#job.interruption) this.#job.signal.throwIfAborted();
  }

  /** Calls a workflow's handler. Resolves without it if the job suspends, and waits for the running steps. */
  async run(handler: () => unknown): Promise<unknown> {
    const { scheduler } = this;
    this.#inHandler = true;
    const result = enclosing.run({ steps: this }, async () => await handler());
    result.then(
      () => scheduler.end('returned'),
      () => this.#endWithFailure(),
    );
    await scheduler.finished;
    this.#inHandler = false;
    const { halted, ended } = scheduler;
    if (!ended) void Promise.allSettled([result]).then(() => this.#warnIfSuspended());
    if (halted?.outcome?.status === 'postponed') return undefined;
    if (halted && ended !== 'returned') throw halted.error;
    const [left] = this.#failures.unfollowed;
    if (left && ended === 'returned') throw leftBranch(left);
    return result;
  }

  /** Returns the attempt's outcome. `ending` is what the handler and the middleware have made of it. */
  async finish(ending: Outcome, error?: unknown): Promise<Outcome> {
    const job = this.#job;
    const { scheduler } = this;
    if (ending.status === 'completed') scheduler.end('returned');
    else this.#endWithFailure();
    await scheduler.finished;
    await this.#reported; // the broker would drop progress that arrives after the ack
    if (scheduler.halted?.outcome) return scheduler.halted.outcome;
    if (job.oldBroker || job.jobId === undefined || job.interruption) return ending;

    // A task cannot rebuild its own classes of errors, so its replay may take another branch. The step then runs again.
    const [left] = this.#workflow ? [] : this.#failures.unfollowed;
    if (left && (await this.#reportFailure(left.operation.name, true))) return RELEASED;
    const outcome = ending.status === 'completed' ? ending : await this.#failAt(ending, error);
    if (outcome.status === 'completed' || outcome.status === 'dlq') this.#warnOfUnreached();
    return outcome;
  }

  async step(name: string, run: () => unknown, options?: StepOptions): Promise<unknown> {
    const entry = await this.#perform(name, 'step', async (operation, pending) => {
      const { retries = 0, backoffMs = DEFAULT_BACKOFF_MS } = options ? checked(() => toPolicy(options)) : {};
      for (let attempts = pending?.attempts ?? 0, restMs = pending?.remainingMs; ;) {
        if (restMs !== undefined) await this.scheduler.pause(operation, 'resting', restMs);
        await this.#admit(operation);
        let value: unknown;
        try {
          value = await this.#call(operation, run);
        } catch (error) {
          if (operation.aborted || this.#job.interruption) throw error;
          // The end of the attempt would interrupt the enclosing step.
          if (isPostpone(error) && this.#workflow && operation.isInStep) restMs = error.delayMs;
          else if (isPostpone(error) || isPermanent(error) || ++attempts > retries) throw error;
          else restMs = await this.#saveAttempt(operation, error, attempts, backoff(backoffMs, attempts - 1));
          for (const [nested, each] of this.#reached) if (each.isWithin(operation)) this.#reached.delete(nested);
          continue;
        }
        return this.#save(operation, value);
      }
    });
    return entry.value;
  }

  async progress(value: unknown): Promise<void> {
    const job = this.#job;
    const { scheduler } = this;
    this.#checkTracked();
    // In a workflow, neither a suspension nor an interruption enters a catch block.
    const check = () => {
      if (this.#workflow) return;
      if (scheduler.halted?.outcome) throw scheduler.halted.error;
      if (job.interruption) job.signal.throwIfAborted();
    };
    check();
    const json = checked(() => toStored(value), 'the value of progress cannot be stored: ');
    const request = scheduler.open('progress'); // the job must not suspend meanwhile
    const written = (this.#reported = job.link('write', `"op":"progress","value":${json}`));
    const { status, error } = await written;
    scheduler.close(request);
    if (status === 'rejected') throw new StepError(error);
    if (status === 'failed') throw new QueenError(error);
    if (status !== 'saved') check();
  }

  async waitForAny(name: string, signals: readonly string[], timeoutMs = MAX_WAIT_MS): Promise<Signal> {
    const { kind, signal, value } = await this.#wait(name, (isNew) => {
      if (typeof signals === 'string') throw new TypeError('the signals of a wait must be a list');
      checkRange('the number of signals of a wait', signals.length, 1, MAX_SIGNALS_OF_WAIT);
      for (const each of signals) checkName('the name of a signal', each);
      if (this.#job.oldBroker && signals.some((each) => each !== name))
        throw new Error('the broker is too old for waitForAny');
      return { signals: [...signals], timeoutMs: isNew ? toDuration(timeoutMs) : undefined };
    });
    if (kind !== 'timeout') return { name: signal ?? name, value };
    this.#timedOut = name;
    throw new StepTimeoutError(`the signal ${signals.join(' or ')} has not arrived in time`);
  }

  async sleep(name: string, durationMs: number): Promise<void> {
    await this.#wait(name, (isNew) => ({
      signals: [name],
      sleep: true,
      timeoutMs: isNew ? toDuration(durationMs) : undefined,
    }));
  }

  async sleepUntil(name: string, time: Date): Promise<void> {
    await this.#wait(name, () => {
      const until = time.toISOString();
      if (!this.#job.oldBroker) return { signals: [name], sleep: true, until };
      return { timeoutMs: toDuration(Math.max(time.getTime() - Date.now(), 0)) };
    });
  }

  async children(name: string, calls: Calls): Promise<Children> {
    const { kind, value } = await this.#perform(name, 'list of children', async (operation, pending) => {
      const { oldBroker } = this.#job;
      const parent = oldBroker ? undefined : operation.parent?.name;
      if (!pending) {
        await this.#admitWait(operation);
        const list = [...(typeof calls === 'function' ? await this.#call(operation, calls) : calls)];
        const asList = !oldBroker && !this.#lists.includes(name);
        if (list.length === 0 && oldBroker) return this.#save(operation, NO_CHILDREN);
        const send = (...request: StepRequest) => this.#request(operation, ...request);
        if (list.length > 0 || asList) await sendChildren(send, { name, parent }, list, asList);
      }
      return this.#await(operation, { join: true, timeoutMs: MAX_WAIT_MS });
    });
    if (kind === 'signal') throw new StepError(`step ${name} has received a signal instead of its children`);
    if (kind === 'timeout') {
      this.#timedOut = name;
      throw new StepTimeoutError(`the children of step ${name} have not finished in time`);
    }
    const counts = value as ChildCounts;
    const read = async (...request: StepRequest) => {
      const operation = this.scheduler.open(name, this.#enclosingStep());
      return this.#request(operation, ...request).finally(() => this.scheduler.close(operation));
    };
    return { ...counts, failed: counts.total - counts.completed, outcomes: () => readOutcomes(read, name) };
  }

  /** The first attempt fixes a deadline. A later one may compute a duration that is no longer valid. */
  #wait(name: string, describeWait: (isNew: boolean) => Partial<Wait>): Promise<Entry> {
    return this.#perform(name, 'wait', async (operation, pending) => {
      let wait: Partial<Wait>;
      try {
        wait = describeWait(!pending);
      } catch (error) {
        // A task may try again with another duration, so it keeps neither the name nor the failure.
        if (!this.#workflow) {
          this.#reached.delete(name);
          operation.aborted = true;
        }
        throw new StepError(describe(error));
      }
      if (!pending) await this.#admitWait(operation);
      return this.#await(operation, wait);
    });
  }

  async #await(operation: Operation, wait: Partial<Wait>): Promise<Entry> {
    operation.wait = { name: operation.name, parent: operation.parent?.name, ...wait };
    return (await this.scheduler.pause(operation, 'waiting'))!;
  }

  /** Gives the handler the outcome of `name` in its turn. `produce` is called unless that is stored. */
  async #perform(
    name: string,
    sort: keyof typeof KINDS,
    produce: (operation: Operation, pending?: Pending) => Promise<Entry>,
  ): Promise<Entry> {
    const { scheduler } = this;
    const operation = this.#reach(name, sort);
    if (!operation) return new Promise(() => undefined);
    try {
      if (this.#job.hasSteps) await Promise.resolve(); // lets the handler reach this operation's siblings
      if (scheduler.halted || this.#job.interruption) await scheduler.abort(operation);
      const stored = this.#entries.get(name);
      const pending = this.#pending.get(name);
      const kind = (stored ?? pending)?.kind;
      if (kind && !KINDS[sort].includes(kind) && !this.#job.oldBroker) {
        throw new StepError(`${name} is now a ${sort}, but an earlier attempt has stored it with the kind ${kind}`);
      }
      if (!this.#names.has(name) && this.#names.size >= MAX_NAMES) {
        throw new StepError(`cannot start ${name}: a job has at most ${MAX_NAMES} steps and waits`);
      }
      this.#names.add(name);
      let entry = stored;
      try {
        entry ??= await produce(operation, pending);
      } catch (error) {
        return await this.#fail(operation, error);
      }
      if (operation.parent) this.#entries.set(name, entry);
      const seq = entry.seq ?? 0;
      const failure = entry.kind === 'failure' ? (entry.value as SavedError) : undefined;
      // The failures that followed the same entry keep their order.
      const turn = scheduler.complete(
        operation,
        failure?.after === undefined ? seq : failure.after + seq / 1e6,
        !stored,
      );
      if (turn) await turn;
      this.#seen = Math.max(this.#seen, failure?.after ?? seq);
      if (!failure) return entry;
      const error = rebuild(failure, this.#workflow?.errors ?? []);
      return this.#throw({ operation, value: failure, error, origins: [], state: 'stored' });
    } finally {
      scheduler.close(operation);
    }
  }

  /** Returns `undefined` for a branch that has outlived the handler. */
  #reach(name: string, sort: keyof typeof KINDS): Operation | undefined {
    this.#checkTracked();
    if (this.#workflow && !this.#inHandler && enclosing.getStore()?.steps !== this) {
      throw new StepError('the middleware of a workflow cannot use steps');
    }
    this.#warnIfSuspended();
    const parent = this.#enclosingStep();
    if (this.scheduler.ended && parent?.closed !== false) return undefined;
    checked(() => checkName('the name of a step', name));
    if (this.#reached.has(name)) throw new StepError(`the step name ${name} is used twice in one attempt`);
    const operation = this.scheduler.open(name, parent);
    this.#reached.set(name, operation);
    this.#failures.reach(operation);
    operation.follows = this.#failures.unfollowed;
    if (sort !== 'wait') this.#timedOut = undefined;
    if (sort !== 'step') this.#failureBeforeWait = this.#failures.last;
    return operation;
  }

  /** A wait that has lost a race is still pending, and nothing shows that the handler awaits something else. */
  #warnIfSuspended(): void {
    if (!this.#workflow || !this.scheduler.halted?.outcome?.wait) return;
    this.#log.warn(`${this.#job.toString()} was suspended while it awaited something else; put that in a step`);
  }

  #checkTracked(): void {
    if (this.#job.jobId === undefined) throw new StepError('steps need a tracked job');
  }

  /** In the test mode, a step's function can run another job. */
  #enclosingStep(): Operation | undefined {
    const scope = enclosing.getStore();
    return scope?.steps === this ? scope.step : undefined;
  }

  async #read(): Promise<void> {
    const job = this.#job;
    const { scheduler } = this;
    const listing = await scheduler.send('read', job.oldBroker ? '/steps' : '/steps?version=2&sagas=true');
    if (!listing) return;
    if (listing.status === 'rejected') return scheduler.halt(new StepError(listing.error));
    job.oldBroker = listing.pending === undefined; // the brokers may have changed since the worker asked
    if (job.oldBroker && this.#workflow) return scheduler.halt(new QueenError('the broker is too old for workflows'));
    for (const entry of listing.steps!) {
      // A failure may have been saved before the task had its option.
      const repeats = this.#repeatsFailures && entry.kind === 'failure';
      if (!repeats || !(await this.#reportFailure(entry.name, true))) this.#entries.set(entry.name, entry);
    }
    for (const pending of listing.pending ?? []) this.#pending.set(pending.name, pending);
    for (const name of [...this.#entries.keys(), ...this.#pending.keys()]) this.#names.add(name);
    this.#lists = (listing.children as { name: string }[]).map(({ name }) => name);
  }

  /** Returns when something new may start. */
  async #admit(operation: Operation): Promise<void> {
    const { scheduler } = this;
    if (scheduler.isClear && operation.follows.length === 0) return;
    await scheduler.pause(operation, 'held');
    const left = operation.follows.find(
      (failure) => failure.operation.parent === operation.parent && this.#failures.unfollowed.includes(failure),
    );
    if (left) scheduler.halt(leftBranch(left));
    if (scheduler.halted) await scheduler.abort(operation);
  }

  /** No handler catches the error of a wait in a step, because it might take that for a timeout. */
  #admitWait(operation: Operation): Promise<void> {
    const { name, parent } = operation;
    if (this.#workflow && operation.isInStep) {
      const advice = 'because its function would run again; move the wait out of the step';
      this.scheduler.halt(new StepError(`step ${parent!.name} cannot wait for ${name}, ${advice}`));
    }
    return this.#admit(operation);
  }

  async #call<Value>(step: Operation, run: () => Value): Promise<Awaited<Value>> {
    const startedAt = now();
    try {
      return await enclosing.run({ steps: this, step }, run);
    } finally {
      step.durationMs = Math.round(now() - startedAt);
      this.#failures.leave(step);
      this.scheduler.leave(step);
    }
  }

  /** Stores a failed attempt of a step. Returns how long it must rest. */
  async #saveAttempt(step: Operation, error: unknown, attempts: number, timeoutMs: number): Promise<number> {
    if (this.#job.oldBroker) return timeoutMs;
    const response = await this.#write(step, { kind: 'attempt', attempts, timeoutMs }, JSON.stringify(toSaved(error)));
    return (response ?? (await this.scheduler.abort(step))).remainingMs ?? timeoutMs;
  }

  async #save(operation: Operation, value: unknown): Promise<Entry> {
    const { name } = operation;
    const { scheduler } = this;
    if (operation.aborted) return scheduler.abort(operation); // its function has caught the suspension
    let json: string;
    try {
      json = toStored(value, MAX_STEP_BYTES);
    } catch (error) {
      scheduler.halt(new StepError(`the value of step ${name} cannot be stored: ${describe(error)}`));
      return scheduler.abort(operation);
    }
    const response = await this.#write(operation, {}, json);
    if (!response) return scheduler.abort(operation);
    if (response.status === 'exists') return { ...response, name } as Entry;
    return { name, kind: 'step', seq: response.seq, value: JSON.parse(json) };
  }

  async #saveFailure({ operation, value }: Failure): Promise<void> {
    const { name, parent } = operation;
    const response = await this.#write(operation, { kind: 'failure' }, JSON.stringify(value));
    if (parent) this.#entries.set(name, { name, kind: 'failure', seq: response?.seq, value });
  }

  /** Returns `undefined`, and halts the attempt, if the broker has not stored the value. */
  async #write(operation: Operation, fields: { kind?: string; attempts?: number; timeoutMs?: number }, json: string) {
    const { name, parent, durationMs } = operation;
    const head = this.#job.oldBroker ? { name } : { name, parent: parent?.name, durationMs, ...fields };
    const tail = this.#workflow && fields.kind !== 'attempt' ? RENEW : '';
    const response = await this.scheduler.send('write', `"op":"save",${members(head)},"value":${json}${tail}`);
    if (response?.status !== 'rejected') return response;
    this.scheduler.halt(new StepError(`the value of step ${name} cannot be stored: ${response.error}`));
    return undefined;
  }

  async #request(operation: Operation, ...request: StepRequest): Promise<StepResponse> {
    const { scheduler } = this;
    const stopped = scheduler.halted ?? this.#job.interruption;
    const response = stopped && request[0] === 'create' ? undefined : await scheduler.send(...request);
    return response ?? scheduler.abort(operation);
  }

  /** Gives the handler a new failure, which is saved only if the handler survives it. */
  async #fail(operation: Operation, cause: unknown): Promise<never> {
    const { scheduler } = this;
    const workflow = this.#workflow;
    if (operation.aborted || this.#job.interruption || isPostpone(cause)) {
      if (!workflow) throw cause;
      if (isPostpone(cause)) operation.hold = cause.hold;
      await scheduler.pause(operation, 'postponed', isPostpone(cause) ? cause.delayMs : 0);
    }
    const value = toSaved(cause);
    const origins = this.#failures.originsOf(cause);
    await scheduler.complete(operation, Infinity);
    value.after = this.#seen;
    const isFinal = this.#job.oldBroker || (scheduler.ended && !operation.parent) || operation.parent?.closed;
    const error = workflow ? rebuild(value, workflow.errors) : cause;
    return this.#throw({
      operation,
      value,
      error,
      origins,
      state: isFinal || this.#repeatsFailures ? 'dropped' : 'unsaved',
    });
  }

  #throw(failure: Failure): never {
    this.#failures.add(failure, (name) => this.#reached.has(name));
    throw failure.error;
  }

  #endWithFailure(): void {
    this.#failures.leave();
    this.scheduler.end('failed');
  }

  /** Reports the steps at which the attempt has failed, and applies the rules for a saved failure. */
  async #failAt(ending: Outcome, error: unknown): Promise<Outcome> {
    const origins = this.#failures.originsOf(error, this.#workflow ? chainOf : wrappedBy);
    const kept = this.#failures.saved.find((failure) => !origins.includes(failure));
    const { last } = this.#failures;
    // A task that turns a failure into a `Postpone`, or again and again into its own error, wants the step to run again.
    const repeats = last && (ending.status === 'postponed' ? isSaved(last) : last.state === 'stored');
    if (repeats && !this.#workflow && origins.length === 0 && last !== this.#failureBeforeWait) origins.push(last);
    for (const failure of origins)
      await this.#reportFailure(failure.operation.name, !this.#workflow && isSaved(failure));
    if (ending.status === 'postponed') return ending;
    if (this.#timedOut !== undefined) await this.#reportFailure(this.#timedOut, false);
    if (kept && !this.#workflow && ending.status === 'failed') {
      const advice = 'with saveFailures: false, a retry runs every failed step again';
      return {
        ...ending,
        error: withAdvice(ending.error!, `The failure of step ${kept.operation.name} was saved; ${advice}`),
      };
    }
    // Compensation may have run, and a retry would replay the same failure.
    const isFinal = this.#workflow && origins.some(isSaved);
    return isFinal ? { status: 'dlq', error: ending.error, errorType: ending.errorType } : ending;
  }

  async #reportFailure(name: string, forget: boolean): Promise<boolean> {
    return (await this.#job.link('write', members({ op: 'fail', name, forget }))).status === 'saved';
  }

  #warnOfUnreached(): void {
    if (!this.#job.hasSteps) return;
    const isSkipped = ({ name, parent }: Pending | Entry) => !this.#reached.has(name) && !this.#names.has(parent!);
    const names = [...this.#entries.values(), ...this.#pending.values()].filter(isSkipped).map(({ name }) => name);
    if (names.length === 0 || this.#job.oldBroker) return;
    const listed = names.slice(0, 10).join(', ') + (names.length > 10 ? ` and ${names.length - 10} more` : '');
    this.#log.warn(`${this.#job.toString()} has ended without reaching these saved steps: ${listed}`);
  }
}

function leftBranch({ operation, value }: Failure): StepError {
  return new StepError(
    `an earlier attempt went on to ${value.next} after ${operation.name} failed, and this one does not`,
  );
}

function toDuration(ms: number): number {
  checkRange('the milliseconds of a wait', ms, 0, MAX_WAIT_MS);
  return Math.ceil(ms);
}

/** Another attempt would not correct a misuse. */
function checked<Result>(check: () => Result, prefix = ''): Result {
  try {
    return check();
  } catch (error) {
    throw new StepError(prefix + describe(error));
  }
}
