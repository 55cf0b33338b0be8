// Every page has the same word for a state, whatever the API calls it there.
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { after, afterEach, before, describe, it } from 'node:test';
import { Broker } from '../support/broker.mjs';
import { launch, rejectGarbage, Tab } from './browser.mjs';
import { Api, HOUR_MS } from './support.mjs';

it('labels nothing with another name of a state', () => {
  const synonym =
    /['"`>](Pending|Processing|Leased|Backing off)\b|['"`>]Finished['"`<]|^ *(Pending|Processing|Leased):/m;
  for (const folder of ['src/lib', 'src/pages', 'src/ui']) {
    for (const file of readdirSync(folder)) {
      assert.equal(synonym.exec(readFileSync(`${folder}/${file}`, 'utf8'))?.[0], undefined, file);
    }
  }
});

describe('the words for states', () => {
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

  const queue = 'mail';
  const payload = { task: 'send', args: {} };

  /** Checks the lists of jobs and messages, and the page of the queue's only message. */
  async function listed(word) {
    await tab.open('jobs', { queue });
    await tab.sees(word, tab.card('Jobs'));
    await tab.sees(`${word} 1`, page.getByRole('group', { name: 'States' }));
    await tab.open('messages', { queue });
    await tab.sees(word, tab.row('the-message'));
    await tab.follow('the-message');
    await tab.sees(word, tab.fact('State'));
    await tab.sees(word, tab.card('Consumer groups'));
  }

  /** Checks the totals of the broker, the queue and its group. */
  async function counted(word) {
    await api.post('stats/refresh');
    for (const view of ['overview', 'queue', 'group']) {
      await page.goto('about:blank'); // these pages have the same tiles
      await tab.open(view, { queue, group: '__QUEUE_MODE__' });
      await tab.sees('1', tab.tile(word));
    }
    for (const view of ['queues', 'jobs']) {
      await page.goto('about:blank');
      await tab.open(view);
      await tab.sees('1', page.locator(`td[data-label="${word}"]`));
    }
  }

  it('follows a job from its push to its end', async () => {
    await api.unordered(queue);
    await api.push(queue, [payload], { transactionId: 'the-message' });
    const [first] = await api.pop(queue);
    await listed('Running');
    await counted('Running');
    await tab.open('queue', { queue });
    await tab.sees('Running', tab.card('Why messages are not delivered'));

    await api.ack(first, { status: 'failed', delayMs: HOUR_MS });
    await listed('Retrying');
    await counted('Waiting');
    await tab.open('queue', { queue });
    await tab.sees('Retrying', tab.card('Why messages are not delivered'));

    await tab.act('Retry all now');
    await api.work(queue, () => ({ status: 'completed' }));
    await listed('Consumed');
    await tab.open('queue', { queue });
    await tab.sees('1', tab.tile('Consumed'));
  });
});
