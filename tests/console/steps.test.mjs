// The steps, children and signals of a job.
import assert from 'node:assert/strict';
import { after, afterEach, before, describe, it } from 'node:test';
import { Broker } from '../support/broker.mjs';
import { launch, rejectGarbage, Tab } from './browser.mjs';
import { Api, HOUR_MS, MARKUP, path, range, waitFor } from './support.mjs';

/** Step names cannot have ASCII control characters, but they can change the direction of text. */
const NAME = `${MARKUP}\u202e`;
const SHOWN = `${MARKUP}\\u202e`;

describe('steps in the console', () => {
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

  /** Starts a job, and returns its message. */
  async function start(queue, jobId) {
    await api.unordered(queue);
    await api.push(queue, [{ task: 'book', args: { trip: MARKUP } }], { jobId });
    return (await api.pop(queue))[0];
  }

  it('shows progress, steps and what a job waits for, and sends the signal', async () => {
    const [queue, jobId] = ['imports', MARKUP];
    const fence = await start(queue, jobId);
    const value = `${MARKUP}\u001b[31m`;
    await api.steps(
      fence,
      { op: 'save', name: `saved ${NAME}`, value },
      { op: 'progress', value: { rows: 7 } },
      waitFor(NAME),
    );
    await tab.open('job', { queue, jobId });
    await tab.sees('Suspended', tab.fact('State'));
    await tab.sees(SHOWN, tab.fact('Waits for'));
    assert.ok(await tab.button('Retry now').isDisabled());
    await tab.sees(/^\d{4}-/, tab.fact('Waits until'));
    await tab.sees('{"rows":7}', tab.fact('Progress'));
    await tab.sees(JSON.stringify(value), tab.row(`saved ${SHOWN}`));
    await tab.sees(`{ "trip": ${JSON.stringify(MARKUP)} }`, tab.card('Arguments'));
    assert.equal(await page.locator('main img').count(), 0);

    await tab.button('Send signal').click();
    assert.equal(await tab.dialog.getByLabel('Name').inputValue(), NAME);
    await tab.dialog.getByLabel('Value').fill('{');
    await tab.button('Send signal', tab.dialog).click();
    await tab.sees(/^The value is not valid JSON/);
    await tab.dialog.getByLabel('Value').fill('12345678901234567891');
    await tab.button('Send signal', tab.dialog).click();
    await tab.sees('12345678901234567891', tab.card('Timeline'));
    assert.equal((await api.pop(queue))[0].jobId, jobId);
    await tab.act('Send signal', { Name: NAME });
    await tab.sees(/^The job already has this signal/);
    assert.equal((await api.get(path('jobs', queue, jobId, 'steps'))).steps.length, 2);
  });

  it('pages through the children, and links them to their parent', async () => {
    const fence = await start('parents', 'parent');
    const items = range(30).map((n) => ({ queue: 'rows', jobId: `row-${n}`, payload: n }));
    await api.fanOut(fence, NAME, items);
    const outcomes = [
      { status: 'completed', result: 'fine' },
      { status: 'dlq', error: MARKUP },
    ];
    await api.work('rows', (n) => outcomes[n], { batch: 2 });
    await tab.open('job', { queue: 'parents', jobId: 'parent' });
    await tab.sees(MARKUP, tab.card('Timeline').getByRole('row', { name: 'row-1' }));
    await tab.select('Children');
    const children = tab.card(`Children of ${NAME}`);
    const child = (name) => children.getByRole('row').filter({ has: page.getByText(name, { exact: true }) });
    await tab.sees('2 of 30 finished', children);
    await tab.sees('"fine"', child('row-0'));
    await tab.sees(MARKUP, child('row-1'));
    await tab.button('Next').click();
    await tab.sees('Waiting', child('row-25'));
    assert.equal(await page.locator('td.id').count(), 5);
    await tab.follow('row-29');
    await tab.fact('Parent').getByRole('link', { name: 'parent' }).click();
    await tab.sees(SHOWN, tab.fact('Waits for'));
    await tab.act('Send signal', { Name: NAME });
    await tab.sees(/this step waits for children/);
    await tab.button('Cancel').click();

    await tab.select('Children');
    await page.getByLabel('State').selectOption('Dead');
    await child('row-0').waitFor({ state: 'detached' });
    await child('row-1').waitFor();
    assert.equal(await page.locator('td.id').count(), 1);
    await api.push('rows', [0], { jobId: 'orphan' });
    await tab.open('jobs', { queue: 'rows', parent: 'parents/parent' });
    await page.getByRole('link', { name: 'Waiting 28' }).waitFor();
  });

  it('lets the operator choose among the awaited signals', async () => {
    const queue = 'approvals';
    const wait = { name: 'decision', signals: ['approved', 'rejected'], timeoutMs: HOUR_MS };
    await api.steps(await start(queue, 'loan'), { op: 'await', waits: [wait], suspend: true });
    await api.push(queue, [1], { jobId: 'other', delayMs: HOUR_MS });
    await tab.open('jobs', { queue, waitsFor: 'rejected' });
    await tab.button('Send signal', tab.row('loan')).click();
    assert.equal(await tab.row('other').count(), 0);
    await tab.sees('The job waits for approved or rejected.');
    assert.equal(await tab.dialog.getByLabel('Name').inputValue(), '');
    await tab.dialog.getByLabel('Name').fill('rejected');
    await tab.button('Send signal', tab.dialog).click();
    assert.equal((await api.pop(queue))[0].jobId, 'loan');
  });

  it('shows interrupted steps and unread messages, and restarts a compensated job', async () => {
    const [queue, jobId] = ['sagas', 'order-1'];
    const held = await start(queue, jobId);
    const notices = await api.post(path('resources', 'queues', queue, 'notices'), {});
    await api.steps(held, { op: 'save', kind: 'interrupted', name: 'charge' });
    await api.post(path('jobs', queue, jobId, 'messages', 'coupon'), { value: 1 });
    await api.ack(held, { status: 'dlq', error: 'Timeout' });
    const [notice] = await api.pop(notices.queue);
    await api.steps(notice, { op: 'hook', name: jobId, compensates: true });
    await api.ack(notice, { status: 'completed' });

    await tab.open('job', { queue, jobId });
    await tab.sees('Interrupted', tab.row('charge'));
    await tab.sees('Unread message', tab.row('coupon'));
    await tab.act('Retry now', { Restart: true });
    await tab.sees('The job forgot everything, and is due now.');
    assert.equal((await api.pop(queue))[0].jobId, jobId);
  });

  it('marks the failed step, forgets chosen steps, and retries dead children', async () => {
    const [queue, jobId] = ['trips', 'trip-1'];
    const first = await start(queue, jobId);
    const save = (name, durationMs) => ({ op: 'save', name, value: name, durationMs });
    await api.steps(first, save('hotel', 2500), save(NAME, 40));
    await api.fanOut(first, 'seats', [{ queue: 'seats', jobId: 'seat-1', payload: 1 }]);
    await api.work('seats', () => ({ status: 'dlq', error: 'sold out' }));
    const [second] = await api.pop(queue);
    await api.steps(second, { op: 'fail', name: 'flight' });
    await api.ack(second, { status: 'dlq', error: 'NoSeats: none left' });

    await tab.open('job', { queue, jobId });
    await tab.sees('2.5 s', tab.row('hotel'));
    await tab.sees('1 dead', tab.card('Timeline'));
    await tab.sees('seat-1', tab.card('Timeline')); // the child loads last, and shifts the rows below it
    await tab.sees('NoSeats: none left', tab.row('flight'));
    assert.deepEqual(await tab.card('Timeline').locator('tr:has(.badge.bad) .depth-1 > span').allTextContents(), [
      'flight',
    ]);
    await tab.act('Retry now', { [SHOWN]: true, 'dead children (1)': true });
    await tab.sees('The job forgot 1 step, and is due now.');
    const { steps } = await api.get(path('jobs', queue, jobId, 'steps'));
    assert.deepEqual(
      steps.map(({ name }) => name),
      ['hotel'],
    );
    assert.equal((await api.pop('seats'))[0].jobId, 'seat-1');
    await tab.row('flight').waitFor({ state: 'detached' });
  });
});
