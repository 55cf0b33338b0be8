// The task names, error types and times that the broker receives.
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { broker, createApp, createProxy } from './support.mjs';

class MailError extends Error {}

export default function () {
  it('names the task of each job', async (t) => {
    const proxy = await createProxy(t);
    const app = createApp(t, {}, proxy.url);
    const task = app.task('mail', { queue: await broker.queue() });
    for (const options of [{}, { jobId: 'a' }, { delayMs: 60_000 }]) await task.enqueue({}, options);
    assert.deepEqual(
      proxy.to('push').map(({ body }) => JSON.parse(body).items[0].taskName),
      ['mail', 'mail', 'mail'],
    );
    assert.equal((await broker.call(`jobs/${task.queue}/a`)).taskName, 'mail');
  });

  it('acknowledges each job of a long pop with its own task', async (t) => {
    const proxy = await createProxy(t);
    const app = createApp(t, {}, proxy.url);
    const queue = await broker.queue();
    const tasks = ['a', 'b'].map((name) => app.task(name, { queue }, () => {}));
    const taskAt = (offset) => tasks[offset % 3 ? 0 : 1];
    await Promise.all(Array.from({ length: 200 }, (_, n) => taskAt(n % 100).enqueue({}, { partition: `${n < 100}` })));
    app.serve({ concurrency: 200 });
    await broker.depthIs(queue, 0, 0);
    for (const { offset, taskName } of proxy.to('ack').flatMap(({ body }) => JSON.parse(body).acknowledgments)) {
      assert.equal(taskName, taskAt(offset).name);
    }
  });

  it('acknowledges with the task, the type of error and the times', async (t) => {
    const proxy = await createProxy(t);
    const app = createApp(t, {}, proxy.url);
    const queue = await broker.queue();
    app.task('mail', { queue, backoffMs: [0, 0] }, (_, { attempt }) => {
      if (attempt === 1) throw new MailError('secret');
    });
    app.task(
      'slow',
      { queue, retries: 0, timeoutMs: 100 },
      (_, { signal }) => new Promise((end) => signal.addEventListener('abort', end)),
    );
    await broker.call('push', { items: [{ queue, payload: 1 }] });
    for (const task of ['mail', 'slow']) await broker.enqueue(queue, task);
    app.serve();
    await broker.deadLetters(queue, 2);
    await broker.depthIs(queue, 0, 0);
    const acks = proxy.to('ack').flatMap(({ body }) => JSON.parse(body).acknowledgments);
    const summary = acks.map((ack) => [ack.taskName, ack.errorType, ack.durationMs >= 0, ack.waitMs >= 0].join());
    assert.deepEqual(summary.sort(), [
      ',InvalidPayload,false,false',
      'mail,,true,false',
      'mail,MailError,true,true',
      'slow,Timeout,true,true',
    ]);
    assert.ok(acks.find(({ taskName }) => taskName === 'slow').durationMs >= 90);
    const { messages } = await broker.call(`dlq?queue=${queue}&taskName=slow&errorType=Timeout`);
    assert.equal(messages.length, 1);
  });
}
