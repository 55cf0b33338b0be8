// The page of a job that continues.
import { after, afterEach, before, describe, it } from 'node:test';
import assert from 'node:assert/strict';
import { Broker } from '../support/broker.mjs';
import { eventually } from '../support/eventually.mjs';
import { launch, rejectGarbage, Tab } from './browser.mjs';
import { Api } from './support.mjs';

describe('entities in the console', () => {
  const queue = 'carts';
  let api, browser, tab;
  before(async () => {
    api = new Api(await Broker.start());
    browser = await launch();
    const page = await browser.newPage();
    await rejectGarbage(page);
    tab = new Tab(page, api.broker.url);
  });
  afterEach(() => tab.check());
  after(() => Promise.all([browser?.close(), api.broker.stop()]));

  it('shows the run and the unread messages', async () => {
    for (const id of 'ab') await api.post(`jobs/${queue}/ann/start/add`, { id, start: { payload: 1 } });
    const { partitionId, offset, leaseId } = await eventually(
      async () => (await api.get(`pop/queue/${queue}?wait=true&timeout=1000`))?.messages?.[0],
    );
    await api.post('steps', { items: [{ partitionId, offset, leaseId, op: 'continue', value: 2 }] });
    await tab.open('job', { queue, jobId: 'ann' });
    await tab.sees('Unread messages', tab.card('Summary'));
    assert.match(await tab.card('Summary').innerText(), /Run\s+1\s+Unread messages\s+2/);
  });
});
