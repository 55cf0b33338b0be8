// The command `queen-broker worker`, and its child processes.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { it } from 'node:test';
import { eventually } from '../../support/eventually.mjs';
import { APPLICATION, broker, CLI, createApp, createFolder, startWorker } from './support.mjs';

function hasEnded(pid) {
  try {
    return /\) Z /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  } catch {
    return true;
  }
}

export default function () {
  it('ends only the job that crashes or uses too much memory', async (t) => {
    const queue = await broker.queue({ retryLimit: 0 });
    const folder = createFolder(t);
    await broker.enqueue(queue, 'block', [{ gate: 'open' }]);
    for (const task of ['crash', 'allocate']) await broker.enqueue(queue, task);
    const worker = startWorker(folder, { queues: [queue] }, '--processes 2 --max-memory 250');
    // Any earlier, this job could overtake one that is released while a child starts.
    await broker.deadLetters(queue, 2);
    await broker.enqueue(queue, 'quick');
    await worker.wait('end');
    folder.write('open');
    await broker.depthIs(queue, 0, 0);
    assert.deepEqual((await broker.deadLetters(queue, 2)).sort(), [
      "the job's process exited with status 70",
      "the job's process used more than 250 MB of memory",
    ]);
    assert.equal(await worker.stop(), 0);
    assert.deepEqual(
      worker.find('end').map(({ task }) => task),
      ['quick', 'block'],
    );
    // The hooks run in each child, and not in the supervisor.
    assert.deepEqual([worker.find('onStart').length, worker.find('onStop').length], [4, 2]);
    assert.ok(worker.events.every(({ pid }) => pid !== worker.child.pid));
  });

  it('kills a job that times out, with the program that it has started', async (t) => {
    const queue = await broker.queue({ retryLimit: 0 });
    for (const task of ['shell', 'quick']) await broker.enqueue(queue, task);
    const worker = startWorker(createFolder(t), { queues: [queue], timeoutMs: 1000 }, '--processes 1');
    const [, shell] = await worker.printed(/shell (\d+)/);
    assert.deepEqual(await broker.deadLetters(queue, 1), ['the job timed out after 1 s']);
    await eventually(() => hasEnded(shell));
    await worker.wait('end');
  });

  it('kills a job that is cancelled', async (t) => {
    const queue = await broker.queue({ leaseTime: 3 });
    const job = await createApp(t).task('block', { queue, track: true }).enqueue({ gate: 'never' });
    const worker = startWorker(createFolder(t), { queues: [queue] }, '--processes 1');
    const [{ pid }] = await worker.wait('start');
    await job.cancel();
    await assert.rejects(job.result(), { state: 'cancelled' });
    await eventually(() => hasEnded(pid));
  });

  it('interrupts or kills the jobs that outlast the grace period, and releases them', async (t) => {
    const queue = await broker.queue();
    for (const task of ['block', 'wait']) await broker.enqueue(queue, task, [{ gate: 'never' }]);
    const worker = startWorker(createFolder(t), { queues: [queue] }, '--processes 2 --grace 0');
    const started = await worker.wait('start', 2);
    for (const { pid } of started) process.kill(pid, 'SIGTERM'); // as systemd does
    assert.equal(await worker.stop(), 0);
    assert.equal(worker.find('finally')[0].reason, 'shutdown');
    assert.ok(started.every(({ pid }) => hasEnded(pid)));
    assert.deepEqual(
      (await broker.take(queue)).map((each) => each.deliveryAttempt),
      [1, 1],
    );
  });

  it('ends a blocked child when its supervisor is killed', async (t) => {
    const queue = await broker.queue();
    await broker.enqueue(queue, 'block', [{ gate: 'never' }]);
    const worker = startWorker(createFolder(t), { queues: [queue] }, '--processes 1');
    const [{ pid }] = await worker.wait('start');
    await worker.stop('SIGKILL');
    await eventually(() => hasEnded(pid));
  });

  it('ends a child whose supervisor is killed while it loads', async (t) => {
    const folder = createFolder(t);
    const worker = startWorker(folder, { queues: [await broker.queue()], childGate: 'open' }, '--processes 1');
    const [{ pid }] = await worker.wait('loading');
    worker.child.kill('SIGKILL');
    await eventually(() => hasEnded(worker.child.pid));
    folder.write('open');
    await eventually(() => hasEnded(pid));
    assert.doesNotMatch(worker.output, /consuming/);
  });

  it('shares the children between the queues', async (t) => {
    const queues = [await broker.queue(), await broker.queue()];
    await broker.enqueue(queues[0], 'paced', Array(1000).fill({ gate: 'open' }));
    await broker.enqueue(queues[1], 'quick', Array(5).fill({}));
    const folder = createFolder(t);
    const worker = startWorker(folder, { queues }, '--processes 1 --drain');
    // At full speed, the backlog could end before a busy broker has responded to the other queue's pops.
    await worker.until(() => worker.find('end').filter(({ task }) => task === 'quick').length === 5);
    folder.write('open');
    assert.equal(await worker.exit(), 0);
    assert.equal(worker.find('end').length, 1005);
    assert.equal(worker.find('end').at(-1).queue, queues[0]);
  });

  it('exits with status 1 if a start hook fails', async (t) => {
    for (const flags of ['', '--processes 2']) {
      const worker = startWorker(createFolder(t), { queues: [await broker.queue()], failStart: true }, flags);
      assert.equal(await worker.exit(), 1);
      assert.match(worker.output, /no database/);
    }
  });

  it('explains invalid arguments', async (t) => {
    const folder = createFolder(t);
    for (const [args, message] of [
      [['missing.mjs'], /there is no file missing.mjs/],
      [[folder.write('empty.mjs')], /exports no App/],
      [[`${APPLICATION}:other`], /exports no App named other/],
      [[APPLICATION, '--processes', 'two'], /--processes cannot be two/],
      [[APPLICATION, '--max-memory', '100'], /needs --processes/],
      [[APPLICATION, '--fast'], /--fast/],
    ]) {
      const command = folder.run([...CLI, 'worker', ...args], { SETTINGS: '{"queues":[]}' });
      assert.equal(await command.exit(), 2);
      assert.match(command.output, message);
    }
  });
}
