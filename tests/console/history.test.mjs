// The timeline of a job after retries and cancellations. With SCREENSHOTS set to a folder, the tests save it there.
import assert from 'node:assert/strict';
import { after, afterEach, before, describe, it } from 'node:test';
import { Broker } from '../support/broker.mjs';
import { eventually } from '../support/eventually.mjs';
import { launch, rejectGarbage, Tab } from './browser.mjs';
import { Api, HOUR_MS, path, range, waitFor } from './support.mjs';

const jobId = 'order-1';
const LAPTOP = { width: 1440, height: 900 };
const sleep = (name) => ({ op: 'await', suspend: true, waits: [{ name, signals: [name], sleep: true }] });

describe('the history of a job', () => {
  let api, browser, page, tab;
  before(async () => {
    api = new Api(await Broker.start());
    browser = await launch();
    page = await browser.newPage({ viewport: LAPTOP });
    await page.addInitScript(() => localStorage.setItem('queen.interval', '200'));
    await rejectGarbage(page);
    tab = new Tab(page, api.broker.url);
  });
  afterEach(() => tab.check());
  after(() => Promise.all([browser?.close(), api.broker.stop()]));

  async function start(queue) {
    await api.unordered(queue, { leaseTime: 600 });
    await api.push(queue, [{ task: 'checkout', args: { customer: 'acme' } }], { jobId });
    const [message] = await api.pop(queue);
    await tab.open('job', { queue, jobId });
    return message;
  }

  async function seesRows(...expected) {
    const describeRow = (row) => `${row.querySelector('.name span span').textContent}: ${row.cells[1].textContent}`;
    const read = async () =>
      Promise.all((await page.locator('.timeline tbody tr').all()).map((row) => row.evaluate(describeRow)));
    await eventually(async () => (await read().catch(() => [])).join() === expected.join()).catch(() => {});
    assert.deepEqual(await read(), expected);
  }

  async function fitsPhone(name) {
    const folder = process.env.SCREENSHOTS;
    if (folder) await page.screenshot({ path: `${folder}/${name}.png` });
    await page.setViewportSize({ width: 390, height: 844 });
    await page.waitForFunction(() => document.documentElement.scrollWidth <= innerWidth);
    if (folder) await page.screenshot({ path: `${folder}/${name}-phone.png`, fullPage: true });
    await page.setViewportSize(LAPTOP);
  }

  it('shows a dead job that was retried and has completed', async () => {
    await api.ack(await start('retried'), { status: 'dlq', error: 'Timeout' });
    await tab.sees('Dead', tab.fact('State'));
    await tab.act('Retry now');
    await api.ack((await api.pop('retried'))[0], { status: 'completed' });
    const again = ['Command: Retried', 'Attempt 1 after retry: Completed', 'Job: Completed'];
    await seesRows('In the queue: Waited', 'Attempt 1: Failed', 'Job: Dead', ...again);
    await fitsPhone('history-retried');
  });

  it('shows a sleep as a sleep, and keeps the arguments after its cancellation', async () => {
    await api.steps(await start('sleeps'), sleep('cool-off'));
    await seesRows('In the queue: Waited', 'Attempt 1: Suspended', 'cool-off: Sleeping', 'Job: Suspended');
    await tab.sees(/^\d{4}-/, tab.fact('Sleeps until'));
    await tab.act('Cancel job');
    await seesRows('In the queue: Waited', 'Attempt 1: Cancelled', 'cool-off: Cancelled', 'Job: Cancelled');
    await tab.sees('{ "customer": "acme" }', tab.card('Arguments'));
  });

  it('keeps the cancellation of a handler that goes on and returns', async () => {
    const message = await start('stubborn');
    await tab.act('Cancel job');
    await tab.sees('Cancelling', tab.fact('State'));
    await api.ack(message, { status: 'completed' });
    await seesRows('In the queue: Waited', 'Attempt 1: Completed', 'Command: Cancelled', 'Job: Completed');
  });

  it('shows every fan-out, and opens at the current wait', async () => {
    const first = await start('parents');
    const items = (name, length) => range(length).map((n) => ({ queue: 'parts', jobId: `${name}-${n}`, payload: n }));
    await api.fanOut(first, 'resize', items('resize', 8));
    await api.work('parts', (n) => ({ status: n === 7 ? 'dlq' : 'completed', error: 'corrupt' }), { batch: 8 });
    await api.fanOut((await api.pop('parents'))[0], 'publish', items('publish', 7));
    await page.reload();
    const children = (name, length, state) => range(length).map((n) => `${name}-${n}: ${state}`);
    await seesRows(
      ...['In the queue: Waited', 'Attempt 1: Suspended', 'resize: Children', 'resize-7: Dead'],
      ...[...children('resize', 5, 'Completed'), '2 more: Not shown', 'publish: Waiting for children'],
      ...[...children('publish', 6, 'Waiting'), '1 more: Not shown', 'Job: Suspended'],
    );
    assert.ok(await page.locator('.timeline .scroll').evaluate((box) => box.scrollTop > 0));
    await fitsPhone('history-fan-outs');
  });

  it('names the awaited signal after another, and forgets a signal before a retry', async () => {
    const queue = 'approvals';
    await api.steps(await start(queue), waitFor('approval'));
    await tab.act('Send signal', { Name: 'aproval' });
    await tab.sees('Stored the signal, but no wait expects it yet. The job waits for approval.');
    await api.post(path('jobs', queue, jobId, 'signals', 'approval'), { value: 'malformed' });
    await api.ack((await api.pop(queue))[0], { status: 'failed', delayMs: HOUR_MS, error: 'TypeError' });
    await tab.sees('Retrying', tab.fact('State'));
    await tab.act('Retry now', { 'approval Signal': true });
    await tab.sees('The job forgot 1 step, and is due now.');
    await tab.sees('approval', tab.row('Forgot'));
  });
});
