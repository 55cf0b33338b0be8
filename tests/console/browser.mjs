import assert from 'node:assert/strict';
import { execSync } from 'node:child_process';
import { chromium } from 'playwright-core';
import { TIMEOUT_MS } from '../support/eventually.mjs';

/** The headless shell has the same engine, and spends no CPU on the browser's own interface and services. */
const FIND_CHROMIUM = 'command -v chromium-headless-shell || command -v chromium';

/** Starts Chromium. Names under .test resolve to loopback, and no other name resolves. */
export function launch() {
  return chromium.launch({
    executablePath: process.env.CHROMIUM ?? execSync(FIND_CHROMIUM, { encoding: 'utf8' }).trim(),
    args: [
      '--disable-gpu',
      '--disable-quic',
      '--no-proxy-server',
      '--host-resolver-rules=MAP *.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1',
    ],
  });
}

/** Makes the page throw at the words that appear when a response does not have the shape that it expects. */
export function rejectGarbage(page) {
  return page.addInitScript(() => {
    new MutationObserver(() => {
      const garbage = /.{0,40}(NaN|undefined|Invalid Date|\[object)/.exec(document.body?.textContent ?? '');
      if (garbage) throw new Error(`The page shows "${garbage[0]}"`);
    }).observe(document, { subtree: true, childList: true, characterData: true });
  });
}

/** A tab with the console in it. Each method waits until its element exists. */
export class Tab {
  problems = [];

  constructor(page, url) {
    Object.assign(this, { page, url });
    page.setDefaultTimeout(TIMEOUT_MS);
    page.on('pageerror', (error) => this.problems.push(error.stack));
    page.on('console', (message) => {
      if (/Content.Security.Policy|Trusted/i.test(message.text())) this.problems.push(message.text());
    });
  }

  /** Fails if a script threw or violated the Content-Security-Policy since the last call. */
  check = () => assert.deepEqual(this.problems.splice(0), []);

  open = (name, params) => this.page.goto(`${this.url}/#/${name}?${new URLSearchParams(params)}`);
  sees = (text, within = this.page) => within.getByText(text, { exact: true }).first().waitFor();
  card = (name) => this.page.getByRole('region', { name, exact: true });
  row = (text) => this.page.getByRole('row').filter({ has: this.page.getByText(text, { exact: true }) });
  tile = (name) => this.page.locator(`.tiles dt:text-is("${name}") + dd`);
  fact = (name) => this.page.locator(`.facts dt:text-is("${name}") + dd`);
  button = (name, within = this.page) => within.getByRole('button', { name, exact: true });
  select = (name) => this.page.getByRole('tab', { name, exact: true }).click();
  follow = (name) => this.page.getByRole('link', { name, exact: true }).first().click();

  /** The row of a queue on Overview. */
  troubled = (queue) =>
    this.page
      .locator('.troubled > li')
      .filter({ has: this.page.locator('.names a:first-child').getByText(queue, { exact: true }) });

  /** Unfolds the row of a queue on Overview, and returns its conditions. */
  async unfold(queue) {
    const button = this.troubled(queue).getByRole('button');
    if ((await button.getAttribute('aria-expanded')) === 'false') await button.click();
    const conditions = this.troubled(queue).getByRole('listitem');
    await conditions.first().waitFor();
    return conditions;
  }

  get dialog() {
    return this.page.getByRole('dialog');
  }

  /** Opens the dialog of a button, fills in fields by label (true checks one, { label } selects an option), and submits it. */
  async act(name, fields = {}, within = this.page) {
    await this.dialog.waitFor({ state: 'detached' });
    await this.button(name, within).click();
    await this.dialog.waitFor();
    for (const [label, value] of Object.entries(fields)) {
      // The whole label of one field may be a part of another's.
      const exact = (await this.dialog.getByLabel(label, { exact: true }).count()) > 0;
      const field = this.dialog.getByLabel(label, { exact });
      if (typeof value === 'object') await field.selectOption(value);
      else await (value === true ? field.check() : field.fill(value));
    }
    await this.button(name, this.dialog).click();
  }
}
