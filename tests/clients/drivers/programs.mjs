// Runs a handler that is written as data, and reports what it does. programs.py is its twin.
// harness/programs.py describes the operations.
import { createHash } from 'node:crypto';
import { appendFileSync, existsSync, statSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import * as library from 'queen-broker'; // the released one lacks some names
import { emit } from './emit.mjs';

const { PermanentError, Postpone, StepTimeoutError } = library;
const isSuspension = library.isSuspension ?? ((error) => error.name === 'Suspended');

export const SETTINGS = JSON.parse(process.env.SETTINGS);
/** The driver declares them. */
export const TASKS = {};
const attempts = new WeakMap();
let numbers = 0;

export class Declined extends Error {
  constructor(message, code) {
    super(message);
    this.code = code;
  }
}

/** An error outside the steps, which no `attempt` catches. */
function bug(name, fatal) {
  const error = new (fatal ? PermanentError : Error)(name);
  return Object.assign(error, { name: fatal ? 'FatalBug' : 'Bug', isBug: true });
}

function label(error) {
  if (isSuspension(error)) return 'suspension';
  if (error instanceof Declined) return `Declined ${error.message} ${error.code}`;
  if (error.name === 'ChildFailedError') return `${error.name} ${error.state}`;
  if (error.constructor === StepTimeoutError) return 'StepTimeoutError';
  return `${error.name} ${error.message}`.slice(0, 300);
}

/** A file whose size is a count, so that it outlasts a process. */
function counter(jobId, name) {
  return `${SETTINGS.folder}/${createHash('md5').update(`${jobId} ${name}`).digest('hex')}`;
}

function count(jobId, name) {
  appendFileSync(counter(jobId, name), '.');
  return statSync(counter(jobId, name)).size;
}

function report(job, event, fields) {
  if (!attempts.has(job)) attempts.set(job, `${process.pid}.${numbers++}`);
  emit(event, { job: job.payload.args.key ?? job.jobId, at: attempts.get(job), ...fields });
}

/** The manual of 0.2.0 offers the job's id. */
function keyOf(job, name) {
  return job.idempotencyKey?.(name) ?? `${job.id} ${name}`;
}

export function compensate(failed) {
  const { args, state, uncertain = [], superseded = false } = failed;
  const isOpen = (gate) => existsSync(counter(args.key, gate));
  if (isOpen('hook breaks') && !isOpen('hook mended')) throw new PermanentError('the hook is broken');
  const invoked = Object.entries(failed.children ?? {});
  const children = Object.fromEntries(invoked.map(([name, child]) => [name, [child.state, child.result ?? null]]));
  const steps = Object.keys(failed.steps);
  const keys = Object.fromEntries([...steps, ...uncertain].map((name) => [name, keyOf(failed, name)]));
  emit('compensated', { job: args.key, state, uncertain, steps, superseded, keys, children });
}

export async function aroundRun(job, next) {
  if (!job.payload.args?.program) return next();
  const end = (fields) => report(job, 'ended', { interruption: job.signal.reason?.interruption ?? null, ...fields });
  report(job, 'began', { attempt: job.attempt, failures: job.failures });
  try {
    const value = await next();
    end();
    return value;
  } catch (error) {
    end({ error: label(error) });
    throw error;
  }
}

export function aroundEnqueue({ options }, next) {
  options.headers.noted = options.id;
  options.jobId = options.headers.jobId ?? options.jobId;
  return next();
}

/** A child. If it `fails`, it dies until its parent's gate `fixed` opens. */
export function row({ parent, name, n, fails }, job) {
  emit('row', { job: parent, name, n, jobId: job.jobId, noted: job.headers.noted === job.id });
  count(parent, `${name}/${n}`);
  if (fails && !existsSync(counter(parent, 'fixed'))) throw new PermanentError('a bad row');
  return 2 * n;
}

export function run({ program, key }, job) {
  return new Interpreter(job, key ?? job.jobId).run(program);
}

class Interpreter {
  constructor(job, id) {
    this.job = job;
    this.id = id;
  }

  report(event, fields) {
    report(this.job, event, fields);
  }

  async run(program) {
    try {
      const value = await this.block(program, '');
      this.report('returned');
      return value;
    } catch (error) {
      if (!isSuspension(error)) {
        this.report('failed', { error: label(error) });
        count(this.id, 'failed');
      }
      throw error;
    }
  }

  async block(nodes, suffix) {
    const values = [];
    for (const node of nodes) values.push((await this.node(node, suffix)) ?? null);
    return values;
  }

  node(node, suffix) {
    return this[node.op](node, (node.name ?? '') + suffix, suffix);
  }

  async until(gate) {
    while (!existsSync(counter(this.id, gate))) {
      this.job.signal.throwIfAborted();
      await sleep(10);
    }
  }

  cancel() {
    return TASKS.app.job(this.job.queue, this.job.jobId).cancel();
  }

  async withdraw() {
    const { signal } = this.job;
    await (this.withdrawal ??= this.cancel()); // a second one could hit the job that reuses the id
    this.report('withdrawn');
    // The library's own field does not tell the step of a deploy or an outage, which may come first.
    while (!('stopReason' in this.job ? this.job.stopReason : this.job.stopping) && !signal.aborted) await sleep(10);
    this.report('stopping');
    await sleep(10, undefined, { signal });
  }

  async overrun() {
    await this.until('never').catch((error) => {
      if (error.interruption !== 'timeout') throw error;
    });
    await sleep(10);
  }

  /** Returns after the step's timeout. Unlike `job.signal`, the library's own property does not tell the step of it. */
  async outlast() {
    const { signal } = this.job.steps.functions;
    while (!signal.aborted) await sleep(10);
  }

  async quit() {
    while (!this.job.stopping && !this.job.signal.aborted) await sleep(10);
  }

  async entry(method, name, ...rest) {
    this.report('reached', { name });
    try {
      const value = await this.job[method](name, ...rest);
      this.report('saw', { name });
      return value;
    } catch (error) {
      // A read of `signal` here would count for every step of the handler.
      if (!this.job.interruption && !isSuspension(error)) this.report('saw', { name, error: label(error) });
      throw error;
    }
  }

  async step(node, name, suffix) {
    const work = () => (node.body ? this.nest(node, name, suffix) : this.work(node, name));
    const value = await this.entry('step', name, work, node.options);
    if (value?.toJSON) return 'not the JSON form';
    return node.size ? value.length : value;
  }

  nest({ body }, name, suffix) {
    this.report('entered', { name });
    return this.block(body, suffix);
  }

  async work(node, name) {
    const n = count(this.id, name);
    const outcome = node.first?.[n - 1] ?? node.then ?? 'value';
    this.report('ran', { name, n, outcome, key: keyOf(this.job, name) });
    if (node.gate) await this.until(node.gate);
    if (node.delayMs !== undefined) await sleep(node.delayMs);
    if (outcome === 'halt') await this.until('never');
    if (outcome === 'deaf') await this.untilDeaf(`${name}#${n}`);
    if (outcome === 'pause') await this.until(`${name}#${n}`);
    if (outcome === 'withdraw') await this.withdraw();
    if (outcome === 'overrun') await this.overrun();
    if (outcome === 'late') await this.outlast();
    if (outcome === 'quit' || outcome === 'give up') await this.quit();
    this.report('left', { name, n, outcome });
    if (['declined', 'overrun', 'give up'].includes(outcome)) throw new Declined(`${name}#${n}`, 402);
    if (outcome === 'permanent') throw new PermanentError(`${name}#${n}`);
    if (outcome === 'postpone') throw new Postpone(node.postponeMs ?? 1);
    if (outcome === 'cancel') await this.cancel();
    if (node.size) return 'x'.repeat(node.size);
    return { unstorable: { big: 1n }, native: { toJSON: () => [1, 2] } }[outcome] ?? `${name}#${n}`;
  }

  sleep({ until, ms, at }, name) {
    if (until !== undefined) return this.entry('sleepUntil', name, new Date(until));
    return this.entry('sleep', name, ms ?? at - Date.now());
  }

  async wait({ signals, options }, name, suffix) {
    if (!signals) return this.entry('waitFor', name, options);
    const names = signals.map((each) => each + suffix);
    const signal = await this.entry('waitForAny', name, names, options);
    return [signals[names.indexOf(signal.name)], signal.value];
  }

  async receive({ topics, options }, name) {
    const { topic, value } = await this.entry('receive', name, topics, options);
    return [topic, value];
  }

  invoke(node, name) {
    return this.entry('invoke', name, this.child(node, name, 1), node.options);
  }

  async children(node, name) {
    const calls = () => {
      this.report('listed', { name });
      if (node.invalid) return [{}];
      return [...Array(node.count).keys()]
        .filter((n) => !(node.shrinks && existsSync(counter(this.id, `${name}/${n}`))))
        .map((n) => this.child(node, name, n));
    };
    // A released library always allows failures.
    const options = this.job.all && !node.raises ? { allowFailures: true, ...node.options } : node.options;
    const done = await this.entry('children', name, node.lazy ? calls : calls().values(), options);
    if (!node.outcomes) {
      if (node.strict && done.failed) throw new PermanentError(`${done.failed} failed`);
      return [done.total, done.completed, done.failed];
    }
    const outcomes = [];
    for await (const { state, result, error } of done.outcomes()) {
      if (state === 'completed') outcomes.push(result);
      else outcomes.push(state === 'cancelled' ? state : `${state}: ${error}`);
    }
    return outcomes;
  }

  child({ task = 'row', program, shares, childOptions, equal, dead = [], unsendable }, name, n) {
    if (unsendable) return TASKS[task].call({ parent: this.id, name: new Set([name]) });
    const args = program
      ? { program, key: shares && this.id }
      : { parent: this.id, name, n: equal ? 0 : n, fails: dead.includes(n) };
    return TASKS[task].call(args, childOptions?.[n]);
  }

  async progress({ count, awaited = true, last }) {
    for (let value = 1; value <= count; value++) {
      const written = this.job.progress(value, value === count ? last : undefined);
      if (awaited) await written;
    }
  }

  async attempt({ body, catches, handler, rethrow, always }, _, suffix) {
    let isBug = false;
    try {
      return ['ok', await this.block(body, suffix)];
    } catch (error) {
      isBug = error.isBug;
      if (isBug || (catches === 'declined' && !(error instanceof Declined))) throw error;
      const isTask = SETTINGS.declare[this.job.task].kind !== 'workflow';
      if (isTask && catches === 'errors' && isSuspension(error)) throw error;
      this.report('caught', { error: label(error) });
      const handled = await this.block(handler, suffix).catch((second) => {
        isBug = second.isBug;
        throw second;
      });
      if (rethrow) throw error;
      return ['caught', label(error), handled];
    } finally {
      if (always && !isBug) await this.block(always, suffix);
    }
  }

  async collect({ body, wraps }, _, suffix) {
    const failed = [];
    for (const node of body) await this.node(node, suffix).catch((error) => failed.push({ name: node.name, error }));
    if (failed.length === 0) return;
    if (wraps === 'group') throw new AggregateError(failed.map(({ error }) => error));
    throw new Error('some failed', wraps && { cause: failed });
  }

  bug({ times, fatal }, name) {
    if (count(this.id, name) <= times) throw bug(name, fatal);
  }

  mark(_, name) {
    this.report('marked', { name, n: count(this.id, name) });
  }

  async untilDeaf(gate) {
    while (!existsSync(counter(this.id, gate))) await sleep(50);
  }

  hold({ deaf }, name) {
    this.report('held', { name });
    return deaf ? this.untilDeaf(name) : this.until(name);
  }

  async loop({ times, body }, _, suffix) {
    const values = [];
    for (let n = 0; n < times; n++) values.push(await this.block(body, `${suffix}.${n}`));
    return values;
  }

  async choose({ on, cases }, _, suffix) {
    const value = await this.node(on, suffix);
    return [value, await this.block(cases[value[0]] ?? [], suffix)];
  }

  version(node, _, suffix) {
    return this.block(existsSync(counter(this.id, node.gate)) ? node.new : node.old, suffix);
  }

  rewritten(branches, suffix) {
    return existsSync(counter(this.id, 'rewritten')) && this.functions({ branches }, suffix);
  }

  together({ branches }, _, suffix) {
    const functions = this.rewritten(branches, suffix);
    if (functions) return this.job.all(`all${suffix}`, functions).then(Object.values);
    return Promise.all(branches.map((each) => this.block(each, suffix)));
  }

  functions({ branches }, suffix) {
    return Object.fromEntries(Object.entries(branches).map(([key, body]) => [key, () => this.block(body, suffix)]));
  }

  async first(node, name, suffix) {
    const winner = await this.entry('race', name, this.functions(node, suffix));
    return [winner.name, winner.value];
  }

  every(node, name, suffix) {
    return this.job.all(name, this.functions(node, suffix));
  }

  async enqueue(_, name) {
    await TASKS.row.enqueue({ parent: this.id, name, n: 0 });
  }

  race({ branches }, _, suffix) {
    const functions = this.rewritten(branches, suffix);
    if (functions) return this.job.race(`race${suffix}`, functions).then(({ name, value }) => [Number(name), value]);
    return Promise.race(branches.map((each, index) => this.block(each, suffix).then((values) => [index, values])));
  }
}
