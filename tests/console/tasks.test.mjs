// Finding the jobs that fail, and acting on all of them at once.
import assert from 'node:assert/strict';
import { after, afterEach, before, describe, it } from 'node:test';
import { Broker } from '../support/broker.mjs';
import { launch, rejectGarbage, Tab } from './browser.mjs';
import { node, python } from './failures.mjs';
import { Api, HOUR_MS, MARKUP, range } from './support.mjs';

const completed = { status: 'completed', durationMs: 200 };
const dead = (errorType, error = python(`${errorType}: no luck`)) => ({ status: 'dlq', errorType, error });
const retrying = (...failure) => ({ ...dead(...failure), status: 'failed', delayMs: HOUR_MS });

/** Without `prefix`, the jobs are not tracked. */
const jobs = (length, taskName, ack, prefix) =>
  range(length).map((n) => ({ jobId: prefix && `${prefix}-${n}`, taskName, ack }));

describe('tasks in the console', () => {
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

  async function fill(queue, ...lists) {
    await api.unordered(queue);
    await api.run(queue, lists.flat());
  }
  const cells = (row) => row.locator('td.number').allTextContents();
  const listed = () => page.locator('td.id').allTextContents();

  it('leads from the overview to the worst task, and retries one kind of its failures in three clicks', async () => {
    await fill('images', jobs(5, 'resize', dead('TimeoutError')));
    await fill('reports', jobs(100, 'export', completed), jobs(5, 'export', dead('TimeoutError')));
    await fill(
      'mail',
      jobs(110, 'send', retrying('TimeoutError'), 'slow'),
      jobs(120, 'send', dead('TimeoutError')),
      jobs(10, 'send', dead('KeyError')),
      jobs(10, 'send', retrying('KeyError')),
      jobs(250, 'send', completed),
      jobs(2, 'digest', dead('TimeoutError')),
      jobs(2, 'digest', retrying('TimeoutError')),
    );
    await tab.open('overview');
    for (const [queue, details] of [
      ['images', 'Warning · resize · 5 failures'],
      ['mail', 'Warning · send · 250 failures'],
    ]) {
      const failing = (await tab.unfold(queue)).filter({ hasText: 'Jobs failing' });
      assert.equal(await failing.locator('small').textContent(), details);
      assert.match(await failing.locator('time').first().textContent(), /^Since \d{4}-/);
    }
    assert.doesNotMatch((await (await tab.unfold('reports')).allTextContents()).join(), /Jobs failing/);
    await page.reload();
    await tab.troubled('mail').getByRole('link', { name: 'send' }).click();
    await tab.sees('TimeoutError: no luck', tab.row('TimeoutError'));
    assert.deepEqual(await cells(tab.row('TimeoutError')), ['110', '120']);
    await tab.act('Retry all', {}, tab.row('TimeoutError'));
    await tab.sees('Retried 230 jobs.');
    const due = (await api.drain('mail')).map(({ taskName, ack }) => `${taskName} ${ack.errorType}`);
    assert.deepEqual(due, Array(230).fill('send TimeoutError'));
    await tab.row('TimeoutError').waitFor({ state: 'detached' });
    assert.deepEqual(await cells(tab.row('KeyError')), ['10', '10']);
  });

  it('agrees with the broker on which tasks keep failing', async () => {
    for (const [queue, done, failed] of [
      ['a-tenth', 45, 5],
      ['less', 46, 5],
      ['few', 0, 4],
    ]) {
      await fill(queue, jobs(done, queue, completed), jobs(failed, queue, dead('OSError')));
      await tab.open('tasks', { queue });
      await tab.sees('OSError', tab.row(queue));
      const shown = await tab.row(queue).locator('.badge.bad').count();
      const { conditions } = await api.get(`resources/queues/${queue}/conditions`);
      assert.equal(shown, conditions.filter(({ reason }) => reason === 'failing').length, queue);
      await tab.open('queue', { queue });
      await tab.card('Failures').waitFor();
    }
    await tab.open('queue', { queue: 'a-tenth' });
    await tab.sees('Jobs failing');
    await tab.sees(/^Warning · a-tenth · 5 failures$/);
  });

  it('lists and charts the tasks of a queue', async () => {
    await fill('video', jobs(3, 'encode', completed), jobs(1, 'encode', dead('OSError')), jobs(9, 'scan', completed));
    await tab.open('tasks', { queue: 'video' });
    await tab.sees('OSError', page.locator('tbody tr').first());
    assert.deepEqual(await cells(tab.row('encode')), ['25%', '1', '3', '175 ms', '198 ms', '200 ms', '–', '–']);
    await tab.sees(/^scan [\d.]+\/s$/, page.getByRole('figure', { name: 'Throughput' }));
    await tab.sees('encode 25%', page.getByRole('figure', { name: 'Failure rate' }));
    await tab.sees('scan 200 ms', page.getByRole('figure', { name: 'Mean duration' }));
  });

  it('keeps failures without a task or an error type apart from the others', async () => {
    const queue = 'mixed';
    await fill(queue, jobs(2, undefined, dead(undefined, 'plain')), jobs(3, 'named', dead('OSError')));
    await tab.open('queue', { queue });
    await tab.row('plain').getByRole('link', { name: '2' }).click();
    await tab.sees('2 dead letters');
    await page.goBack();
    await tab.act('Retry all', {}, tab.row('plain'));
    await tab.sees('Retried 2 jobs.');
    assert.equal((await api.totals(queue)).deadLetter, 3);
  });

  it('retries one of three causes of a plain Error', async () => {
    const queue = 'causes';
    const cause = (line) => jobs(line, 'bill', dead('Error', node('Error: no').replace(':48:', `:${line}:`)));
    await fill(queue, cause(2), cause(3), cause(4));
    await tab.open('task', { queue, taskName: 'bill' });
    await tab.row('invoices.js:4:11').getByRole('link', { name: '4' }).click();
    await tab.sees('4 dead letters');
    await page.goBack();
    await tab.act('Retry all', {}, tab.row('invoices.js:3:11'));
    await tab.sees('Retried 3 jobs.');
    assert.equal((await api.totals(queue)).deadLetter, 6);
  });

  it('says "at least" where the broker has stopped counting, and still acts on everything', async () => {
    const queue = 'flooded';
    await fill(queue, jobs(3, 'sync', dead('OSError'), 'old'));
    for (const n of range(5)) await api.run(queue, jobs(1000, 'sync', dead('KeyError', 'k'), n + 1));
    await tab.open('task', { queue, taskName: 'sync' });
    await tab.sees('at least 5,000', tab.row('KeyError'));

    await tab.open('jobs', { queue, error: 'OSError' });
    await tab.sees('old-0');
    await tab.button('Retry all').click();
    await tab.sees('Dead jobs (3)', tab.dialog);
    await tab.button('Retry all', tab.dialog).click();
    await tab.sees('Retried 3 jobs.');
  });

  it('filters jobs through the URL, and pages through them', async () => {
    const queue = 'orders';
    await fill(queue, jobs(30, 'ship', completed, 'acme'), jobs(2, 'bill', dead('CardError'), 'zeta'));
    await tab.open('jobs');
    await tab.sees('zeta-0', tab.card('Jobs'));
    await tab.follow(queue);
    await tab.button('Retry all').waitFor();
    await tab.follow('Completed 30');
    await tab.row('zeta-0').waitFor({ state: 'detached' });
    assert.ok(await page.getByLabel('Id starts with').isHidden());
    await page.getByText('More filters').click();
    await page.getByLabel('Id starts with').fill('acme-');
    await tab.button('Filter').click();
    await tab.card('Tracked jobs').waitFor();
    assert.match(page.url(), /#\/jobs\?queue=orders&state=completed&idPrefix=acme-$/);
    await page.reload();
    await tab.sees('Page 1');
    const first = await listed();
    await tab.button('Next').click();
    await tab.sees('Page 2');
    assert.deepEqual(
      [...first, ...(await listed())].sort(),
      range(30)
        .map((n) => `acme-${n}`)
        .sort(),
    );
    await tab.open('jobs', { queue, errorType: 'CardError', to: '2001-01-01T00:00' });
    await tab.sees('No jobs match.');
  });

  it('counts, and then retries, cancels and deletes the jobs that match', async () => {
    const queue = 'bulk';
    await fill(queue, jobs(130, 'a', dead('OSError'), 'a'), jobs(2, 'b', retrying('OSError'), 'b'));
    await tab.open('jobs', { queue, taskName: 'a' });
    await tab.button('Retry all').click();
    await tab.sees('Dead jobs (130)', tab.dialog);
    await tab.button('Retry all', tab.dialog).click();
    await tab.sees('Retried 130 jobs.');
    await tab.button('Cancel all').click();
    await tab.sees('The filter matches 130 tracked jobs.', tab.dialog);
    await tab.button('Close').click();
    await tab.act('Cancel all', { 'to confirm': queue });
    await tab.sees('Cancelled 130 jobs.');
    await tab.act('Delete all', { 'to confirm': queue });
    await tab.sees('Deleted 130 jobs.');
    await tab.row('a-129').waitFor({ state: 'detached' });
    const left = (await api.get(`jobs/${queue}`)).jobs.map(({ jobId, state }) => `${jobId} ${state}`);
    assert.deepEqual(left.sort(), ['b-0 retrying', 'b-1 retrying']);
  });

  it('runs scheduled jobs early only when asked to', async () => {
    const queue = 'renewals';
    await fill(queue, jobs(3, 'renew', dead('OSError'), 'dead'));
    for (const n of range(40)) await api.push(queue, [n], { jobId: `later-${n}`, delayMs: 30 * 24 * HOUR_MS });
    await tab.open('jobs', { queue });
    await tab.act('Retry all', { 'Dead jobs (3)': true });
    await tab.sees('Retried 3 jobs.');
    await tab.follow('Scheduled 40');
    await tab.row('dead-0').waitFor({ state: 'detached' });
    await tab.act('Retry all', { 'before their time (40)': true });
    await tab.sees('Retried 40 jobs.');
  });

  it('counts the untracked jobs of a queue by task, and shows their arguments', async () => {
    const queue = 'untracked';
    await fill(queue, jobs(4, 'resize', completed), jobs(2, 'resize', dead('OSError')));
    const calls = (task, length) => range(length).map((id) => ({ task, args: { id } }));
    await api.push(queue, [...calls('resize', 3), ...calls(MARKUP, 1)]);
    await api.pop(queue, { batch: 1 });
    await tab.open('jobs', { queue });
    const byTask = (name) => tab.card('By task').getByRole('row').filter({ hasText: name });
    await byTask(MARKUP).waitFor();
    assert.deepEqual(await cells(byTask('resize')), ['2', '0', '1', '2', '4']);
    assert.deepEqual(await cells(byTask(MARKUP)), ['1', '0', '0', '0', '0']);
    await tab.follow('Consumed 4');
    await tab.follow('Running 1');
    await tab.sees('{"id":0}', tab.card('Jobs'));
  });

  it('reports how far a bulk command came before an error', async () => {
    const queue = 'interrupted';
    await fill(queue, jobs(101, 'a', dead('OSError')));
    await page.route('**/dlq/replay', (route) =>
      route.request().postDataJSON().after ? route.abort() : route.fallback(),
    );
    await tab.open('task', { queue, taskName: 'a' });
    await tab.act('Retry all');
    await tab.sees('Retried 100 jobs before this error: The broker did not respond.');
    await page.unroute('**/dlq/replay');
    await tab.button('Retry all', tab.dialog).click();
    await tab.sees('Retried 1 job.');
  });

  it('links a dead letter to its job, and deletes one kind of dead letters', async () => {
    const queue = 'linked';
    await fill(queue, jobs(1, 'pay', dead('CardError'), 'order'), jobs(2, 'pay', dead('OSError')));
    await tab.open('dead-letters', { queue, errorType: 'OSError' });
    await tab.act('Delete all', { 'to confirm': queue });
    await tab.sees('Deleted 2 dead letters.');
    await tab.open('dead-letters', { queue });
    await tab.sees('pay', tab.row('order-0'));
    await tab.follow('order-0');
    await tab.sees('Dead', tab.fact('State'));
    await tab.sees('pay', tab.fact('Task'));
  });

  it('shows markup and control characters as text, and what is wrong first on a phone', async () => {
    const text = `${MARKUP}\u001b[31m\u202e${'w'.repeat(150)}`;
    const name = text.replace('\u001b', '\ufffd'); // the broker replaces control characters in names
    const queue = MARKUP;
    await fill(queue, jobs(600, text, dead(text, text), MARKUP), jobs(1, text, retrying(text, text)));
    await page.setViewportSize({ width: 390, height: 844 });
    const topToBottom = () =>
      [...document.querySelectorAll('.card, .tiles')]
        .sort((a, b) => a.offsetTop - b.offsetTop)
        .map((each) => each.ariaLabel ?? 'Tiles');
    const clipped = () =>
      [document.documentElement, ...document.querySelectorAll('.scroll, .card, .conditions')].filter(
        (each) => each.scrollWidth > each.clientWidth,
      ).length;
    for (const [view, params, card, first, texts, above = []] of [
      ['overview', {}, 'Needs action', 'Needs action', [name], ['Tiles']],
      ['tasks', { queue }, 'Most failures first', 'Most failures first', [name]],
      ['task', { queue, taskName: name }, 'Failures', 'Failures', [name, text]],
      ['queue', { queue }, 'Retrying', 'Why messages are not delivered', [name, text]],
      ['jobs', { queue, taskName: name }, 'Jobs', 'Jobs', [name, text]],
      ['job', { queue, jobId: `${MARKUP}-0` }, 'Error', 'Summary', [text]],
      ['dead-letters', { queue, errorType: name }, 'Newest first', 'Newest first', [name, text]],
    ]) {
      await tab.open(view, params);
      for (const each of texts) await tab.sees(each.replace('\u202e', '\\u202e'), tab.card(card));
      await tab.card(first).waitFor();
      assert.equal(await page.locator('main img').count(), 0, view);
      for (const width of [1366, 390]) {
        await page.setViewportSize({ width, height: 844 });
        assert.equal(await page.evaluate(clipped), 0, `${view} at ${width} px`);
      }
      assert.deepEqual((await page.evaluate(topToBottom)).slice(0, above.length + 1), [...above, first]);
    }
    await tab.open('task', { queue, taskName: name });
    await tab.act('Retry all');
    await tab.sees('Retried 601 jobs.');
  });
});
