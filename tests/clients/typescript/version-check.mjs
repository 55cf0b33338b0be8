// How the calls and Apps of one process share the check of the brokers' version. version_scenarios.py has its rules.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { it } from 'node:test';
import { eventually } from '../../support/eventually.mjs';
import { createApp, createProxy } from './support.mjs';

/**
 * A proxy whose `onCheck(request, response)` acts as the fault of each check. The check remembers its URLs, and
 * another test may have had the port, so each proxy gets a path of its own.
 */
async function proxyWith(t, onCheck) {
  const prefix = `/${randomUUID()}`;
  const proxy = await createProxy(
    t,
    (request, response) => request.route === 'capabilities' && onCheck(request, response),
    prefix,
  );
  return { ...proxy, checks: () => proxy.to('capabilities').length };
}

function reportVersion(response, version) {
  return response.end(JSON.stringify({ version }));
}

function pushMany(apps) {
  return apps.flatMap((app) => [1, 2, 3].map((n) => app.push(randomUUID(), n)));
}

export default function () {
  it('repeats a check that meets an outage once for all the calls that wait for it', async (t) => {
    const proxy = await proxyWith(t, (_, response) => proxy.checks() === 1 && response.writeHead(502).end());
    await Promise.all(pushMany([createApp(t, {}, proxy.url), createApp(t, {}, proxy.url)]));
    assert.equal(proxy.checks(), 2);
  });

  it('gives the error of one check to all the calls that wait for it', async (t) => {
    const proxy = await proxyWith(t, (_, response) => reportVersion(response, '0.1.0'));
    const pushes = pushMany([createApp(t, {}, proxy.url), createApp(t, {}, proxy.url)]);
    await Promise.all(
      pushes.map((push) => assert.rejects(push, { name: 'QueenError', message: /has version 0\.1\.0/ })),
    );
    assert.equal(proxy.requests.length, 1);
  });

  it('compares the parts of a version as numbers', async (t) => {
    for (const version of ['0.100.0', '100.0.0']) {
      const proxy = await proxyWith(t, (_, response) => reportVersion(response, version));
      await createApp(t, {}, proxy.url).push(randomUUID(), 1);
      assert.equal(proxy.checks(), 1);
    }
  });

  it("does not fail an App because another App's token is rejected", async (t) => {
    const rejection = JSON.stringify({ error: 'invalid token', code: 'unauthorized' });
    const proxy = await proxyWith(
      t,
      ({ headers }, response) => headers.authorization && response.writeHead(401).end(rejection),
    );
    const rejected = createApp(t, { token: 'expired' }, proxy.url).push(randomUUID(), 1);
    const accepted = createApp(t, {}, proxy.url).push(randomUUID(), 1);
    await Promise.all([assert.rejects(rejected, { status: 401 }), accepted]);
  });

  it('ends only the call that is aborted, whether it makes the check or waits for it', async (t) => {
    const proxy = await proxyWith(t, () => proxy.checks() === 1); // the first gets no response
    const [asking, waiting, other] = [1, 2, 3].map(() => createApp(t, {}, proxy.url));
    const closes = (app) => assert.rejects(app.job('queue', 'id').status(), /the App has been closed/);
    const asked = closes(asking);
    await eventually(() => proxy.checks() === 1);
    const waited = closes(waiting);
    const pushed = other.push(randomUUID(), 1);
    await new Promise(setImmediate);
    await Promise.all([waiting.close(), waited]);
    await Promise.all([asking.close(), asked, pushed]);
    assert.equal(proxy.checks(), 2);
  });

  it("keeps a call's deadline while it waits for the check of another", async (t) => {
    const proxy = await proxyWith(t, () => true);
    const worker = createApp(t, {}, proxy.url);
    worker.task('step', { queue: randomUUID() }, () => {});
    worker.serve();
    await eventually(() => proxy.checks() === 1);
    await assert.rejects(createApp(t, { pushTimeoutMs: 1 }, proxy.url).push('queue', 1), { name: 'UnavailableError' });
    assert.equal(proxy.requests.length, 1);
  });
}
