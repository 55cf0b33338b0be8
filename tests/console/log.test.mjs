// The stored log of a job, and the unfinished steps that the console derives from it.
import assert from 'node:assert/strict';
import { after, afterEach, before, describe, it } from 'node:test';
import { Broker } from '../support/broker.mjs';
import { eventually } from '../support/eventually.mjs';
import { launch, rejectGarbage, Tab } from './browser.mjs';
import { Api, MARKUP, path, range, waitFor } from './support.mjs';

const jobId = MARKUP;
const STARTED = { event: 'attemptStarted', text: 'attempt started' };
const ended = (how, durationMs) => ({
  event: 'attemptEnded',
  text: `attempt ${how} after ${durationMs} ms`,
  durationMs,
});
const stepStarted = (step) => ({ event: 'stepStarted', step, text: 'step started' });
const stepEnded = (step) => ({ event: 'stepEnded', step, text: 'step completed after 40 ms', durationMs: 40 });
const DROPPED = 'The start of this log was dropped. A job keeps about its newest MiB.';
const longLines = (length) => range(length).map(() => ({ text: 'x'.repeat(8192) }));

describe('logs in the console', () => {
  let api, browser, page, tab, panel;
  before(async () => {
    api = new Api(await Broker.start());
    browser = await launch();
    page = await browser.newPage();
    await page.addInitScript(() => localStorage.setItem('queen.interval', '200'));
    await rejectGarbage(page);
    tab = new Tab(page, api.broker.url);
    panel = page.getByRole('log');
  });
  afterEach(() => tab.check());
  after(() => Promise.all([browser?.close(), api.broker.stop()]));

  /** Pops the job as `worker`, and returns its message with functions that append to its output. */
  async function take(queue, worker) {
    const [message] = await api.pop(queue);
    const { partitionId, offset, leaseId } = message;
    let seq = 0;
    async function write(content) {
      const items = [{ partitionId, offset, leaseId, seq: ++seq, ...content }];
      assert.deepEqual((await api.post('output', { worker, items })).unstored, []);
    }
    return { ...message, write, log: (...lines) => write({ lines }) };
  }

  async function start(queue) {
    await api.unordered(queue, { leaseTime: 600 });
    await api.push(queue, [{ task: 'import', args: {} }], { jobId });
    return take(queue, 'first');
  }

  const open = (queue) => tab.open('job', { queue, jobId, tab: 'log' });
  const texts = () => panel.locator('p > span').allTextContents();
  const isAtEnd = () => panel.evaluate((box) => box.scrollHeight - box.scrollTop - box.clientHeight < 2);
  // A search by text or role would examine every line of a long log.
  const endsWith = (text) =>
    page.waitForFunction((end) => document.querySelector('[role=log]')?.lastChild.textContent.endsWith(end), text);

  async function seesAttempt(worker, ...cells) {
    for (const cell of cells) await tab.sees(cell, tab.row(worker));
  }

  const seesStep = (name, state) => tab.sees(state, tab.row(name));

  it('shows a hint until there is a line, and then shows lines as text', async () => {
    const job = await start('texts');
    await open('texts');
    await tab.sees('--store-logs');
    await tab.sees(/nothing from print, loguru, winston/);
    await Promise.all([page.waitForResponse(/\/log$/), job.write({ values: [1] })]);
    await tab.sees('--store-logs');
    await job.log({ text: MARKUP }, { text: '\x1b[31mred\b\r\u202eleft', step: 'a\u202eb' }, { text: 'one\n\ttwo' });
    await endsWith('two');
    assert.deepEqual(await texts(), [MARKUP, String.raw`\x1b[31mred\x08\x0d\u202eleft`, 'one\n\ttwo']);
    await tab.sees(String.raw`[a\u202eb]`, panel);
    assert.equal(await page.locator('main img').count(), 0);
    assert.equal(await page.getByText(DROPPED).count(), 0);
  });

  it('lists failed and running attempts with their unfinished steps', async () => {
    const first = await start('flows');
    await first.log(STARTED, stepStarted('download'));
    await open('flows');
    await seesAttempt('first', 'Running');
    await seesStep('download', 'Running');
    await api.ack(first, { status: 'failed' });
    await seesAttempt('first', 'Failed');
    await seesStep('download', 'Unfinished');

    const second = await take('flows', 'second');
    await second.log(STARTED, ended('began to wait', 3));
    await api.steps(second, waitFor('go'));
    await api.post(path('jobs', 'flows', jobId, 'signals', 'go'), { value: 1 });
    const third = await take('flows', 'third');
    await third.log(STARTED, ...['parse', 'resize', 'upload'].map(stepStarted), stepEnded('resize'));
    await seesAttempt('third', 'Attempt 2', 'Running');
    for (const step of ['parse', 'upload']) await seesStep(step, 'Running');
    await seesAttempt('first', 'Attempt 1', 'Failed');
    assert.equal(await tab.row('resize').count(), 0);
  });

  it('continues after a retry of a dead job, and starts again when the id is reused', async () => {
    const first = await start('retries');
    await first.log(STARTED, ended('failed', 12));
    await api.ack(first, { status: 'dlq' });
    await open('retries');
    await seesAttempt('first', 'Failed');
    await tab.act('Retry now');
    const second = await take('retries', 'second');
    await second.log(STARTED, ended('completed', 7));
    await api.ack(second, { status: 'completed' });
    await seesAttempt('second', 'Attempt 1 after retry', 'Completed');
    await tab.sees('4 lines');

    await (await start('retries')).log({ text: 'another job' });
    await eventually(async () => (await texts()).join() === 'another job');
  });

  it('keeps its lines while the broker is down, and then continues', async () => {
    const job = await start('outage');
    await job.log({ text: 'before' });
    await open('outage');
    await endsWith('before');
    await api.broker.process.stop();
    await tab.card('Log').getByRole('alert').waitFor();
    assert.deepEqual(await texts(), ['before']);
    await api.broker.launch();
    await job.log({ text: 'after' });
    await endsWith('after');
    assert.deepEqual(await texts(), ['before', 'after']);
  });

  it('follows the end unless the reader has scrolled up', async () => {
    const job = await start('scrolling');
    async function grow(text) {
      await job.log(...longLines(3), { text });
      await endsWith(text);
    }
    await open('scrolling');
    await grow('one');
    assert.ok(await isAtEnd());
    await panel.evaluate((box) => box.scrollTo(0, 100));
    await tab.button('Go to end').waitFor();
    await grow('two');
    assert.equal(await panel.evaluate((box) => box.scrollTop), 100);
    await tab.button('Go to end').click();
    await grow('three');
    assert.ok(await isAtEnd());
  });

  it("drops its oldest lines, and keeps the running steps and the reader's position", async () => {
    const job = await start('endless');
    await job.log(STARTED, stepStarted('copy'));
    await open('endless');
    for (const round of range(4)) {
      await job.log(...longLines(90), { text: `round ${round}` });
      await endsWith(`round ${round}`);
      if (round === 0) assert.equal(await page.getByText(DROPPED).count(), 0);
    }
    assert.ok((await texts()).length < 4 * 90);
    assert.ok(await isAtEnd());
    await seesAttempt('first', 'Running');
    await seesStep('copy', 'Running');

    await panel.scrollIntoViewIfNeeded();
    await panel.evaluate((box) => box.scrollBy(0, -100));
    await tab.button('Go to end').waitFor();
    const position = async () => (await panel.getByText('round 3').boundingBox()).y;
    const earlier = await position();
    await job.log(...longLines(90), { text: 'unseen' });
    await endsWith('unseen');
    await eventually(async () => Math.abs((await position()) - earlier) < 2);
  });

  it('shows a full log whose oldest lines were deleted before it could read them', async () => {
    const job = await start('full');
    await job.log(STARTED, stepStarted('prepare'));
    await open('full');
    await seesStep('prepare', 'Running');
    await page.context().setOffline(true);
    await job.log(stepEnded('prepare'), stepStarted('copy'));
    const lines = range(20_000).map((n) => ({ text: `copied row ${n} of the table orders`, step: 'copy' }));
    for (let n = 0; n < lines.length; n += 1000) await job.log(...lines.slice(n, n + 1000));
    await page.context().setOffline(false);
    await endsWith(lines.at(-1).text);
    const shown = await texts();
    assert.ok(shown.length > 5000 && shown.length < lines.length, `${shown.length} lines`);
    assert.deepEqual(
      shown,
      lines.slice(-shown.length).map(({ text }) => text),
    );
    assert.ok(await isAtEnd());
    await tab.sees(/^The last [\d,]+ lines$/, page.locator('h2'));
    await tab.sees(DROPPED);
    assert.deepEqual(await page.locator('.timeline .depth-1 > span').allTextContents(), ['copy']);
  });
});
