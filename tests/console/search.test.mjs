// "What happened to the mail for order 4711?", with the README's kind of worker.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { after, afterEach, before, describe, it } from 'node:test';
import { promisify } from 'node:util';
import { Broker } from '../support/broker.mjs';
import { launch, rejectGarbage, Tab } from './browser.mjs';
import { Api, HOUR_MS, MARKUP, range } from './support.mjs';

const JOBS = Number(process.env.JOBS ?? 2000);
const ORDER = 4711 % JOBS;
const APPLICATION = `
from queen_broker import App, PermanentError

app = App(name="shop")

@app.task(queue="mail")
def confirm(order: int) -> None: ...

@app.task(queue="mail", track=True)
def invoice(order: int) -> None:
    if order == ${ORDER}:
        raise PermanentError("the mailbox is full")

confirm.enqueue_many([{"order": n} for n in range(${JOBS * 0.9})])
invoice.enqueue_many([{"order": ${ORDER} + n} for n in range(${JOBS * 0.1})])
app.work(drain=True)
`;

describe('the search for a job', () => {
  let api, browser, page, tab;
  before(async () => {
    api = new Api(await Broker.start());
    const env = { ...process.env, QUEEN_URL: api.broker.url };
    await promisify(execFile)('/usr/bin/python3', ['-c', APPLICATION], { env, maxBuffer: Infinity });
    browser = await launch();
    page = await browser.newPage({ viewport: { width: 1366, height: 800 } });
    await rejectGarbage(page);
    tab = new Tab(page, api.broker.url);
  });
  async function screenshot(name) {
    const folder = process.env.SCREENSHOTS;
    if (folder) await page.screenshot({ path: `${folder}/${name.replace(/\W+/g, '-')}.png` });
  }
  afterEach(async ({ name }) => {
    await screenshot(name);
    tab.check();
  });
  after(() => Promise.all([browser?.close(), api.broker.stop()]));

  it('opens with counts and the newest jobs', async () => {
    await tab.open('jobs');
    await page.getByRole('link', { name: `All ${JOBS.toLocaleString('en')}`, exact: true }).waitFor();
    await tab.sees('invoice', tab.card('Jobs'));
  });

  it('finds the tracked and the untracked job of an order at once', async () => {
    await page.getByLabel('Arguments').fill(`order=${ORDER}`);
    await tab.button('Filter').click();
    await tab.sees(/^Searched [\d,]+ jobs$/);
    await tab.sees('Consumed', tab.row('confirm'));
    await tab.sees(/the mailbox is full/, tab.row('invoice'));
    assert.equal(await tab.card('Jobs').locator('tbody tr').count(), 2);
  });

  const call = (task, args) => ({ task, args });

  async function confirmRemoval(queue) {
    await tab.dialog.getByLabel('to confirm').fill(queue);
    await screenshot(`removal from ${queue}`);
    await tab.button('Remove unfinished', tab.dialog).click();
  }

  it('counts all task queues and no stream', async () => {
    for (const n of range(19)) await api.push(`tasks-${n}`, [call('sync', { n })]);
    await api.push('clicks', range(50));
    for (const queue of ['clicks', 'tasks-0']) await api.consume(queue, { status: 'completed' });
    await api.post('stats/refresh');
    await tab.open('jobs');
    await tab.button('Refresh').click();
    await tab.sees('The newest of 20 task queues');
    await page.getByRole('link', { name: 'Waiting 19', exact: true }).waitFor();
    await tab.sees('sync', tab.card('Jobs'));
  });

  it('does not show the messages of a stream as waiting', async () => {
    await tab.open('jobs', { queue: 'clicks' });
    await tab.sees('Stored', tab.card('Jobs'));
    assert.equal(await page.getByText('Waiting').count(), 0);
  });

  it('points from Cancel all only to an enabled button', async () => {
    for (const [filter, enabled] of [
      [{}, false],
      [{ taskName: 'invoice', state: 'scheduled' }, true],
      [{ taskName: 'invoice', idPrefix: 'a' }, false],
    ]) {
      await tab.open('jobs', { queue: 'mail', ...filter });
      await page.getByRole('button', { name: 'Remove unfinished', disabled: !enabled }).waitFor();
      await tab.button('Cancel all').click();
      await tab.sees(enabled ? /use Remove unfinished/ : /filter only by task or argument/, tab.dialog);
      await tab.button('Close').click();
    }
  });

  it('removes the waiting, delayed and retrying jobs of a campaign with one confirmation', async () => {
    const campaign = (length) => range(length).map((n) => call('campaign', { n }));
    await api.push('mail', campaign(100));
    for (let left = 100; left > 0;) {
      left -= (await api.work('mail', () => ({ status: 'failed', delayMs: HOUR_MS }))).length;
    }
    await api.push('mail', campaign(1000));
    await api.push('mail', campaign(1000), { delayMs: HOUR_MS });
    await api.push('mail', [call('reset', {})]);
    await tab.open('jobs', { queue: 'mail', taskName: 'campaign' });
    await tab.button('Remove unfinished').click();
    await tab.sees('2,100 jobs', tab.dialog);
    assert.deepEqual(await tab.dialog.locator('dd').allTextContents(), ['1,000', '1,000', '100', '0']);
    await confirmRemoval('mail');
    await tab.sees('Removed 2,100 jobs. No unfinished match stays.');
    await tab.sees('Removed', tab.card('Jobs'));
    const { waiting, scheduled, retrying } = await api.get('resources/queues/mail/counts');
    assert.deepEqual([waiting, scheduled, retrying], [1, 0, 0]);
    assert.deepEqual(await api.drain('mail'), [call('reset', {})]);
  });

  it('shows the matched paths, the hooks and what stays', async () => {
    const queue = 'orders';
    const order = call('ship', { id: 7 });
    await api.unordered(queue, { leaseTime: 3600 });
    await api.push(queue, [order], { jobId: 'workflow' });
    const waits = [{ name: 'approval', signals: ['approval'] }];
    await api.steps((await api.pop(queue))[0], { op: 'await', waits, suspend: true });
    await api.push(queue, [order]);
    await api.pop(queue);
    await api.push(queue, [call('ship', { [MARKUP]: { id: 7 } })]);
    const payload = btoa(JSON.stringify(order));
    await api.post('timers', [{ op: 'schedule', queue, timerKey: MARKUP, txn: 't', payload, everyMs: HOUR_MS }]);
    await tab.open('jobs', { queue, args: 'id=7' });
    await tab.sees('workflow');
    await tab.button('Remove unfinished').click();
    await tab.sees(`args.${MARKUP}.id, args.id`, tab.dialog);
    await tab.sees(/\(1\) are cancelled, so their failure hooks run/, tab.dialog);
    await tab.sees(MARKUP, tab.dialog);
    await confirmRemoval(queue);
    await tab.sees('Removed 2 jobs. Not removed: 1 running job, 1 recurring schedule.');
    assert.equal((await api.job(queue, 'workflow')).state, 'cancelled');
  });
});
