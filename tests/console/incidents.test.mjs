// Real workers of both libraries, with their default options, run into every incident at once, beside healthy queues.
// The tests check what an operator sees eight minutes later by the database's clock.
// With SCREENSHOTS set to a folder, each test saves its last page there.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { dirname } from 'node:path';
import { after, afterEach, before, describe, it } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { Broker } from '../support/broker.mjs';
import { launch, rejectGarbage, Tab } from './browser.mjs';
import { Clock, Service, Shop, until } from './stage.mjs';
import { Api } from './support.mjs';

const LANGUAGES = ['py', 'ts'];
const MINUTES = 8;

/** The label that Overview must show for each queue. */
const INCIDENTS = {
  mail: 'Jobs failing',
  reports: 'Unknown task',
  images: 'Task crashing',
  exports: 'No worker',
  sync: 'Stalled', // four hung jobs use up the limit
  social: 'Stalled', // every job holds the queue
  pdf: 'Stalled', // all slots hang
  cleanup: 'Stalled', // a schedule skips behind its last job
  search: 'Falling behind',
  docs: 'Dead letters',
  docs$failures: 'Stalled', // the hook always raises
};
/** Long jobs, a backlog at 10 an hour, a batch that drains, one throttled customer, and workflows that wait. */
const QUIET = ['video', 'quota', 'nightly', 'crm', 'orders', 'payroll'];
/** The queues of the worker that stays alive. */
const SERVED = ['mail', 'reports', 'sync', 'social', 'pdf', 'cleanup', 'search', 'docs', ...QUIET];

const service = new Service();
const shops = {};
let api, browser, clock, page, tab;

const inBoth = (act) => Promise.all(Object.values(shops).map(act));
const completed = async (queue) => (await api.totals(queue)).completed;

/** The queue's conditions that need action, from fresh statistics. */
async function reasons(queue) {
  const { conditions } = await api.get(`resources/queues/${queue}/conditions`);
  return conditions.filter(({ needsAction }) => needsAction).map(({ reason }) => reason);
}

async function reportsJobOf(queue) {
  const [worker] = (await api.get(`workers?queue=${queue}`)).workers;
  return worker.jobs.some((job) => job.queue === queue);
}

async function workNormally(shop) {
  shop.worker = shop.start(...SERVED);
  shop.exporter = shop.start('exports');
  await shop.enqueue({ pull: 5, render: 5, sweep: 5, dump: 5 });
  for (const queue of ['sync', 'pdf', 'cleanup', 'exports'].map(shop.queue)) {
    await until(async () => (await completed(queue)) >= 5);
    await until(async () => (await api.get(`workers?queue=${queue}`)).total > 0);
  }
  service.block(shop.queue('cleanup')); // before the jump that makes its schedule due
  // The usual duration of this task must not include the worker's start.
  await shop.enqueue({ index: 5 });
  await until(async () => (await completed(shop.queue('search'))) >= 5);
  const usual = async () => (await api.get(`tasks?queue=${shop.queue('search')}`)).tasks[0];
  await until(async () => (await usual())?.completed === 5);
  shop.usualIndexMs = (await usual()).durationP95Ms;
}

async function startIncidents(shop) {
  shop.exporter.kill('SIGKILL');
  for (const name of ['sync', 'pdf', 'search', 'video', 'nightly']) service.block(shop.queue(name));
  await shop.enqueue({ invoice: 9, thumbnail: 3, dump: 14, pull: 60, render: 40, convert: 1, index: 30 });
  await shop.enqueue({ encode: 15, geocode: 50, archive: 150, order: 12, month: 1 });
  await shop.enqueue({ upload: 1 }, { customer: 'gold-acme' });
  await service.holds(shop.queue('sync'), 4);
  await service.holds(shop.queue('pdf'), 10);
  await service.holds(shop.queue('cleanup'), 1);
  await until(async () => (await api.get(`resources/queues/${shop.queue('docs$failures')}/depth`)).delayed > 0);
}

async function workOneMinute(shop) {
  const { queue } = shop;
  await shop.enqueue({ index: 30, post: 3, geocode: 1 });
  for (const customer of ['gold-acme', 'zenith']) await shop.enqueue({ upload: 2 }, { customer });
  // Workers measure real time, so the slow service must take several times what the fast one took on this machine.
  await service.holds(queue('search'), 10);
  await setTimeout(4 * shop.usualIndexMs);
  for (const name of ['search', 'nightly']) {
    const earlier = await completed(queue(name));
    await service.release(queue(name), 10);
    await until(async () => (await completed(queue(name))) >= earlier + 10);
  }
  await until(async () => (await api.get(`resources/queues/${queue('social')}/limits`)).heldBy);
  if (clock.minutes === MINUTES - 1) {
    // The broker repeats this event only every 30 real seconds, so an earlier one would have lapsed.
    await shop.enqueue({ digest: 3 });
    await until(async () => (await reasons(queue('reports'))).includes('unknown_task'));
    for (const name of ['sync', 'pdf']) await until(() => reportsJobOf(queue(name)));
  }
  if (clock.minutes <= 3) await once(shop.start('images'), 'exit');
}

async function nextMinute(served) {
  await api.get('resources/conditions'); // stores what the broker has counted
  await api.post('stats/refresh');
  clock.skipMinute(Object.values(shops).flatMap((shop) => served.map(shop.queue)));
  // The broker sleeps in real time, so these wake it for the timers that are due and the holds that have ended.
  await api.push('ticks', [0], { delayMs: 1 });
  await inBoth((shop) => api.post(`resources/queues/${shop.queue('social')}/unthrottle`));
}

const link = (name, within = page) => within.getByRole('link', { name, exact: true });
const conditionsOf = (queue) => tab.troubled(queue).getByRole('listitem');
const numbers = (row) => row.locator('td.number').allTextContents();

function shell(command) {
  const env = { PATH: `${dirname(process.env.QUEENCTL)}:${process.env.PATH}`, QUEEN_URL: api.broker.url };
  return execFileSync('sh', ['-uc', command], { env, encoding: 'utf8' });
}

describe('incidents with real workers', () => {
  before(async () => {
    api = new Api(await Broker.start({ config: 'statistics: {interval: 1h}' }));
    clock = new Clock(api);
    const env = { QUEEN_URL: api.broker.url, SERVICE_URL: await service.listen() };
    for (const language of LANGUAGES) shops[language] = new Shop(language, env);
    await inBoth(workNormally);
    await nextMinute([...SERVED, 'exports']);
    const deadline = clock.now() + 10 * 60_000;
    await inBoth(startIncidents);
    await inBoth(workOneMinute);
    while (clock.minutes <= MINUTES) {
      await nextMinute(SERVED);
      await inBoth(workOneMinute);
    }
    await api.call('DELETE', 'resources/queues/ticks');
    await api.post('stats/refresh');
    assert.ok(clock.now() < deadline, 'staging took more than ten minutes of the database');

    browser = await launch();
    page = await browser.newPage({ viewport: { width: 1440, height: 960 } });
    await page.clock.setFixedTime(clock.now());
    await rejectGarbage(page);
    tab = new Tab(page, api.broker.url);
  });

  afterEach(async ({ name }) => {
    const folder = process.env.SCREENSHOTS;
    if (folder) await page.screenshot({ path: `${folder}/${name.replace(/\W+/g, '-')}.png`, fullPage: true });
    tab.check();
    assert.doesNotMatch(await page.locator('main').innerText(), /queue.mode/i);
  });

  after(async () => {
    await inBoth((shop) => shop.stop());
    service.close();
    await Promise.all([browser?.close(), api.broker.stop()]);
  });

  it('shows the same conditions as queenctl', async () => {
    await tab.open('overview');
    for (const { queue, reason, nextStep } of (await api.get('resources/conditions')).conditions) {
      await (await tab.unfold(queue)).filter({ hasText: nextStep }).first().waitFor();
      assert.match(shell(`queenctl why '${queue}'`), new RegExp(`^${reason} `, 'm'));
    }
  });

  for (const language of LANGUAGES) {
    const queue = (name) => `${language}-${name}`;
    const incident = (name) =>
      conditionsOf(queue(name)).filter({ has: page.locator(`.badge:text-is("${INCIDENTS[name]}")`) });

    async function openIncidents() {
      await tab.open('overview');
      for (const name of Object.keys(INCIDENTS)) await tab.unfold(queue(name));
    }

    it(`${language}: names every incident on Overview, and no healthy queue`, async () => {
      await openIncidents();
      const shown = await tab.card('Needs action').innerText();
      for (const name of Object.keys(INCIDENTS)) assert.equal(await incident(name).count(), 1, `${name} in ${shown}`);
      for (const name of QUIET) assert.deepEqual(await tab.troubled(queue(name)).allTextContents(), []);
    });

    it(`${language}: gives the evidence`, async () => {
      await openIncidents();
      await tab.sees(/^Held until/, incident('social'));
      const holders = incident('sync').getByRole('link', { name: `pid ${shops[language].worker.pid}` });
      assert.equal(await holders.count(), 4);
      await link('schedule:sweep', incident('cleanup')).waitFor();
      await link('index', incident('search')).waitFor();
      await link('digest', incident('reports')).waitFor();
      await link('thumbnail', incident('images')).waitFor();
      await link('Show their jobs', incident('docs$failures')).click();
      await tab.sees('TypeError: the document has no status');
    });

    it(`${language}: counts the wait behind hung jobs, despite their limit`, async () => {
      await tab.open('queue', { queue: queue('sync'), tab: 'consumers' });
      await tab.sees(/^[789] min( \d+ s)?$/, tab.card('Consumer groups'));
    });

    it(`${language}: has room for the charts below the evidence of a stall`, async () => {
      for (const name of ['pdf', 'sync']) {
        await tab.open('queue', { queue: queue(name) });
        await tab.sees(queue(name), page.locator('h1'));
        await tab.sees('Stalled');
        await page.getByRole('figure', { name: 'Throughput' }).waitFor();
        const { y, height } = await tab.card('Traffic').boundingBox();
        assert.ok(y + height <= 900, `the charts of ${name} end at ${y + height} px`);
      }
    });

    it(`${language}: shows the dead letter`, async () => {
      await tab.open('dead-letters', { queue: queue('docs') });
      await tab.sees(/the file is damaged/);
      await tab.sees('{"n":0}');
    });

    it(`${language}: leads from a dead job to the error of its hook`, async () => {
      await api.push(queue('docs'), [{ task: 'convert', args: { n: 1 } }], { jobId: 'tracked', taskName: 'convert' });
      await tab.open('job', { queue: queue('docs'), jobId: 'tracked' });
      await link('Show errors', tab.fact('Failure hook')).click();
      await tab.sees('TypeError: the document has no status');
    });

    it(`${language}: shows the slots of each queue`, async () => {
      await tab.open('workers');
      await tab.sees(`${queue('pdf')} 10 of 10`);
      await tab.sees(`${queue('sync')} 4 of 10`);
      await tab.sees('Lost', tab.row(queue('exports')));
      assert.ok(shell('queenctl workers list').includes(`${queue('pdf')} (10/10)`));
    });

    it(`${language}: lists a workflow that has only waited`, async () => {
      await tab.open('tasks', { queue: queue('orders') });
      await link('order', tab.card('Most failures first')).waitFor();
      assert.match((await numbers(tab.row('payment'))).join(), /^8 jobs,\d+ min( \d+ s)?$/);
      await tab.sees('4 jobs', tab.row('reminder'));
      assert.match(shell(`queenctl tasks stats ${queue('orders')}`), /order +8 +signal +payment/);
    });

    it(`${language}: shows the throttled customer`, async () => {
      await tab.open('queue', { queue: queue('crm'), tab: 'partitions' });
      await tab.sees('No action is needed');
      await tab.sees('Throttled by a job');
      for (const title of ['Busiest keys', 'Longest-waiting keys']) {
        const row = tab.card(title).getByRole('row', { name: 'gold-acme' });
        await row.waitFor();
        assert.match((await numbers(row)).join(), /^19,\d+ min( \d+ s)?,4,0$/);
      }
    });

    it(`${language}: tells three causes of a plain error apart`, async () => {
      await openIncidents();
      await link('invoice', incident('mail')).click();
      await tab.sees(/^shop\.(py|mjs):\d+/, tab.card('Failures'));
      const places = await tab.card('Failures').locator('td code').allTextContents();
      assert.equal(new Set(places.filter((place) => place.startsWith('shop.'))).size, 3, places.join());
    });

    it(`${language}: finds and signals the stuck child`, async () => {
      await tab.open('overview');
      await link('1 job', tab.row('approval').filter({ has: link(queue('payroll')) })).click();
      await tab.button('Send signal').click();
      await tab.button('Send signal', tab.dialog.filter({ hasText: 'The job waits for approval.' })).click();
      await until(async () => (await api.get(`jobs/${queue('payroll')}?taskName=month`)).jobs[0].state === 'completed');
    });

    it(`${language}: opens Jobs with the newest untracked job`, async () => {
      await shops[language].enqueue({ summary: 1 });
      await tab.open('jobs');
      await link(queue('reports'), tab.row('summary')).waitFor();
    });
  }

  // This comes last, because the other queues get no more work.
  it('stays quiet for the whole run of jobs that take 20 minutes', async () => {
    const staysQuiet = async (shop) => assert.deepEqual(await reasons(shop.queue('video')), []);
    while (clock.minutes <= 20) {
      await nextMinute(SERVED);
      await inBoth(staysQuiet);
    }
    await inBoth(async ({ queue }) => {
      await service.release(queue('video'), 10);
      await until(async () => (await completed(queue('video'))) === 10);
      await service.holds(queue('video'), 5);
    });
    await nextMinute(SERVED);
    await inBoth(staysQuiet);
  });
});
