// The test mode: `import { capture } from 'queen-broker/testing'`. It needs no broker and no database.
import { randomUUID } from 'node:crypto';
import type { App } from './app.js';
import type { Duration } from './base/durations.js';
import { BrokerError, checkRange, type CodeError, JobFailedError, QueenError } from './base/errors.js';
import { checkOptions, limitArguments, toMs, type Table } from './base/options.js';
import { internalsOf, type Internals } from './client/internals.js';
import type { Attempt } from './jobs/attempt.js';
import type { Subscription } from './jobs/job.js';
import type { Notice } from './jobs/notices.js';
import { conflictOf, ONCE, type Receipt } from './protocol/message.js';
import { IMPLICIT_QUEUE, TASK_QUEUE } from './protocol/queues.js';
import { toOperation } from './protocol/schedules.js';
import type {
  DueTime,
  JobAction,
  JobPost,
  JobReport,
  JobRequest,
  JobStatus,
  RetryOptions,
  UnreadMessage,
} from './protocol/status.js';
import type { StepResponse } from './protocol/steps.js';
import { CapturedDelivery, type DeliveryAccess } from './testing/delivery.js';
import { CapturedEntities } from './testing/entities.js';
import { CapturedGroups } from './testing/groups.js';
import { checkDelay, checkItem, toItem } from './testing/items.js';
import type { CapturedJob } from './testing/job.js';
import { capturedSource } from './testing/output.js';
import { CapturedQueue } from './testing/queue.js';
import { recurrenceError } from './testing/recurrence.js';
import { CapturedSteps, countChildren, isFinished, type Item } from './testing/steps.js';
import { CapturedStops } from './testing/stops.js';
import { CapturedTimers } from './testing/timers.js';

export type { CapturedJob };

/** The options of `Capture.run`. */
export interface RunOptions {
  /** Whether `run` rejects with a `JobFailedError` if a job becomes a dead letter. The default is true. */
  throwOnFailure?: boolean;
}

/** The options of `capture`. */
export interface CaptureOptions {
  /** An enqueue without a delay or a transaction runs its job before it resolves, and rejects if the job dies. */
  eager?: boolean;
}

/** Records the jobs of `app` instead of sending them, until `restore` is called. */
export function capture(app: App<boolean>, options: CaptureOptions = {}): Capture {
  const internals = internalsOf(app);
  if (!internals) throw new TypeError('capture needs an App');
  const { eager = false } = checkOptions('capture', options, CAPTURE);
  for (const schedule of internals.registry.schedules) {
    const error = recurrenceError(schedule);
    if (error) internals.registry.warn(`a broker would reject schedule ${schedule.name}: ${error}`);
  }
  return new Capture(internals, eager);
}

const CAPTURE: Table<CaptureOptions> = { eager: 'boolean' };

const RUN: Table<RunOptions> = { throwOnFailure: 'boolean' };

/** The result of `capture`. It lists and runs the jobs that the App has enqueued since. */
class Capture {
  static {
    limitArguments(this.prototype, { run: 1, skip: 1, clear: 0 });
  }

  /** Every job so far, oldest first. A duplicate is dropped and a debounced call replaced, as by a broker. */
  readonly enqueued: CapturedJob[] = [];
  readonly #app: Internals;
  readonly #restore: () => void;
  /** The last error that each job's handler threw. */
  readonly #causes = new WeakMap<CapturedJob, unknown>();
  readonly #runs = new WeakMap<CapturedJob, Promise<void>>();
  readonly #attempts = new WeakMap<CapturedJob, Attempt>();
  readonly #steps = new WeakMap<CapturedJob, CapturedSteps>();
  /** The notice of each job that has failed, until its hooks have started. */
  readonly #notices = new Map<CapturedJob, CapturedJob>();
  /** The jobs that have failed, by the `uid` of their notices. */
  readonly #failed = new Map<string, CapturedJob>();
  /** The notice for the current end of each such job, and whether its hooks have started and compensate. */
  readonly #endings = new WeakMap<CapturedJob, { notice: CapturedJob; started?: true; compensates?: boolean }>();
  /** The jobs that have been cancelled. Their ids are free, even while they still run. */
  readonly #cancelled = new WeakSet<CapturedJob>();
  /** The jobs that were given a delay, with the `#time` at which it ends. */
  readonly #dueTimes = new WeakMap<CapturedJob, number>();
  readonly #stops = new CapturedStops({
    stepsOf: (job) => this.#steps.get(job)!,
    parentOf: (job) => this.#parents.get(job),
    cancel: (job) => this.#cancel(job),
    hasOwnCompensation: (job) => this.#endings.get(job)?.compensates ?? false,
  });
  readonly #entities = new CapturedEntities({
    stepsOf: (job) => this.#steps.get(job)!,
    isCancelled: (job) => this.#cancelled.has(job) || (job.state === 'dead' && this.#stops.staysDead(job)),
    exists: (job) => this.enqueued.includes(job),
    keepsOrder: (queue) => this.#keepsOrder(queue),
    add: (item) => this.#add(item, item.taskName),
  });
  readonly #parents = new WeakMap<CapturedJob, CapturedJob>();
  /** The job that had the id of each job before. */
  readonly #predecessors = new WeakMap<CapturedJob, CapturedJob>();
  /** The queues and keys that `Throttled` holds, or that wait for a postponed job. */
  readonly #holds = new Set<string>();
  readonly #groups = new CapturedGroups();
  readonly #timers: CapturedTimers;
  readonly #paused = new Set<string>();
  /** The milliseconds that have been skipped. */
  #time = 0;
  /** The error with which the run in progress must reject. */
  #codeError?: CodeError;

  constructor(app: Internals, eager: boolean) {
    const { producer } = app;
    const previous = producer.interceptor;
    this.#app = app;
    this.#restore = () => (producer.interceptor = previous);
    this.#timers = new CapturedTimers((item, task) => this.#store(eager, item, task));
    producer.interceptor = {
      store: (message, { task, options }) => {
        const item = toItem(message);
        const first = this.#duplicated(item);
        const key = first && (first.partition ?? 'Default');
        const conflict = conflictOf(message, first?.task, key === (item.partition ?? 'Default') ? undefined : key);
        if (conflict) throw conflict;
        return this.#store(eager, item, task, options.connection !== undefined);
      },
      timers: (...call) => this.#timers.respond(...call),
      steps: (...call) => this.#listing(...call),
      children: (uid, name) => structuredClone(this.#steps.get(this.#failed.get(uid)!)!.rowsOf(name)),
      queue: (name) => this.#queue(name),
      job: (...call) => this.#report(...call),
      post: (...call) => this.#post(eager, ...call),
      output: capturedSource({
        find: (...name) => this.#find(...name),
        outputOf: (job) => this.#steps.get(job)!.output,
        advance: (job) => this.#advance(job),
        isFinished,
      }),
    };
  }

  /**
   * Runs the waiting jobs and those that they enqueue, one at a time, through the schemas, middleware and retries.
   * Delayed jobs follow the others, in the order of their times. A job that is postponed or given a delay meanwhile
   * waits for the next call. So do the jobs that `Throttled` holds. It also runs the failure hooks. If a job meets a
   * `CodeError`, it rejects with that.
   */
  async run(options: RunOptions = {}): Promise<void> {
    const { throwOnFailure = true } = checkOptions('run', options, RUN);
    const earlier = new Set(this.enqueued);
    const tried = new Set<CapturedJob>();
    const isDue = (job: CapturedJob) =>
      job.state === 'waiting' && !this.#isHeld(job) && (job.delayMs === 0 || earlier.has(job));
    const priorityOf = ({ queue, priority }: CapturedJob) => (priority && !this.#keepsOrder(queue) ? priority : 0);
    const dueAt = (job: CapturedJob) => (job.delayMs && !this.#runs.has(job) ? this.#dueTimes.get(job)! : 0);
    this.#holds.clear();
    for (;;) {
      for (const notice of await this.#runHooks()) tried.add(notice);
      for (const job of this.enqueued) if (this.#steps.get(job)!.wake()) tried.delete(job);
      const waiting = this.enqueued.filter((job) => isDue(job) && !tried.has(job));
      if (waiting.length === 0) break;
      const newest = this.enqueued.at(-1);
      for (const job of waiting.sort((a, b) => dueAt(a) - dueAt(b) || priorityOf(b) - priorityOf(a))) {
        if (!isDue(job)) continue;
        tried.add(job);
        await this.#runOnce(job);
        if (this.enqueued.at(-1) !== newest) break; // a new job may come first
      }
    }
    if (throwOnFailure) this.#throwIfDead([...tried]);
  }

  /** Lets time pass for the jobs that sleep or wait. They continue in the next `run`. */
  skip(duration: Duration): void {
    const durationMs = toMs('the duration of skip', duration);
    checkRange('durationMs', durationMs, 0, Number.MAX_SAFE_INTEGER);
    for (const job of this.enqueued) this.#steps.get(job)!.noteJoins();
    this.#time += durationMs;
    for (const job of this.enqueued) this.#steps.get(job)!.wake();
  }

  /** Forgets all jobs and schedules. */
  clear(): void {
    this.enqueued.length = 0;
    this.#notices.clear();
    this.#failed.clear();
    this.#groups.clear();
    this.#timers.clear();
    this.#entities.clear();
  }

  /** Ends the test mode. */
  restore(): void {
    this.#restore();
  }

  /** Calls `restore` at the end of a block with `using`. */
  [Symbol.dispose](): void {
    this.restore();
  }

  #queue(name: string): CapturedQueue {
    return new CapturedQueue(name, {
      enqueued: this.enqueued,
      groups: this.#groups,
      paused: this.#paused,
      hasRun: (job) => this.#attempts.has(job),
      isSkippedInBulk: (job) => this.#stops.needsForce(job) || this.#stops.staysDead(job),
      stepsOf: (job) => this.#steps.get(job)!,
      schedules: () => [...this.#app.registry.schedules.map(toOperation), ...this.#timers.all],
      cancel: (job) => this.#cancel(job),
      retry: (job) => this.#retry(job),
      report: (jobId) => this.#report(name, jobId, 'read', {}),
    });
  }

  #throwIfDead(jobs: CapturedJob[]): void {
    // The parent of an invoked child gets its error.
    const dead = jobs.find((job) => job.state === 'dead' && !this.#attempts.get(job)?.isInvoked);
    if (!dead) return;
    const error = new JobFailedError(`a job of ${dead.task ?? dead.queue} is dead: ${dead.errors.at(-1)}`, 'dead');
    throw Object.assign(error, { cause: this.#causes.get(dead) });
  }

  #recordNotice(job: CapturedJob, state: Notice['state'], errorType?: string): void {
    const steps = this.#steps.get(job)!;
    steps.takeWakingMessage();
    if (!this.#app.registry.hasHooks(job.queue)) return;
    const { id: transactionId, jobId, payload: data, headers, attempts } = job;
    const uid = randomUUID();
    const cause = state === 'dead' ? 'failed' : state;
    const ending = {
      state,
      cause,
      attempts,
      error: job.errors.at(-1),
      errorType,
      failedStep: steps.failedStep,
    } as const;
    const payload: Notice = { id: steps.origin, transactionId, jobId, uid, data, headers, ...ending };
    const notice = this.#create({ queue: `${job.queue}$failures`, transactionId: uid, jobId: uid, payload });
    this.#failed.set(uid, job);
    this.#notices.set(job, notice);
    this.#endings.set(job, { notice });
  }

  #startHooks(notice: CapturedJob, compensates: boolean): StepResponse['status'] {
    const job = this.#failed.get(notice.id)!;
    if (this.#endings.get(job)?.notice !== notice) return 'retried';
    this.#endings.set(job, { notice, started: true, compensates });
    if (compensates) this.#stops.stop(job);
    const newest = this.#find(job.queue, job.jobId!) ?? job;
    return newest !== job && (this.#attempts.has(newest) || isFinished(newest)) ? 'superseded' : 'saved';
  }

  #compensationOf(job: CapturedJob): JobStatus['compensation'] {
    const ending = this.#endings.get(job);
    if (job.state !== 'dead' || !this.#stops.isCompensated(job) || !this.#stops.needsForce(job)) return undefined;
    return ending?.compensates && ending.notice.state !== 'completed' ? 'compensating' : 'compensated';
  }

  /** Returns the notices that have finished. One that is postponed or suspended stays for the next call. */
  async #runHooks(): Promise<CapturedJob[]> {
    const finished: CapturedJob[] = [];
    for (const [job, notice] of [...this.#notices]) {
      if (!this.#notices.delete(job)) continue;
      await this.#advance(notice);
      if (isFinished(notice)) finished.push(notice);
      else this.#notices.set(job, notice);
    }
    return finished;
  }

  async #store(eager: boolean, item: Item, task?: string, inTransaction = false): Promise<Receipt> {
    const { transactionId: id, jobId } = item;
    checkItem(item);
    const duplicate = this.#duplicated(item) !== undefined;
    const predecessor = jobId === undefined ? undefined : this.#find(item.queue, jobId);
    const job = duplicate ? undefined : this.#add(item, task, inTransaction);
    if (job && predecessor) this.#predecessors.set(job, predecessor);
    // The caller may be the predecessor's handler, for which the job would wait.
    if (eager && job?.delayMs === 0 && !inTransaction && predecessor?.state !== 'running') {
      await this.#advance(job);
      this.#throwIfDead([job, ...(await this.#runHooks())]);
    }
    return { id, jobId, duplicate: duplicate && !inTransaction };
  }

  /** Returns the earlier job because of which a broker would drop this one. */
  #duplicated({ queue, transactionId, jobId, partition, debounceKey, delayMs }: Item): CapturedJob | undefined {
    if (debounceKey !== undefined) return undefined;
    return this.enqueued.findLast((job) => {
      const isOpen = !isFinished(job) && !this.#cancelled.has(job);
      const holdsId = jobId !== undefined && job.jobId === jobId && (isOpen || transactionId.startsWith(ONCE));
      // A delayed job meets only the ids of other delayed jobs. Its own id meets the rest once it is due.
      const isCompared = delayMs ? this.#dueTimes.has(job) : !this.#dueTimes.has(job) || this.#runs.has(job);
      return (
        job.queue === queue && (holdsId || (isCompared && job.id === transactionId && job.partition === partition))
      );
    });
  }

  #add(item: Item, task?: string, inTransaction = false): CapturedJob {
    const { queue, debounceKey } = item;
    if (debounceKey !== undefined) {
      const isPending = (job: CapturedJob) => job.queue === queue && job.state === 'waiting' && !this.#runs.has(job);
      const replaced = this.enqueued.findIndex((job) => job.debounceKey === debounceKey && isPending(job));
      if (replaced >= 0) this.enqueued.splice(replaced, 1);
    }
    const job = this.#create(item, task, inTransaction);
    this.enqueued.push(job);
    this.#entities.handOverTo(job);
    return job;
  }

  #create(item: Item, task?: string, inTransaction = false): CapturedJob {
    const {
      queue,
      payload,
      transactionId: id,
      jobId,
      partition,
      priority = 0,
      delayMs = 0,
      headers = {},
      debounceKey,
    } = item;
    const args = task === undefined ? undefined : (payload as Pick<CapturedJob, 'args'>).args;
    const job: CapturedJob = {
      queue,
      task,
      args,
      payload,
      id,
      jobId,
      partition,
      priority,
      delayMs,
      headers,
      inTransaction,
      ...(debounceKey && { debounceKey }),
      state: 'waiting',
      attempts: 0,
      errors: [],
    };
    if (delayMs > 0) this.#dueTimes.set(job, this.#time + delayMs);
    this.#groups.add(job);
    const isOrdered = () => this.#settingsOf(queue).ordering !== 'none';
    const create = (items: Item[]) => this.#addChildren(job, items);
    const startHooks = (compensates: boolean) => this.#startHooks(job, compensates);
    const savedErrorOf = (child: CapturedJob) => this.#steps.get(child)!.savedError;
    this.#steps.set(
      job,
      new CapturedSteps(job, {
        time: () => this.#time,
        isOrdered,
        create,
        startHooks,
        savedErrorOf,
        stop: (child, step) => this.#stops.stop(child, [job, step]),
      }),
    );
    return job;
  }

  #addChildren(parent: CapturedJob, items: Item[]): CapturedJob[] | string {
    const keyOf = ({ queue, jobId }: Item | CapturedJob) => `${queue}\n${jobId}`;
    const used = new Set(this.enqueued.filter((job) => job.jobId !== undefined && !isFinished(job)).map(keyOf));
    for (const item of items) {
      if (used.has(keyOf(item))) return `the job id ${item.jobId} is in use`;
      used.add(keyOf(item));
    }
    const children = items.map((item) => this.#add(item, item.taskName));
    for (const child of children) this.#parents.set(child, parent);
    return children;
  }

  #settingsOf(queue: string) {
    const declaration = this.#app.registry.declarationOf(queue);
    const stream = { ...IMPLICIT_QUEUE, retryLimit: TASK_QUEUE.retryLimit, consumerLimits: undefined };
    const implicit = queue.endsWith('$failures') ? TASK_QUEUE : stream;
    return { ...implicit, ...declaration?.defaults, ...declaration?.options };
  }

  #keepsOrder(queue: string): boolean {
    return this.#app.registry.declarationOf(queue)?.options?.ordering === 'partition';
  }

  #retry(job: CapturedJob, repair?: RetryOptions): void {
    const { state } = job;
    if (state !== 'dead' && (state !== 'waiting' || repair)) throw new BrokerError(`the job is ${state}`, 409);
    const compensation = this.#compensationOf(job);
    const notice = this.#endings.get(job)?.notice;
    const parent = this.#stops.givenUpBy(job);
    if (compensation === 'compensating' && notice?.state === 'dead') {
      if (!repair?.force) throw new BrokerError("the job's failure hook has died before it could undo the steps", 409);
    } else if (parent && !repair?.restart && !repair?.force) {
      throw new BrokerError(
        `the job was given up by its parent ${parent.jobId}; retry it with force to run it anyway`,
        409,
      );
    } else if (compensation === 'compensating' || (compensation && !repair?.restart && !repair?.force)) {
      throw new BrokerError(
        "a failure hook undoes the job's steps; once it has finished, retry with restart or force",
        409,
      );
    }
    if (repair?.restart && notice && !isFinished(notice)) {
      throw new BrokerError('restart the job once its hook has finished', 409);
    }
    if (repair?.restart) this.#steps.get(job)!.restart();
    if (state === 'dead') this.#steps.get(job)!.repair(repair?.forget);
    Object.assign(job, { state: 'waiting', attempts: 0 });
    this.#groups.revive(job);
    this.#notices.delete(job);
    this.#endings.delete(job);
    this.#stops.release(job);
    for (const child of repair?.children ? this.#childrenOf(job) : []) {
      if (child.state === 'dead' && !this.#stops.needsForce(child) && !this.#stops.isKeptDead(child))
        this.#retry(child);
    }
  }

  #reschedule(job: CapturedJob, { deliverAt, delayMs = Math.max(Date.parse(deliverAt!) - Date.now(), 0) }: DueTime) {
    checkDelay(delayMs);
    const isDue = job.delayMs === 0 && !this.#attempts.has(job);
    if (job.state === 'scheduled') throw new BrokerError('the job is suspended', 409);
    if (job.state !== 'waiting' || (isDue && delayMs > 0)) throw new BrokerError(`the job is ${job.state}`, 409);
    Object.assign(job, { delayMs });
    if (delayMs > 0) this.#dueTimes.set(job, this.#time + delayMs);
  }

  /** Waiting for a job's result runs the job, because nothing else would. */
  async #report(queue: string, jobId: string, action: JobAction, { waitMs, repair, due, withArgs }: JobRequest) {
    const job = this.#find(queue, jobId);
    if (!job) return undefined;
    if (action === 'cancel' && job.state === 'dead') this.#stops.keepDead(job);
    if (action === 'cancel') this.#cancel(job);
    if (action === 'retry') this.#retry(job, repair);
    if (due) this.#reschedule(job, due);
    if (waitMs) {
      await this.#advance(job);
      if (job.state === 'scheduled') throw new QueenError(`job ${jobId} waits for ${job.waitsFor}`);
      if (job.state === 'waiting')
        throw new QueenError(`job ${jobId} has postponed itself, or has no handler, or its queue is paused`);
    }
    const { state, attempts, result, progress, waitsFor } = job;
    const errors = job.errors.map((error, index) => ({ at: new Date().toISOString(), attempt: index + 1, error }));
    const counts = countChildren(this.#childrenOf(job));
    const parent = this.#stops.givenUpBy(job);
    const steps = {
      givenUpBy: parent && { queue: parent.queue, jobId: parent.jobId! },
      staysDead: state === 'dead' && this.#stops.staysDead(job),
      held: state === 'running',
      suspended: waitsFor !== undefined,
      waitsFor,
      run: this.#steps.get(job)!.output.run,
      failedStep: this.#steps.get(job)!.failedStep,
      hookRan: this.#endings.get(job)?.started,
      hookState: this.#endings.get(job)?.notice.state,
      compensation: this.#compensationOf(job),
      children: counts.total ? counts : undefined,
    };
    const data = withArgs ? structuredClone(job.payload) : undefined;
    return {
      state,
      attempts,
      result,
      progress,
      data,
      taskName: job.task,
      partition: job.partition ?? 'Default',
      ...steps,
      errors,
      lastError: job.errors.at(-1),
    } satisfies JobReport;
  }

  #find(queue: string, jobId: string): CapturedJob | undefined {
    return this.enqueued.filter((each) => each.queue === queue && each.jobId === jobId).at(-1);
  }

  #childrenOf(job: CapturedJob): CapturedJob[] {
    return [...this.#steps.get(job)!.children.values()].flat();
  }

  #cancel(job: CapturedJob): void {
    const wasOpen = !isFinished(job);
    this.#steps.get(job)!.startCall = undefined;
    if (wasOpen) this.#cancelled.add(job);
    if (job.state === 'running') this.#attempts.get(job)?.withdraw('cancelled');
    else if (!isFinished(job))
      this.#recordNotice(Object.assign(job, { state: 'cancelled', waitsFor: undefined }), 'cancelled');
    if (wasOpen) this.#steps.get(job)!.stopOwned();
    this.#steps.get(this.#parents.get(job) ?? job)!.noteJoins();
    for (const child of this.#childrenOf(job)) this.#cancel(child);
  }

  #listing(queue: string, jobId: string, uid?: string): StepResponse | undefined {
    const job = uid ? this.#failed.get(uid) : this.#find(queue, jobId);
    if (!job) return undefined;
    const { listing, children } = this.#steps.get(job)!;
    return structuredClone({
      ...listing,
      children: [...children].map(([name, { length }]) => ({ name, created: length })),
    });
  }

  async #post(eager: boolean, queue: string, jobId: string, [route, name, body]: JobPost) {
    const job = this.#find(queue, jobId);
    const { id, value, start } = JSON.parse(body) as UnreadMessage & { start: Item };
    if (route === 'start') {
      const stored = this.#entities.send(job, { ...start, queue, jobId }, { id, topic: name, value });
      const receiver = this.#find(queue, jobId)!;
      if (eager && stored && receiver.state !== 'dead' && job?.state !== 'running') {
        await this.#advance(receiver);
        this.#throwIfDead([receiver, ...(await this.#runHooks())]);
      }
      return stored;
    }
    if (route === 'messages') return job && this.#steps.get(job)!.send({ id, topic: name, value });
    if (job && isFinished(job) && job.state !== 'dead') throw new BrokerError(`the job is ${job.state}`, 409);
    return job && this.#steps.get(job)!.signal(name, value);
  }

  /** Runs a job and its descendants as far as they get. */
  async #advance(job: CapturedJob): Promise<void> {
    do {
      await (job.state === 'waiting' ? this.#runOnce(job) : this.#runs.get(job));
      if (job.state === 'scheduled') for (const child of this.#childrenOf(job)) await this.#advance(child);
    } while (this.#steps.get(job)!.wake());
  }

  /** A hook that postpones itself or waits counts as too late. */
  async #awaitPredecessor(job: CapturedJob): Promise<void> {
    const predecessor = this.#predecessors.get(job);
    if (!predecessor) return;
    await this.#awaitPredecessor(predecessor);
    await this.#runs.get(predecessor);
    const notice = this.#notices.get(predecessor);
    if (notice && !this.#runs.has(notice)) await this.#advance(notice);
    this.#predecessors.delete(job);
  }

  async #runOnce(job: CapturedJob): Promise<void> {
    if (this.#paused.has(job.queue)) return;
    if (this.#predecessors.has(job)) await this.#awaitPredecessor(job);
    if (job.state !== 'waiting') return this.#runs.get(job);
    const run = async () => {
      const states: CapturedJob['state'][] = [];
      job.state = 'running';
      for (const subscription of this.#app.registry.subscriptions) {
        if (subscription.queue === job.queue) states.push(await this.#deliver(job, subscription));
      }
      job.state = states.length === 0 ? 'waiting' : (states.find((state) => state !== 'completed') ?? 'completed');
      this.#entities.follow(job);
      this.#steps.get(this.#parents.get(job) ?? job)!.noteJoins();
    };
    this.#runs.set(job, run());
    await this.#runs.get(job);
    const error = this.#codeError;
    this.#codeError = undefined;
    if (error) throw error;
  }

  #deliver(captured: CapturedJob, subscription: Subscription): Promise<CapturedJob['state']> {
    const { queue } = captured;
    const mayJoin = (job: CapturedJob) =>
      job.queue === queue && job.state === 'waiting' && job.delayMs <= captured.delayMs && !this.#isHeld(job);
    const access: DeliveryAccess = {
      app: this.#app,
      groups: this.#groups,
      steps: this.#steps,
      attempts: this.#attempts,
      causes: this.#causes,
      holds: this.#holds,
      settings: this.#settingsOf(queue),
      followers: (job) => this.enqueued.slice(this.enqueued.indexOf(job) + 1).filter(mayJoin),
      add: (item) => this.#add(item),
      recordNotice: (...ending) => this.#recordNotice(...ending),
      recordCodeError: (error) => (this.#codeError ??= error),
    };
    return new CapturedDelivery(access, subscription).run(captured);
  }

  #isHeld({ queue, partition = 'Default' }: CapturedJob): boolean {
    return this.#holds.has(queue) || this.#holds.has(`${queue}\n${partition}`);
  }
}

export type { Capture };
