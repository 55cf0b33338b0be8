// The manual's site, opened from its folder as a reader of the release's archive opens it.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, afterEach, before, describe, it } from 'node:test';
import { pathToFileURL } from 'node:url';
import { launch } from './browser.mjs';

const GUIDES = {
  'rate limit': 'workers/limits.html',
  cron: 'workers/schedules.html',
  'dead letter': 'api/dead-letters.html',
  'write a plugin': 'strategies/plugins.html',
  'job result': 'workers/index.html',
  'pause a queue': 'workers/finding-jobs.html',
  concurrency: 'workers/limits.html',
  'unit test': 'workers/testing.html',
  backup: 'operations/index.html',
};

/** For these questions, the guide must be the first result. */
const FIRST = {
  'delay a job': 'workers/jobs.html',
  'unique jobs': 'workers/jobs.html',
  'graceful shutdown': 'workers/jobs.html',
  'periodic task': 'workers/schedules.html',
  'retry backoff': 'workers/jobs.html',
  timeout: 'workers/jobs.html',
  priority: 'workers/jobs.html',
  'cancel a job': 'workers/jobs.html',
  'see failed jobs': 'workers/jobs.html',
  'run a job after another finishes': 'workers/jobs.html',
  'quiet hours': 'workers/schedules.html',
};

describe('the manual', () => {
  const problems = [];
  let folder, site, browser, page;

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'queen manual '));
    site = `${pathToFileURL(folder)}/`;
    execFileSync(process.env.QUEEN_BUILD_MANUAL, [folder], { stdio: 'pipe' });
    browser = await launch();
    page = await browser.newPage({ viewport: { width: 1400, height: 900 } });
    page.setDefaultTimeout(120_000);
    page.on('pageerror', (error) => problems.push(error.stack));
    page.on('request', (request) => {
      if (![site, 'blob:'].some((start) => request.url().startsWith(start))) problems.push(request.url());
    });
  });
  afterEach(() => assert.deepEqual(problems.splice(0), []));
  after(async () => {
    await browser?.close();
    rmSync(folder, { recursive: true });
  });

  /** Returns the first three pages that the search lists. */
  async function search(words) {
    const field = page.getByRole('textbox', { name: 'Search' });
    const results = page.locator('.md-search-result__item > a:first-child');
    await field.fill('');
    await field.press('End'); // the theme reads the field when a key is released
    await page.getByText('Type to start searching').waitFor();
    await results.first().waitFor({ state: 'detached' });
    await field.fill(words);
    await field.press('End');
    await results.nth(2).waitFor();
    const urls = await results.evaluateAll((links) => links.map((link) => link.href));
    return urls.slice(0, 3).map((url) => url.replace(site, ''));
  }

  it('leads from the first page to the fields of a route', async () => {
    await page.goto(`${site}index.html`);
    for (const name of ['Reference', 'Manual', 'HTTP reference', 'POST /api/v1/push', 'PushItem']) {
      await page.locator('.md-tabs, article').getByRole('link', { name, exact: true }).first().click();
      await page.waitForLoadState();
    }
    await page.locator('h2:target', { hasText: 'PushItem' }).waitFor();
  });

  for (const [words, guide] of Object.entries({ ...GUIDES, ...FIRST })) {
    it(`finds the guide for "${words}"`, async (test) => {
      const start = `${site}workers/index.html`;
      if (page.url() !== start) await page.goto(start);
      const found = await search(words);
      test.diagnostic(found.join(', '));
      assert.ok(found.includes(guide), `${guide} is not among ${found}`);
      if (words in FIRST) assert.equal(found[0], guide);
    });
  }

  it('finds a route by its path', async () => {
    await page.goto(`${site}index.html`);
    assert.ok((await search('/api/v1/push')).includes('reference/http/messages.html'));
  });

  it('has no broken link, and no page that refers to a resource on another host', async () => {
    const files = readdirSync(folder, { recursive: true });
    const targets = new Set(files.map((file) => new URL(file, site).href));
    const wanted = new Map();
    for (const file of files.filter((name) => name.endsWith('.html'))) {
      const { ids, urls } = await page.evaluate(
        (html) => {
          const parsed = new DOMParser().parseFromString(html, 'text/html');
          const all = (selector, name) => [...parsed.querySelectorAll(selector)].map((tag) => tag.getAttribute(name));
          return {
            ids: all('[id]', 'id'),
            urls: [...all('[src]', 'src'), ...all('[href]:not(a[href^="http:"], a[href^="https:"])', 'href')],
          };
        },
        readFileSync(join(folder, file), 'utf8'),
      );
      for (const id of ids) targets.add(new URL(`${file}#${id}`, site).href);
      for (const url of urls) wanted.set(new URL(url, site + file).href, file);
    }
    assert.ok(wanted.has(`${site}source/packaging/proxy/nginx.conf.html`));
    const broken = [...wanted].filter(([url]) => !targets.has(url));
    assert.deepEqual(broken, []);
  });
});
