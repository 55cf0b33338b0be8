// The paths from Overview to each remedy, with hostile names. incidents.test.mjs has real workers.
import assert from 'node:assert/strict';
import { after, afterEach, before, describe, it } from 'node:test';
import { Broker } from '../support/broker.mjs';
import { launch, rejectGarbage, Tab } from './browser.mjs';
import { python } from './failures.mjs';
import { Api, HOUR_MS, MARKUP, range } from './support.mjs';

const MAX_CLICKS = 3;

describe('conditions in the console', () => {
  let api, browser, page, tab;
  before(async () => {
    api = new Api(await Broker.start({ config: 'statistics: {interval: 1s}' }));
    browser = await launch();
    page = await browser.newPage();
    await rejectGarbage(page);
    tab = new Tab(page, api.broker.url);
  });
  afterEach(() => tab.check());
  after(() => Promise.all([browser?.close(), api.broker.stop()]));

  let skipped = 0;
  const skip = (seconds) => api.shiftClock((skipped += seconds));

  /** Enqueues tracked calls of a task, with the ids TASK-0, TASK-1 and so on. */
  function enqueue(queue, task, length, fields) {
    const call = (id) => ({ queue, jobId: `${task}-${id}`, taskName: task, payload: { task, args: { id } } });
    return api.post('push', { items: range(length).map((id) => ({ ...call(id), ...fields })) });
  }

  const link = (name, within = page) => within.getByRole('link', { name, exact: true });
  const toggle = (queue) => tab.troubled(queue).getByRole('button');
  const condition = (label, name) =>
    page
      .locator('.conditions > li')
      .filter({ has: page.locator(`.badge:text-is("${label}")`) })
      .filter({ has: link(name) });

  async function fromOverview(...targets) {
    assert.ok(targets.length <= MAX_CLICKS);
    await api.post('stats/refresh');
    await page.goto('about:blank'); // folds the rows
    await tab.open('overview');
    for (const target of targets) await target.click();
  }

  it('shows no warning for a 20-minute job and a limited backlog', async () => {
    skip(-1200);
    await api.unordered('video', { leaseTime: 7200 });
    await api.unordered('sync', { leaseTime: 7200, maxRunning: 2 });
    await enqueue('video', 'encode', 1);
    await enqueue('sync', 'pull', 300);
    const consumerId = 'steady';
    const held = [...(await api.pop('video', { consumerId })), ...(await api.pop('sync', { consumerId }))];
    assert.equal(held.length, 3);
    const startedAt = new Date(Date.now() - 1_200_000).toISOString();
    skip(1200);
    const queues = [
      { name: 'video', tasks: ['encode'] },
      { name: 'sync', tasks: ['pull'] },
    ];
    const jobs = [{ queue: 'video', taskName: 'encode', jobId: 'encode-0', startedAt }];
    await api.report(consumerId, 'video', [], { queues, jobs, running: 3 });
    await api.post('stats/refresh');

    await tab.open('overview');
    await tab.sees('No queue needs action.');
    await tab.sees('1', tab.tile('Workers'));
    await tab.sees(/^20 min/, tab.tile('Oldest waiting'));
    await tab.sees('Connected');
    assert.equal(await page.locator('main :is(.bad, .warn, .needs-action, .error)').count(), 0);
    const metrics = await (await fetch(`${api.broker.url}/metrics/prometheus`)).text();
    for (const queue of ['video', 'sync']) {
      assert.match(metrics, new RegExp(`^queen_group_lag_seconds{queue="${queue}".*} 0$`, 'm'));
      await tab.open('queue', { queue });
      await tab.sees('No action is needed');
    }
    await tab.sees('Limited');

    await fromOverview(link('Workers'));
    await tab.sees(/^encode, 20 min( \d+ s)?$/);
    await tab.sees('3 of 4');
    await tab.follow('encode-0');
    await tab.sees('shop on steady, pid 4242', tab.fact('Worker'));
    await tab.sees('{ "id": 0 }', tab.card('Arguments'));
    for (const queue of ['video', 'sync']) await api.call('DELETE', `resources/queues/${queue}`);
    await api.report(consumerId, 'video', [], { stopped: true });
  });

  it('names a failing task, and retries its jobs', async () => {
    await api.unordered('mail');
    await enqueue('mail', 'invoice', 8);
    const failure = { taskName: 'invoice', errorType: 'SMTPError', error: python('SMTPError: relay denied') };
    await api.work('mail', () => ({ status: 'failed', delayMs: HOUR_MS, ...failure }));
    await fromOverview(
      link('invoice', tab.troubled('mail').filter({ hasText: 'Jobs failing' })),
      tab.button('Retry all', tab.row('SMTPError: relay denied')),
      tab.button('Retry all', tab.dialog),
    );
    await tab.sees('Retried 8 jobs.');
    await api.drain('mail');
  });

  it('names a task that no worker knows, and shows the tasks that they do know', async () => {
    await api.unordered('reports');
    await enqueue('reports', 'digest', 8);
    await api.report('outdated', 'reports', ['summary', MARKUP]);
    const unknown = { status: 'postponed', delayMs: 300_000, taskName: 'digest', errorType: 'UnknownTask' };
    await api.work('reports', () => unknown);
    await fromOverview(
      toggle('reports'),
      link('Show workers', condition('Unknown task', 'digest')),
      tab.button('View', tab.row('outdated, pid 4242')),
    );
    await tab.sees(`summary, ${MARKUP}`, tab.dialog);
  });

  it('names a task whose leases keep expiring, and shows the arguments of its job', async () => {
    await api.unordered('images', { leaseTime: 10 });
    await enqueue('images', 'thumbnail', 2);
    for (let attempt = 1; attempt <= 5; attempt++) {
      skip(11);
      assert.equal((await api.get('pop/queue/images/partition/Default?batch=2')).messages.length, 2);
    }
    await fromOverview(
      toggle('images'),
      link('Show jobs', condition('Task crashing', 'thumbnail')),
      link('thumbnail-1'),
    );
    await tab.sees('{ "id": 1 }', tab.card('Arguments'));
    await tab.sees('5', tab.fact('Attempts'));
  });

  it('shows within 30 seconds that the only worker of a queue has died', async () => {
    await api.unordered('exports');
    await enqueue('exports', 'export', 5);
    await api.pop('exports', { batch: 1, consumerId: 'killed' });
    const jobs = [{ queue: 'exports', taskName: MARKUP, jobId: 'export-0', startedAt: new Date().toISOString() }];
    await api.report('killed', 'exports', ['export'], { host: MARKUP, app: MARKUP, library: MARKUP, running: 1, jobs });
    // The broker records a pop a few seconds later, which must not count as one after the worker's death.
    const recorded = `select from queen.queue_events e join queen.queues q on q.id = e.queue_id
                      where q.name = 'exports' and e.kind = 'polled'`;
    api.sql(`do $$ begin while not exists (${recorded}) loop perform pg_sleep(0.1); end loop; end $$`);
    skip(30);
    await fromOverview(
      toggle('exports'),
      link('Show workers', tab.troubled('exports').getByRole('listitem').filter({ hasText: 'No worker' })),
    );
    const worker = tab.row(`${MARKUP}, pid 4242`);
    await tab.sees('Lost', worker);
    await link('export-0', worker).click();
    await tab.sees('Lost', tab.fact('Worker'));
    assert.equal(await page.locator('main img').count(), 0);
    await fromOverview(link('Queues').first());
    await tab.sees('No worker', tab.row('exports'));
  });

  it('leads to a throttled customer', async () => {
    await api.unordered('crm', { keyed: true });
    await enqueue('crm', 'upload', 12, { partition: 'acme' });
    await api.work('crm', () => ({ status: 'postponed', delayMs: HOUR_MS, hold: 'partition' }), { batch: 1 });
    await fromOverview(link('Queues').first(), link('crm'), page.getByRole('tab', { name: 'Keys and partitions' }));
    const held = tab.card('Limits').getByRole('row', { name: 'acme' });
    await tab.sees('Throttled by a job', held);
    await tab.sees('No action is needed');
    await tab.act('End hold', {}, held);
    await held.waitFor({ state: 'detached' });
    assert.ok((await api.pop('crm')).length >= 11);
  });

  it('finds and signals the one stuck child among 100', async () => {
    const queue = 'payroll';
    await api.unordered(queue);
    await enqueue(queue, 'month', 1);
    const children = range(100).map((n) => ({ queue, jobId: `payslip-${n}`, payload: n }));
    await api.fanOut((await api.pop(queue))[0], 'payslips', children);
    for (let left = 100; left > 0;) {
      for (const child of await api.pop(queue)) {
        const waits = [{ name: 'approval', signals: ['approval'] }];
        if (child.data === 37) await api.steps(child, { op: 'await', waits, suspend: true });
        else await api.ack(child, { status: 'completed' });
        left -= 1;
      }
    }
    await fromOverview(
      link('1 job', tab.row('approval')),
      tab.button('Send signal', tab.row('for approval').filter({ hasText: 'payslip-37' })),
      tab.button('Send signal', tab.dialog.filter({ hasText: 'The job waits for approval.' })),
    );
    await tab.sees('Sent the signal.');
    assert.equal((await api.pop(queue))[0].jobId, 'payslip-37');
  });

  it('lists the conditions of each queue in the order of the broker, each with its next step', async () => {
    await tab.open('overview');
    await tab.card('Needs action').waitFor();
    const { conditions } = await api.get('resources/conditions');
    for (const queue of new Set(conditions.map((each) => each.queue))) {
      const own = conditions.filter((each) => each.queue === queue);
      const rows = await (await tab.unfold(queue)).allTextContents();
      assert.equal(rows.length, own.length);
      for (const [index, { message, nextStep }] of own.entries()) {
        assert.ok(nextStep && rows[index].includes(message + nextStep), rows[index]);
      }
    }
  });
});
