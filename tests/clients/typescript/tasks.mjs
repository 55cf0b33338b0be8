// What a task declares: its retries, its expiry and its arguments. Also middleware, errors and cancellation.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { it } from 'node:test';
import { z } from 'zod';
import { eventually } from '../../support/eventually.mjs';
import { broker, createApp, createProxy } from './support.mjs';

const fail = () => Promise.reject(new Error('no luck'));

export default function () {
  it('gives a child raw JSON as an enqueue does', async (t) => {
    const [app, queue] = [createApp(t), await broker.queue()];
    const child = app.task('child', { queue, track: true }, ({ id }) => id);
    const args = { id: JSON.rawJSON('1234567890123456789') };
    const parent = app.workflow('parent', { queue }, (_, job) => job.invoke('child', child.call(args)));
    app.serve();
    for (const handle of [await child.enqueue(args), await parent.enqueue({})]) {
      assert.equal(await handle.result(), '1234567890123456789');
    }
  });

  it('takes the times and durations of Temporal', async (t) => {
    const { Duration, Instant } = globalThis.Temporal;
    const task = createApp(t).task('later', { queue: await broker.queue(), track: true });
    const instant = Instant.fromEpochMilliseconds(Date.now() + 7_200_000);
    const dueAt = async (options) => new Date((await (await task.enqueue({}, options)).status()).runAt).getTime();
    for (const at of [instant, instant.toZonedDateTimeISO('Europe/Rome')]) {
      assert.ok(Math.abs((await dueAt({ at })) - instant.epochMilliseconds) < 3_600_000);
    }
    assert.ok((await dueAt({ delayMs: Duration.from({ hours: 3 }) })) > instant.epochMilliseconds);
  });

  it('takes an empty partition for the default one', async (t) => {
    const app = createApp(t);
    const task = app.task('one', { queue: await broker.queue(), track: true }, () => 1);
    const handle = await task.enqueue({}, { partition: '' });
    app.serve();
    assert.equal(await handle.result(), 1);
  });

  it('gets an integer that a number would round as a string of its digits', async (t) => {
    const app = createApp(t);
    const queue = await broker.queue();
    const numbers =
      '[1234567890123456789,-9007199254740993,9007199254740991,1152921504606847000,2500000000000000000000,0.1234567890123456]';
    const expected = ['1234567890123456789', '-9007199254740993', 2 ** 53 - 1, 2 ** 60, 2.5e21, 0.1234567890123456];
    const exact = JSON.parse(numbers, (_, value, { source }) => (source ? JSON.rawJSON(source) : value));
    app.workflow('echo', { queue }, async ({ ids }, job) => [ids, await job.waitFor('more')]);
    await broker.call('push', { items: [{ queue, jobId: 'j', payload: { task: 'echo', args: { ids: exact } } }] });
    await broker.call(`jobs/${queue}/j/signals/more`, { value: exact });
    app.serve();
    assert.deepEqual(await app.job(queue, 'j').result(), [expected, expected]);
  });

  it('retries only the failed steps of a task that throws their errors as an AggregateError', async (t) => {
    const app = createApp(t);
    const sent = [];
    const send = (to) => {
      const fails = to !== 'bo' && !sent.includes(to);
      sent.push(to);
      return fails ? fail() : null;
    };
    const options = { queue: await broker.queue(), track: true, retries: 1, backoffMs: [0, 0] };
    const notify = app.task('notify', options, async ({ recipients }, job) => {
      const errors = [];
      for (const to of recipients) await job.step(to, () => send(to)).catch((error) => errors.push(error));
      if (errors.length > 0) throw new AggregateError(errors, 'could not reach every recipient');
    });
    const handle = await notify.enqueue({ recipients: ['ada', 'bo', 'cy', 'di'] });
    app.serve();
    await handle.result();
    assert.deepEqual(sent, ['ada', 'bo', 'cy', 'di', 'ada', 'cy', 'di']);
  });

  it("lets a task's retries override its queue's, also upwards", async (t) => {
    const queue = await broker.queue({ retryLimit: 1, maxDeliveries: 2, retryDelay: 3_600_000 });
    const proxy = await createProxy(t);
    const app = createApp(t, {}, proxy.url);
    const seen = { more: [], fewer: [] };
    app.aroundRun((job, next) => (seen[job.task].push([job.failures, job.lastAttempt]), next()));
    await app.task('more', { queue, retries: 3, backoffMs: [10, 25] }, fail).enqueue({});
    await app.task('fewer', { queue, retries: 0 }, fail).enqueue({});
    app.serve();
    await broker.deadLetters(queue, 2);
    assert.deepEqual(seen, { more: [0, 1, 2, 3].map((n) => [n, n === 3]), fewer: [[0, true]] });
    const acks = proxy.to('ack').flatMap(({ body }) => JSON.parse(body).acknowledgments);
    const delays = acks.filter(({ retryLimit }) => retryLimit === 3).map(({ delayMs }) => delayMs);
    [10, 20, 25].forEach((longest, n) => assert.ok(delays[n] >= 0.8 * longest && delays[n] <= longest, `${delays}`));
    assert.equal(
      app.logged.filter((line) => /^error: .*task more.*dead letter: Error: no luck\n +at/.test(line)).length,
      1,
    );
  });

  it('does not run a job that has expired, and says why', async (t) => {
    const queue = await broker.queue();
    const app = createApp(t);
    const late = await app.task('late', { queue, track: true, expiresMs: 1 }, fail).enqueue({});
    const timely = await app.task('timely', { queue, track: true, expiresMs: 600_000 }, () => 7).enqueue({});
    app.serve();
    await assert.rejects(late.result(), /is dead; last error: the job expired/);
    assert.equal(await timely.result(), 7);
    await app.logs(/^error: .*task late.*expired/);
  });

  it('converts arguments with a schema, and stores no value in its error', async (t) => {
    const queue = await broker.queue();
    const app = createApp(t);
    const card = z.string().refine((text) => text.length === 4, { error: ({ input }) => `bad card ${input}` });
    const schema = z.object({ due: z.coerce.date(), card });
    const task = app.task('pay', { queue, schema, track: true, retries: 0 }, ({ due }) => due.getUTCFullYear());
    const job = await task.enqueue({ due: new Date('2031-05-06'), card: '1234' });
    await broker.enqueue(queue, 'pay', [{ due: '2031-05-06', card: 'secret' }]);
    app.serve();
    assert.equal(await job.result(), 2031);
    const [error] = await broker.deadLetters(queue, 1);
    assert.match(error, /invalid arguments of task pay: args\.card\n/);
    assert.doesNotMatch(error + app.logged, /secret/);
  });

  it("reports only an error's message, stack and causes", async (t) => {
    const queue = await broker.queue({ retryLimit: 0 });
    const app = createApp(t);
    const config = { headers: { Authorization: 'Bearer secret' } };
    const cause = Object.assign(new AggregateError([new Error('refused')], 'request failed'), { config });
    const thrown = [Object.assign(new Error('cannot charge', { cause }), { config }), { config }];
    const task = app.task('charge', { queue }, ({ n }) => Promise.reject(thrown[n]));
    for (const n of [0, 1]) await task.enqueue({ n });
    app.serve();
    const errors = (await broker.deadLetters(queue, 2)).join();
    assert.match(errors, /Error: cannot charge\n +at [^]*Caused by: AggregateError: request failed[^]*refused/);
    assert.doesNotMatch(errors + app.logged, /secret/);
  });

  it('runs middleware and hooks in order', async (t) => {
    const app = createApp(t);
    const steps = [];
    for (const name of ['a', 'b']) {
      app.onStart(() => steps.push(`start ${name}`));
      app.onStop(() => steps.push(`stop ${name}`));
      app.aroundEnqueue(({ task, options }, next) => {
        options.headers.path = (options.headers.path ?? task) + name;
        return next();
      });
      app.aroundRun(async (_, next) => `${name}(${await next()})`);
    }
    const task = app.task('x', { queue: await broker.queue(), track: true }, (_, job) => job.headers.path);
    const headers = Object.freeze({});
    const job = await task.enqueue({}, { headers });
    const worker = app.serve();
    assert.equal(await job.result(), 'a(b(xab))');
    await worker.stop();
    assert.deepEqual(steps, ['start a', 'start b', 'stop b', 'stop a']);
  });

  it('runs the stop hooks of a worker that is stopped during its start hooks', async (t) => {
    const app = createApp(t);
    const steps = [];
    app.onStart(async () => {
      void worker.stop();
      await broker.queue(); // any I/O
      steps.push('opened');
    });
    app.onStop(() => steps.push('closed'));
    app.task('x', { queue: await broker.queue() }, fail);
    const worker = app.serve();
    await worker.done;
    assert.deepEqual(steps, ['opened', 'closed']);
  });

  it('learns of a cancellation without a renewal, and waits for the outcome', async (t) => {
    const queue = await broker.queue({ ordering: 'partition', ackMode: 'individual' });
    const app = createApp(t);
    const started = [];
    let finish;
    const task = app.task('step', { queue, track: true }, async ({ n }, { signal }) => {
      started.push(n);
      if (n > 0) return n;
      await once(signal, 'abort');
      return new Promise((resolve) => (finish = resolve));
    });
    const [running, prefetched, last] = await Promise.all([0, 1, 2].map((n) => task.enqueue({ n })));
    app.serve();
    await eventually(() => started.length > 0);
    for (const job of [prefetched, running]) {
      const { state, held } = await job.cancel();
      assert.deepEqual({ state, held }, { state: 'cancelled', held: true });
    }
    await eventually(() => finish);
    await assert.rejects(running.result({ timeoutMs: 0 }), { name: 'WaitTimeoutError' });
    finish('done anyway');
    assert.equal(await running.result(), 'done anyway');
    await assert.rejects(prefetched.result(), { state: 'cancelled' });
    await last.result();
    assert.deepEqual(started, [0, 2]);
  });

  it('gives a step the JSON form of a Date and of undefined', async (t) => {
    const app = createApp(t);
    const task = app.task('forms', { queue: await broker.queue(), track: true }, async (_, job) => {
      const values = [await job.step('a', () => new Date(0)), await job.step('b', () => undefined)];
      assert.deepEqual(values, ['1970-01-01T00:00:00.000Z', null]);
    });
    app.serve();
    await (await task.enqueue({})).result();
  });

  it('rejects a schedule that is declared while a worker runs', async (t) => {
    const app = createApp(t);
    const task = app.task('step', { queue: await broker.queue() }, fail);
    app.serve();
    await app.logs(/consuming/);
    assert.throws(() => task.schedule({}, { everyMs: 1000 }), /before the worker starts/);
  });

  it('rejects invalid options', (t) => {
    const app = createApp(t);
    for (const options of [{ retries: -1 }, { retries: 1.5 }, { backoffMs: [9, 1] }, { expiresMs: 0 }]) {
      assert.throws(() => app.task('bad', options, fail), RangeError);
    }
    assert.throws(() => app.task('bad', { backoffMs: 5 }, fail), TypeError);
    assert.throws(() => app.queue('bad', { concurrency: 0 }), RangeError);
  });
}
