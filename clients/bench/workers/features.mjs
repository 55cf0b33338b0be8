// features.mjs URL FEATURE SIZE...: uses one feature at each size, and stops before and after each use.
// A feature prepares its data, and returns the work that is measured. features.py has the same.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { App, PermanentError } from 'queen-broker';

const [url, feature, ...sizes] = process.argv.slice(2);
const app = new App(url, { logger: { info() {}, warn: console.warn, error() {} } });
const [queue, idleQueue] = [`width-${randomUUID()}`, `idle-${randomUUID()}`];
const TEN_KB = 'x'.repeat(10_000);
const WAIT = { timeoutMs: 120_000 };

const range = (size) => [...Array(size).keys()];
const enqueueAll = (task, size, options) => Promise.all(range(size).map((n) => task.enqueue({ n }, options)));
const rowsOf = (size) => range(size).map((id) => ({ id, name: 'name', tags: ['a'] }));
const branches = (size, run) => Object.fromEntries(range(size).map((n) => [`b${n}`, () => run(n)]));
async function repeat(size, run) {
  for (const n of range(size)) await run(n);
}

const echo = app.task('echo', { queue, track: true }, ({ n }) => n);
const countRows = app.task('countRows', { queue, track: true }, ({ rows }) => rows.length);
const fail = app.task('fail', { queue, track: true, retries: 0 }, ({ n }) => {
  throw new PermanentError(`job ${n} has failed`);
});
const idle = app.task('idle', { queue: idleQueue });
const tracked = app.task('tracked', { queue: idleQueue, track: true });

const BODIES = {
  steps: (job, size) => repeat(size, (n) => job.step(`s${n}`, () => n)),
  parallel_steps: (job, size) =>
    job.all(
      'all',
      branches(size, (n) => job.step(`s${n}`, () => n)),
    ),
  async typed_step(job, size) {
    await job.step('rows', () => rowsOf(size));
    await job.sleep('pause', 1);
  },
  sleeps: (job, size) => repeat(size, (n) => job.sleep(`s${n}`, 1)),
  invokes: (job, size) => repeat(size, async (n) => assert.equal(await job.invoke(`s${n}`, echo.call({ n })), n)),
  parallel_invokes: (job, size) =>
    job.all(
      'all',
      branches(size, (n) => job.invoke(`s${n}`, echo.call({ n }))),
    ),
  races: (job, size) =>
    repeat(size, (n) =>
      job.race(`r${n}`, { child: () => job.invoke(`s${n}`, echo.call({ n })), late: () => job.sleep(`t${n}`, '10m') }),
    ),
  async children(job, size) {
    const done = await job.children(
      'all',
      range(size).map((n) => echo.call({ n })),
    );
    assert.deepEqual(await Array.fromAsync(done.outcomes(), ({ result }) => result), range(size));
  },
  async signals(job, size) {
    await job.waitFor('go');
    await repeat(size, (n) => job.waitFor(`s${n}`));
  },
  async messages(job, size) {
    await job.waitFor('go');
    await job.continueWith({ body: 'message', size });
  },
  async message(job, size) {
    assert.equal((await job.receive('next', 'topic')).value, TEN_KB);
    if (size > 1) await job.continueWith({ body: 'message', size: size - 1 });
  },
  output: (job, size) => job.step('write', () => range(size).forEach((n) => job.write(n))),
};
const workflow = app.workflow('workflow', { queue, retries: 0 }, async ({ body, size }, job) => {
  await BODIES[body](job, size);
});

const afterEvents = (body, send) => async (size) => {
  const handle = await workflow.enqueue({ body, size });
  await repeat(size, (n) => send(handle, n));
  return () => handle.signal('go', null).then(() => handle.result(WAIT));
};
const enqueueMany = (task, options) => (size) => () => enqueueAll(task, size, options);

const FEATURES = {
  signals: afterEvents('signals', (handle, n) => handle.signal(`s${n}`, n)),
  messages: afterEvents('messages', (handle) => handle.send('topic', TEN_KB)),
  output: (size) => async () => {
    const handle = await workflow.enqueue({ body: 'output', size });
    assert.equal((await Array.fromAsync(handle.output())).filter(({ kind }) => kind === 'value').length, size);
  },
  enqueue: (size) => () => repeat(size, (n) => idle.enqueue({ n })),
  enqueue_many: enqueueMany(idle),
  enqueue_delayed: enqueueMany(idle, { delayMs: '1d' }),
  enqueue_tracked: enqueueMany(tracked),
  objects(size) {
    const rows = rowsOf(size);
    return async () => assert.equal(await (await countRows.enqueue({ rows })).result(WAIT), size);
  },
  results: (size) => async () => {
    for (const [n, handle] of (await enqueueAll(echo, size)).entries()) assert.equal(await handle.result(WAIT), n);
  },
  async retry_failed(size) {
    const admin = app.queues(queue);
    await admin.resume();
    for (const handle of await enqueueAll(fail, size)) await assert.rejects(handle.result(WAIT));
    await admin.pause();
    return async () => {
      assert.equal(await admin.retryFailed(), size);
      await admin.removeWaiting();
    };
  },
  async find(size) {
    await enqueueAll(idle, size);
    return async () => assert.notDeepEqual(await app.queues(idleQueue).find({ args: { n: 0 } }), []);
  },
  schedules: (size) => () => repeat(size, (n) => idle.schedules.set(`s${n}`, { n }, { everyMs: '1d' })),
};
const runWorkflow = (size) => async () => (await workflow.enqueue({ body: feature, size })).result(WAIT);

const worker = app.start({ concurrency: 24, logJobs: false });
for (const size of sizes) {
  const work = await (FEATURES[feature] ?? runWorkflow)(Number(size));
  process.kill(process.pid, 'SIGSTOP');
  await work();
  process.kill(process.pid, 'SIGSTOP');
}
await worker.stop();
await app.close();
