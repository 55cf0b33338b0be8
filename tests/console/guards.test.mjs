// A form does what it says, and neither erases nor creates anything by accident.
import assert from 'node:assert/strict';
import { after, afterEach, before, describe, it } from 'node:test';
import { Broker } from '../support/broker.mjs';
import { launch, rejectGarbage, Tab } from './browser.mjs';
import { Api, HOUR_MS, range } from './support.mjs';

describe('the forms of the console', () => {
  let api, browser, page, tab;
  before(async () => {
    api = new Api(await Broker.start());
    browser = await launch();
    page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
    await rejectGarbage(page);
    tab = new Tab(page, api.broker.url);
  });
  afterEach(() => tab.check());
  after(() => Promise.all([browser?.close(), api.broker.stop()]));

  const exists = async (queue) => (await api.request('GET', `resources/queues/${queue}/options`)).status === 200;
  const dead = (fields) => ({ taskName: 'mail', ack: { status: 'dlq', error: 'no' }, ...fields });

  it('previews a seek, and asks for the name if it skips messages or repeats jobs', async () => {
    const queue = 'ledger';
    await api.push(queue, range(3));
    await api.consume(queue);
    let effect, asked;
    await page.route('**/seek-preview', (route) => {
      asked = route.request().postDataJSON();
      return route.fulfill({ json: effect });
    });
    await tab.open('group', { queue, group: 'g' });
    for (const [skipped, repeated, taskQueue, text, asksName] of [
      [0, 3, false, /^This skips 0 messages and repeats 3 messages\.$/, false],
      [2, 0, false, /^This skips 2 messages and repeats 0/, true],
      [0, 3, true, /repeats 3 jobs\. Finished jobs will run again/, true],
    ]) {
      effect = { skipped, repeated, taskQueue };
      await tab.button('Seek').click();
      assert.ok(await tab.button('Seek', tab.dialog).isDisabled());
      await tab.dialog.getByLabel('The end').check();
      await tab.sees(text, tab.dialog);
      await tab.dialog.getByRole('button', { name: 'Seek', disabled: asksName }).waitFor();
      await tab.button('Cancel').click();
      await tab.dialog.waitFor({ state: 'detached' });
    }
    assert.deepEqual(asked, { toEnd: true, partition: 'Default' });

    effect = { skipped: 0, repeated: 0, taskQueue: false };
    await tab.button('Seek').click();
    await tab.dialog.getByLabel('The end').check();
    await tab.sees(/^This skips 0/, tab.dialog);
    effect.skipped = 5;
    await tab.button('Seek', tab.dialog).click();
    await tab.sees(/^The queue has changed/, tab.dialog);
    await tab.dialog.getByLabel('to confirm').fill(queue);
    await tab.button('Seek', tab.dialog).click();
    await tab.sees('Moved g in 1 partition.');
  });

  it('offers no action for a group that does not exist', async () => {
    await api.push('unread', [1]);
    await tab.open('group', { queue: 'unread', group: 'nobody' });
    await tab.sees('Consumer group not found');
    assert.equal(await tab.button(/Seek|Delete/).count(), 0);
  });

  it('does not create a deleted queue again', async () => {
    await api.unordered('gone');
    await tab.open('queue', { queue: 'gone', tab: 'settings' });
    await tab.button('Change options').click();
    await api.call('DELETE', 'resources/queues/gone');
    await tab.dialog.getByLabel('Retry limit').fill('9');
    await tab.button('Change options', tab.dialog).click();
    await tab.sees('Queue not found.', tab.dialog);
    await tab.button('Cancel').click();
    await tab.button('Purge').waitFor({ state: 'detached' });
    await tab.open('messages');
    await tab.act('Push message', { Queue: 'gone', Payload: '1' });
    await tab.sees(/^Queue not found. Correct the name/, tab.dialog);
    assert.equal(await exists('gone'), false);
  });

  it('keeps the other values of an override, and an existing timer', async () => {
    const queue = 'limited';
    await api.unordered(queue, { keyed: true });
    await api.call('PUT', `resources/queues/${queue}/limits/acme`, { rate: '5/s' });
    await tab.open('queue', { queue, tab: 'partitions' });
    await tab.button('Add override').click();
    await tab.dialog.getByLabel('Running').fill('2');
    await tab.dialog.getByLabel('Key', { exact: true }).fill('acme');
    await tab.sees(/^This key already has an override/, tab.dialog);
    assert.equal(await tab.dialog.getByLabel('Rate').inputValue(), '5/s');
    await api.call('PUT', `resources/queues/${queue}/limits/acme`, { rate: '5/s', burst: 3 });
    await tab.button('Add override', tab.dialog).click();
    await tab.sees('Saved the limits of acme.');
    const { overrides } = await api.get(`resources/queues/${queue}/limits`);
    assert.deepEqual(overrides, [{ key: 'acme', running: 2, rate: '5/s', burst: 3 }]);

    await api.post('timers', [
      { op: 'schedule', queue, timerKey: 'k', txn: 'k', delayMs: HOUR_MS, payload: btoa('1') },
    ]);
    await tab.open('timers', { queue });
    await tab.act('Schedule timer', { Key: 'k', Delay: '60', Payload: '2' });
    await tab.sees(/^A timer has this key/, tab.dialog);
    await tab.dialog.getByLabel('Replace').check();
    await tab.button('Schedule timer', tab.dialog).click();
    await tab.sees(/^The timer is rescheduled/);
  });

  it('shows an invalid option at its field', async () => {
    await api.unordered('picky');
    await tab.open('queue', { queue: 'picky', tab: 'settings' });
    await tab.act('Change options', { 'Retry backoff': '500' });
    const error = tab.dialog.locator('.field:has([name=retryBackoff]:focus)').getByRole('alert');
    await tab.sees(/^retryBackoff must be/, tab.dialog);
    const { y } = await error.boundingBox();
    assert.ok(y > 0 && y < 900);
    assert.equal(await tab.dialog.getByLabel('Retry backoff').inputValue(), '500');
  });

  it('retries the untracked dead jobs too', async () => {
    const queue = 'mixed';
    await api.unordered(queue);
    await api.run(queue, [...range(30).map(() => dead()), dead({ jobId: 'one' }), dead({ taskName: 'other' })]);
    await tab.open('jobs', { queue, state: 'dead', taskName: 'mail' });
    await tab.act('Retry all', { 'Dead jobs (31)': true });
    await tab.sees('Retried 31 jobs.');
    assert.equal((await api.job(queue, 'one')).state, 'waiting');
    assert.equal((await api.totals(queue)).deadLetter, 1);
  });

  it('says that a job cannot be retried without its dead letter', async () => {
    await api.unordered('final');
    await api.run('final', [dead({ jobId: 'last' })]);
    await tab.open('dead-letters', { queue: 'final' });
    await tab.button('Delete').click();
    await tab.sees('The job last stays dead, and cannot be retried afterwards.', tab.dialog);
  });

  it('does not ignore an error type in a search by arguments', async () => {
    await tab.open('jobs', { queue: 'final', args: 'id=1', errorType: 'KeyError' });
    await tab.sees(/^A search by arguments cannot use/);
    assert.ok(await page.getByLabel('Error type').isVisible());
    assert.equal(await tab.button('Remove unfinished').count(), 0);
  });
});
