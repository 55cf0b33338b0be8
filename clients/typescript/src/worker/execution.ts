// The path of a message to its handler, which a worker, its child processes and the test mode share.
import { AsyncResource } from 'node:async_hooks';
import { describe } from '../base/errors.js';
import { within } from '../base/time.js';
import type { Internals } from '../client/internals.js';
import { Attempt, INTERRUPT_MS, type PoppedMessage } from '../jobs/attempt.js';
import { isGeneratorFunction, isGeneratorObject, neverRan, onIteration } from '../jobs/generators.js';
import type { Handler, Interruption, Subscription } from '../jobs/job.js';
import { failedTaskOf, type Notice } from '../jobs/notices.js';
import { COMPLETED, RELEASED, UNDECRYPTABLE, type Outcome } from '../jobs/outcome.js';
import { OUTPUT } from '../jobs/output.js';
import type { Started } from '../jobs/registry.js';
import { withStoredLog } from '../jobs/stored-log.js';
import type { Envelope } from '../jobs/task-queue.js';
import { ALL_FEATURES, countsFailures, type Features } from '../protocol/compat.js';
import { originOf } from '../protocol/identity.js';
import type { QueueSettings } from '../protocol/queues.js';
import type { StepLink } from '../protocol/steps.js';
import { runAtMostOnce } from './at-most-once.js';
import { outcomesOf } from './batch-call.js';
import { completion, encodeEmitted, failureOf } from './endings.js';
import { expiryOf } from './expiry.js';
import { endingOf } from './job-log.js';

/** The `errorType` of a job that is postponed because a newer worker may know its task. */
export const UNKNOWN_TASK = 'UnknownTask';
const UNKNOWN_DELAY_MS = { min: 5000, max: 300_000 };
/** How long the notice of an unknown task waits for a worker that has the task. */
const UNKNOWN_NOTICE_MS = 24 * 3600 * 1000;

const NO_HEADERS = Object.freeze({});

/** A job with its handler, or with the outcome that it gets without running. */
export type Admission = { job: Attempt } & (
  { handler: Handler; outcome?: undefined } | { handler?: undefined; outcome: Outcome }
);

/** What a worker knows beyond the message. */
interface Circumstances {
  readonly features?: Features;
  /** Whether the job has run in this delivery, in a batch that has failed. */
  readonly hasStarted?: boolean;
  /** The unknown tasks whose notices need not wait for another worker. */
  readonly hookless?: ReadonlySet<string | undefined>;
}

export function admit(
  subscription: Subscription,
  message: PoppedMessage,
  settings: QueueSettings,
  link: StepLink,
  { features = ALL_FEATURES, hasStarted, hookless }: Circumstances = {},
): Admission {
  let task: string | undefined;
  let outcome: Outcome | undefined;
  try {
    task = subscription.taskOf?.(message.data);
  } catch (error) {
    outcome = { status: 'dlq', error: describe(error), errorType: 'InvalidPayload' };
  }
  const { hasRetryDelay = false } = settings;
  const waitsForTask =
    subscription.lacksTaskOf?.(message.data) &&
    ageOf(message) <= UNKNOWN_NOTICE_MS &&
    !hookless?.has(failedTaskOf(message.data));
  const handler = waitsForTask ? undefined : subscription.handlerOf(task, message.data, hasRetryDelay);
  const { retries, expiresMs } = handler?.policy ?? {};
  const envelope = (handler && task !== undefined ? message.data : {}) as Partial<Envelope>;
  const { enqueuedAt } = envelope;
  const attempt = message.deliveryAttempt;
  const failures = message.failures ?? (countsFailures(features, settings) ? 0 : attempt - 1);
  // A lease that a batch has lost does not count against the retries of its jobs.
  const used = handler?.policy.batch ? failures + 1 : attempt;
  const outOfDeliveries = retries === undefined && settings.maxDeliveries > 0 && used >= settings.maxDeliveries;
  const data = {
    id: message.originalTransactionId ?? message.transactionId,
    origin: originOf(message),
    jobId: message.jobId,
    messageId: message.transactionId,
    queue: subscription.queue,
    task,
    partition: message.partition,
    offset: message.offset,
    payload: message.data,
    headers: (subscription.noticesOf ? (message.data as Notice | null)?.headers : message.headers) ?? NO_HEADERS,
    enqueued: typeof enqueuedAt === 'number' ? enqueuedAt : message.createdAt,
    attempt,
    failures,
    lastAttempt: failures >= (retries ?? settings.retryLimit) || outOfDeliveries,
    hasSteps: message.hasSteps,
    hasRetries: retries === undefined ? settings.retryLimit > 0 && settings.maxDeliveries !== 1 : retries > 0,
    features,
    isOrdered: settings.ordering !== 'none',
    isEncrypted: settings.encryptionEnabled,
    hasRetryDelay,
    isWorkflow: handler?.workflow !== undefined,
    finishesSteps: handler?.workflow !== undefined && !handler.policy.interruptible,
  };
  const job = new Attempt(data, link);
  if (message.undecryptable) return { job, outcome: UNDECRYPTABLE };
  if (!handler) return { job, outcome: outcome ?? unknownTask(subscription, message) };
  const mayExpire = failures === 0 && !message.hasSteps && !message.interrupted && !hasStarted;
  const expiry = mayExpire ? expiryOf(message, envelope, expiresMs) : undefined;
  return expiry ? { job, outcome: expiry } : { job, handler };
}

function ageOf({ createdAt }: PoppedMessage): number {
  return Date.now() - Date.parse(createdAt);
}

/** The delay is the job's age, so it doubles each time without a counter. */
function unknownTask({ noticesOf }: Subscription, message: PoppedMessage): Outcome {
  const ageMs = ageOf(message);
  if (noticesOf !== undefined && ageMs > UNKNOWN_NOTICE_MS) return COMPLETED;
  const delayMs = Math.min(Math.max(ageMs, UNKNOWN_DELAY_MS.min), UNKNOWN_DELAY_MS.max);
  return { status: 'postponed', delayMs, errorType: UNKNOWN_TASK };
}

/** Receives a job's outcome, and the error that the handler threw in this process, if any. */
export type Done = (outcome: Outcome, error?: unknown) => void;

/** Runs a job that a broker has delivered. */
export function execute(app: Internals, { context }: Started, job: Attempt, handler: Handler, done: Done): void {
  const call = (end: Done) => context.runInAsyncScope(callIsolated, undefined, app, job, handler, end);
  if (handler.atMostOnce) void runAtMostOnce(job, app.log, () => new Promise(call)).then(done);
  else call(done);
}

/** Calls a handler in a copy of the current context. Before Node 24, `enterWith` writes to the current resource. */
export function callIsolated(app: Internals, job: Attempt, handler: Handler, done: Done): void {
  const storesLog = app.storesLogs && job.jobId !== undefined && !job.batch && job.features.includes('output');
  const call = storesLog ? callLogged : callHandler;
  new AsyncResource('queen-broker.job').runInAsyncScope(call, undefined, app, job, handler, done);
}

function callLogged(app: Internals, job: Attempt, handler: Handler, done: Done): void {
  const output = job[OUTPUT];
  const end: Done = (outcome, error) => {
    const isLate = job.interruption === 'timeout' && outcome.status !== 'completed';
    output.endAttempt(isLate ? 'failed' : endingOf(outcome));
    done(outcome, error);
  };
  output.startAttempt();
  withStoredLog(output, app.registry.warn, () => callHandler(app, job, handler, end));
}

/** Calls a handler through the middleware. A callback reports the end one microtask sooner than a promise would. */
function callHandler(
  { registry: { aroundRun, warn }, producer, log, warnOfGuess }: Internals,
  job: Attempt,
  handler: Handler,
  done: Done,
): void {
  const { workflow } = handler;
  job.prepare(log, handler, warnOfGuess);
  const end: Done = (ending, error) => {
    if (job.steps) void job.steps.finish(ending, error).then((outcome) => done(outcome, error));
    else done(ending, error);
  };
  const fail = (error: unknown) => {
    job.hasEnded = true;
    // A handler that stops because it is interrupted has not failed.
    end(job.interruption ? RELEASED : failureOf(job, handler, error), error);
  };
  const complete = (result: unknown): Outcome =>
    job.batch
      ? { status: 'completed', each: outcomesOf(job.batch, handler, result) }
      : completion(job, handler, result);
  let hasUnusedGenerator: boolean | undefined;
  const succeed = (result: unknown) => {
    if (hasUnusedGenerator ?? isGeneratorObject(result)) {
      if (isGeneratorFunction(handler.declared)) return fail(new TypeError(neverRan('the handler')));
      // Any other handler may have done its work before it returned one.
      warn(`a handler of queue ${job.queue} has returned a generator, which nothing runs`);
    }
    job.hasEnded = true;
    if (!job.emitted && !job.batch) return end(complete(result));
    encodeEmitted(producer, job)
      .then(() => complete(result))
      .then(end, fail);
  };
  // Middleware must not take a suspension for a failure.
  const run = async () => {
    try {
      const result = await (workflow ? job.steps!.run(() => handler.run(job)) : handler.run(job));
      hasUnusedGenerator = isGeneratorObject(result);
      if (isGeneratorObject(result)) onIteration(result, () => (hasUnusedGenerator = false));
      if (job.emitted ?? job.batch) await encodeEmitted(producer, job); // in the middleware's context
      return result;
    } catch (error) {
      if (job.steps?.replay.halted?.outcome?.status !== 'postponed') throw error;
      return undefined;
    }
  };
  const start = () => (aroundRun.isEmpty && !workflow ? handler.run(job) : aroundRun.call(job, run));
  try {
    Promise.resolve(job.hasSteps ? job.steps!.load().then(start) : start()).then(succeed, fail);
  } catch (error) {
    fail(error);
  }
}

/** Where a worker's handlers run. */
export interface Runner {
  /** Whether `run` may be called now. */
  readonly free: boolean;
  /** Whether an interruption ends the job even if its handler ignores it. */
  readonly kills: boolean;
  start(): Promise<void>;
  run(subscription: Subscription, job: Attempt, handler: Handler, done: Done): void;
  askToStop(job: Attempt, reason: Interruption): void;
  interrupt(job: Attempt, interruption: Interruption): void;
  stop(): Promise<void>;
}

/** Runs handlers in the worker's own event loop. */
export function localRunner(app: Internals): Runner {
  let starting: Promise<void> | undefined;
  let started: Started | undefined;
  return {
    free: true,
    kills: false,
    start: () => (starting = app.registry.start().then((result) => void (started = result))),
    run: (_, job, handler, done) => execute(app, started!, job, handler, done),
    askToStop: (job, reason) => job.askToStop(reason),
    interrupt: (job, interruption) => job.interrupt(interruption),
    async stop() {
      // A start hook may still be opening what a stop hook closes.
      await within(INTERRUPT_MS, Promise.allSettled([starting]));
      await started?.stop();
    },
  };
}
