// model.mjs SEEDS CASES: prints the results of each case for each seed. README.md has the method.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { performance } from 'node:perf_hooks';
import { setImmediate } from 'node:timers/promises';
import { internalsOf } from '../dist/client/internals.js';
import { App } from '../dist/index.js';
import { outcomeOf } from '../dist/jobs/outcome.js';
import { IMPLICIT_QUEUE } from '../dist/protocol/queues.js';
import { WorkerState } from '../dist/worker/common/state.js';
import { demand } from '../dist/worker/fetch/demand.js';
import { Pool } from '../dist/worker/schedule/pool.js';
import { Turns } from '../dist/worker/schedule/turns.js';

const [REQUEST, END] = [0.02, 4000]; // seconds
const DEFAULTS = {
  ...{ jobs: [], steady: [], partitions: 0, down: 0, failure: 0.005, success: 0.005 },
  ...{ retries: 9, backoff: 5, size: 100, wait: 0, slots: 10, drain: false },
};
const ERROR = new Error('the call has failed');

/** Inserts a value behind the others with its key. */
function insert(list, value, keyOf) {
  let [low, high] = [0, list.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (keyOf(list[middle]) <= keyOf(value)) low = middle + 1;
    else high = middle;
  }
  list.splice(low, 0, value);
}

/** Stands for the time and the timers. */
const clock = {
  now: 0,
  events: [],
  after(seconds, call) {
    const event = { at: clock.now + Math.max(seconds, 1e-6), call, unref: () => event };
    insert(clock.events, event, ({ at }) => at);
    return event;
  },
  step() {
    const { at, call } = clock.events.shift();
    clock.now = at;
    call?.();
  },
};

class Broker {
  jobs = [];
  open = { good: 0, bad: 0, mail: 0 };
  #partitions = new Map();
  #due = [];
  #ready = [];

  constructor(options) {
    this.options = options;
  }

  push(kind, index) {
    const { partitions } = this.options;
    const partition = partitions ? `p${index % partitions}` : 'Default';
    const job = { offset: this.jobs.length, kind, partition, failures: 0, pushed: clock.now, due: clock.now };
    if (!this.#partitions.has(partition)) this.#partitions.set(partition, { line: [], leased: 0 });
    const { line } = this.#partitions.get(partition);
    this.jobs.push(job);
    this.open[kind]++;
    if (partitions) line.push(job);
    if (line.length <= 1) this.#offer(job);
  }

  get hasDueJobs() {
    return this.#ready.length > 0 || this.#due[0]?.due <= clock.now;
  }

  /** Returns a list of jobs for each ordered partition, or else for each job. */
  pop(count) {
    while (this.#due[0]?.due <= clock.now) insert(this.#ready, this.#due.shift(), ({ offset }) => offset);
    const sequences = [];
    while (this.#ready.length > 0 && count > 0) {
      const job = this.#ready.shift();
      const partition = this.#partitions.get(job.partition);
      const jobs = partition.line.length > 0 ? partition.line.slice(0, count) : [job];
      sequences.push(jobs);
      partition.leased += jobs.length;
      count -= jobs.length;
    }
    return sequences;
  }

  ack(offset, { status, delayMs = 0 }) {
    const job = this.jobs[offset];
    const partition = this.#partitions.get(job.partition);
    job.failures += Number(status === 'failed');
    job.isDead = job.failures > this.options.retries;
    job.due = clock.now + delayMs / 1000;
    if (status === 'completed' || job.isDead) {
      job.ended = clock.now;
      this.open[job.kind]--;
      assert.equal(partition.line.shift() ?? job, job, 'an ack is out of order');
    } else if (partition.line.length === 0) {
      this.#offer(job);
    }
    if (--partition.leased === 0 && partition.line.length > 0) this.#offer(partition.line[0]);
  }

  #offer(job) {
    insert(this.#due, job, ({ due }) => due);
  }
}

/** Stands for the fetcher, the keeper and the runner of one real pool. */
class Worker {
  free = true;
  turns = new Turns(Infinity, [], 1);
  failedCalls = 0;
  /** Whether the pool may have started work that continues in a promise. */
  isStirred = false;
  #pending = 0;
  #busyAt = 0;
  #pool;

  constructor(options, broker) {
    const { size, wait, backoff, retries, partitions, steady, slots, drain } = options;
    Object.assign(this, { options, broker });
    const app = new App();
    const policy = { batch: { size, waitMs: 1000 * wait }, backoffMs: [1000 * backoff, 3_600_000], retries };
    if (partitions) app.consumer('q', { group: 'g', ...policy }, () => undefined);
    else app.task('store', { queue: 'q', ...policy }, () => undefined);
    if (steady.some(([kind]) => kind === 'mail')) app.task('mail', { queue: 'q' }, () => undefined);
    const quiet = () => undefined;
    this.state = new WorkerState({ info: quiet, warn: quiet, error: quiet });
    const shared = { state: this.state, keeper: this, runner: this, turns: this.turns };
    const [subscription] = internalsOf(app).registry.subscriptions;
    const settings = { ...IMPLICIT_QUEUE, ordering: partitions ? 'partition' : 'none', ackMode: 'individual' };
    const queue = { subscription, settings, concurrency: slots, drains: drain, limited: false };
    this.#pool = new Pool(shared, queue, {});
    this.#poll();
  }

  get hasDrained() {
    return this.options.drain && clock.now > this.#busyAt + 1;
  }

  run(_subscription, call, handler, done) {
    const { down, failure, success } = this.options;
    const kinds = new Set((call.batch ?? [call]).map(({ offset }) => this.broker.jobs[offset].kind));
    const fails = kinds.has('bad') || (kinds.has('good') && clock.now < down);
    this.failedCalls += Number(fails);
    const outcome = fails ? outcomeOf(ERROR, handler, call.failures) : { status: 'completed' };
    setTimeout(() => done(outcome), 1000 * (fails ? failure : success));
  }

  finish({ message }, outcome) {
    this.#pending++;
    clock.after(REQUEST, () => {
      this.#pending--;
      this.broker.ack(message.offset, outcome);
    });
    return true;
  }

  release(deliveries) {
    for (const each of deliveries) this.finish(each, { status: 'postponed' });
  }

  hold = () => true;
  take = () => true;
  linkOf = () => undefined;
  startCall = () => undefined;
  endCall = () => undefined;

  #poll() {
    clock.after(REQUEST, () => this.#poll());
    const [pool, { drain }] = [this.#pool, this.options];
    if (this.broker.hasDueJobs && demand(pool, this.turns) > 0) this.#deliver(demand(pool, this.turns));
    else if (drain && demand(pool, this.turns) > 0) pool.batches.flush();
    if (drain && (!pool.idle || this.#pending > 0 || pool.batches.gate.expectsJobs())) this.#busyAt = clock.now;
  }

  #deliver(count) {
    const messages = [];
    const arrival = { at: performance.now(), meanBytes: 200, original: (index) => messages[index] };
    const toDelivery = (job) => ({ message: toMessage(job), index: messages.push(toMessage(job)) - 1, times: [] });
    const sequences = this.broker.pop(count).map((jobs) => jobs.map((job) => ({ ...toDelivery(job), arrival })));
    this.#pool.batches.notePop(sequences, count);
    this.#pool.scheduler.add(sequences);
    this.isStirred = true;
  }
}

function toMessage({ offset, failures, partition, kind, pushed }) {
  const ids = { offset, partition, partitionId: partition, transactionId: String(offset) };
  const data = { task: kind === 'mail' ? 'mail' : 'store', args: {} };
  return { ...ids, data, failures, deliveryAttempt: failures + 1, createdAt: new Date(1000 * pushed).toISOString() };
}

function seedRandom(seed) {
  let state = 1 + 7919 * seed;
  Math.random = () => (state = (state * 48271) % 2147483647) / 2147483647;
}

async function simulate(options, seed) {
  Object.assign(clock, { now: 0, events: [] });
  seedRandom(seed);
  const broker = new Broker(options);
  const kinds = options.jobs.flatMap(([kind, count]) => Array(count).fill(kind));
  const keys = kinds.map((_, index) => (options.shuffled ? Math.random() : index));
  [...kinds.keys()].sort((a, b) => keys[a] - keys[b]).forEach((each, index) => broker.push(kinds[each], index));
  for (const [kind, rate, until] of options.steady)
    for (let index = 0; index < until * rate; index++) clock.after(index / rate, () => broker.push(kind, index));
  const worker = new Worker(options, broker);
  globalThis.setTimeout = (call, ms) =>
    clock.after(ms / 1000, () => {
      worker.isStirred = true;
      call();
    });
  const lastPush = Math.max(0, ...options.steady.map(([, , until]) => until));
  const awaited = 'bad' in options.atMost ? ['good', 'mail', 'bad'] : ['good', 'mail'];
  const hasFinished = () => !options.drain && clock.now >= lastPush && awaited.every((kind) => !broker.open[kind]);
  while (clock.now < END && !worker.hasDrained && !hasFinished()) {
    // The pool yields once, and then starts its other jobs.
    for (let turn = 0; worker.isStirred && turn < 2; turn++) await setImmediate();
    worker.isStirred = false;
    clock.step();
  }
  assert.equal(worker.state.failure, undefined);
  const jobsOf = (wanted) => broker.jobs.filter(({ kind }) => kind === wanted);
  const longest = (kind) => Math.max(0, ...jobsOf(kind).map(({ ended = END, pushed }) => ended - pushed));
  const times = Object.fromEntries(['good', 'bad', 'mail'].map((kind) => [kind, longest(kind)]));
  const dead = jobsOf('good').filter(({ isDead }) => isDead).length;
  return { dead, left: broker.open.good, calls: worker.failedCalls, ...times };
}

performance.now = Date.now = () => 1000 * clock.now;
globalThis.clearTimeout = (event) => event && delete event.call;
const results = {};
for (const [name, options] of Object.entries(JSON.parse(readFileSync(process.argv[3], 'utf8')))) {
  results[name] = [];
  for (let seed = 0; seed < Number(process.argv[2]); seed++)
    results[name].push(await simulate({ ...DEFAULTS, ...options }, seed));
}
console.log(JSON.stringify(results));
