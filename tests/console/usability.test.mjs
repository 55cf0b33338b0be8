// The pages agree with themselves, recover from failures, and work with a keyboard and on a phone.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { after, afterEach, before, describe, it } from 'node:test';
import { Broker } from '../support/broker.mjs';
import { eventually } from '../support/eventually.mjs';
import { launch, rejectGarbage, Tab } from './browser.mjs';
import { Api, HOUR_MS, range } from './support.mjs';

const config = (name) => `server_id: ${name}\nanalytics: {interval: 200ms}`;

describe('reading the console', () => {
  let api, browser, page, tab;
  before(async () => {
    api = new Api(await Broker.start({ config: config('before') }));
    browser = await launch();
    page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
    await rejectGarbage(page);
    tab = new Tab(page, api.broker.url);
  });
  afterEach(() => tab.check());
  after(() => Promise.all([browser?.close(), api.broker.stop()]));

  const hasFocus = (control) => control.and(page.locator(':focus')).waitFor();

  it('says what to do on an empty page', async () => {
    await tab.open('overview');
    await tab.sees(/Start a worker that connects to http/, tab.card('Get started'));
    await tab.open('schedules', { search: 'nothing' });
    await tab.sees('No schedule matches. Change or clear the filter.');
  });

  it('counts the dead letters of a queue at one moment, and says when that is old', async () => {
    const queue = 'dying';
    const kill = (n) =>
      api.run(
        queue,
        range(n).map(() => ({ taskName: 'mail', ack: { status: 'dlq', error: 'no' } })),
      );
    await api.unordered(queue);
    await kill(2);
    const own = await browser.newPage();
    const view = new Tab(own, api.broker.url);
    await own.clock.install();
    await view.open('queue', { queue });
    await view.sees('2', view.tile('Dead letters'));
    await kill(3);
    await view.sees('5', view.tile('Dead letters'));
    assert.equal(await view.card('Failures').locator('td[data-label="Dead letters"]').textContent(), '5');
    await own.route('**/api/**', (route) => route.abort());
    await own.clock.fastForward(90_000);
    await view.sees(/^Counted 1 min \d+ s ago$/);
    await own.close();
  });

  it('repeats a load that has failed', async () => {
    await api.push('browsed', [1], { transactionId: 'only' });
    await page.route('**/v1/messages?*', (route) => route.abort(), { times: 1 });
    await tab.open('messages', { queue: 'browsed' });
    await tab.sees('The broker did not respond.');
    await tab.sees('only');
  });

  it('shows the latest value of a chart whose newest points are empty', async () => {
    const [from, timestamp, to] = [0, 56, 59].map(
      (minute) => new Date(Math.floor(Date.now() / HOUR_MS - 1) * HOUR_MS + minute * 60_000),
    );
    const point = { timestamp, pushPerSecond: 7, popPerSecond: 7, ackPerSecond: 7, ackSuccess: 420, ackFailed: 0 };
    const json = {
      timeRange: { from, to },
      bucketMinutes: 1,
      timeSeries: [{ ...point, avgLagMs: 70_000, maxLagMs: 110_000 }],
    };
    await page.route('**/worker-metrics?queue=browsed*', (route) => route.fulfill({ json }));
    await tab.open('queue', { queue: 'browsed' });
    await tab.sees(/^Maximum 1 min 50 s at \d\d:\d\d$/, page.getByRole('figure', { name: 'Delivery lag' }));
  });

  it('raises no alarm for a lost worker that another has replaced', async () => {
    const worker = (id, state, startedAt, seenAt) => ({
      ...{ id, host: id, app: 'shop', state, slots: 1, running: 0, queues: [{ name: 'dying' }] },
      startedAt: `2026-01-31T${startedAt}Z`,
      seenAt: `2026-01-31T${seenAt}Z`,
    });
    const workers = [
      worker('a', 'lost', '10:00', '11:00'),
      worker('b', 'lost', '10:00', '11:01'),
      worker('c', 'live', '11:02', '12:00'),
    ];
    const json = { total: 3, counts: { live: 1, lost: 2, stopped: 0 }, workers };
    await page.route('**/v1/workers?*', (route) => route.fulfill({ json }));
    await tab.open('overview');
    await tab.sees('1 lost', tab.tile('Workers'));
    await tab.open('workers');
    await tab.sees('Replaced', tab.row('a'));
    await tab.sees('Lost', tab.row('b'));
  });

  it('tells the current broker from its earlier run', async () => {
    writeFileSync(api.broker.file, config('after'));
    await api.broker.restart();
    await tab.open('brokers');
    await tab.sees('before');
    await eventually(async () => {
      await tab.button('Refresh').click();
      return (await tab.row('after').getByText('This broker').count()) === 1;
    });
    await tab.sees('No longer reporting', tab.row('before'));
  });

  it('marks the current broker among several', async (t) => {
    const other = await Broker.start({ config: config('other'), beside: api.broker });
    t.after(() => other.stop());
    await tab.open('brokers');
    await eventually(async () => {
      await tab.button('Refresh').click();
      return (await tab.row('other').getByText('Running').count()) === 1;
    });
    await tab.sees('This broker', tab.row('after'));
  });

  it('keeps the focus when a list is paged, sorted or filtered', async () => {
    await api.post('push', { items: range(60).map((n) => ({ queue: 'wide', partition: `p${10 + n}`, payload: n })) });
    await tab.open('queue', { queue: 'wide', tab: 'partitions' });
    await tab.button('Next').press('Enter');
    await tab.sees('26–50 of 60');
    await page.keyboard.press('Enter');
    await tab.sees('51–60 of 60');
    await hasFocus(tab.button('Previous'));
    await tab.button('Stored').press('Enter');
    await tab.sees('1–25 of 60');
    await hasFocus(tab.button(/^Stored/));
    await tab.open('messages', { queue: 'wide' });
    await page.getByLabel('Partition', { exact: true }).fill('none');
    await page.keyboard.press('Enter');
    await tab.sees('No messages match.');
    await hasFocus(page.getByLabel('Partition', { exact: true }));
  });

  it('skips the menu', async () => {
    await tab.open('messages', { queue: 'none' });
    await page.reload();
    await tab.sees('No messages match.');
    await page.keyboard.press('Tab');
    await page.keyboard.press('Enter');
    await hasFocus(page.getByRole('heading', { name: 'Messages' }));
  });

  it('says how to see more jobs than the newest', async () => {
    await tab.open('jobs');
    await tab.sees(/Choose a queue below/, tab.card('Jobs'));
  });

  it('shows the task and the arguments of a delayed untracked job', async () => {
    await api.push(
      'later',
      range(2).map((id) => ({ task: 'remind', args: { id } })),
      { delayMs: HOUR_MS },
    );
    await tab.open('timers', { queue: 'later' });
    for (const id of range(2)) await tab.sees('remind', tab.row(`{"id":${id}}`));
  });

  it('shows the whole menu on a phone', async () => {
    await page.setViewportSize({ width: 390, height: 844 });
    const outside = (links) => links.filter((link) => link.getBoundingClientRect().right > innerWidth).length;
    assert.equal(await page.locator('nav a').evaluateAll(outside), 0);
  });
});
