// The pages of a job and of a queue: what comes first, and their tabs. With SCREENSHOTS set to a folder, the tests save them there.
import assert from 'node:assert/strict';
import { after, afterEach, before, beforeEach, describe, it } from 'node:test';
import { Broker } from '../support/broker.mjs';
import { eventually } from '../support/eventually.mjs';
import { launch, rejectGarbage, Tab } from './browser.mjs';
import { python } from './failures.mjs';
import { Api, HOUR_MS, path, range, waitFor } from './support.mjs';

const LAPTOP = { width: 1440, height: 900 };
const PHONE = { width: 390, height: 844 };
const ERROR = 'GatewayError: the carrier returned 503';

describe('the pages of a job and a queue', () => {
  let api, browser, page, tab;
  let shift = -400;
  const skip = (seconds) => api.shiftClock((shift += seconds));

  /** Runs a workflow for 398 s: a failed attempt, steps, a signal and children. Then it ends with `outcome`. */
  async function runWorkflow(jobId, outcome) {
    const queue = 'orders';
    const save = (name, durationMs, value) => ({ op: 'save', name, value, durationMs });
    skip(-410 - shift);
    await api.push(queue, [{ task: 'checkout', args: { order: 1042 } }], { jobId, taskName: 'checkout' });
    skip(12);
    const [first] = await api.pop(queue);
    skip(30);
    await api.steps(first, save('reserve', 28_000, { items: 3 }));
    skip(15);
    await api.ack(first, { status: 'failed', delayMs: 0, error: python('TimeoutError: the bank did not respond') });
    const [second] = await api.pop(queue);
    skip(45);
    await api.steps(second, save('charge', 41_000, 'ch_81'), waitFor('approval'));
    skip(150);
    await api.post(path('jobs', queue, jobId, 'signals', 'approval'), { value: 'ann' });
    const parcels = range(2).map((n) => ({ queue: 'parcels', jobId: `${jobId}-parcel-${n}`, payload: n }));
    await api.fanOut((await api.pop(queue))[0], 'pack', parcels);
    skip(8);
    for (const child of await api.pop('parcels')) {
      skip(50);
      await api.ack(child, { status: 'completed' });
    }
    const [last] = await api.pop(queue);
    skip(50);
    if (outcome.error) await api.steps(last, { op: 'fail', name: 'ship' });
    else await api.steps(last, save('ship', 48_000, 'DHL 7731'));
    await api.ack(last, outcome);
  }

  /** Records traffic in each of the last minutes, as a broker would have. */
  function mockHistory(failing) {
    return page.route('**/analytics/worker-metrics*', async (route) => {
      const json = await (await route.fetch()).json();
      const last = Math.floor(Date.parse(json.timeRange.to) / 60_000);
      json.timeSeries = range(58).map((age) => {
        const acks = 600 + Math.round(120 * Math.sin(age / 4));
        const ackFailed = failing && age < 20 ? acks : 0;
        const rates = { pushPerSecond: acks / 55, popPerSecond: acks / 60, ackPerSecond: acks / 60 };
        const timestamp = new Date((last - age) * 60_000).toJSON();
        return { timestamp, ...rates, ackFailed, ackSuccess: acks - ackFailed, avgLagMs: acks / 9, maxLagMs: acks / 2 };
      });
      await route.fulfill({ json });
    });
  }

  before(async () => {
    api = new Api(await Broker.start({ config: 'analytics: {interval: 200ms}' }));
    for (const queue of ['orders', 'parcels', 'mail']) await api.unordered(queue, { leaseTime: 3600 });
    await api.unordered('shipping', { keyed: true, leaseTime: 3600 });
    await runWorkflow('order-1', { status: 'completed', result: { tracking: 'DHL 7731', total: 129.5 } });
    await runWorkflow('order-2', { status: 'dlq', error: python(ERROR) });
    skip(-shift);
    const jobs = (length, taskName, ack) => range(length).map(() => ({ taskName, ack }));
    const failure = { errorType: 'GatewayError', error: python(ERROR) };
    await api.run('mail', jobs(40, 'send', { status: 'completed' }));
    await api.run('shipping', jobs(24, 'book_label', { status: 'dlq', ...failure }));
    await api.run('shipping', jobs(12, 'book_label', { status: 'failed', delayMs: HOUR_MS, ...failure }));
    await api.push('shipping', range(30), { partition: 'acme' });
    await api.pop('shipping', { batch: 3 });
    await api.get('resources/conditions'); // stores what the broker has counted
    await api.post('stats/refresh');
    browser = await launch();
  });
  beforeEach(async () => {
    page = await browser.newPage({ viewport: LAPTOP });
    await rejectGarbage(page);
    tab = new Tab(page, api.broker.url);
  });
  afterEach(async () => {
    await page.unrouteAll({ behavior: 'ignoreErrors' });
    await page.close();
    tab.check();
  });
  after(() => Promise.all([browser?.close(), api.broker.stop()]));

  const selected = () => page.getByRole('tab', { selected: true }).textContent();
  const tabInAddress = () => new URLSearchParams(page.url().split('?')[1]).get('tab');

  /** Checks that a card is whole on a laptop's first screen, and that a phone needs no sideways scrolling. */
  async function assertFits(card, name) {
    const folder = process.env.SCREENSHOTS;
    if (folder) await page.screenshot({ path: `${folder}/${name}.png` });
    const { y, height } = await tab.card(card).boundingBox();
    assert.ok(y + height <= LAPTOP.height, `${card} ends at ${y + height} px`);
    const scrolling = (all) => all.filter((each) => each.scrollHeight > each.clientHeight).length;
    assert.equal(await tab.card(card).locator('.scroll').evaluateAll(scrolling), 0);
    await page.setViewportSize(PHONE);
    await page.waitForFunction(() => document.documentElement.scrollWidth <= innerWidth);
    if (folder) await page.screenshot({ path: `${folder}/${name}-phone.png`, fullPage: true });
  }

  for (const [jobId, state, section, text] of [
    ['order-1', 'Completed', 'Result', /DHL 7731/],
    ['order-2', 'Dead', 'Error', ERROR],
  ]) {
    it(`opens a job that is ${state} with its outcome and its whole timeline`, async () => {
      await tab.open('job', { queue: 'orders', jobId });
      await tab.sees(state, tab.fact('State'));
      await tab.sees(text, tab.card(section));
      await tab.sees(/^6 min \d+ s$/, tab.fact('Duration'));
      const timeline = tab.card('Timeline');
      await timeline.getByRole('link', { name: `${jobId}-parcel-1` }).waitFor();
      const names = await timeline.locator('td.name > span > span').allTextContents();
      const second = ['Attempt 2', 'charge', 'approval', 'pack', `${jobId}-parcel-0`, `${jobId}-parcel-1`, 'ship'];
      assert.deepEqual(names, ['In the queue', 'Attempt 1', 'reserve', ...second, 'Job']);
      await tab.sees('TimeoutError: the bank did not respond', tab.row('Attempt 1'));
      assert.deepEqual(await timeline.locator('.axis span').allTextContents(), ['0 s', '2 min', '4 min', '6 min']);
      await assertFits('Timeline', `job-${state.toLowerCase()}`);
    });
  }

  for (const [queue, troubled] of [
    ['mail', false],
    ['shipping', true],
  ]) {
    it(`opens the queue ${queue} with its conditions, one row of figures and its charts`, async () => {
      await mockHistory(troubled);
      await tab.open('queue', { queue });
      await tab.sees(troubled ? 'Jobs lost' : 'Nothing is holding messages back.');
      await tab.sees(troubled ? 'GatewayError' : 'No message is retrying or dead.', page.getByRole('tabpanel'));
      for (const name of ['Throughput', 'Backlog']) await page.getByRole('figure', { name }).waitFor();
      const tops = await page.locator('.tiles > div').evaluateAll((all) => all.map((each) => each.offsetTop));
      assert.equal(new Set(tops).size, 1);
      await assertFits('Traffic', troubled ? 'queue-troubled' : 'queue-healthy');
    });
  }

  it('charts failed acks apart from completed ones', async () => {
    for (const [queue, seen, unseen] of [
      ['shipping', 'Failed', 'Completed'],
      ['mail', 'Completed', 'Failed'],
    ]) {
      const url = `analytics/worker-metrics?queue=${queue}`;
      const history = await eventually(async () => {
        const recorded = await api.get(url);
        return recorded.timeSeries.some((point) => point.ackMessages > 0) && recorded;
      });
      // The legend shows the last minute, so the range must end with the acks.
      history.timeRange.to = history.timeSeries.find((point) => point.ackMessages > 0).timestamp;
      await page.route(`**/${url}*`, (route) => route.fulfill({ json: history }));
      await tab.open('queue', { queue });
      const legend = (hasText) => page.getByRole('figure', { name: 'Throughput' }).locator('li', { hasText });
      await tab.sees(/[1-9]/, legend(seen));
      await tab.sees('0/s', legend(unseen));
    }
  });

  it('has one number for the running jobs', async () => {
    await tab.open('queue', { queue: 'shipping', tab: 'partitions' });
    await tab.sees('3', tab.tile('Running'));
    await tab.button(/^Show \d more$/).click();
    await tab.sees(/^Consumers are working on messages/);
    await tab.fact('Whole queue').waitFor();
    assert.doesNotMatch(await page.locator('main').innerText(), /\b3 messages|Running now/);
  });

  it('keeps the tab in the address', async () => {
    await tab.open('queue', { queue: 'mail', hours: 6 });
    await tab.select('Settings');
    assert.match(page.url(), /queue=mail&hours=6&tab=settings$/);
    await page.reload();
    await tab.card('Options').waitFor();
    assert.equal(await tab.card('Partitions').count(), 0);
    for (const [name, params, label] of [
      ['queue', { queue: 'mail', tab: 'unknown' }, 'Failures'],
      ['queue', { queue: 'mail', 'partitions.q': 'Def' }, 'Keys and partitions'],
      ['job', { queue: 'orders', jobId: 'order-1' }, 'Arguments'],
      ['job', { queue: 'orders', jobId: 'order-1', tab: 'properties' }, 'Properties'],
    ]) {
      await page.goto('about:blank');
      await tab.open(name, params);
      assert.equal(await selected(), label);
    }
  });

  it('reaches the tabs and their contents from the keyboard', async () => {
    await tab.open('queue', { queue: 'mail' });
    await tab.button('7 d').focus();
    await page.keyboard.press('Tab');
    for (const [key, name, label] of [
      ['ArrowRight', 'partitions', 'Keys and partitions'],
      ['End', 'settings', 'Settings'],
      ['ArrowRight', 'failures', 'Failures'],
      ['ArrowRight', 'partitions', 'Keys and partitions'],
      ['Home', 'failures', 'Failures'],
      ['ArrowLeft', 'settings', 'Settings'],
    ]) {
      await page.keyboard.press(key);
      assert.deepEqual([tabInAddress(), await selected()], [name, label]);
    }
    await page.keyboard.press('Tab');
    await page.keyboard.press('Enter');
    await tab.dialog.getByLabel('Retry limit').waitFor();
  });

  it('names a tolerated wait, which needs no action', async () => {
    const condition = { reason: 'tolerated', needsAction: false, level: null, group: null, messages: 4, at: null };
    const json = { conditions: [{ ...condition, message: 'Jobs wait.', nextStep: null }], backlogs: [] };
    await page.route('**/queues/mail/conditions', (route) => route.fulfill({ json }));
    await tab.open('queue', { queue: 'mail' });
    await tab.sees('No action is needed');
    const badge = page.getByText('Waiting for a consumer');
    assert.ok(await badge.evaluate((each) => each.scrollWidth <= each.clientWidth));
    assert.equal(await page.getByText('Nothing is holding').count(), 0);
  });

  it('sends only the options that the user has changed', async () => {
    await page.route('**/configure', (route) => route.fulfill({ json: {} }));
    async function change(fields) {
      const [request] = await Promise.all([page.waitForRequest('**/configure'), tab.act('Change options', fields)]);
      return request.postDataJSON().options;
    }
    await tab.open('queue', { queue: 'mail', tab: 'settings' });
    assert.deepEqual(await change({ 'Retry limit': '9' }), { retryLimit: 9 });
    await tab.sees('Off', tab.fact('Alert after (s)'));
    assert.deepEqual(await change({ 'Alert after': '600' }), { alertAfterSeconds: 600 });
  });
});
