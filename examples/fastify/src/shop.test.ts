// These tests need neither a broker nor a database.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test, type TestContext } from 'node:test';
import { capture } from 'queen-broker/testing';
import { store } from './db.js';
import { app, listPrimes } from './tasks.js';

const report = { id: randomUUID(), customer: 'ada@example.com' };

function setUp(t: TestContext) {
  const jobs = capture(app);
  const statuses: string[] = [];
  t.after(() => jobs.restore());
  t.mock.method(store, 'hasUser', () => Promise.resolve(true));
  t.mock.method(store, 'setStatus', (_: string, status: string) => Promise.resolve(void statuses.push(status)));
  return { jobs, statuses };
}

void test("a report counts against its customer's limit, and has a result", async (t) => {
  const { jobs, statuses } = setUp(t);
  const job = await listPrimes.enqueue({ ...report, below: 10 });
  assert.equal(jobs.enqueued[0].partition, 'ada@example.com');
  assert.deepEqual(await job.result(), [2, 3, 5, 7]);
  assert.deepEqual(statuses, ['running', 'done']);
});

void test('a large report can be cancelled while it waits for approval', async (t) => {
  const { jobs, statuses } = setUp(t);
  const job = await listPrimes.enqueue({ ...report, below: 2_000_000 });
  await jobs.run();
  await job.cancel();
  await jobs.run();
  assert.deepEqual(statuses, ['unapproved', 'cancelled']);
});
