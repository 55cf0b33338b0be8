// examples/fastify, which the step "build" has compiled.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { cpSync, readFileSync } from 'node:fs';
import { it } from 'node:test';
import pg from 'pg';
import { eventually } from '../../support/eventually.mjs';
import { CLI, createFolder, JobBroker, WORK } from './support.mjs';

const EXAMPLE = `${WORK}/fastify`;

const ADA = 'ada@example.com';
const ALAN = 'alan@example.com';
/** A report of this size needs approval, and then never ends. */
const ENDLESS = 1e12;

/** Installs the shop, with a broker of its own. */
async function startShop(t) {
  const folder = createFolder(t, EXAMPLE);
  const broker = await JobBroker.start();
  t.after(() => broker.stop());
  cpSync(`${EXAMPLE}/dist`, folder.path, { recursive: true });
  const env = { QUEEN_URL: broker.url, DATABASE_URL: broker.database, PORT: '0', QUEEN_SCHEDULE_RETENTION: '2' };
  assert.equal(await folder.run(['node', 'migrate.js'], env).exit(), 0);
  let url;
  const shop = {
    broker,
    /** Replaces the code with a variant of the example's. Running processes keep what they have. */
    deploy(...replacements) {
      for (const file of ['tasks.js', 'server.js']) {
        const code = readFileSync(`${EXAMPLE}/dist/${file}`, 'utf8');
        folder.write(
          file,
          replacements.reduce((text, [old, now]) => text.replace(old, now), code),
        );
      }
    },
    async startServer() {
      const server = folder.run(['node', 'main.js'], env);
      [, url] = await server.printed(/listening on (\S+)/);
      return server;
    },
    startWorker: () => folder.run([...CLI, 'worker', 'tasks.js', '--processes', '2'], env),
    request: (path, body, method = body ? 'POST' : 'GET') =>
      fetch(url + path, {
        method,
        headers: body && { 'content-type': 'application/json' },
        body: JSON.stringify(body),
      }),
    /** Returns the path of a new report when the broker has its job. */
    async order(below, customer = ADA) {
      const { id } = await (await shop.request('/reports', { customer, below })).json();
      await eventually(() => broker.call(`jobs/reports/${id}`).catch(() => undefined));
      return `/reports/${id}`;
    },
    async statusIs(report, status, error = null) {
      let row;
      const read = async () => (row = await (await shop.request(report)).json());
      const describe = () => `${status}: ${JSON.stringify(row)}`;
      await eventually(async () => (await read()).status === status, { describe });
      assert.equal(row.error, error);
    },
    async runEndless(customer) {
      const report = await shop.order(ENDLESS, customer);
      await shop.request(`${report}/approval`, {});
      await shop.statusIs(report, 'running');
      return report;
    },
  };
  return shop;
}

export default function () {
  it('passes its unit tests without a broker', async (t) => {
    const tests = createFolder(t).run(['node', `${EXAMPLE}/dist/shop.test.js`], { QUEEN_URL: 'http://127.0.0.1:1' });
    assert.equal(await tests.exit(), 0, tests.output);
    assert.match(tests.output, /pass 2/);
  });

  it('survives a restart of the database, and a deploy that renames a task and a schedule', async (t) => {
    const shop = await startShop(t);
    const { broker, request } = shop;
    shop.deploy([/aliases: .*/, ''], ['list-primes', 'find-primes'], ['morning-digest', 'daily-digest']);
    const worker = shop.startWorker();
    const server = await shop.startServer();
    const welcomed = async () => {
      const client = new pg.Client(broker.database);
      await client.connect();
      const { rowCount } = await client.query('SELECT FROM users WHERE welcomed_at IS NOT NULL');
      await client.end();
      return rowCount;
    };

    assert.equal((await request('/users', { email: ADA })).status, 201);
    assert.equal((await request('/users', { email: ADA })).status, 409);
    assert.equal((await request(`/reports/${randomUUID()}`)).status, 404);
    await worker.until(async () => (await welcomed()) === 1);
    assert.deepEqual(await (await request(`${await shop.order(10)}/primes`)).json(), [2, 3, 5, 7]);

    await broker.restart(); // and with it the embedded database
    assert.equal((await request('/users', { email: ALAN })).status, 201);
    await worker.until(async () => (await welcomed()) === 2);
    assert.deepEqual(await broker.timerKeys('mail'), ['schedule:daily-digest']);

    assert.equal(await worker.stop(), 0);
    assert.deepEqual(worker.output.match(/welcome to \S+/g), [`welcome to ${ADA}`, `welcome to ${ALAN}`]);
    const [good, bad] = [await shop.order(10), await shop.order(10, 'nobody@example.com')];
    shop.deploy();
    shop.startWorker();
    await shop.statusIs(good, 'done');
    await shop.statusIs(bad, 'failed', 'PermanentError');
    await eventually(async () => `${await broker.timerKeys('mail')}` === 'schedule:morning-digest');
    assert.equal(await server.stop(), 0);
  });

  it('has the right status row after every ending', async (t) => {
    const shop = await startShop(t);
    const { broker, request, order, statusIs } = shop;
    const configure = (options) => broker.call('configure', { queue: 'reports', mode: 'merge', options });
    shop.deploy([/expiresInMs: \w+/, 'expiresInMs: body.below === 13 ? 1 : 3_600_000']);
    await shop.startServer();
    for (const email of [ADA, ALAN]) await request('/users', { email });

    // No worker has ever run.
    const [expired, unwanted] = [await order(13), await order(10)];
    await request(unwanted, undefined, 'DELETE');
    await configure({ leaseTime: 5, retryDelay: 0 });
    let worker = shop.startWorker();
    await statusIs(expired, 'expired', 'Expired');
    await statusIs(unwanted, 'cancelled');

    await statusIs(await order(200_000), 'failed', 'InvalidResult');
    const suspended = await order(ENDLESS);
    await statusIs(suspended, 'unapproved');
    await request(suspended, undefined, 'DELETE');
    await statusIs(suspended, 'cancelled');

    // A running report holds back only its own customer's next one.
    const running = await shop.runEndless(ADA);
    const next = await order(10);
    await statusIs(await order(10, ALAN), 'done');
    await statusIs(next, 'queued');
    await request(running, undefined, 'DELETE');
    await statusIs(running, 'cancelled');
    await statusIs(next, 'done');

    await configure({ maxDeliveries: 1 });
    const crashed = await shop.runEndless(ADA);
    worker.child.kill('SIGKILL');
    await broker.kill();
    await broker.launch();
    shop.deploy([/timeoutMs: \w+/, 'timeoutMs: 1000'], ['retries: 1', 'retries: 0']);
    worker = shop.startWorker();
    await statusIs(crashed, 'failed', 'MaxDeliveriesReached');

    const slow = await order(ENDLESS);
    await request(`${slow}/approval`, {});
    await statusIs(slow, 'failed', 'Timeout');
    assert.equal(await worker.stop(), 0);
  });
}
