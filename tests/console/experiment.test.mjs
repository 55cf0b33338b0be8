// The Strategies page after the guard has stopped an experiment. tests/strategies/guard_test.py stages a real stop.
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { Broker } from '../support/broker.mjs';
import { launch, rejectGarbage, Tab } from './browser.mjs';
import { Api } from './support.mjs';

const CONFIG = 'candidates: {routes: [{queue: "exports*", split: {a: hotlist, b: sqlscan, period: 1h}}]}';
const TARGET = 'gold/*:p50=250ms';
const REASON = `sqlscan misses ${TARGET} for gold/initech`;

const GROUP = {
  queue: 'exports',
  group: '__QUEUE_MODE__',
  pairs: 8,
  outcome: 'a',
  verdict: REASON,
  metrics: {
    throughput: {
      name: 'throughput',
      unit: 'msg/s',
      a: 70,
      b: 46.7,
      ratio: { value: 0.667, low: 0.6, high: 0.74 },
      better: 'a',
    },
    finish: { name: 'mean time to finish', unit: 'ms', a: null, b: null, ratio: null, better: null },
  },
  worseFor: [
    { customer: 'gold/initech', target: TARGET, arm: 'b', a: { jobs: 112, late: 0 }, b: { jobs: 110, late: 64 } },
  ],
  undecided: [{ customer: 'gold/hooli', target: TARGET, arm: 'b', a: { jobs: 5, late: 0 }, b: { jobs: 4, late: 3 } }],
  undecidedCount: 1,
  prefixes: [
    { prefix: 'gold/acme', a: { share: 0.5, waitP95Ms: 3.5 }, b: { share: 1, waitP95Ms: 3.2 } },
    { prefix: 'gold/initech', a: { share: 0.5, waitP95Ms: 3.5 }, b: { share: 0, waitP95Ms: 568 } },
  ],
};

describe('a stopped experiment in the console', () => {
  let api, browser;
  before(async () => {
    api = new Api(await Broker.start({ config: CONFIG }));
    browser = await launch();
  });
  after(() => Promise.all([browser?.close(), api.broker.stop()]));

  it('says why the guard stopped it, who was harmed, and what serves now', async () => {
    const json = await api.get('system/candidates');
    const stopped = { id: 'c0ffee', at: new Date().toJSON(), queue: 'exports', reason: REASON };
    json.routes[0].stopped = stopped;
    json.differences = [{ route: 'mail', message: 'brokers differ in the route mail' }];
    Object.assign(json.routes[0].experiment, {
      stopped,
      serving: 'a',
      outcome: 'a',
      targets: [TARGET],
      groups: [GROUP],
    });
    const page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
    await rejectGarbage(page);
    await page.route('**/system/candidates', (route) => route.fulfill({ json }));
    const tab = new Tab(page, api.broker.url);
    await tab.open('strategies');

    const card = tab.card('Experiment on exports*');
    await tab.sees(`Stopped The guard has stopped sqlscan because of the queue exports: ${REASON}.`, card);
    await tab.sees(/^Only hotlist has served since \d{4}-/, card);
    assert.deepEqual(await card.locator('.badge').allTextContents(), ['Stopped']);
    await tab.sees('64 of 110', tab.row('Clearly worse for').locator('xpath=ancestor::table'));
    await tab.sees('3 of 4', tab.row('gold/hooli'));
    await tab.sees(/The brokers differ in the route mail/, tab.card('Brokers differ'));
    await tab.sees('0%', tab.row('568 ms'));
    assert.equal(await card.getByText('mean time to finish').count(), 0);
    await tab.sees('hotlist (the guard has stopped sqlscan)', tab.card('Routes'));
    if (process.env.SCREENSHOTS) await page.screenshot({ path: `${process.env.SCREENSHOTS}/experiment-stopped.png` });
    await page.route('**/system/stops/c0ffee', (route) => route.fulfill({ json: { lifted: true } }));
    await tab.button('Lift the stop').click();
    await page.getByRole('dialog').getByRole('button', { name: 'Lift the stop' }).click();
    await tab.sees('sqlscan serves again.');
    tab.check();
  });
});
