// Handlers that block, outlive their timeout or outlast a shutdown, in a worker with one process.
import assert from 'node:assert/strict';
import { existsSync, rmSync } from 'node:fs';
import { it } from 'node:test';
import { eventually } from '../../support/eventually.mjs';
import { freePorts } from '../../support/ports.mjs';
import { broker, createApp, createFolder, createProxy, startWorker } from './support.mjs';

/** `start(folder, queue, url)` starts a worker of application.mjs. */
export async function checkBlocking(t, start, folder = createFolder(t)) {
  const queue = await broker.queue({ leaseTime: 3 });
  const proxy = await createProxy(t);
  await broker.enqueue(queue, 'quick');
  await broker.enqueue(queue, 'block', [{ gate: 'open', n: 1 }]);
  await broker.enqueue(queue, 'quick', [{ n: 2 }]);
  const worker = start(folder, queue, proxy.url);
  await worker.wait('start', 2);

  // While the second job blocks, the first is acknowledged and the third is released.
  await broker.depthIs(queue, 1, 1);
  assert.equal((await broker.take(queue))[0].deliveryAttempt, 1);
  await worker.until(() => proxy.to('lease').length >= 4); // longer than the lease
  folder.write('open');
  await broker.depthIs(queue, 0, 0);
  assert.equal(await worker.stop(), 0);
  assert.deepEqual(
    worker.find('start').map(({ task, attempt }) => `${task} ${attempt}`),
    ['quick 1', 'block 1'],
  );
}

export default function () {
  it('renews leases and sends acks while a handler blocks', (t) =>
    checkBlocking(t, (folder, queue, url) => startWorker(folder, { queues: [queue] }, '', { QUEEN_URL: url })));

  for (const size of [1, 20_000]) {
    it(`releases a job of ${size} bytes that arrives while a handler blocks`, async (t) => {
      const [busy, other] = [await broker.queue(), await broker.queue()];
      const proxy = await createProxy(t);
      const worker = startWorker(createFolder(t), { queues: [busy, other] }, '', { QUEEN_URL: proxy.url });
      await worker.until(() => proxy.to('pop').length === 2);
      await broker.enqueue(busy, 'block', [{ gate: 'never' }]);
      await worker.wait('start');
      await broker.enqueue(other, 'quick', [{ text: 'x'.repeat(size) }]);
      await worker.until(() => proxy.to('ack').some(({ body }) => body.includes('postponed')));
      assert.equal((await broker.take(other))[0].deliveryAttempt, 1);
    });
  }

  it('runs each of many blocking jobs once on two workers', async (t) => {
    const queue = await broker.queue({ leaseTime: 3 });
    const folder = createFolder(t);
    const numbers = [...Array(20).keys()];
    await broker.enqueue(
      queue,
      'block',
      numbers.map((n) => ({ gate: 'open', n })),
    );
    const workers = [1, 2].map(() => startWorker(folder, { queues: [queue] }));
    await Promise.all(workers.map((worker) => worker.wait('start')));
    await broker.depthIs(queue, 18, 2);
    folder.write('open');
    await broker.depthIs(queue, 0, 0);
    await Promise.all(workers.map((worker) => worker.stop()));
    const started = workers.flatMap((worker) => worker.find('start').map(({ n }) => n));
    assert.deepEqual(
      started.sort((a, b) => a - b),
      numbers,
    );
  });

  it('fails a job that blocks for ever, and ends the process', async (t) => {
    const queue = await broker.queue({ retryLimit: 0 });
    await broker.enqueue(queue, 'block', [{ gate: 'never' }]);
    const worker = startWorker(createFolder(t), { queues: [queue], timeoutMs: 100 }, '--grace 0.1');
    assert.equal(await worker.exit(), 'SIGKILL');
    assert.match(worker.output, /still blocks the event loop/);
    assert.deepEqual(await broker.deadLetters(queue, 1), ['the job timed out after 0.1 s']);
  });

  it('keeps the slot of a handler that outlives its timeout, and exits when no other is left', async (t) => {
    const queue = await broker.queue({ retryLimit: 9, retryDelay: 0 });
    await broker.enqueue(queue, 'wait', [{ gate: 'never', deaf: true }]);
    const worker = startWorker(createFolder(t), { queues: [queue], timeoutMs: 100 }, '--concurrency 2 --grace 0.1');
    assert.equal(await worker.exit(), 1);
    assert.match(worker.output, /keeps its slot[^]*every slot of queue/);
    assert.equal(worker.find('start').length, 2);
    await broker.depthIs(queue, 1, 0);
  });

  it('lets an interrupted handler clean up before it exits', async (t) => {
    const queue = await broker.queue();
    await broker.enqueue(queue, 'wait', [{ gate: 'never' }]);
    const worker = startWorker(createFolder(t), { queues: [queue] }, '--grace 0');
    await worker.wait('start');
    assert.equal(await worker.stop(), 0);
    assert.deepEqual(
      worker.events.map(({ event, reason }) => reason ?? event),
      ['onStart', 'start', 'shutdown', 'onStop'],
    );
    assert.equal((await broker.take(queue))[0].deliveryAttempt, 1);
  });

  it('goes on with other queues while a last delivery runs', async (t) => {
    const [last, other] = [await broker.queue({ maxDeliveries: 2 }), await broker.queue()];
    await broker.enqueue(other, 'wait', [{ gate: 'never' }]);
    await broker.enqueue(last, 'wait', [{ gate: 'never' }]);
    await broker.call(`pop/queue/${last}?leaseSeconds=1&wait=true`); // as a worker that dies
    const worker = startWorker(createFolder(t), { queues: [last, other] });
    await worker.printed(/will run alone/);
    await worker.wait('start', 2);
    await broker.enqueue(other, 'quick');
    await worker.wait('end');
  });

  it('drains only when all queues are empty together', async (t) => {
    const [parents, children] = [await broker.queue(), await broker.queue()];
    const proxy = await createProxy(t);
    const app = createApp(t, {}, proxy.url);
    let ran = false;
    const child = app.task('child', { queue: children }, () => (ran = true));
    const parent = app.task('parent', { queue: parents }, async () => {
      await eventually(() => proxy.to('pop').filter(({ url }) => url.includes(children)).length > 1);
      await child.enqueue({});
    });
    await parent.enqueue({});
    await app.serve({ drain: true }).done;
    assert.ok(ran);
  });

  it('ends a drain although its last pop returns a job', async (t) => {
    const [first, second] = [await broker.queue(), await broker.queue()];
    const pops = (queue) => proxy.to('pop').filter(({ url }) => url.includes(queue)).length;
    let emptied = false;
    const proxy = await createProxy(t, async ({ route, url }, response) => {
      if (route !== 'pop') return false;
      if (url.includes(second)) {
        await eventually(() => pops(first) >= 2);
        return response.writeHead(204).end(() => (emptied = true));
      }
      if (pops(first) !== 2) return false;
      await eventually(() => emptied);
      await broker.enqueue(first, 'late');
      return false;
    });
    const app = createApp(t, {}, proxy.url);
    let runs = 0;
    for (const queue of [first, second]) app.task('late', { queue }, () => runs++);
    const worker = app.serve({ drain: true });
    await eventually(() => !worker.healthy);
    await worker.done;
    await broker.depthIs(first, 1 - runs, 0);
  });

  it('reports its health while a handler blocks', async (t) => {
    const queue = await broker.queue();
    const folder = createFolder(t);
    const [port] = await freePorts(1);
    await broker.enqueue(queue, 'block', [{ gate: 'open' }]);
    const flags = `--health-file alive --health-port ${port} --health-host 127.0.0.1`;
    const worker = startWorker(folder, { queues: [queue] }, flags);
    await worker.wait('start');
    assert.equal((await fetch(`http://127.0.0.1:${port}`)).status, 200);
    rmSync(`${folder.path}/alive`);
    await eventually(() => existsSync(`${folder.path}/alive`));

    const second = startWorker(folder, { queues: [queue] }, flags);
    assert.equal(await second.exit(), 1);
    assert.match(second.output, /EADDRINUSE/);
    folder.write('open');
    assert.equal(await worker.stop(), 0);
    assert.ok(!existsSync(`${folder.path}/alive`));
  });

  it('leaves the signals to the host of an embedded worker, and reports a failed start', async (t) => {
    const app = createApp(t, { name: 'bad' });
    app.task('bad', { queue: await broker.queue() }, () => {}).schedule({}, { cron: 'often' });
    const worker = app.serve();
    assert.equal(process.listenerCount('SIGTERM'), 0);
    assert.equal(worker.healthy, true);
    await assert.rejects(worker.done, /cron/);
    assert.equal(worker.healthy, false);
    await app.logs(/^error: the worker has failed.*cron/);
  });
}
