// The way from the overview to retrying one kind of failure, in a queue with 1,000,000 tracked jobs.
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { Broker } from '../support/broker.mjs';
import { launch, rejectGarbage, Tab } from './browser.mjs';
import { python } from './failures.mjs';
import { Api, HOUR_MS, range } from './support.mjs';

const queue = 'shop';
const [JOBS, FAILED, BATCH] = [1_000_000, 12_000, 1000];
const ERROR_TYPES = ['TimeoutError', 'KeyError', 'OSError'];

/** Half of the failures are those of task-7. Every kind has both retrying and dead jobs. */
function failedJob(n) {
  const errorType = ERROR_TYPES[n % 3];
  const outcome = n % 7 < 3 ? { status: 'dlq' } : { status: 'failed', delayMs: HOUR_MS };
  return {
    jobId: `failed-${n}`,
    taskName: `task-${n % 20 < 10 ? 7 : n % 10}`,
    ack: { ...outcome, errorType, error: python(`${errorType}: order ${n}`), durationMs: 100 },
  };
}

/** Completed jobs whose partition retention has removed, and a day of metrics. */
const HISTORY = `
  insert into queen.jobs (queue_id, partition_id, "offset", job_id, transaction_id, task, priority, attempts, outcome,
                          created_at, started_at, finished_at, check_at)
  select q.id, md5('gone')::uuid, n, 'done-' || n, n, 'task-' || n % 10, 0, 1, 'completed',
         at, at, at, at + interval '1 day'
  from queen.queues q, generate_series(1, ${JOBS - FAILED}) n, lateral (select now() - n * interval '50 ms') t (at);
  insert into queen.task_minutes (queue_id, minute, task, error_type, completed, failed, dead, timed,
                                  duration_ms, longest_ms, started, wait_ms)
  select q.id, date_trunc('minute', now()) - m * interval '1 minute', 'task-' || n, '', 68, 0, 0, 68, 6800, 200, 68, 680
  from queen.queues q, generate_series(1, 1440) m, generate_series(0, 9) n`;

it('retries one kind of failure of the worst task among a million jobs, in three clicks', async (test) => {
  const api = new Api(await Broker.start());
  test.after(() => api.broker.stop());
  await api.unordered(queue);
  api.sql(HISTORY);
  const failed = range(FAILED).map(failedJob);
  for (let first = 0; first < FAILED; first += BATCH) await api.run(queue, failed.slice(first, first + BATCH));
  assert.equal(Number(api.sql('select count(*) from queen.jobs')), JOBS);

  const browser = await launch();
  test.after(() => browser.close());
  const page = await browser.newPage();
  await rejectGarbage(page);
  const tab = new Tab(page, api.broker.url);
  await tab.open('overview');
  await tab.troubled(queue).getByRole('link', { name: 'task-7' }).click();
  await tab.button('Retry all', tab.row('KeyError')).click();
  await tab.button('Retry all', tab.dialog).click();

  const meant = failed.filter(({ taskName, ack }) => taskName === 'task-7' && ack.errorType === 'KeyError');
  await tab.sees(`Retried ${meant.length.toLocaleString('en')} jobs.`);
  const ids = (jobs) => jobs.map(({ jobId }) => jobId).sort();
  assert.deepEqual(ids(await api.drain(queue)), ids(meant));
  tab.check();
});
