// The test mode.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { it } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import pg from 'pg';
import { PermanentError, Postpone } from 'queen-broker';
import { capture } from 'queen-broker/testing';
import { z } from 'zod';
import { broker, createApp, createProxy } from './support.mjs';

export default function () {
  it('leaves a job that the schema rejects out of its batch', async (t) => {
    const app = createApp(t);
    const options = { batch: { size: 3 }, track: true, schema: z.object({ n: z.coerce.number() }) };
    app.task('double', options, (batch) => batch.map(({ args }) => args.n + args.n));
    const jobs = capture(app);
    for (const n of ['1', 'x', '3']) await app.push('default', { task: 'double', args: { n } }, { jobId: n });
    await jobs.run({ throwOnFailure: false });
    assert.deepEqual(
      jobs.enqueued.map(({ state, result }) => result ?? state),
      [2, 'dead', 6],
    );
  });

  it('ends with the block of its `using`, as a worker does', async (t) => {
    const app = createApp(t);
    const task = app.task('seven', { queue: crypto.randomUUID(), track: true }, () => 7);
    {
      using jobs = capture(app);
      await task.enqueue({});
      assert.equal(jobs.enqueued.length, 1);
    }
    let ended;
    {
      await using worker = (ended = app.start());
      assert.equal(await (await task.enqueue({})).result(), 7);
      assert.ok(worker.healthy);
    }
    assert.equal(await Promise.race([ended.done, setImmediate('running')]), undefined);
  });

  it('records jobs without a request, also with a connection', async (t) => {
    const proxy = await createProxy(t);
    const app = createApp(t, {}, proxy.url);
    const task = app.task('mail', { queue: 'q' });
    const jobs = capture(app);
    await task.enqueue({ to: 'ada', cc: undefined }, { id: 'a', delayMs: 5, connection: assert.fail });
    assert.equal((await task.enqueue({}, { id: 'a', delayMs: 5 })).duplicate, true);
    await assert.rejects(task.enqueue({}, { connection: new pg.Pool() }), /is a pool/);
    await jobs.run();
    assert.deepEqual(
      jobs.enqueued.map(({ task, args, delayMs, inTransaction, state }) => [task, args, delayMs, inTransaction, state]),
      [['mail', { to: 'ada' }, 5, true, 'waiting']],
    );
    assert.deepEqual(proxy.requests, []);
    jobs.restore();
    await app.push('restored', 1);
    assert.equal(proxy.to('push').length, 1);
  });

  it('compares the ids of delayed jobs and others as a broker does', async (t) => {
    for (const isCaptured of [false, true]) {
      const app = createApp(t);
      const queue = await broker.queue();
      const [a, b] = ['a', 'b'].map((name) => app.task(name, { queue }, () => {}));
      const jobs = isCaptured && capture(app);
      const delays = [undefined, '1h'];
      for (const [id, [first, second]] of [delays, delays.toReversed()].entries()) {
        await a.enqueue({}, { id, delayMs: first });
        assert.equal((await b.enqueue({}, { id, delayMs: second })).duplicate, false);
        await assert.rejects(b.enqueue({}, { id, delayMs: first }), { name: 'IdConflictError' });
      }
      await a.enqueue({}, { id: 'due', delayMs: 1 });
      await (jobs ? jobs.run() : broker.depthIs(queue, 3, 0));
      await assert.rejects(b.enqueue({}, { id: 'due' }), { name: 'IdConflictError' });
      await assert.rejects(a.enqueue({}, { id: '' }), { name: 'BrokerError', status: 400 });
    }
  });

  it('runs jobs through the schema, the middleware and the retries', async (t) => {
    const app = createApp(t);
    const seen = [];
    app.aroundRun((job, next) => (seen.push(`${job.task} ${job.attempt} ${job.lastAttempt}`), next()));
    const child = app.task('child', { retries: 1, backoffMs: [3_600_000, 3_600_000] }, (_, { attempt }) => {
      if (attempt === 1) throw new Error('not yet');
    });
    const schema = z.object({ tags: z.array(z.string()).transform(async (tags) => new Set(tags)) });
    const parent = app.task('parent', { schema, track: true }, async ({ tags }) => {
      await child.enqueue({});
      return tags.size;
    });
    const jobs = capture(app);
    await assert.rejects(parent.enqueue({ tags: 'a' }), { name: 'ArgumentError', message: /args\.tags$/ });
    assert.equal(await (await parent.enqueue({ tags: ['a', 'a'] })).result(), 1);
    await jobs.run();
    assert.deepEqual(seen, ['parent 1 false', 'child 1 false', 'child 2 true']);
    assert.deepEqual(
      jobs.enqueued.map(({ state }) => state),
      ['completed', 'completed'],
    );
  });

  it('leaves a job that is delayed during a run for the next one', async (t) => {
    const app = createApp(t);
    const poll = app.task('poll', {}, () => poll.enqueue({}, { delayMs: 60_000 }));
    const jobs = capture(app);
    await poll.enqueue({}, { delayMs: 60_000 });
    await jobs.run();
    await jobs.run();
    assert.deepEqual(
      jobs.enqueued.map(({ state }) => state),
      ['completed', 'completed', 'waiting'],
    );
  });

  it('suspends a task that catches its wait, and reaches a step several turns later', async (t) => {
    const app = createApp(t);
    const task = app.task('task', { track: true, retries: 0, timeoutMs: 20_000 }, async (_, job) => {
      await job.waitFor('go').catch(() => undefined);
      for (let turn = 0; turn < 5; turn++) await setImmediate();
      await job.step('next', assert.fail);
    });
    const jobs = capture(app);
    await task.enqueue({});
    await jobs.run();
    assert.equal(jobs.enqueued[0].waitsFor, 'go');
  });

  it('ends each job as a worker would', async (t) => {
    const app = createApp(t);
    app.queue('default', { retryLimit: 2 });
    const cause = new Error('no luck');
    const Required = createRequire(import.meta.url)('queen-broker').PermanentError;
    const handlers = [
      [() => Promise.reject(cause), 'dead', 3],
      [() => Promise.reject(Object.defineProperty({}, 'message', { get: assert.fail })), 'dead', 3],
      [() => Promise.reject(new Required()), 'dead', 1],
      [() => Promise.any([Promise.reject(new PermanentError())]), 'dead', 1],
      [() => Promise.reject(new Postpone(1)), 'waiting', 0],
      [(_, { signal }) => once(signal, 'abort'), 'dead', 3],
    ];
    const jobs = capture(app);
    for (const [n, [handler]] of handlers.entries()) await app.task(`${n}`, { timeoutMs: 10 }, handler).enqueue({});
    const cancelled = await app.task('cancelled', { track: true }, assert.fail).enqueue({});
    await cancelled.cancel();
    await assert.rejects(jobs.run(), { name: 'JobFailedError', cause });
    assert.deepEqual(
      jobs.enqueued.map(({ state, attempts }) => [state, attempts]),
      [...handlers.map((each) => each.slice(1)), ['cancelled', 0]],
    );
  });
}
