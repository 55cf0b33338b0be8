// Schedules and limits, and the warnings before a change that may do harm.
import assert from 'node:assert/strict';
import { after, afterEach, before, describe, it } from 'node:test';
import { Broker } from '../support/broker.mjs';
import { launch, rejectGarbage, Tab } from './browser.mjs';
import { Api, HOUR_MS, MARKUP, path, range, waitFor } from './support.mjs';

describe('controls in the console', () => {
  let api, browser, page, tab;
  before(async () => {
    api = new Api(await Broker.start());
    browser = await launch();
    page = await browser.newPage();
    await rejectGarbage(page);
    tab = new Tab(page, api.broker.url);
  });
  afterEach(() => tab.check());
  after(() => Promise.all([browser?.close(), api.broker.stop()]));

  /** Does what a starting worker of the App "shop" does. */
  async function declareSchedule(queue, name, start) {
    const timer = { queue, timerKey: `schedule:${name}` };
    const content = { txn: name, payload: btoa('1'), taskName: 'digest', jobId: 'daily' };
    await api.post('timers', [{ op: 'schedule', everyMs: 24 * HOUR_MS, ...timer, ...content, ...start }]);
    await api.post('timers/declare', { owner: 'shop', timers: [timer] });
  }

  it('shows where a value comes from, and resets an override', async () => {
    const queue = 'layers';
    await api.post('declarations', {
      queue,
      worker: crypto.randomUUID(),
      defaults: { ordering: 'none' },
      options: { maxRunning: 20 },
    });
    await api.post('configure', { queue, mode: 'merge', options: { maxRunning: 1 } });
    await tab.open('queue', { queue, tab: 'settings' });
    const card = tab.card('Where values come from');
    await tab.sees(/^1 Operator/, card);
    await tab.act('Reset', {}, card);
    await tab.sees(/^20 Declared/, card);
  });

  it('runs a schedule now, and counts the occurrence that it skips', async () => {
    const queue = 'digests';
    await api.unordered(queue);
    await declareSchedule(queue, MARKUP);
    await tab.open('schedules', { queue });
    const row = tab.row(MARKUP);
    for (const text of ['shop', 'Every 1 d', 'digest', '0']) await tab.sees(text, row);
    await tab.act('Run now');
    assert.equal((await api.pop(queue))[0].jobId, 'daily');
    await tab.sees(/^\d{4}-/, row.locator('[data-label="Last enqueued"]'));
    await tab.act('Run now');
    await tab.sees(/previous job has not finished/, tab.dialog);
    await tab.button('Cancel').click();
    await declareSchedule(queue, MARKUP, { delayMs: 0, everyMs: HOUR_MS });
    await tab.sees(/^1Last \d{4}-/, row.locator('[data-label="Skipped"]'));
    assert.equal(await page.locator('main img').count(), 0);
  });

  it('shows the last outcome of each schedule', async () => {
    const queue = 'backups';
    const [lastAt, at] = ['2026-01-31T12:00:20Z', '2026-01-31T12:00:25Z'];
    const outcomes = {
      broken: { state: 'dead', at },
      healthy: { state: 'completed', at: '2026-01-31T12:00:00Z' },
      running: { state: 'completed', at: '2026-01-31T11:00:25Z' },
      new: null,
      unreported: undefined,
    };
    await api.unordered(queue);
    for (const name of Object.keys(outcomes)) await declareSchedule(queue, name);
    const list = await api.get(`schedules?queue=${queue}`);
    for (const each of list.schedules)
      Object.assign(each, { lastAt, lastOutcome: outcomes[each.timerKey.replace('schedule:', '')] });
    await page.route(`**/schedules?queue=${queue}*`, (route) => route.fulfill({ json: list }));
    await tab.open('schedules', { queue });
    const outcome = (name) => tab.row(name).locator('[data-label="Last outcome"]');
    await tab.sees(/^Dead Ended 2026-0.*:25$/, outcome('broken'));
    await tab.sees(/^Completed Ended in the minute 2026-\S+ \d+:\d+$/, outcome('healthy'));
    await tab.sees('an earlier run', outcome('running'));
    for (const name of ['new', 'unreported']) await tab.sees('–', outcome(name));
  });

  it('offers a pause in place of deleting a schedule, and the pause survives a deploy', async () => {
    const queue = 'cleanups';
    await api.unordered(queue);
    await declareSchedule(queue, 'nightly');
    await tab.open('timers', { queue });
    await tab.button('Delete').click();
    await tab.sees(/^The workers of shop declare this schedule, and will create it again/);
    await tab.follow('pause it');
    await tab.act('Pause');
    await tab.sees('Paused', tab.row('nightly'));
    await declareSchedule(queue, 'nightly');
    const paused = async () => (await api.get(`schedules?queue=${queue}`)).schedules[0].paused;
    assert.equal(await paused(), true);
    await tab.act('Resume');
    await tab.sees('Resumed nightly.');
    assert.equal(await paused(), false);
  });

  it('names the suspended job that a timer belongs to', async () => {
    const queue = 'orders';
    await api.unordered(queue);
    await api.push(queue, [1], { jobId: 'order-7', taskName: 'checkout' });
    await api.steps((await api.pop(queue))[0], waitFor('paid'));
    await tab.open('timers', { queue });
    await tab.sees('Suspended', tab.row('order-7'));
    await tab.button('Delete').click();
    await tab.sees(/^This also cancels the suspended job order-7 of the task checkout/);
    await tab.dialog.getByRole('link', { name: 'order-7' }).click();
    await tab.sees('paid', tab.fact('Waits for'));
  });

  it('warns that deleting the group of the workers runs finished jobs again', async () => {
    const queue = 'finished';
    await api.unordered(queue);
    await api.run(queue, [{ ack: { status: 'completed' } }]);
    await tab.open('group', { queue, group: '__QUEUE_MODE__' });
    await tab.button('Delete group').click();
    await tab.sees(/finished jobs that are still stored will run again/);
    assert.ok(await tab.button('Delete group', tab.dialog).isDisabled());
  });

  it('says before each kind of retry that a failure hook has run', async () => {
    const queue = 'hooked';
    await api.unordered(queue);
    const notices = (await api.post(`resources/queues/${queue}/notices`)).queue;
    await api.run(queue, [{ jobId: 'doc-1', taskName: 'convert', ack: { status: 'dlq', error: 'no' } }]);
    await api.work(notices, () => ({ status: 'completed' }));
    await tab.open('job', { queue, jobId: 'doc-1' });
    await tab.sees('Completed', tab.fact('Failure hook'));
    await tab.button('Retry now').click();
    await tab.sees(/^The failure hook of this job has run/, tab.dialog);
    for (const [view, button] of [
      ['jobs', 'Retry all'],
      ['task', 'Retry all'],
      ['dead-letters', 'Replay all'],
    ]) {
      await tab.open(view, { queue, taskName: 'convert' });
      await tab.dialog.waitFor({ state: 'detached' });
      await tab.button(button).click();
      await tab.sees(/^The queue hooked has failure hooks/, tab.dialog);
    }
  });

  it('changes the limits of a queue, and overrides those of a held key', async () => {
    const queue = 'customers';
    await api.unordered(queue, { keyed: true });
    await api.push(queue, range(6), { partition: MARKUP });
    await tab.open('queue', { queue, tab: 'partitions' });
    await tab.sees('No limit', tab.fact('Each key'));
    await tab.act('Change limits', { 'Rate of the queue': 'often' });
    await tab.dialog.getByRole('alert').waitFor();
    await tab.button('Cancel').click();
    const limits = { 'Rate of the queue': '100/s', 'Burst of the queue': '50', 'Running for each key': '2' };
    await tab.act('Change limits', limits);
    await tab.sees('100/s, bursts of 50', tab.fact('Whole queue'));
    await tab.sees('2 running', tab.fact('Each key'));

    assert.equal((await api.pop(queue)).length, 2);
    await tab.button('Refresh').click();
    await tab.sees('Running limit', tab.card('Limits'));
    assert.deepEqual(await tab.row('Running limit').locator('td.number').allTextContents(), ['2', '4']);
    await tab.act('Override', { Running: '5', Rate: '0' });
    await tab.sees(`Saved the limits of ${MARKUP}.`);
    assert.equal((await api.pop(queue)).length, 3);
    await tab.act('Change', { Running: '' });
    await tab.dialog.waitFor({ state: 'detached' });
    const overrides = async () => (await api.get(path('resources', 'queues', queue, 'limits'))).overrides;
    assert.deepEqual(await overrides(), [{ key: MARKUP, running: null, rate: '', burst: null }]);
    await tab.act('Remove');
    await tab.sees(`Removed the override of ${MARKUP}.`);
    assert.deepEqual(await overrides(), []);

    await tab.act('Change limits', { 'Rate of the queue': '', 'Burst of the queue': '' });
    await tab.sees('No limit', tab.fact('Whole queue'));
    assert.equal(await page.locator('main img').count(), 0);
  });
});
