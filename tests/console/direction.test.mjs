// A name with right-to-left characters must not reorder the text around it.
import assert from 'node:assert/strict';
import { after, afterEach, before, describe, it } from 'node:test';
import { Broker } from '../support/broker.mjs';
import { launch, rejectGarbage, Tab } from './browser.mjs';
import { Api, range } from './support.mjs';

/** Each name, and how the console shows it. */
const NAMES = {
  'an override': ['pay\u202eroll', String.raw`pay\u202eroll`],
  'an override between unmatched isolates': ['a\u2069\u202eb\u2067', String.raw`a\u2069\u202eb\u2067`],
  'Hebrew words': ['שלח דואר', 'שלח דואר'],
  'an Arabic word': ['فاتورة', 'فاتورة'],
  'a right-to-left mark': ['pay\u200f', 'pay\u200f'],
};

/** Returns the texts in which a printable ASCII character is drawn to the left of the previous one on its line. */
function reordered(elements) {
  return elements.flatMap((element) => {
    const texts = document.createTreeWalker(element, NodeFilter.SHOW_TEXT);
    const range = new Range();
    let last;
    while (texts.nextNode()) {
      for (const { index } of texts.currentNode.data.matchAll(/[!-~]/g)) {
        range.setStart(texts.currentNode, index);
        range.setEnd(texts.currentNode, index + 1);
        const box = range.getBoundingClientRect();
        if (last && Math.abs(box.top - last.top) < 4 && box.left < last.left) return [element.textContent];
        last = box;
      }
    }
    return [];
  });
}

describe('right-to-left text', () => {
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

  const assertInOrder = async () =>
    assert.deepEqual(await page.locator('h1, h2, p, small, label, td, pre').evaluateAll(reordered), []);

  for (const [kind, [name, shown]] of Object.entries(NAMES)) {
    it(`keeps the sentences in order around a name with ${kind}`, async () => {
      const queue = name;
      const ack = { status: 'dlq', errorType: name, error: `${name}: 3 of 4 failed` };
      await api.unordered(queue);
      await api.run(
        queue,
        range(5).map(() => ({ taskName: name, ack })),
      );

      await tab.open('overview');
      await page.locator('.troubled').getByText('Jobs failing').waitFor();
      await assertInOrder();
      const failing = (await tab.unfold(shown)).filter({ hasText: `The task ${shown} fails most` });
      await failing.waitFor();
      await assertInOrder();

      await tab.open('dead-letters', { queue });
      await tab.sees(`${shown}: 3 of 4 failed`);
      await assertInOrder();

      await tab.open('queue', { queue });
      await tab.act('Push message', { Payload: '1' });
      await tab.sees(`Pushed to ${shown} at offset 5.`);
      await assertInOrder();
      await tab.act('Delete queue', { 'to confirm': shown });
      await tab.card('All queues').waitFor();
      assert.equal((await api.request('GET', `resources/queues/${encodeURIComponent(queue)}`)).status, 404);
    });
  }

  it('shows the words of a Hebrew name from right to left', async () => {
    await tab.open('queue', { queue: 'שלח דואר' });
    await tab.sees('שלח דואר', page.locator('h1'));
    assert.deepEqual(await page.locator('h1 bdi').allTextContents(), ['שלח דואר']);
  });
});
