// Finding the jobs that took long.
import assert from 'node:assert/strict';
import { after, afterEach, before, describe, it } from 'node:test';
import { Broker } from '../support/broker.mjs';
import { eventually } from '../support/eventually.mjs';
import { launch, rejectGarbage, Tab } from './browser.mjs';
import { Api, HOUR_MS } from './support.mjs';

describe('durations in the console', () => {
  const [queue, taskName] = ['videos', 'encode'];
  let api, browser, page, tab;
  before(async () => {
    api = new Api(await Broker.start());
    browser = await launch();
    page = await browser.newPage();
    await rejectGarbage(page);
    tab = new Tab(page, api.broker.url);
    await api.unordered(queue);
    await api.run(queue, [
      { jobId: 'quick', taskName, ack: { status: 'completed', durationMs: 5 } },
      { jobId: 'slow', taskName, ack: { status: 'completed', durationMs: HOUR_MS } },
    ]);
    api.sql(`update queen.jobs set started_at = finished_at - interval '1 hour' where job_id = 'slow'`);
  });
  afterEach(() => tab.check());
  after(() => Promise.all([browser?.close(), api.broker.stop()]));

  async function seesOnlyTheSlowJob() {
    await tab.sees('1 h', tab.card('Tracked jobs'));
    assert.deepEqual(await tab.card('Tracked jobs').locator('td.id').allTextContents(), ['slow']);
  }

  it("links a task's longest run to its slow jobs", async () => {
    await eventually(async () => (await api.get('tasks')).tasks[0]?.completed === 2);
    for (const name of ['tasks', 'task']) {
      await tab.open(name, { queue, taskName });
      await tab.follow('1 h');
      await seesOnlyTheSlowJob();
      assert.equal(await page.getByLabel('Task', { exact: true }).inputValue(), taskName);
      assert.equal(await page.getByLabel('Minimum duration').inputValue(), String(0.9 * HOUR_MS));
    }
  });

  it('filters the list and its bulk actions', async () => {
    await tab.open('jobs', { queue, taskName });
    await tab.sees('quick');
    await page.getByText('More filters').click();
    await page.getByLabel('Minimum duration').fill(String(HOUR_MS));
    await tab.button('Filter').click();
    await seesOnlyTheSlowJob();
    assert.ok(await tab.button('Remove unfinished').isDisabled());
    await tab.act('Delete all', { [queue]: queue });
    await tab.sees('Deleted 1 job.');
    assert.equal((await api.job(queue, 'quick')).state, 'completed');
  });
});
