// Calls a handler through the middleware, and turns the end of that call into an outcome.
//
// This runs wherever the handler does: in the worker's event loop, in a child process or in the test mode. Each call
// passes through `execute`, `callIsolated`, `callLogged` if its log is stored, and `callHandler`. The test mode enters
// at `callIsolated`.
import { AsyncResource } from 'node:async_hooks';
import { isPostpone } from '../../base/errors.js';
import type { Internals } from '../../client/internals.js';
import type { Attempt } from '../../jobs/attempt.js';
import { isBystander } from '../../jobs/awareness.js';
import { currentJob } from '../../jobs/current-job.js';
import { isGeneratorObject, neverRan, onIteration } from '../../jobs/generators.js';
import type { Handler } from '../../jobs/job.js';
import { RELEASED, type Outcome } from '../../jobs/outcome.js';
import { OUTPUT } from '../../jobs/output.js';
import type { Started } from '../../jobs/registry.js';
import { withStoredLog } from '../../jobs/stored-log.js';
import { runAtMostOnce } from './at-most-once.js';
import { endingOf } from './job-log.js';
import { completion, encodeEmitted, failureOf, outcomesOf } from './results.js';

/** Receives a job's outcome, and the error that the handler threw in this process, if any. */
export type Done = (outcome: Outcome, error?: unknown) => void;

/** Runs a job that a broker has delivered, in the asynchronous context that the start hooks have left. */
export function execute(app: Internals, { context }: Started, job: Attempt, handler: Handler, done: Done): void {
  // `runInAsyncScope` takes a function, its `this`, and then its arguments.
  const call = (end: Done) => context.runInAsyncScope(callIsolated, undefined, app, job, handler, end);
  if (handler.atMostOnce) void runAtMostOnce(job, app.log, () => new Promise(call)).then(done);
  else call(done);
}

/**
 * Calls a handler in a copy of the current asynchronous context, so that its changes reach no other job. The copy is a
 * new resource, because with `--no-async-context-frame`, `AsyncLocalStorage.enterWith` writes to the current one.
 */
export function callIsolated(app: Internals, job: Attempt, handler: Handler, done: Done): void {
  // Only a tracked job, which has a `jobId`, has a stored log.
  const storesLog = app.storesLogs && job.jobId !== undefined && !job.batch;
  const call = storesLog ? callLogged : callHandler;
  new AsyncResource('queen-broker.job').runInAsyncScope(() => {
    currentJob.enterWith(job);
    call(app, job, handler, done);
  });
}

/** Calls a handler while its log lines are stored with the job, and records there how the attempt has ended. */
function callLogged(app: Internals, job: Attempt, handler: Handler, done: Done): void {
  const output = job[OUTPUT];
  const end: Done = (outcome, error) => {
    // Once a job has timed out, endings.ts turns any outcome but a completion into a timeout. The stored log must
    // agree, so it says that the attempt has failed.
    const isLate = job.interruption === 'timeout' && outcome.status !== 'completed';
    output.endAttempt(isLate ? 'failed' : endingOf(outcome));
    done(outcome, error);
  };
  output.startAttempt();
  withStoredLog(output, app.registry.warn, () => callHandler(app, job, handler, end));
}

/** Calls a handler through the middleware. A callback reports the end one microtask sooner than a promise would. */
function callHandler(
  { registry: { aroundRun }, producer, log }: Internals,
  job: Attempt,
  handler: Handler,
  done: Done,
): void {
  const { workflow } = handler;
  job.prepare(log, handler);
  const end: Done = (ending, error) => {
    // A job with steps ends only when those have ended. They may replace the outcome, as with a suspension.
    if (job.steps) void job.steps.finish(ending, error).then((outcome) => done(outcome, error));
    else done(ending, error);
  };
  // A task without middleware is called directly, and `fail` and `succeed` do the work of `callWatched`. Its promise
  // would add a twentieth to the time of an empty job.
  const isDirect = aroundRun.isEmpty && !workflow;
  const fail = (error: unknown) => {
    if (isDirect && !job.hasEnded && !isPostpone(error)) interruptIfTold(job);
    job.hasEnded = true;
    // A handler that stops because it is interrupted has not failed.
    end(job.interruption ? RELEASED : failureOf(job, handler, error), error);
  };
  // For a batch, `job` stands for the whole call, and `job.batch` lists its jobs.
  const complete = (result: unknown): Outcome =>
    job.batch
      ? { status: 'completed', each: outcomesOf(job.batch, handler, result) }
      : completion(job, handler, result);
  // Whether the handler has returned a generator that no middleware has iterated, so that none of its code has run.
  // `run` sets this, because `succeed` gets the middleware's result, which may not be the handler's. It stays undefined
  // if `start` calls the handler without `run`, and `succeed` then tests the result itself.
  let hasUnusedGenerator: boolean | undefined;
  const succeed = (result: unknown) => {
    if (isDirect && (interruptIfTold(job) || hasGivenUp(job, result))) return fail(job.attemptSignal.reason);
    if (hasUnusedGenerator ?? isGeneratorObject(result)) return fail(new TypeError(neverRan('the handler')));
    job.hasEnded = true;
    if (!job.emitted && !job.batch) return end(complete(result));
    // `run` may have encoded the messages already, but `start` can bypass `run`, and middleware can emit more after it.
    // A second call encodes only the messages that are new.
    encodeEmitted(producer, job)
      .then(() => complete(result))
      .then(end, fail);
  };
  const call = () => callWatched(job, handler);
  // This is the function that the middleware wraps. It hides the error that suspends a job, because middleware must not
  // take a suspension for a failure.
  const run = async () => {
    try {
      const result = await (workflow ? job.steps!.run(call) : call());
      hasUnusedGenerator = isGeneratorObject(result);
      if (isGeneratorObject(result)) onIteration(result, () => (hasUnusedGenerator = false));
      if (job.emitted ?? job.batch) await encodeEmitted(producer, job); // in the middleware's context
      return result;
    } catch (error) {
      // A wait ends its attempt by halting it with a postponement. `end` gets that outcome from the steps.
      if (job.steps?.replay.halted?.outcome?.status !== 'postponed') throw error;
      return undefined;
    }
  };
  // `aroundRun` is the middleware.
  const start = () => {
    if (aroundRun.isEmpty) return isDirect ? handler.run(job) : run();
    return isBystander.run(true, () => aroundRun.call(job, () => isBystander.run(false, run)));
  };
  try {
    Promise.resolve(job.hasSteps ? job.steps!.load().then(start) : start()).then(succeed, fail);
  } catch (error) {
    fail(error);
  }
}

/** Calls the handler itself. If that was told to stop, the call ends as the interruption does. */
async function callWatched(job: Attempt, handler: Handler): Promise<unknown> {
  let result: unknown;
  try {
    result = await handler.run(job);
  } catch (error) {
    if (!isPostpone(error)) interruptIfTold(job);
    throw error;
  }
  if (interruptIfTold(job) || hasGivenUp(job, result)) job.attemptSignal.throwIfAborted();
  return result;
}

function interruptIfTold(job: Attempt): boolean {
  const reason = job.awareness?.isTold && job.unfinishedBy;
  if (reason) job.interrupt(reason);
  return Boolean(reason);
}

/** Interrupts a cancelled job if its handler was told so, and has returned no value. */
function hasGivenUp(job: Attempt, result: unknown): boolean {
  if (job.stopReason !== 'cancelled' || result != null || job.batch) return false;
  const isTold = job.hasSeenCancellation ?? job.awareness?.isTold ?? false;
  if (isTold) job.interrupt('cancelled');
  return isTold;
}
