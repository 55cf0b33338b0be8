// The scenarios' application in JavaScript. README.md describes its settings, commands and events.
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import * as library from 'queen-broker';
import { emit } from './emit.mjs';
import * as programs from './programs.mjs';

const { App, PermanentError, Postpone, Retry, Throttled } = library; // the released library lacks some
const { SETTINGS: settings, TASKS } = programs;
const opened = new Set();
const handles = new Map();

class Flaky extends Error {}
class SubFlaky extends Flaky {}
class Fatal extends Error {}
const ERRORS = { Flaky, SubFlaky, Fatal };

/** The arguments are `n` and the date `due`. Loading Zod would slow down the other scenarios. */
async function typedSchema() {
  const { z } = await import('zod');
  return z.strictObject({ n: z.any(), due: z.iso.date() });
}

function typed({ n }, { attempt }) {
  emit('start', { n, attempt });
  emit('end', { n });
}

function hookOf(owner) {
  return ({ args, idempotencyKey, ...failed }, { attempt, headers }) => {
    const fields = Object.entries({ owner, n: args.n, ...failed, headers }).map(([key, value]) => [key, value ?? null]);
    emit('hook', { ...Object.fromEntries(fields), key: args.keyOf && idempotencyKey(args.keyOf) });
    if (args.hookGate && !opened.has(args.hookGate)) throw new Postpone(50);
    if (attempt <= args.hookFailures) throw new Error('hook failed');
  };
}

async function run(step, job) {
  const { id, jobId, attempt, failures, queue, partition, offset, headers } = job;
  const enqueuedAt = job.enqueuedAt?.getTime();
  const key = step.keyOf && job.idempotencyKey(step.keyOf);
  emit('start', { n: step.n, id, key, jobId, attempt, failures, queue, partition, offset, headers, enqueuedAt });
  return finish(step, job);
}

/** A job with `marks` fails alone, and any other fails the whole call. */
async function batch(jobs) {
  const steps = jobs.map((job) => job.args ?? job.payload);
  const changed = steps.some(({ seen }) => seen);
  const attempts = jobs.map(({ attempt }) => attempt);
  emit('batch', { ns: steps.map(({ n }) => n), failures: jobs.map(({ failures }) => failures), attempts, changed });
  const results = [];
  for (const [index, job] of jobs.entries()) {
    const step = Object.assign(steps[index], { seen: true });
    results.push(await finish(step, job).catch((error) => (step.marks ? job.fail(error) : Promise.reject(error))));
  }
  return results;
}

async function finish(step, job) {
  const { attempt, partition } = job;
  const signal = step.deaf ? undefined : job.signal; // a handler that holds it is told to stop
  while (step.gate && !opened.has(step.gate)) {
    if (signal?.aborted) {
      emit('interrupted', { n: step.n, reason: signal.reason.interruption });
      throw signal.reason;
    }
    await sleep(20, undefined, { ref: false });
  }
  if (step.awaits) await app.job(job.queue, step.awaits).result(step.explicit ? { signal } : {});
  if (step.takesMs) await sleep(step.takesMs);
  if (step.inStep && !step.throttle) await job.step('call', () => null);
  for (const { queue, payload, ...options } of step.emits ?? []) job.emit(queue, payload, options);
  if (step.failUntil && !opened.has(step.failUntil)) throw new Error('the service is down');
  if (job.failures < step.failsTimes) throw new Error('step failed');
  if (attempt <= (step.failures ?? 0)) {
    throw step.retryInMs === undefined ? new Error(step.error ?? 'step failed') : new Retry(step.retryInMs);
  }
  if (step.raise) throw new ERRORS[step.raise]('step raised');
  if (step.throttle && !opened.has(step.throttleUntil)) {
    const call = () => Promise.reject(new Throttled(step.throttle.delayMs, step.throttle));
    await (step.inStep ? job.step('call', call) : call());
  }
  if (step.permanent) throw new PermanentError('step is hopeless');
  if (step.postponeUntil && !opened.has(step.postponeUntil)) throw new Postpone(step.delayMs ?? 50);
  if (step.crash) process.exit(70);
  emit('end', { n: step.n, partition, by: step.by });
  if (step.resultJson) return JSON.parse(step.resultJson);
  if (step.repeat) return step.result.repeat(step.repeat);
  return step.badResult ? { big: 1n } : step.result;
}

const log = (warning) => (text) => emit('log', { text: text.slice(0, 1000), warning });
const app = new App(settings.urls, {
  name: settings.name,
  track: settings.trackAll,
  token: settings.tokens && (() => settings.tokens.shift()),
  tenant: settings.tenant,
  tls: settings.ca && { ca: readFileSync(settings.ca) },
  pushTimeoutMs: settings.pushTimeoutMs ?? 60_000,
  maxBufferBytes: settings.maxBufferBytes,
  logger: settings.defaultLog ? undefined : { info: log(false), warn: log(true), error: log(true) },
  ...settings.appOptions,
});
const tasks = settings.tasks.map((queue) =>
  app.task('step', { queue, track: settings.track, timeoutMs: settings.timeoutMs }, run),
);
for (const { queue, own, ...options } of settings.consumers ?? []) {
  app.consumer(queue, options, options.batch ? batch : (job) => run({ ...job.payload, ...own }, job));
}
if (settings.aroundBatch) app.aroundRun((job, next) => (emit('around', { size: job.batch.length }), next()));
const HANDLERS = { program: programs.run, row: programs.row, step: run, typed, batch };
TASKS.app = app;
for (const [name, { kind = 'task', handler, key, onFailure, ...options }] of Object.entries(settings.declare ?? {})) {
  if (kind === 'workflow') options.errors = [programs.Declined];
  if (key) options.key = (args) => args[key];
  if (handler === 'typed') options.schema = await typedSchema();
  for (const list of ['retryOn', 'noRetryOn']) options[list] &&= options[list].map((each) => ERRORS[each]);
  TASKS[name] = app[kind](name, options, HANDLERS[handler]);
  if (onFailure) TASKS[name].onFailure(hookOf('task'), { ...onFailure });
}
if (settings.onFailure) app.onFailure(hookOf('app'));
for (const [name, options] of Object.entries(settings.sagas ?? {})) TASKS[name].onFailure(programs.compensate, options);
if (settings.startGate) {
  app.onStart(async () => {
    emit('starting');
    while (!opened.has(settings.startGate)) await sleep(20);
  });
}
if (settings.middleware) {
  app.aroundRun(programs.aroundRun);
  app.aroundEnqueue(programs.aroundEnqueue);
}
for (const [queue, options] of Object.entries(settings.queues ?? {})) app.queue(queue, options);
for (const { task, args, ...rest } of settings.schedules ?? []) (TASKS[task] ?? tasks[0]).schedule(args, rest);
const recorder =
  settings.capture && (await import('queen-broker/testing')).capture(app, { eager: settings.capture === 'eager' });
let worker;

function send({ queue, payload, task, args, atMs, expiresAtMs, toQueue, ...rest }, connection) {
  const options = { ...rest, at: atMs && new Date(atMs), expiresAt: expiresAtMs && new Date(expiresAtMs) };
  return queue
    ? app.push(queue, payload, { ...options, connection })
    : (TASKS[task] ?? tasks[0]).enqueue(args, { ...options, queue: toQueue, connection });
}

async function sendAll({ send: calls, database, commit }) {
  if (!database) return Promise.all(calls.map((call) => send(call).catch((error) => error)));
  const { default: pg } = await import('pg');
  const connection = new pg.Client({ host: database.host, user: database.user, database: database.dbname });
  await connection.connect();
  await connection.query('BEGIN');
  const results = [];
  for (const call of calls) results.push(await send(call, connection).catch((error) => error));
  await connection.query(commit ? 'COMMIT' : 'ROLLBACK');
  await connection.end();
  return results;
}

/** A method without options rejects even an empty object. */
const unlessEmpty = (options) => (Object.keys(options).length > 0 ? options : undefined);

async function callHandle({ job, method, queue = settings.tasks[0], args = [], close, ...options }) {
  const handle = handles.get(job) ?? app.job(queue, job);
  const closing = close && handle.status().then(() => app.close());
  return (await Promise.all([handle[method](...args, unlessEmpty(options)), closing]))[0];
}

async function callCapture({ capture, ms, throwOnFailure = false }) {
  if (capture === 'enqueued')
    return recorder.enqueued.map(({ task, payload, args = payload, state }) => ({ task, args, state }));
  return recorder[capture](capture === 'run' ? { throwOnFailure } : ms);
}

function callSchedules({ schedules, method, args = [], ...options }) {
  return TASKS[schedules].schedules[method](...args, unlessEmpty(options));
}

async function call({ queueObject, concurrency, ...command }) {
  if (command.schedules) return callSchedules(command);
  const { method, group, to, ...filter } = command;
  if (group) {
    const object = app.queues(queueObject).group(group);
    return object[method](method === 'seek' ? to : unlessEmpty({ ...filter, ...(to && { to }) }));
  }
  if (queueObject) return app.queues(queueObject)[method](method === 'removeMatching' ? filter : unlessEmpty(filter));
  if (concurrency !== undefined) return worker.setConcurrency(concurrency);
  return (command.job ? callHandle : callCapture)(command);
}

function reportCall(command) {
  return call(command).then(
    (value = null) => emit('called', { value }),
    ({ name, message, state, status, cause }) =>
      emit('called', { error: name, text: message, state, status, cause: cause?.name }),
  );
}

createInterface({ input: process.stdin }).on('line', async (line) => {
  const command = JSON.parse(line);
  if (command.open) return void opened.add(command.open);
  if (command.shut) return void opened.delete(command.shut);
  if (!command.send) return reportCall(command);
  for (const [index, result] of (await sendAll(command)).entries()) {
    if (result.result) handles.set(result.jobId, result);
    emit('sent', result instanceof Error ? { index, error: result.name, text: result.message } : { index, ...result });
  }
});

if (settings.embedded) {
  worker = app.start(settings.work);
} else if (settings.work) {
  await app.work({ graceMs: 60_000, ...settings.work }).catch((error) => {
    log(true)(error.message);
    throw error;
  });
  process.stdin.destroy(); // the process must now end by itself
}
