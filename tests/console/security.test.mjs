// Foreign pages, reverse proxies and tokens. Every server here is started by the test, on loopback.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import { after, before, describe, it } from 'node:test';
import { Broker } from '../support/broker.mjs';
import { SECRET, token } from '../support/tokens.mjs';
import { launch, Tab } from './browser.mjs';
import { Api } from './support.mjs';

const POP = '/api/v1/pop/queue/victim?autoAck=true';

async function serve(test, handler) {
  const server = createServer(handler).listen(0, '127.0.0.1');
  await once(server, 'listening');
  test.after(() => {
    server.close();
    server.closeAllConnections();
  });
  return `http://127.0.0.1:${server.address().port}`;
}

const named = (url, name) => url.replace('127.0.0.1', name);

describe('browser security', () => {
  let api, browser, page, url;
  before(async () => {
    api = new Api(await Broker.start({ config: 'auth: {allowed_origins: ["http://queen.test"]}' }));
    url = api.broker.url;
    await api.push('victim', [1]);
    browser = await launch();
    page = await browser.newPage();
  });
  after(() => Promise.all([browser?.close(), api.broker.stop()]));

  const rejections = () => api.broker.metric('queen_http_responses_total{code="403"}');

  /** Tries to push, pop and delete from the current page. Returns how many requests got a 403. */
  async function tamper(target) {
    const earlier = await rejections();
    await page.evaluate(
      async ([target, pop]) => {
        const quiet = { mode: 'no-cors', referrerPolicy: 'no-referrer' };
        await Promise.allSettled([
          fetch(`${target}/api/v1/push`, {
            ...quiet,
            method: 'POST',
            body: '{"items":[{"queue":"victim","payload":2}]}',
          }),
          fetch(target + pop, quiet),
          Object.assign(new Image(), { src: `${target + pop}&image` }).decode(),
          // From another origin, these two end at the preflight.
          fetch(target + pop, { headers: { 'X-Queen-Console': '1' } }),
          fetch(`${target}/api/v1/resources/queues/victim`, { method: 'DELETE' }),
        ]);
      },
      [target, POP],
    );
    const { total, pending } = await api.totals('victim');
    assert.deepEqual({ total, pending }, { total: 1, pending: 1 });
    return (await rejections()) - earlier;
  }

  it('stops a page from another origin', async (test) => {
    const site = await serve(test, (_, response) =>
      response.setHeader('Content-Type', 'text/html').end(`<a href="${url + POP}">Pop</a>`),
    );
    for (const origin of [site, named(site, 'foreign.test')]) {
      await page.goto(origin);
      assert.equal(await tamper(url), 3);
      assert.equal(await tamper(named(url, 'queen.test')), 3, 'without Sec-Fetch-Site');
    }
    await page.getByRole('link').click();
    await page.getByText('cross_origin').waitFor();
  });

  it('stops a page whose name was rebound to the broker', async () => {
    const rebound = named(url, 'rebound.test');
    await page.goto(`${rebound}/health/live`);
    assert.equal(await tamper(rebound), 5);
    assert.equal(await page.evaluate(async () => (await fetch('/api/v1/messages')).status), 403);
  });

  it('tells programs from pages by their headers', async () => {
    const host = 'broker.test:6632';
    const firefox = 'Mozilla/5.0 Gecko/20100101 Firefox/140.0';
    const cases = [
      [204, { host, 'user-agent': 'curl/7.88.1' }],
      [204, { host, 'user-agent': 'Mozilla/5.0 (Windows NT 10.0) PowerShell/7.4' }],
      [204, { host, 'user-agent': 'node', 'accept-language': '*', 'sec-fetch-mode': 'cors' }],
      [204, { host, 'user-agent': firefox, 'sec-fetch-site': 'same-origin' }], // through an HTTPS proxy
      [204, { origin: 'http://queen.test', 'sec-fetch-site': 'cross-site' }],
      [204, { host: '[::1]:1', 'user-agent': firefox, referer: 'http://[::1]:1/page' }],
      [403, { host, 'user-agent': 'curl/7.88.1', 'accept-language': '', 'x-forwarded-host': 'localhost' }], // a rebound page in disguise
      [403, { host, 'user-agent': firefox, authorization: 'Bearer unchecked' }],
      [403, { host: '127.0.0.1.rebound.test', origin: 'http://127.0.0.1.rebound.test' }],
      [403, { origin: 'http://queen.test:81' }],
      [403, { origin: 'null' }],
      [403, { 'sec-fetch-site': 'none' }],
    ];
    for (const [status, headers] of cases) {
      const sent = request(`${url}/api/v1/pop/queue/empty`, {
        headers: { connection: 'keep-alive', ...headers },
      }).end();
      const [response] = await once(sent, 'response');
      assert.equal(response.resume().statusCode, status, JSON.stringify(headers));
    }
  });

  it('rejects an allowed origin that could never match', () => {
    const env = { ...process.env, QUEEN_ALLOWED_ORIGINS: 'http://queen.test/' };
    const { stderr } = spawnSync(process.env.QUEEND, ['--data', api.broker.data, '--port', '0'], { env });
    assert.match(String(stderr), /is not a valid origin/);
  });

  it('works behind a proxy that adds a prefix and rewrites Host', async (test) => {
    const proxy = await serve(test, (incoming, outgoing) => {
      const headers = { ...incoming.headers, host: new URL(url).host };
      const upstream = request(url, { path: incoming.url.slice('/queen'.length), method: incoming.method, headers });
      upstream.on('response', (response) => response.pipe(outgoing.writeHead(response.statusCode, response.headers)));
      incoming.pipe(upstream).on('error', () => outgoing.destroy());
    });
    const tab = new Tab(page, `${named(proxy, 'proxy.test')}/queen`);
    await tab.open('messages');
    await tab.act('Push message', { Queue: 'proxied', Payload: '1', 'Create a missing': true });
    await tab.sees('Pushed to proxied at offset 0.');
  });

  it('forbids HTML injection and framing', async () => {
    const response = await page.goto(url);
    assert.match(response.headers()['content-security-policy'], /default-src 'none'.*frame-ancestors 'none'/);
    await assert.rejects(
      page.evaluate(() => (document.body.innerHTML = '<b>')),
      /TrustedHTML/,
    );
  });

  it('asks for a token under any host name, and follows its role', async (test) => {
    const guarded = await Broker.start({ beside: api.broker, config: `auth: {enabled: true, secret: "${SECRET}"}` });
    test.after(() => guarded.stop());
    const tab = new Tab(page, named(guarded.url, 'unlisted.test'));
    async function signIn(claims) {
      await page.getByLabel('Token').fill(token({ sub: 'operator', ...claims }));
      await tab.button('Sign in').click();
    }
    await tab.open('queue', { queue: 'victim' });
    await signIn({ role: 'admin', exp: 1 });
    await tab.sees('Token has expired');
    for (const role of ['write-only', 'produce-consume']) {
      await signIn({ role });
      await tab.sees(`The role ${role} cannot read reports. Use a read-only, read-write or admin token.`);
    }
    await signIn({ role: 'read-only' });
    await tab.sees('1', tab.tile('Waiting'));
    assert.ok(await tab.button('Push message').isDisabled());
    assert.ok(await tab.button('Find job').isEnabled());
    await tab.sees('No message is retrying or dead.');
    for (const name of ['Pause', 'Purge', 'Delete queue']) assert.ok(await tab.button(name).isDisabled(), name);
    await tab.select('Settings');
    assert.ok(await tab.button('Change options').isDisabled());
    await tab.button('Sign out').click();
    await signIn({ role: 'read-write' });
    await tab.act('Push message', { Payload: '2' });
    await tab.sees('2', tab.tile('Waiting'));
    assert.ok(await tab.button('Delete queue').isDisabled());
    tab.check();
  });
});
