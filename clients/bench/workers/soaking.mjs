// soaking.mjs PLAN: an application that enqueues and runs a mix of jobs, and reports their effects.
// soaking.py is the same for Python. ../soak.py writes the plan, and ../soak_ledger.py describes the jobs.
import { setTimeout } from 'node:timers/promises';
import { App, PermanentError, Postpone, Throttled } from 'queen-broker';
import { emit, now } from './tally.mjs';

const TICK_MS = 100;
const HOUR_MS = 3_600_000;

const plan = JSON.parse(process.argv[2]);
const { main: queue, limited, expiring } = plan.queues;
const limit = ({ running, rate, burst }) => ({ running, rate: `${rate}/s`, burst });
const app = new App(plan.url, { name: 'soak-typescript', pushTimeoutMs: plan.timeout * 1000 });
app.queue(queue, plan.options);
app.queue(expiring, { ttl: 2, ...plan.options });
app.queue(limited, { limit: limit(plan.queueLimit), limitPerKey: limit(plan.keyLimit), ...plan.options });
/** @type {Set<string>} */
const once = new Set();

class Declined extends Error {}

/** @param {number} n @param {string} name */
function effect(n, name) {
  emit('effect', { n, name });
  return name;
}

/** @param {number} n @param {string} name @param {Error} error */
function failOnce(n, name, error) {
  if (once.delete(`${n} ${name}`)) return;
  once.add(`${n} ${name}`);
  effect(n, name);
  throw error;
}

const run = ({ n }) => effect(n, 'done');
const plain = app.task('plain', { queue }, run);
const tracked = app.task('tracked', { queue, track: true }, run);
const late = app.task('late', { queue }, run);
const unwanted = app.task('unwanted', { queue, track: true }, run);
const flaky = app.task('flaky', { queue }, ({ n }) => {
  failOnce(n, 'failed', new Error('the first attempt fails'));
  run({ n });
});
const dying = app.task('dying', { queue, track: true }, ({ n }) => {
  failOnce(n, 'failed', new Error('the first attempt fails'));
  run({ n });
  throw new PermanentError('the second attempt fails for good');
});
const stale = app.task('stale', { queue: expiring }, () => {
  throw new Postpone(HOUR_MS);
});

const part = app.task('part', { queue }, ({ n, index }) => effect(n, `part ${index}`));
const approve = app.task('approve', { queue }, async ({ n }) => {
  effect(n, 'approve');
  try {
    await app.job(queue, `order-${n}`).signal('review', 'approved');
  } catch (error) {
    if (error.status !== 409) throw error; // a resent signal can arrive after the order's end
  }
});
const order = app.workflow('order', { queue }, async ({ n }, job) => {
  try {
    await job.step('card', () => {
      effect(n, 'card');
      throw new Declined();
    });
  } catch (error) {
    if (!(error instanceof Declined)) throw error;
    await job.step('wallet', () => effect(n, 'wallet'));
  }
  const pack = () => {
    failOnce(n, 'pack failed', new Error("the step's first attempt fails"));
    effect(n, 'pack');
  };
  await job.step('pack', pack, { retries: 1, backoffMs: [2000, 2000] });
  await job.step('ask', async () => (await approve.enqueue({ n }, { delayMs: (n % 3) * 1000 })).id);
  const review = await job.waitFor('review');
  const { completed } = await job.children('parts', () =>
    Array.from({ length: plan.children }, (_, index) => part.call({ n, index })),
  );
  await job.sleep('rest', 1000);
  await job.step('ship', () => effect(n, `ship ${completed} ${review}`));
});

const cancel = app.task('cancel', { queue }, async ({ n }) => {
  effect(n, 'cancel');
  await app.job(queue, `trip-${n}`).cancel();
});
const leg = app.workflow('leg', { queue }, async ({ n }, job) => {
  await job.step('ask', async () => (await cancel.enqueue({ n }, { delayMs: (n % 3) * 1000 })).id);
  await job.waitFor('never');
});
const trip = app.workflow('trip', { queue }, async ({ n }, job) => {
  await job.step('reserve', () => effect(n, 'reserve'));
  await job.children('legs', [leg.call({ n })]);
});

const sync = app.task('sync', { queue: limited, key: ({ key }) => key }, async ({ n, index, key }) => {
  emit('start', { n, index, key });
  await setTimeout(100);
  emit('stop', { key });
  if (index === plan.throttled) failOnce(n, 'throttled', new Throttled(plan.throttleSeconds * 1000));
  effect(n, `sync ${index}`);
  if (index === plan.dying) throw new PermanentError('a dead letter keeps its key');
});

app.task('tick', { queue }, () => emit('tick')).schedule({}, { everyMs: 5000 });
app.onFailure(({ task, args, state, cause, steps }) => {
  effect(args.n, `${task}: ${state}, ${cause}${'reserve' in steps ? ', reserved' : ''}`);
});

/** @type {Record<string, (n: number) => Promise<unknown>>} */
const producers = {
  plain: (n) => plain.enqueue({ n }, { priority: n % 7 ? 0 : n % 6 }),
  tracked: (n) => tracked.enqueue({ n }, { priority: n % 7 ? 0 : n % 6 }),
  flaky: (n) => flaky.enqueue({ n }),
  dying: (n) => dying.enqueue({ n }),
  late: (n) => late.enqueue({ n }, { expiresAt: new Date(Date.now() - HOUR_MS) }),
  stale: (n) => stale.enqueue({ n }),
  unwanted: async (n) => (await unwanted.enqueue({ n }, { delayMs: HOUR_MS })).cancel(),
  order: (n) => order.enqueue({ n }, { jobId: `order-${n}` }),
  trip: (n) => trip.enqueue({ n }, { jobId: `trip-${n}` }),
  wave(n) {
    const wave = n / (plan.rate * plan.waveSeconds);
    const keys = plan.waveKeys.map((key) => `${key}-${key ? wave % (plan.keyWaves + key) : wave}`);
    return Promise.all(keys.map((key, index) => sync.enqueue({ n, index, key })));
  },
};

const working = app.work({ concurrency: 24, logJobs: false });
const began = now();
for (let n = 0; n < plan.rate * plan.seconds; await setTimeout(TICK_MS)) {
  const sent = [];
  for (; n < plan.rate * Math.min(now() - began, plan.seconds); n++) {
    const kind = n % (plan.rate * plan.waveSeconds) ? plan.mix[n % plan.mix.length] : 'wave';
    emit('enqueue', { n, kind });
    sent.push(producers[kind](n));
  }
  await Promise.all(sent);
}
await working;
