// Overview in an incident with 15 troubled queues, and of a healthy system.
// With SCREENSHOTS set to a folder, the tests save the page there.
import assert from 'node:assert/strict';
import { after, afterEach, before, beforeEach, describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { Broker } from '../support/broker.mjs';
import { Process } from '../support/process.mjs';
import { launch, rejectGarbage, Tab } from './browser.mjs';
import { Api, HOUR_MS, range } from './support.mjs';

const SCREEN = { width: 1440, height: 900 };
/** What a browser's tabs and address bar leave of that screen. */
const WINDOW = { width: 1440, height: 800 };

/** The task of each queue, by what goes wrong. */
const UNSERVED = { exports: 'export', 'search-index': 'index', thumbnails: 'resize', webhooks: 'deliver' };
const DYING = { backups: 'dump', billing: 'charge', 'crm-sync': 'upload', refunds: 'refund' };
const FAILING = { invoices: 'render', mail: 'send', payouts: 'transfer', shipping: 'book_label' };
const PAUSED = { newsletter: 'compose', sms: 'notify' };
const DEAD_LETTER = { reports: 'digest' };
const QUEUES = Object.keys({ ...UNSERVED, ...DYING, ...FAILING, ...PAUSED, ...DEAD_LETTER });

const CONDITIONS = '**/resources/conditions';

describe('Overview', () => {
  let api, browser, page, tab;

  async function stage() {
    const run = (queue, taskName, length, ack) =>
      api.run(
        queue,
        range(length).map(() => ({ taskName, ack })),
      );
    const dead = { status: 'dlq', errorType: 'ConnectionError', error: 'ConnectionError: the gateway is down' };
    api.shiftClock(-600);
    for (const queue of QUEUES) await api.unordered(queue);
    for (const [queue, task] of Object.entries(UNSERVED))
      await api.push(
        queue,
        range(120).map((id) => ({ task, args: { id } })),
      );
    await api.post('stats/refresh');
    api.shiftClock(0);
    for (const [queue, task] of Object.entries(DYING)) await run(queue, task, 24, dead);
    for (const [queue, task] of Object.entries(FAILING)) {
      await run(queue, task, 40, { status: 'completed', durationMs: 200 });
      await run(queue, task, 2, dead);
      await run(queue, task, 12, { ...dead, status: 'failed', delayMs: HOUR_MS });
    }
    for (const queue of Object.keys(PAUSED)) await api.post(`resources/queues/${queue}/pause`);
    for (const [queue, task] of Object.entries(DEAD_LETTER)) await run(queue, task, 1, dead);
    await api.report('worker-1', 'reports', ['digest']); // no job is due there, so its later loss is no condition
    await api.get('resources/conditions'); // stores what the broker has counted
    await api.post('stats/refresh');
  }

  before(async () => {
    api = new Api(await Broker.start());
    await stage();
    browser = await launch();
  });
  beforeEach(async () => {
    page = await browser.newPage({ viewport: SCREEN });
    await rejectGarbage(page);
    tab = new Tab(page, api.broker.url);
  });
  afterEach(async () => {
    await page.close();
    tab.check();
  });
  after(() => Promise.all([browser?.close(), api.broker.stop()]));

  const rows = () => page.locator('.troubled > li');
  const names = () => rows().locator('.names a:first-child').allTextContents();

  async function open() {
    await tab.open('overview');
    await tab.sees('15', tab.tile('Queues'));
    await tab.card('Needs action').waitFor();
  }

  async function screenshot(name) {
    const folder = process.env.SCREENSHOTS;
    if (folder) await page.screenshot({ path: `${folder}/${name}.png` });
  }

  /** Returns the broker's report. The page receives that object from now on, with any changes that the test makes. */
  async function editableReport() {
    const report = await api.get('resources/conditions');
    await page.route(CONDITIONS, (route) => route.fulfill({ json: report }));
    return report;
  }

  async function assertFits() {
    await page.setViewportSize(WINDOW);
    const [tiles, list] = await Promise.all(['.tiles', '.troubled'].map((each) => page.locator(each).boundingBox()));
    assert.ok(tiles.y >= 0 && tiles.y + tiles.height <= list.y, 'the tiles come first');
    const last = await rows()
      .nth(QUEUES.length - 1)
      .boundingBox();
    assert.ok(last.y + last.height <= WINDOW.height, `the last row ends at ${last.y + last.height} px`);
    assert.ok(await page.locator('.troubled').evaluate((each) => each.scrollHeight <= each.clientHeight));
  }

  it('has the tiles and one row for each queue on the first screen, with the critical ones first', async () => {
    await open();
    assert.ok((await api.get('resources/conditions')).conditions.length >= 23);
    await tab.sees('15 queues: 8 critical, 7 with warnings');
    await tab.sees(/^1\d min/, tab.tile('Oldest waiting')); // in a queue that has no group yet
    assert.deepEqual(await names(), [UNSERVED, DYING, PAUSED, FAILING, DEAD_LETTER].flatMap(Object.keys));
    assert.deepEqual(
      await rows().evaluateAll((all) => all.map(({ dataset }) => dataset.level)),
      range(15).map((n) => (n < 8 ? 'critical' : 'warning')),
    );
    for (const text of ['Jobs lost', 'charge', '+2 more']) await tab.sees(text, tab.troubled('billing'));
    await tab.sees(
      'ConnectionError · In 15 minutes, 24 of 24 jobs of the task charge have died.',
      tab.troubled('billing'),
    );
    await tab.sees(/^1 message · Read their errors/, tab.troubled('reports'));
    await tab.sees(/^120 messages · Start a/, tab.troubled('exports'));
    await screenshot('overview');
    await assertFits();
  });

  it('fits 15 critical queues with long names and messages', async () => {
    for (const condition of (await editableReport()).conditions) {
      condition.level = 'critical';
      condition.queue += '-of-the-european-warehouses'.repeat(3);
      condition.message += " If this is normal, raise the queue's toleratedWaitSeconds.".repeat(4);
    }
    await open();
    await tab.sees('15 queues: 15 critical, 0 with warnings');
    await screenshot('overview-critical');
    await assertFits();
  });

  it('unfolds a row from the keyboard, and keeps it open and focused while the list changes', async () => {
    const report = await editableReport();
    await open();
    const button = tab.troubled('mail').getByRole('button', { name: 'Conditions of mail, ' });
    const labels = tab.troubled('mail').locator('.conditions .badge');
    await tab.troubled('invoices').getByRole('link').last().focus();
    await page.keyboard.press('Tab');
    await page.keyboard.press('Enter');
    await labels.first().waitFor();
    assert.deepEqual(await labels.allTextContents(), ['Jobs failing', 'Dead letters']);

    const worse = { ...report.conditions.find(({ queue }) => queue === 'mail'), reason: 'stalled', level: 'critical' };
    report.conditions = [worse, ...report.conditions.filter(({ queue }) => queue !== 'exports')];
    await tab.sees('14 queues: 8 critical, 6 with warnings');
    assert.equal((await names())[0], 'mail');
    assert.deepEqual(await labels.allTextContents(), ['Stalled', 'Jobs failing', 'Dead letters']);
    assert.equal(await page.locator('[aria-expanded=true]').count(), 1);
    assert.ok(await button.evaluate((each) => each === document.activeElement));
    await page.keyboard.press('Space');
    await labels.first().waitFor({ state: 'detached' });
  });

  it('keeps the order of queues that have the same condition', async () => {
    const report = await editableReport();
    await open();
    const earlier = await names();
    const lost = report.conditions.filter(({ reason }) => reason === 'jobs_lost');
    report.conditions = report.conditions.map((each) => (each.reason === 'jobs_lost' ? lost.pop() : each));
    report.truncated = true;
    await tab.sees(/^The worst 15 queues/);
    assert.deepEqual(await names(), earlier);
  });

  it('unfolds a row by a click on its message, and needs no sideways scrolling at any width', async () => {
    await open();
    await tab.troubled('billing').locator('.line p').click();
    await tab.sees('Show dead letters', tab.troubled('billing'));
    for (const [width, colorScheme] of [
      [1440, 'dark'],
      [1024, 'light'],
      [900, 'light'],
      [390, 'light'],
      [320, 'dark'],
    ]) {
      await page.setViewportSize({ width, height: 1200 });
      await page.emulateMedia({ colorScheme });
      const overflowing = await page
        .locator('html, .troubled, .troubled li, .troubled .line')
        .evaluateAll((all) => all.filter((each) => each.scrollWidth > each.clientWidth).length);
      assert.equal(overflowing, 0, `at ${width} px`);
      await screenshot(`overview-${width}-${colorScheme}`);
    }
  });
});

describe('Overview of a healthy system', () => {
  const PROGRAM = fileURLToPath(new URL('shop/healthy.py', import.meta.url));
  /** The queues of each worker. */
  const WORKERS = [
    ['mail', 'webhooks'],
    ['mail', 'webhooks', 'billing'],
    ['thumbnails', 'exports'],
  ];
  const folder = process.env.SCREENSHOTS;
  let broker, browser, processes;

  before(async () => {
    broker = await Broker.start();
    const start = (queues) => new Process(['/usr/bin/python3', PROGRAM, ...queues], { env: { QUEEN_URL: broker.url } });
    processes = [...WORKERS, []].map(start);
    browser = await launch();
  });
  after(async () => {
    await Promise.all([browser?.close(), ...processes.map((each) => each.stop('SIGKILL'))]);
    await broker.stop();
  });

  it('says that no queue needs action', async () => {
    const page = await browser.newPage({ viewport: { width: 1280, height: 800 } });
    await rejectGarbage(page);
    const tab = new Tab(page, broker.url);
    await broker.reaches('queen_process_ack_messages_total', 100);
    await new Api(broker).post('stats/refresh');
    await tab.open('overview', { hours: 0 });
    await tab.sees('3', tab.tile('Workers'));
    await tab.sees('5', tab.tile('Queues'));
    if (folder) await page.waitForTimeout(90_000); // the live charts fill
    await tab.sees('No queue needs action.');
    await tab.sees('0', tab.tile('Dead letters'));
    if (folder) await page.screenshot({ path: `${folder}/overview-healthy.png` });
    tab.check();
  });
});
