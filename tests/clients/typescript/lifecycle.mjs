// The start and end of a worker inside a program, and what an App rejects.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { spawnSync } from 'node:child_process';
import { it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { capture } from 'queen-broker/testing';
import { z } from 'zod';
import { eventually } from '../../support/eventually.mjs';
import { APPLICATION, broker, CLI, createApp, createFolder, LIBRARY } from './support.mjs';

const UNSHARE = ['unshare', '--pid', '--fork', '--kill-child'];
const NEEDS_NAMESPACE = {
  skip: spawnSync(UNSHARE[0], [...UNSHARE.slice(1), 'true']).status !== 0 && 'it needs unshare',
};

const TRACED = `${LIBRARY}/tests/library/traced-application.mjs`;

export default function () {
  it('stops its workers when the App is closed, after their running jobs', async (t) => {
    const app = createApp(t);
    const queue = await broker.queue();
    let finish;
    const task = app.task('slow', { queue }, () => new Promise((resolve) => (finish = resolve)));
    app.onStop(() => app.close());
    const working = app.work({ signal: new AbortController().signal });
    await task.enqueue({});
    await eventually(() => finish);
    const closing = app.close();
    await app.logs(/stopping/);
    finish();
    await Promise.all([working, closing]);
    await broker.depthIs(queue, 0, 0);
  });

  it('rejects what a running worker would never run', async (t) => {
    const app = createApp(t);
    const [queue, other] = [await broker.queue(), await broker.queue()];
    const task = app.task('first', { queue }, () => undefined);
    app.serve({ queues: [queue] });
    app.task('elsewhere', { queue: other }, () => undefined);
    app.serve({ queues: [other] });
    assert.throws(() => task.onFailure(() => undefined), /before the worker starts/);
    app.serve();
    assert.throws(
      () => app.task('late', { queue: 'added' }, () => 6),
      /task late of the new queue added before the worker/,
    );
    assert.throws(() => app.consumer('added', {}, () => undefined), /a consumer before the worker/);
    assert.equal(await (await app.task('late', { queue, track: true }, () => 7).enqueue({})).result(), 7);
  });

  it('warns of a declaration that may have no effect, and rejects one that has none', async (t) => {
    const app = createApp(t, { name: randomUUID() });
    const queue = await broker.queue();
    const task = app.task('far', { queue });
    app.consumer(await broker.queue(), {}, () => undefined);
    app.onFailure(() => undefined);
    await task.enqueue({});
    task.schedule({}, { cron: '0 0 29 2 *' });
    app.queue(queue, { concurrency: 2 });
    app.serve();
    assert.throws(() => app.onStart(() => undefined), /before the worker starts/);
    for (const late of ['schedule far', 'queue .*']) {
      await app.logs(new RegExp(`^warn: ${late} is declared after`));
    }
    await app.logs(/^warn: .* its options have no effect/);
    await app.logs(/^warn: .* its failure hook has no effect/);
  });

  const query = () => Promise.resolve([]);

  it('takes integers as ids but no fractions, and a transaction of TypeORM', async (t) => {
    const app = createApp(t);
    const jobs = capture(app);
    const task = app.task('task', {});
    await assert.rejects(task.enqueue({}, { id: 1.5 }), /integer/);
    await task.enqueue(
      { none: null },
      { id: 1, partition: 2, connection: { query, getRepository() {}, queryRunner: {} } },
    );
    assert.deepEqual(
      jobs.enqueued.map(({ id, partition }) => [id, partition]),
      [['1', '2']],
    );
    assert.deepEqual(app.logged, []);
  });

  it('keeps a step running that awaits a wait of its handler', async (t) => {
    const app = createApp(t);
    const jobs = capture(app);
    let runs = 0;
    const flow = app.workflow('flow', {}, (_, job) => {
      const reply = job.waitFor('reply');
      return job.step('ask', async () => {
        runs++;
        await sleep(20);
        await app.job(job.queue, job.jobId).signal('reply', 'yes');
        return reply;
      });
    });
    await flow.enqueue({});
    await jobs.run();
    assert.deepEqual([runs, jobs.enqueued[0].result], [1, 'yes']);
  });

  it('ends a step beside a loop that only reports progress', async (t) => {
    const app = createApp(t);
    const jobs = capture(app);
    const watch = async (job, name) => {
      let isDone = false;
      job.step(name, () => 1).then(() => (isDone = true));
      for (let n = 0; !isDone && n < 10_000; n++) await job.progress(n);
      return isDone;
    };
    const flow = app.workflow('flow', {}, async (_, job) => [
      await watch(job, 'first'),
      await job.step('outer', () => watch(job, 'inner')),
    ]);
    await flow.enqueue({});
    await jobs.run();
    assert.deepEqual(jobs.enqueued[0].result, [true, true]);
  });

  it('gives a failure hook the arguments that the handler gets, or their JSON if they are invalid', async (t) => {
    const app = createApp(t);
    const jobs = capture(app);
    const received = [];
    const task = app.task('due', { schema: z.object({ due: z.coerce.date() }), retries: 0 }, () => assert.fail());
    task.onFailure(({ args }) => received.push(args));
    await task.enqueue({ due: new Date(0) });
    await app.push(task.queue, { task: 'due', args: { due: 'never' } });
    await jobs.run({ throwOnFailure: false });
    assert.deepEqual(received, [{ due: new Date(0) }, { due: 'never' }]);
  });

  it('lets a handler add its own properties to its job', async (t) => {
    const app = createApp(t, { storeLogs: true });
    const names = ['output', 'warn', 'cancellation', 'withOutput', 'write', 'continueWith'];
    const task = app.workflow('own', { queue: await broker.queue({ retryLimit: 0 }) }, async (_, job) => {
      const write = job.write.bind(job);
      for (const name of names) job[name] = name;
      await job.step('write', () => write('value'));
      await job.sleep('replay', 1);
      return names.map((name) => job[name]);
    });
    const handle = await task.enqueue({});
    app.serve();
    assert.deepEqual(await handle.result(), names);
    const values = [];
    for await (const { value } of handle.output()) values.push(value);
    assert.deepEqual(values, [null, 'value']);
  });

  it('exits as the first process of a container if a handler blocks for ever', NEEDS_NAMESPACE, async (t) => {
    const queue = await broker.queue({ retryLimit: 0 });
    await broker.enqueue(queue, 'block', [{ gate: 'never' }]);
    const env = { SETTINGS: JSON.stringify({ queues: [queue], timeoutMs: 100, exitGate: 'never' }) };
    const worker = createFolder(t).run([...UNSHARE, ...CLI, 'worker', APPLICATION, '--grace', '0.1'], env);
    assert.equal(await worker.exit(), 137, worker.output);
  });

  it('also ends there if the program has replaced process.exit', NEEDS_NAMESPACE, async (t) => {
    const queue = await broker.queue({ retryLimit: 0 });
    await broker.enqueue(queue, 'block', [{ gate: 'never' }]);
    const env = {
      SETTINGS: JSON.stringify({ queues: [queue], timeoutMs: 100 }),
      NODE_OPTIONS: '--import=data:text/javascript,process.exit=()=>{}',
    };
    const command = ['prlimit', '--core=0', ...UNSHARE, ...CLI, 'worker', APPLICATION, '--grace', '0.1'];
    const worker = createFolder(t).run(command, env);
    assert.notEqual(await worker.exit(), 0);
    assert.match(worker.output, /still blocks the event loop/);
  });

  for (const flags of [[], ['--processes', '1']]) {
    it(`exports the span of a failure before it exits, and logs its trace ${flags.join(' ')}`, async (t) => {
      const folder = createFolder(t);
      const queue = await broker.queue();
      await broker.enqueue(queue, 'fail');
      const worker = folder.run([...CLI, 'worker', TRACED, '--drain', ...flags], { QUEUE: queue });
      assert.equal(await worker.exit(), 0, worker.output);
      const [{ trace, events }] = worker.find('span');
      assert.deepEqual(events, ['exception']);
      assert.ok(worker.output.includes(`(trace ${trace})`), worker.output);
    });
  }
}
