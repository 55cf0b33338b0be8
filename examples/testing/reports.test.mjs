// Run it with: ./with-broker node --test
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { App } from 'queen-broker';

const app = new App({ name: 'reports' });
const total = app.task('total', { queue: 'reports', track: true }, ({ numbers }) => numbers.reduce((a, b) => a + b));

test('a worker adds the numbers', async () => {
  await using worker = app.start();
  const job = await total.enqueue({ numbers: [1, 2, 3] });
  assert.equal(await job.result({ timeoutMs: '2m' }), 6);
});
