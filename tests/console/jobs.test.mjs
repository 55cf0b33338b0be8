// Priorities, tracked jobs, retries and the errors of failed messages, as an operator sees them.
import assert from 'node:assert/strict';
import { after, afterEach, before, describe, it } from 'node:test';
import { Broker } from '../support/broker.mjs';
import { eventually } from '../support/eventually.mjs';
import { launch, rejectGarbage, Tab } from './browser.mjs';
import { FAILURES, node, python } from './failures.mjs';
import { Api, HOUR_MS, MARKUP, path, payloads, range } from './support.mjs';

describe('jobs in the console', () => {
  let api, browser, page, tab;
  before(async () => {
    const config = `analytics: {interval: 200ms}\nstatistics: {interval: 1s}\nencryption: {key: ${'a'.repeat(64)}}`;
    api = new Api(await Broker.start({ config }));
    browser = await launch();
    page = await browser.newPage();
    await rejectGarbage(page);
    tab = new Tab(page, api.broker.url);
  });
  afterEach(() => tab.check());
  after(() => Promise.all([browser?.close(), api.broker.stop()]));

  const fail = (error) => () => ({ status: 'failed', error, delayMs: HOUR_MS });

  it('pushes with a priority and a job id', async () => {
    const queue = 'urgent';
    await api.unordered(queue);
    await api.push(queue, ['ordinary']);
    await tab.open('queue', { queue });
    await tab.act('Push message', { Priority: '4', 'Job id': 'first', Payload: '"urgent"' });
    await tab.sees('Pushed to urgent at offset 1.');
    await tab.act('Push message', { 'Job id': 'first', Payload: '"again"' });
    await tab.sees('An unfinished job already has this job id.');
    await tab.button('Cancel').click();
    const [{ data, priority, jobId }] = await api.pop(queue, { batch: 1 });
    assert.deepEqual([data, priority, jobId], ['urgent', 4, 'first']);
  });

  it('shows the warning for a priority that the queue ignores', async () => {
    await api.push('ordered', [1]);
    await tab.open('queue', { queue: 'ordered' });
    await tab.act('Push message', { Priority: '1', Payload: '2' });
    await tab.sees(/Warning: .*priority/);
  });

  it('schedules a job with a timer, and runs it now', async () => {
    const queue = 'planned';
    await api.unordered(queue);
    const fields = { Delay: '3600', Priority: '2', 'Job id': 'report', Payload: '1' };
    await tab.open('timers', { queue });
    await tab.act('Schedule timer', { Key: 'a', ...fields });
    await tab.act('Schedule timer', { Key: 'b', ...fields });
    await tab.sees('An unfinished job already has this job id.');
    await tab.open('job', { queue, jobId: 'report' });
    await tab.sees('Scheduled', tab.fact('State'));
    await tab.sees(/^\d{4}-/, tab.fact('Due'));
    await tab.sees('1', tab.card('Arguments'));
    await tab.act('Run now');
    const [{ priority, jobId }] = await api.pop(queue);
    assert.deepEqual([priority, jobId], [2, 'report']);
  });

  it('shows the arguments of a scheduled job in an encrypted queue', async () => {
    const queue = 'sealed';
    await api.unordered(queue, { encryptionEnabled: true });
    await api.push(queue, ['confidential'], { jobId: 'later', delayMs: HOUR_MS });
    await tab.open('job', { queue, jobId: 'later' });
    await tab.sees(/confidential/, tab.card('Arguments'));
  });

  it('finds a job, and follows it through its retries to its result', async () => {
    const queue = MARKUP;
    await api.unordered(queue);
    await api.push(queue, [1], { jobId: MARKUP, transactionId: 'the-message' });
    await api.work(queue, fail(python(`ValueError: ${MARKUP}`)));

    await tab.open('queue', { queue });
    await tab.act('Find job', { 'Job id': 'missing' });
    await tab.sees(/^The queue has no job with this id/);
    await tab.button('Cancel').click();
    await tab.act('Find job', { 'Job id': MARKUP });
    await tab.sees('Retrying', tab.fact('State'));
    await tab.card('Error').getByText(`ValueError: ${MARKUP}`, { exact: true }).click();
    await tab.sees(/in send_invoice/);
    await tab.act('Retry now');

    await api.work(queue, () => ({ status: 'dlq', error: node('RangeError: no such month') }));
    await tab.button('Refresh').click();
    await tab.sees('Dead', tab.fact('State'));
    await tab.sees('RangeError: no such month', tab.card('Error'));
    await tab.sees(`ValueError: ${MARKUP}`, tab.card('Timeline'));
    await tab.act('Cancel job');
    await tab.sees('Cancelled the job. It stays dead.');
    await tab.sees('Only a retry of this one job runs it again', tab.fact('Cancelled'));
    assert.ok(await tab.button('Cancel job').isDisabled());
    await tab.act('Retry now');

    await api.work(queue, () => ({ status: 'completed', result: { page: MARKUP } }));
    await tab.button('Refresh').click();
    await tab.sees('Completed', tab.fact('State'));
    await tab.sees(`{ "page": ${JSON.stringify(MARKUP)} }`, tab.card('Result'));
    await tab.select('Properties');
    await tab.sees(/^\d{4}-/, tab.fact('Finished'));
    assert.ok(await tab.button('Retry now').isDisabled());
    assert.equal(await page.locator('main img').count(), 0);
    await tab.fact('Message').getByRole('link').click();
    await tab.sees('1', tab.card('Payload'));
  });

  it('cancels a job, unless it has finished in the meantime', async () => {
    const queue = 'cancelling';
    await api.unordered(queue);
    for (const jobId of ['unwanted', 'quick']) await api.push(queue, [jobId], { jobId });
    await tab.open('job', { queue, jobId: 'unwanted' });
    await tab.act('Cancel job');
    await tab.sees('Cancelled', tab.fact('State'));
    assert.equal((await api.job(queue, 'unwanted')).state, 'cancelled');

    await tab.open('job', { queue, jobId: 'quick' });
    await tab.sees('Waiting', tab.fact('State'));
    await tab.button('Cancel job').click();
    assert.deepEqual(payloads(await api.work(queue, () => ({ status: 'completed' }))), ['quick']);
    await tab.button('Cancel job', tab.dialog).click();
    await tab.sees('The job had already finished: it is completed.');
    await tab.sees('No result was stored.');
  });

  it('lists the retrying messages with their errors, and runs them now', async () => {
    const queue = 'flaky';
    await api.unordered(queue);
    await api.push(queue, [0], { jobId: 'tracked' });
    await api.push(queue, range(FAILURES.length).slice(1));
    await api.work(queue, (n) => ({ status: 'failed', error: FAILURES[n][0], delayMs: (n + 1) * HOUR_MS }));
    await tab.open('queue', { queue });
    const card = tab.card('Retrying');
    await tab.sees('Only the first 10 are listed.', card);
    await tab.button('Show more').click();
    await tab.sees(FAILURES.at(-1)[1], card);
    assert.deepEqual(
      await card.locator('td.fill').allTextContents(),
      FAILURES.map(([, summary]) => summary),
    );
    await tab.button('View', tab.row('tracked')).click();
    await tab.sees(/in send_invoice/, tab.dialog);
    await tab.dialog.getByRole('link', { name: 'tracked' }).click();
    await tab.sees('Retrying', tab.fact('State'));

    await tab.follow(queue);
    await tab.act('Retry all now');
    await tab.sees('Retried 12 messages.');
    assert.equal((await api.work(queue, () => ({ status: 'completed' }))).length, 12);
    await tab.button('Refresh').click();
    await tab.sees('No message is retrying or dead.');
    await card.waitFor({ state: 'detached' });
  });

  it('explains why messages are not delivered', async () => {
    const [queue, consumerGroup] = [`why ${MARKUP}`, MARKUP];
    await api.unordered(queue);
    await tab.open('queue', { queue });
    await tab.sees('Nothing is holding messages back.');
    const card = tab.card('Why messages are not delivered');
    assert.equal(await card.count(), 0);

    const row = (label) => card.getByRole('listitem').filter({ has: page.locator(`.badge:text-is("${label}")`) });
    const urgent = () => card.locator('.needs-action .badge').allTextContents();
    await api.push(queue, range(3));
    await api.pop(queue, { consumerGroup, batch: 1 });
    await tab.button('Refresh').click();
    await row('Running').waitFor();
    await tab.sees('1', tab.tile('Running'));
    await tab.sees('No action is needed', card);
    assert.deepEqual(await urgent(), []);

    await api.work(queue, () => ({ status: 'dlq', error: MARKUP }), { consumerGroup });
    await tab.act('Pause');
    await row('Paused').waitFor();
    await tab.sees('2 conditions to act on', card);
    assert.deepEqual((await urgent()).sort(), ['Dead letters', 'Paused']);
    const { conditions } = await api.get(path('resources', 'queues', queue, 'conditions'));
    assert.deepEqual(
      await card.locator('li p').allTextContents(),
      conditions.map(({ message }) => message),
    );
    assert.equal(await page.locator('main img').count(), 0);

    await tab.act('Resume');
    await row('Paused').waitFor({ state: 'detached' });
    await tab.sees('2', tab.tile('Dead letters'));
    await row('Dead letters').getByRole('link', { name: 'Show dead letters' }).click();
    await page.getByRole('heading', { name: 'Dead letters', level: 1 }).waitFor();
  });

  it('tells twelve dead letters apart', async () => {
    const queue = 'twelve';
    await api.unordered(queue);
    for (const n of FAILURES.keys()) await api.push(queue, [{ n }], { transactionId: `invoice-${n}` });
    await api.work(queue, ({ n }) => ({ status: 'dlq', error: FAILURES[n][0] }));
    await tab.open('dead-letters', { queue });
    for (const [n, [, summary]] of FAILURES.entries()) {
      await tab.sees(`{"n":${n}}`, tab.row(`invoice-${n}`));
      assert.equal(await tab.row(`invoice-${n}`).locator('td.fill').textContent(), summary);
    }
    await tab.button('View', tab.row('invoice-0')).click();
    assert.equal(await tab.dialog.locator('details pre').textContent(), FAILURES[0][0]);
    await tab.button('Close').click();
  });

  it('shows the last error of a message that reached the delivery limit', async () => {
    const queue = 'limited';
    await api.unordered(queue, { maxDeliveries: 1 });
    await api.push(queue, [1]);
    await api.work(queue, () => ({ status: 'retry', error: node('Error: busy') }));
    await eventually(async () => {
      await api.get(`pop/queue/${queue}`);
      return (await api.totals(queue)).deadLetter > 0;
    });
    await tab.open('dead-letters', { queue });
    await tab.sees('Error: busy (maxDeliveries reached after 1 delivery)');
  });

  it('shows and changes the limits on jobs', async () => {
    const queue = 'limits';
    await api.unordered(queue);
    await tab.open('queue', { queue });
    await tab.select('Settings');
    await tab.sees('86,400', tab.fact('Keep finished jobs (s)'));
    await tab.act('Change options', {
      'In-flight limit': '3',
      'Keep finished jobs': '60',
      'Dead letter expiry': '120',
    });
    await tab.sees('3', tab.fact('In-flight limit'));
    await tab.sees('120', tab.fact('Dead letter expiry (s)'));
    const { options } = await api.get(`resources/queues/${queue}`);
    assert.deepEqual(
      [options.maxInFlight, options.jobRetentionSeconds, options.deadLetterRetentionSeconds],
      [3, 60, 120],
    );
  });

  it('charts the backlog from before the page was opened, through idle minutes', async () => {
    const queue = 'growing';
    await api.push(queue, range(7));
    const recorded = async () => (await api.get(`analytics/queue-ops?queue=${queue}`)).backlog.at(-1)?.messages;
    await eventually(async () => (await recorded()) === 7);
    // The pointer rests on the middle of the hour, long after the only recorded minutes.
    api.sql(`update queen.queue_backlogs set minute = minute - interval '45 minutes';
             update queen.broker_minutes set minute = minute - interval '45 minutes'`);
    await api.push(queue, range(2));
    await tab.open('queue', { queue });
    const chart = page.getByRole('figure', { name: 'Backlog' });
    await tab.sees('9', chart);
    await chart.locator('.u-over').hover();
    await tab.sees('7', chart);
  });

  it('charts the earlier backlog of one group', async () => {
    const queue = 'shared';
    await api.push(queue, range(9));
    await api.consume(queue, { consumerGroup: 'slow', batch: 1 });
    await api.consume(queue, { consumerGroup: 'fast', batch: 4 });
    const recorded = async () => (await api.get(`analytics/queue-ops?queue=${queue}&group=fast`)).backlog.at(-1);
    await eventually(async () => {
      await api.post('stats/refresh');
      return (await recorded())?.messages === 5;
    });
    api.sql(`update queen.group_backlogs set minute = minute - interval '45 minutes'`);
    await api.consume(queue, { consumerGroup: 'fast', batch: 2 });
    await tab.open('group', { queue, group: 'fast' });
    const chart = page.getByRole('figure', { name: 'Backlog' });
    await tab.sees('3', chart);
    await chart.locator('.u-over').hover();
    await tab.sees('5', chart);
  });

  it('keeps long names and errors inside the page, on a laptop and on a phone', async () => {
    await page.reload(); // the notices of earlier tests would cover a phone's page
    const [queue, partition, consumerGroup, jobId] = ['q', 'p', 'g', 'j'].map((letter) => letter.repeat(150));
    await api.unordered(queue);
    await api.push(queue, [1], { partition, jobId });
    const error = python(`ValueError: ${'e'.repeat(500)}`);
    await api.work(queue, fail(error));
    await api.work(queue, fail(error), { consumerGroup });
    const clipped = () =>
      [document.documentElement, ...document.querySelectorAll('.scroll, .card, .conditions')].filter(
        (each) => each.scrollWidth > each.clientWidth,
      ).length;
    for (const name of ['queue', 'job']) {
      await tab.open(name, { queue, jobId });
      await tab.sees(/^ValueError: e/, tab.card(name === 'job' ? 'Error' : 'Retrying'));
      if (name === 'job') await page.locator('summary').click();
      for (const width of [390, 1366]) {
        await page.setViewportSize({ width, height: 768 });
        assert.equal(await page.evaluate(clipped), 0, `${name} at ${width} px`);
      }
    }
  });
});
