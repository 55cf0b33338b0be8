// "What happened to the mail for order 4711?", with the README's kind of worker.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { after, afterEach, before, describe, it } from 'node:test';
import { promisify } from 'node:util';
import { Broker } from '../support/broker.mjs';
import { launch, rejectGarbage, Tab } from './browser.mjs';
import { Api, range } from './support.mjs';

const JOBS = Number(process.env.JOBS ?? 2000);
const ORDER = 4711 % JOBS;
const APPLICATION = `
from queen_broker import App, PermanentError

app = App(name="shop", strict=True)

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
  afterEach(async ({ name }) => {
    const folder = process.env.SCREENSHOTS;
    if (folder) await page.screenshot({ path: `${folder}/${name.replace(/\W+/g, '-')}.png` });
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
    await tab.sees('Finished', tab.row('confirm'));
    await tab.sees(/the mailbox is full/, tab.row('invoice'));
    assert.equal(await tab.card('Jobs').locator('tbody tr').count(), 2);
  });

  it('removes a campaign after showing its size', async () => {
    const calls = range(300).map((n) => ({ task: n % 3 ? 'campaign' : 'reset', args: { n } }));
    await api.push('mail', calls);
    await tab.open('jobs', { queue: 'mail', taskName: 'campaign', state: 'waiting' });
    await tab.button('Remove waiting').click();
    await tab.sees('200 waiting jobs', tab.dialog);
    await tab.dialog.getByLabel('to confirm').fill('mail');
    await tab.button('Remove waiting', tab.dialog).click();
    await tab.sees('Removed 200 jobs. 0 started and 0 scheduled jobs stay.');
    assert.deepEqual(
      await api.drain('mail'),
      calls.filter(({ task }) => task === 'reset'),
    );
  });
});
