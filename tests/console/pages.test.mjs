// Uses every page as an operator would, and checks the effects through the API.
import assert from 'node:assert/strict';
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { after, afterEach, before, describe, it } from 'node:test';
import { Broker } from '../support/broker.mjs';
import { eventually } from '../support/eventually.mjs';
import { launch, rejectGarbage, Tab } from './browser.mjs';
import { Api, MARKUP, payloads, range } from './support.mjs';

const CONFIG = `
server_id: first-broker
analytics: {interval: 200ms}
`;

describe('the console', () => {
  let api, browser, page, tab;
  before(async () => {
    api = new Api(await Broker.start({ config: CONFIG }));
    browser = await launch();
    page = await browser.newPage();
    await rejectGarbage(page);
    tab = new Tab(page, api.broker.url);
  });
  afterEach(() => tab.check());
  after(() => Promise.all([browser?.close(), api.broker.stop()]));

  /** Repeats `traffic` and refreshes until a chart's legend shows a value above zero for `series`. */
  async function charted(title, series, traffic) {
    const value = page.getByRole('figure', { name: title }).locator('li', { hasText: series }).locator('b');
    await eventually(async () => {
      if (/[1-9]/.test(await value.textContent())) return true;
      await traffic();
      const loaded = page.waitForEvent('requestfinished', (request) => /metrics|candidates/.test(request.url()));
      await Promise.all([loaded, tab.button('Refresh').click()]);
      return false;
    });
  }

  it('shows no error behind a proxy that blocks the metrics', async () => {
    const blocked = (url) => url.pathname.startsWith('/metrics');
    await page.route(blocked, (route) => route.fulfill({ status: 403, body: 'Forbidden' }));
    await tab.open('overview');
    await tab.sees('All brokers', tab.card('Traffic'));
    await page.getByRole('figure', { name: 'Throughput' }).waitFor();
    assert.equal(await page.getByRole('alert').count(), 0);
    await tab.open('brokers');
    await page.getByText(/withholds this broker's metrics/).waitFor();
    assert.equal(await page.getByRole('alert').count(), 0);
    await page.unroute(blocked);
  });

  it('explains every empty page', async () => {
    const texts = {
      overview: /Nothing has consumed/,
      queues: /no queues yet/,
      tasks: /No worker has reported/,
      jobs: /no queues yet/,
      workers: /No worker has reported/,
      schedules: /no schedules/,
      groups: /after its first pop/,
      messages: /No messages/,
      traces: /No consumer has recorded/,
      'dead-letters': /No dead letters/,
      timers: /No timers/,
      keys: /No lock is held/,
      brokers: /No mesh plugin/,
      strategies: /To compare two sources/,
      nowhere: /Page not found/,
    };
    for (const [name, text] of Object.entries(texts)) {
      await tab.open(name);
      await tab.sees(text);
    }
  });

  it('creates, configures and deletes a queue', async () => {
    await tab.open('queues');
    await tab.act('Create queue', { Name: 'made' });
    await tab.select('Settings');
    await tab.act('Change options', { 'Retry limit': '7' });
    await tab.sees('7', tab.card('Options'));
    await tab.sees('0', page.locator('dt:text("Time to live") + dd'));
    assert.equal(api.sql("select retry_limit, ttl is null from queen.queues where name = 'made'"), '7|t\n');

    await tab.act('Change options', { 'Dead letter queue': { label: 'Off' }, 'Retain consumed messages (s)': '60' });
    await page.getByText('Warning: option completedRetentionSeconds has no effect').waitFor();
    await tab.sees('60 (retention is off)', tab.card('Options'));
    await tab.sees('Off', page.locator('dt:text("Dead letter queue") + dd'));
    assert.equal(
      api.sql("select dead_letter_queue or dlq_after_max_retries from queen.queues where name = 'made'"),
      'f\n',
    );

    await tab.button('Delete queue').click();
    assert.ok(await tab.button('Delete queue', tab.dialog).isDisabled());
    await tab.button('Cancel').click();
    assert.equal((await api.totals('made')).total, 0);
    await tab.act('Delete queue', { 'to confirm': 'made' });
    await tab.sees('Deleted queue made.');
    await tab.open('queue', { queue: 'made' });
    await tab.sees('Queue not found');
  });

  it('pushes a payload exactly, and keeps the form after an error', async () => {
    await tab.open('messages', { queue: 'exact' });
    await tab.act('Push message', { 'Transaction id': 'big', Payload: '{', 'Create a missing': true });
    await tab.sees(/not valid JSON/);
    await tab.dialog.getByLabel('Payload').fill('{"id":12345678901234567891}');
    await tab.button('Push message', tab.dialog).click();
    await tab.follow('big');
    await tab.sees('{ "id": 12345678901234567891 }');
  });

  it('searches, pages and sorts', async () => {
    await api.post('push', {
      items: [...range(30), 17].map((n) => ({ queue: 'wide', partition: `p${10 + n}`, payload: n })),
    });
    await tab.open('queue', { queue: 'wide', tab: 'partitions' });
    await tab.button('Next').click();
    await tab.sees('26–30 of 30');
    await tab.button('Waiting').click();
    const rows = tab.card('Partitions').locator('tbody tr');
    await tab.sees('p27', rows.first());
    await page.getByLabel('Search partitions').fill('P38');
    await tab.sees('p38', rows.first());
    assert.equal(await rows.count(), 1);

    await tab.follow('Browse messages');
    await tab.button('Next').click();
    await tab.sees('Page 2');
    assert.equal(await page.locator('tbody tr').count(), 6);
    await page.getByLabel('State').selectOption('completed');
    await tab.button('Filter').click();
    await tab.sees('No messages match.');
  });

  it('seeks and deletes a group', async () => {
    await api.push('history', range(3));
    await api.consume('history', { consumerGroup: 'readers' });
    await api.post('stats/refresh');
    await tab.open('groups');
    await tab.follow('readers');
    await tab.act('Seek all partitions', { 'The beginning': true });
    await tab.sees('3', tab.tile('Waiting'));
    await tab.act('Seek', { 'The end': true, 'to confirm': 'history' });
    await tab.sees('0', tab.tile('Waiting'));
    await tab.act('Seek', { 'A point in time': true, 'Local time': '2001-01-01T00:00' });
    await tab.sees('3', tab.tile('Waiting'));
    await tab.act('Delete group');
    await tab.sees('Deleted readers from history. It had not finished 3 messages.');
    assert.equal((await api.request('GET', 'consumer-groups/readers')).status, 404);
  });

  it('replays and deletes dead letters', async () => {
    const queue = 'failing';
    await api.push(queue, range(102));
    await api.consume(queue, { status: 'dlq' });
    await api.push(queue, ['chosen'], { transactionId: 'chosen' });
    await api.consume(queue, { status: 'dlq' });
    await tab.open('dead-letters', { queue });
    await page.getByLabel('Select chosen').check();
    await tab.act('Replay selected');
    await tab.sees('102 dead letters');
    await tab.act('Replay all');
    await tab.sees(/^Replayed 102 dead letters\.( Warning: the group g has no consumer.*)?$/); // pops are recorded late
    assert.deepEqual(payloads(await api.consume(queue, { status: 'dlq' })), ['chosen', ...range(102)]);

    await tab.button('Refresh').click();
    await tab.sees('103 dead letters');
    await tab.act('Delete', {}, page.locator('tbody tr').first());
    await tab.sees('102 dead letters');
    await tab.act('Delete all', { 'to confirm': queue });
    await tab.sees('No dead letters match.');
  });

  it('schedules, shows and deletes a timer', async () => {
    await tab.open('timers');
    await tab.act('Schedule timer', {
      Queue: 'later',
      Key: MARKUP,
      Delay: '86400',
      Payload: '"żółw"',
      'Create a missing': true,
    });
    await tab.follow('later');
    await tab.button('View', tab.row(MARKUP)).click();
    await tab.sees('"żółw"');
    await tab.button('Close').click();
    await tab.act('Delete');
    await tab.sees('No timers match.');
  });

  it('lists timers by due time or by key', async () => {
    const timer = (timerKey, delayMs) => ({
      op: 'schedule',
      queue: 'agenda',
      timerKey,
      delayMs,
      txn: 't',
      payload: 'MQ==',
    });
    await api.post('timers', [timer('a', 7_200_000), timer('b', 3_600_000)]);
    const firstRow = page.locator('tbody tr').first();
    await tab.open('timers', { queue: 'agenda' });
    await tab.sees('b', firstRow);
    await page.getByLabel('Order').selectOption('key');
    await tab.button('Filter').click();
    await tab.sees('a', firstRow);
  });

  it('keeps every value and action in sight with long names, on a laptop and on a phone', async () => {
    const [queue, partition, group] = ['q', 'p', 'g'].map((letter) => letter.repeat(150));
    const [{ transaction_id: transactionId }] = await api.push(queue, ['v'.repeat(500)], { partition });
    const [{ partitionId }] = await api.consume(queue, {
      partition,
      consumerGroup: group,
      status: 'dlq',
      error: 'e'.repeat(500),
    });
    await api.post('traces', { partitionId, transactionId, data: queue, consumerGroup: group, traceNames: partition });
    const pages = {
      queue: { queue, tab: 'partitions' },
      group: { queue, group },
      messages: { queue },
      message: { partitionId, transactionId },
      'dead-letters': { queue },
    };
    const clipped = () =>
      [document.documentElement, ...document.querySelectorAll('.scroll')].filter(
        (each) => each.scrollWidth > each.clientWidth,
      ).length;
    const size = page.viewportSize();
    for (const [name, params] of Object.entries(pages)) {
      await tab.open(name, params);
      await page
        .locator(name === 'message' ? 'td[data-label=Traces]' : `td:has-text("${partition}")`)
        .first()
        .waitFor();
      for (const width of [1366, 390]) {
        await page.setViewportSize({ width, height: 768 });
        assert.equal(await page.evaluate(clipped), 0, `${name} at ${width} px`);
      }
    }
    await page.setViewportSize(size);
    await api.call('DELETE', `resources/queues/${queue}`);
  });

  it('shows the active consumers of a group', async () => {
    const pop = (params) => api.get(`pop/queue/watched?${new URLSearchParams({ consumerGroup: 'g', ...params })}`);
    await api.push('watched', [1]);
    await pop({ autoAck: true });
    const waiting = pop({ consumerId: MARKUP, wait: true, timeout: 60_000 });
    await tab.open('group', { queue: 'watched', group: 'g' });
    await tab.sees('Polling', tab.row(MARKUP));
    await tab.sees('(all without an id)', tab.card('Active consumers'));
    await api.push('watched', [2]);
    await waiting;
  });

  it('schedules a recurring timer with headers', async () => {
    await tab.open('timers', { queue: 'reports' });
    await tab.act('Schedule timer', {
      Key: 'monthly',
      'Create a missing': true,
      'by cron': '0 9 1 * *',
      'Time zone': 'Europe/Rome',
      Headers: '{"a":1}',
      Payload: '1',
    });
    await tab.sees('0 9 1 * * (Europe/Rome)');
    await tab.button('View').click();
    await tab.sees('{"a":1}');
    await tab.button('Close').click();
  });

  it('configures, pauses and purges a work queue', async () => {
    const queue = 'work';
    await api.push(queue, range(3));
    await tab.open('queue', { queue });
    await tab.sees('hotlist', page.locator('main > header'));
    await tab.select('Settings');
    await tab.act('Change options', {
      Ordering: { label: 'None' },
      'Retry backoff': '1.5',
      'Delivery limit': '5',
      'Redrive queue': '007',
    });
    await tab.sees('Individual', tab.card('Options'));
    const { options } = await api.get('resources/queues/work');
    assert.deepEqual(
      [options.ordering, options.retryBackoff, options.maxDeliveries, options.redriveQueue],
      ['none', 1.5, 5, '007'],
    );

    await tab.act('Push message', { Delay: '3600', Payload: '1' });
    await tab.sees('1', tab.tile('Delayed pushes'));
    await tab.act('Pause');
    await tab.sees('Paused');
    assert.deepEqual(await api.consume(queue), []);
    await tab.open('queues');
    await tab.sees('Paused', tab.row(queue));
    await tab.follow(queue);
    await tab.act('Resume');
    await tab.sees('Resumed queue work.');
    await tab.act('Purge', { 'to confirm': queue });
    await tab.sees('Purged 4 messages from work.');
  });

  it('finds a stuck message, intervenes, and replays it to its group', async () => {
    const queue = 'stuck';
    await api.post('configure', { queue, options: { ordering: 'none' } });
    await api.push(queue, [0], { partition: 'a' });
    await api.push(queue, [1], { partition: 'b', transactionId: MARKUP, headers: { origin: 'shop' } });
    await api.consume(queue, { partition: 'b', consumerGroup: 'billing' });
    const pop = () => api.get('pop/queue/stuck/partition/b?consumerGroup=mail');
    const { leaseId } = await pop();

    await tab.open('messages', { queue });
    await tab.act('Find by id', { 'Transaction id': 'missing' });
    await tab.sees('No stored message has this transaction id.');
    await tab.button('Cancel').click();
    await tab.act('Find by id', { 'Transaction id': MARKUP });
    await tab.sees('{ "origin": "shop" }', tab.card('Headers'));
    await tab.act('Change lease', { 'Lease id': leaseId, 'Remaining time': '0' });
    await tab.sees('Retrying', tab.row('mail'));
    assert.equal((await pop()).messages[0].deliveryAttempt, 2);
    await tab.button('Refresh').click();
    await tab.sees('2', tab.row('mail'));
    await tab.act('Redeliver', { Delay: '3600' });
    await tab.sees('Retrying', tab.row('mail'));
    const hidden = await tab.row('mail').locator('[data-label="Hidden until"]').textContent();
    assert.ok(Date.parse(hidden) > Date.now(), hidden);
    await tab.act('Dead-letter', { Reason: 'crashes the worker' });
    await tab.sees('Consumed', tab.row('mail'));

    await tab.open('dead-letters', { queue });
    await tab.sees('crashes the worker');
    await tab.act('Replay all', { 'Deliver to': { label: 'Only the group that failed' } });
    await tab.sees(/^Replayed 1 dead letter\.( Warning: the group mail has no consumer.*)?$/);
    assert.deepEqual(await api.consume(queue, { partition: 'b', consumerGroup: 'billing' }), []);
    assert.deepEqual(payloads(await api.consume(queue, { partition: 'b', consumerGroup: 'mail' })), [1]);
  });

  it('offers to intervene only in the next message of a cumulative queue', async () => {
    await api.push('ordered', range(2));
    const [first, second] = (await api.get('pop/queue/ordered?batch=2')).messages;
    await tab.open('message', { partitionId: second.partitionId, transactionId: second.transactionId });
    await tab.sees('Running');
    assert.ok(await tab.button('Redeliver').isDisabled());
    assert.ok(await tab.button('Dead-letter').isDisabled());
    await tab.open('messages', { queue: 'ordered' });
    await tab.follow(first.transactionId);
    await tab.act('Redeliver');
    await tab.sees('The message will be delivered to (default) again.');
    await tab.act('Dead-letter');
    await tab.sees('Consumed');
    assert.deepEqual(payloads((await api.get('pop/queue/ordered?batch=2')).messages), [1]);
  });

  it('browses and deletes keys, and releases a lock', async () => {
    await api.post('kv', [{ op: 'put', ns: 'carts', key: MARKUP, value: { items: 2 }, forever: true }]);
    await api.post('locks', [{ op: 'acquire', name: 'nightly', owner: MARKUP, ttlSeconds: 3600 }]);
    await tab.open('keys');
    await tab.sees(MARKUP, tab.row('nightly'));
    await tab.act('Release');
    await tab.sees('No lock is held.');
    await tab.follow('carts');
    await tab.sees('{"items":2}', tab.row(MARKUP));
    await tab.act('Delete');
    await tab.sees('The namespace has no keys.');
  });

  it('leaves room for errors and buttons beside long names', async () => {
    const long = 'long.'.repeat(30);
    await api.push(long, [1], { partition: long });
    await api.consume(long, { partition: long, consumerGroup: long, status: 'dlq', error: long });
    await page.setViewportSize({ width: 1366, height: 768 });
    await tab.open('dead-letters', { queue: long });
    const button = await tab.button('Delete').boundingBox();
    assert.ok(button.x + button.width <= 1366);
    assert.ok((await page.locator('td.fill').boundingBox()).width >= 300);
  });

  it('renders names, payloads, errors and traces as text', async () => {
    const names = { partition: MARKUP, transactionId: MARKUP, consumerGroup: MARKUP };
    await api.push(MARKUP, [MARKUP], { partition: MARKUP, transactionId: MARKUP });
    const [{ partitionId }] = await api.consume(MARKUP, { ...names, status: 'dlq', error: MARKUP });
    await api.post('traces', {
      transactionId: MARKUP,
      consumerGroup: MARKUP,
      partitionId,
      traceNames: [MARKUP],
      eventType: 'charged',
      data: { text: MARKUP },
    });
    const link = (card) => tab.card(card).getByRole('link', { name: MARKUP }).first().click();
    await tab.open('traces');
    await link('All traces');
    await link('Trace events');
    await tab.sees(JSON.stringify(MARKUP), tab.card('Payload'));
    await tab.sees('charged');
    await link('Consumer groups');
    await link('Partitions');
    await link('Newest first');
    await link('Properties');
    await tab.tile('Dead letters').getByRole('link').click();
    await tab.sees(MARKUP, page.locator('td.fill'));
    assert.equal(await page.locator('main img').count(), 0);
  });

  it('does not let a link steer a request to another route', async () => {
    await tab.open('message', { partitionId: '..', transactionId: 'pop' });
    await tab.sees('A browser cannot use “..” in a path.');
  });

  it('charts live and recorded throughput', async () => {
    const traffic = () => api.push('busy', range(10));
    await tab.open('overview');
    await tab.sees('Connected');
    assert.equal(await tab.button('1 h').getAttribute('aria-pressed'), 'true');
    await charted('Throughput', 'Pushed', traffic);
    await tab.button('Live').click();
    await charted('Throughput', 'Pushed', traffic);
  });

  it('lists brokers, and pauses delivery', async () => {
    await tab.open('brokers');
    await tab.row('first-broker').waitFor();
    await tab.act('Pause', {}, tab.row('Delivery'));
    await tab.sees('Paused');
    assert.equal((await api.get('system/maintenance/pop')).popMaintenanceMode, true);
    await tab.open('overview');
    await tab.sees('Paused', tab.card('Health'));
    await tab.open('brokers');
    await tab.act('Resume');
    await tab.sees('Delivery is running.');
  });

  it('lists the source of keyed queues among the routes', async () => {
    await tab.open('strategies');
    await tab.sees('fairshare', tab.row('* (keyed)'));
    await tab.sees('hotlist', tab.row('* (default)'));
  });

  it('reloads the configuration and charts both arms of a canary', async () => {
    appendFileSync(
      api.broker.file,
      'candidates: {routes: [{queue: trial, split: {a: hotlist, b: sqlscan, percent: 50}}]}',
    );
    await tab.open('strategies');
    await tab.act('Reload configuration');
    await tab.sees(/^Applied: candidates.routes/);
    for (const arm of ['A: hotlist (50%)', 'B: sqlscan (50%)']) {
      await charted('Messages delivered', arm, async () => {
        await api.push('trial', range(8));
        for (const n of range(8)) await api.get(`pop/queue/trial?autoAck=true&consumerGroup=g${n}`);
      });
    }
  });

  it('opens the charts of a canary with its earlier traffic', async () => {
    await page.reload();
    await page.getByRole('figure', { name: 'Claim time per message' }).locator('.plot:not(.blank)').waitFor();
  });

  it('reports an experiment per group', async () => {
    const config = readFileSync(api.broker.file, 'utf8');
    writeFileSync(api.broker.file, config.replace('percent: 50', 'period: 100ms'));
    await api.post('system/reload');
    const group = async () => (await api.get('system/candidates')).routes[0].experiment.groups[0];
    await eventually(async () => {
      await api.push('trial', range(8));
      await api.get(`pop/queue/trial?autoAck=true&batch=100&consumerGroup=${encodeURIComponent(MARKUP)}`);
      return (await group())?.metrics.throughput.ratio;
    });
    await tab.open('queues');
    await tab.open('strategies');
    await tab.sees(MARKUP, tab.card('Experiment on trial'));
    await tab.sees(/^\S+ \[\S+ to \S+\]$/, tab.row('throughput (msg/s)'));
  });

  it('keeps its data through a lost connection, and recovers', async () => {
    await tab.open('queues');
    await tab.sees('wide');
    await page.context().setOffline(true);
    await tab.button('Refresh').click();
    await tab.sees(/The broker did not respond/);
    await tab.sees('wide');
    await page.context().setOffline(false);
    await tab.button('Refresh').click();
    await page.getByRole('alert').waitFor({ state: 'detached' });
  });
});
