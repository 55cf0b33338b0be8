// Proxies, certificates, tokens, tenants and slow networks.
import assert from 'node:assert/strict';
import { execSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import pg from 'pg';
import { App } from 'queen-broker';
import { eventually } from '../../support/eventually.mjs';
import { freePorts } from '../../support/ports.mjs';
import { SECRET, token } from '../../support/tokens.mjs';
import { broker, createApp, createFolder, createProxy, secondBroker, startWorker } from './support.mjs';

const AUTH = `auth: {enabled: true, algorithm: HS256, secret: ${SECRET}}`;

/** A broker with a certificate for loopback and for a name that only the tests' proxy knows. */
export async function secureBroker(t, { path }, config = '') {
  execSync(
    'openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=queen ' +
      '-addext subjectAltName=IP:127.0.0.1,DNS:broker.invalid -keyout key -out crt',
    { cwd: path, stdio: 'ignore' },
  );
  return secondBroker(t, `tls: {certificate: 'file:${path}/crt', key: 'file:${path}/key'}\n${config}`);
}

async function openDatabase(t, name = 'queen') {
  const client = new pg.Client(broker.database.replace('/queen?', `/${name}?`));
  await client.connect();
  t.after(() => client.end());
  return client;
}

export default function () {
  it("takes no proxy's page for the broker's response", async (t) => {
    const pages = [
      [404, '404 page not found'],
      [500, '<html>500</html>'],
      [200, '{"message":"sign in"}'],
      [403, '{"error":"Forbidden"}'],
    ];
    const proxy = await createProxy(t, ({ route }, response) => {
      const page = pages[proxy.to(route).length - 1];
      return page && response.writeHead(page[0]).end(page[1]);
    });
    const app = createApp(t, {}, proxy.url);
    let runs = 0;
    const task = app.task('step', { queue: randomUUID(), track: true }, () => ++runs);
    app.serve();
    const [job] = await Promise.all([task.enqueue({}), task.enqueue({})]);
    assert.equal(await job.result(), 1);
    await broker.depthIs(task.queue, 0, 0);
    assert.equal(runs, 2);
    assert.equal(proxy.to('push').length, pages.length + 1); // the batch was not split
    assert.doesNotMatch(`${app.logged}`, /is ordered/);
  });

  it('repeats an ack soon, whatever Retry-After says, and also after an error of the broker', async (t) => {
    const faults = [
      [503, { 'retry-after': '3600' }],
      [503, { 'retry-after': new Date(Date.now() + 3_600_000).toUTCString() }],
      [500, {}, '{"error":"ack failed","code":"store_failed"}'],
    ];
    const proxy = await createProxy(t, ({ route }, response) => {
      const [status, headers, body] = (route === 'ack' && faults.shift()) || [];
      return status && response.writeHead(status, headers).end(body);
    });
    const app = createApp(t, {}, proxy.url);
    const task = app.task('step', { queue: await broker.queue() }, () => {});
    await task.enqueue({});
    app.serve();
    await broker.depthIs(task.queue, 0, 0);
  });

  it('obeys a Retry-After that is a date', async (t) => {
    const headers = { 'retry-after': new Date(Date.now() + 3_600_000).toUTCString() };
    const proxy = await createProxy(t, (_, response) => response.writeHead(503, headers).end());
    await assert.rejects(createApp(t, { pushTimeoutMs: 500 }, proxy.url).push('queue', 1), {
      name: 'UnavailableError',
    });
    assert.equal(proxy.requests.length, 1);
  });

  it('splits the acks that a proxy finds too large', async (t) => {
    const proxy = await createProxy(t, ({ body }, response) => body.length > 30_000 && response.writeHead(413).end());
    const app = createApp(t, {}, proxy.url);
    const task = app.task('step', { queue: await broker.queue(), track: true }, () => 'x'.repeat(11_000));
    const jobs = await Promise.all(Array.from({ length: 40 }, () => task.enqueue({})));
    app.serve({ concurrency: 40 });
    for (const job of jobs) assert.equal((await job.result()).length, 11_000);
    assert.ok(proxy.to('ack').some(({ body }) => body.length > 30_000));
  });

  it("sends a URL's credentials and extra headers, and never logs the password", async (t) => {
    const proxy = await createProxy(t, (_, response) => proxy.requests.length === 1 && response.writeHead(502).end());
    const url = proxy.url.replace('//', '//linus:p%40ss+w%rd@');
    const app = createApp(t, { headers: { 'X-Access': 'yes' } }, url);
    await app.task('step', { queue: randomUUID() }, () => {}).enqueue({});
    app.serve();
    await eventually(() => proxy.to('ack').length > 0);
    for (const { headers } of proxy.requests) {
      assert.deepEqual([atob(headers.authorization.slice(6)), headers['x-access']], ['linus:p@ss+w%rd', 'yes']);
      assert.match(headers['user-agent'], /^queen-broker-node\//);
    }
    assert.match(`${app.logged}`, /a request to http:\/\/127\S+ failed/);
    assert.doesNotMatch(`${app.logged}`, /linus/); // a name such as "ada" occurs in random ids
    assert.throws(
      () => new App('ftp://ada:secret@host'),
      ({ message }) => !message.includes('secret'),
    );
  });

  it('waits for many results over a bounded number of connections', async (t) => {
    // A connection that times out is replaced, and the proxy may see its end late. So this counts the client's open ones.
    const sockets = [];
    const add = ({ socket }) => sockets.push(socket);
    subscribe('net.client.socket', add);
    t.after(() => unsubscribe('net.client.socket', add));
    let connections = 0;
    const proxy = await createProxy(t, () => {
      const open = sockets.filter((socket) => !socket.destroyed && socket.remotePort === proxy.port);
      connections = Math.max(connections, open.length);
    });
    const app = createApp(t, {}, proxy.url);
    t.after(() => app.close()); // after a failure, the waits would keep the process alive
    const task = app.task('step', { queue: await broker.queue(), track: true });
    const jobs = await Promise.all(Array.from({ length: 200 }, () => task.enqueue({})));
    const results = jobs.map((job) => job.result().catch((error) => error.state));
    await eventually(() => proxy.to('jobs').length >= jobs.length);
    await jobs.at(-1).cancel();
    assert.equal(await results.at(-1), 'cancelled');
    assert.ok(connections > 1 && connections <= 70, `${connections} connections`);
  });

  it('waits for a response that makes progress', async (t) => {
    // The broker responds beforehand, because a busy one may itself take longer than an attempt.
    const items = [{ queue: randomUUID(), payload: 1 }];
    const content = Buffer.from(JSON.stringify(await broker.call('push', { items })));
    let times;
    const proxy = await createProxy(t, async ({ route }, response) => {
      if (route !== 'push') return false;
      response.writeHead(201);
      // This takes longer than the shortest timeout of an attempt.
      for (const byte of content.subarray(0, 15)) {
        times.push(performance.now());
        await sleep(100, response.write(Buffer.of(byte)));
      }
      return response.end(content.subarray(15));
    });
    const app = createApp(t, { pushTimeoutMs: 0 }, proxy.url);
    const pushed = await eventually(() => {
      times = [performance.now()];
      return app.push(randomUUID(), 1).catch((error) => {
        // If this process has stalled, the response has really made no progress, so the test tries again.
        times.push(performance.now());
        if (!times.some((time, index) => time > times[index - 1] + 700)) throw error;
      });
    });
    assert.equal(pushed.duplicate, false);
  });

  it('renews a lease while handlers fill the thread pool that resolves names', async (t) => {
    const queue = await broker.queue({ leaseTime: 15 });
    const proxy = await createProxy(t, (_, response) => void response.setHeader('connection', 'close'));
    const folder = createFolder(t);
    execSync('mkfifo pipe', { cwd: folder.path });
    await broker.enqueue(queue, 'open', [{ path: 'pipe' }]);
    const env = { QUEEN_URL: `http://localhost:${proxy.port}`, UV_THREADPOOL_SIZE: '1' };
    const worker = startWorker(folder, { queues: [queue] }, '--concurrency 1', env);
    await worker.until(() => proxy.to('lease').length > 0);
  });

  it('fails at once for a bad token or certificate', async (t) => {
    const folder = createFolder(t);
    const { url } = await secureBroker(t, folder);
    const options = { pushTimeoutMs: 600_000 };
    await assert.rejects(createApp(t, options, url).push('queue', 1), /TLS failed.*self.signed certificate/);
    await assert.rejects(
      createApp(t, { ...options, token: () => 'a\nb' }).push('queue', 1),
      /the token has a character/,
    );
    assert.throws(() => new App(url, { tls: { ca: 'ca.crt' } }), /PEM/);
    await createApp(t, { tls: { ca: readFileSync(`${folder.path}/crt`) } }, url).push(randomUUID(), 1);
  });

  it('reads the token, the certificate and the proxies from the environment', async (t) => {
    const folder = createFolder(t);
    const { port } = new URL((await secureBroker(t, folder, AUTH)).url);
    const proxy = await createProxy(t);
    const tunnels = [];
    proxy.server.on('connect', async ({ url, headers }, client) => {
      tunnels.push(`${url} ${headers['proxy-authorization']}`);
      const upstream = connect(port, '127.0.0.1');
      await once(upstream, 'connect');
      client.write('HTTP/1.1 200 OK\r\n\r\n');
      client
        .on('error', () => upstream.destroy())
        .pipe(upstream.on('error', () => client.destroy()))
        .pipe(client);
    });
    const via = proxy.url.replace('//', '//a:b@');
    for (const env of [
      { QUEEN_URL: 'https://broker.invalid', https_proxy: via, QUEEN_CA_FILE: 'crt' },
      { QUEEN_URL: 'http://broker.invalid', http_proxy: via },
    ]) {
      const queue = await broker.queue();
      await broker.enqueue(queue, 'quick');
      const all = { ...env, no_proxy: 'other.invalid', QUEEN_TOKEN: token({ role: 'read-write' }) };
      await startWorker(folder, { queues: [queue] }, '', all).wait('end');
    }
    assert.equal(tunnels[0], `broker.invalid:443 Basic ${btoa('a:b')}`);
    assert.match(proxy.requests[0].url, /^http:\/\/broker.invalid\/api/);
  });

  it("gives a job in a transaction the tenant of the app's other jobs, and needs no token", async (t) => {
    const secured = await secondBroker(t, AUTH);
    const connection = await openDatabase(t);
    const bound = token({ role: 'read-write', queen_tenant: randomUUID() });
    const [closedPort] = await freePorts(1);
    for (const url of [secured.url, `http://127.0.0.1:${closedPort}`]) {
      const queue = randomUUID();
      await createApp(t, { token: bound }, url).task('step', { queue }).enqueue({}, { connection });
      assert.equal((await secured.take(queue, { authorization: `Bearer ${bound}` })).length, 1);
    }
    const queue = await broker.queue();
    await createApp(t, {}, secured.url).task('step', { queue }).enqueue({}, { connection });
    await broker.depthIs(queue, 1, 0);
  });

  it("rejects a job in a transaction if its tenant is not the token's", async (t) => {
    const options = { tenant: randomUUID(), token: token({ role: 'read-write', queen_tenant: randomUUID() }) };
    const app = createApp(t, options, (await secondBroker(t, AUTH)).url);
    await assert.rejects(app.push('queue', 1, { connection: await openDatabase(t) }), /its requests act as tenant/);
  });

  it('keeps the order of the keys of a payload in a transaction', async (t) => {
    const queue = await broker.queue();
    await createApp(t).push(queue, { zebra: 1, a: 2 }, { connection: await openDatabase(t) });
    assert.deepEqual(Object.keys((await broker.take(queue))[0].data), ['zebra', 'a']);
  });

  it('rejects a transaction in a database that the broker does not use', async (t) => {
    await (await openDatabase(t)).query('CREATE DATABASE staging_copy');
    const connection = await openDatabase(t, 'staging_copy');
    await connection.query(
      "CREATE SCHEMA queen; CREATE FUNCTION queen.enqueue_batch(jsonb) RETURNS void LANGUAGE sql AS ''",
    );
    await assert.rejects(createApp(t).push('queue', 1, { connection }), /not that of the (app|App)'s broker/);
  });

  it('pops with the certificates that the main thread trusts', async (t) => {
    const folder = createFolder(t);
    const { url } = await secureBroker(t, folder);
    const trusted = getCACertificates('default');
    setDefaultCACertificates([...trusted, readFileSync(`${folder.path}/crt`, 'utf8')]);
    t.after(() => setDefaultCACertificates(trusted));
    const app = createApp(t, {}, url);
    const task = app.task('one', { queue: await broker.queue(), track: true }, () => 1);
    const worker = app.serve();
    assert.equal(await (await task.enqueue({})).result(), 1);
    await worker.stop();
  });

  it('rejects a pool, an unknown connection and a NUL, and leaves the transaction usable', async (t) => {
    const [app, connection, queue] = [createApp(t), await openDatabase(t), await broker.queue()];
    await connection.query('BEGIN');
    await assert.rejects(app.push(queue, 1, { connection: new pg.Pool() }), /is a pool/);
    await assert.rejects(app.push(queue, 1, { connection: {} }), /pass a function/);
    for (const text of ['\0', '\\\ud800']) await assert.rejects(app.push(queue, text, { connection }), /NUL/);
    await app.push(queue, '\\u0000 😀', { connection: (sql, params) => connection.query(sql, params) });
    await connection.query('COMMIT');
    assert.deepEqual(
      (await broker.take(queue)).map(({ data }) => data),
      ['\\u0000 😀'],
    );
  });
}
