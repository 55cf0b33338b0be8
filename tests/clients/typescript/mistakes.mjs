// How options and arguments are checked, and the forms that they can take.
import assert from 'node:assert/strict';
import { execFile, execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { runInNewContext } from 'node:vm';
import { Postpone, Retry, Throttled } from 'queen-broker';
import { capture } from 'queen-broker/testing';
import { z } from 'zod';
import { broker, createApp, createProxy } from './support.mjs';

class Money {
  cents = 5;
  format() {}
}

class Fields {
  name = 'ada';
}

const fail = () => Promise.reject(new RangeError('no: really\nmore'));
const enqueue = (args, options, schema) => (app) => app.task('mail', { schema }).enqueue(args, options);
const run = (handler) => async (app, jobs) => {
  await app.workflow('flow', { retries: 0 }, (_, job) => handler(job)).enqueue({});
  await jobs.run();
};

const MISTAKES = [
  [/enqueue of task mail has no option delay; did you mean delayMs\?/, enqueue({}, { delay: 3_600_000 })],
  [/no option countdown; did you mean delayMs/, (app) => app.push('q', 1, { countdown: 5 })],
  [
    /no option prioirty; did you mean priority/,
    (app) => app.job('default', 'a').send('topic', 1, { start: app.task('t', {}).call({}, { prioirty: 5 }) }),
  ],
  [/no option attempts; set retries with app.task/, enqueue({}, { attempts: 3 })],
  [/no option maxWait; did you mean maxWaitMs/, enqueue({}, { debounce: { key: 1, delayMs: 5, maxWait: 9 } })],
  [/no option tz; did you mean timezone/, (app) => app.task('t', {}).schedule({}, { cron: '0 0 * * *', tz: 'CET' })],
  [/no option connection/, (app) => app.task('t', {}).schedules.set('a', {}, { everyMs: 5000, connection: {} })],
  [/no option at/, (app) => app.task('t', {}).schedules.set('a', {}, { everyMs: 5000, at: new Date() })],
  [/no option limit; set limit with app.queue/, (app) => app.task('t', { limit: { running: 1 } })],
  [/no option max_retries; did you mean retries/, (app) => app.workflow('t', { max_retries: 1 })],
  [/options of onFailure must be an object/, (app) => [fail].forEach(app.onFailure, app)],
  [/no option compensate; did you mean compensates/, (app) => app.task('t', {}).onFailure(fail, { compensate: true })],
  [/no option lifo$/, (app) => app.consumer('q', { lifo: true }, fail)],
  [/no option limiter; did you mean limit\?/, (app) => app.queue('q', { limiter: { max: 1 } })],
  [/waitFor has no option timeout; did you mean timeoutMs/, run((job) => job.waitFor('a', { timeout: 5000 }))],
  [/options of receive must be an object/, run((job) => job.receive('a', 'topic', 5000))],
  [/step has no option attempts; did you mean retries/, run((job) => job.step('a', () => 1, { attempts: 2 }))],
  [/option track of task t must be true or false/, (app) => app.task('t', { track: 'false' })],
  [/options of task t must be an object, not a function/, (app) => app.task('t', fail)],
  [/delayMs .* without a unit/, enqueue({}, { delayMs: '30' })],
  [/delay is text without a unit.*fromRetryAfter/, run(() => Promise.reject(new Throttled('30')))],
  [/argument due of task mail, a value of type Date/, enqueue({ due: [{ at: new Date() }] })],
  [/Money would arrive as plain JSON/, enqueue({ price: new Money() })],
  [/Map would not survive JSON/, enqueue({ totals: new Map() }, {}, z.any())],
  [/a function would not arrive/, enqueue({ fail })],
  [/undefined in an array/, enqueue({ list: [undefined] })],
  [/argument price of task mail, NaN would arrive as null/, enqueue({ price: NaN })],
  [/Infinity would arrive as null/, enqueue({ total: Object.assign(new Money(), { most: Infinity }) }, {}, z.any())],
  [/Date would not survive JSON/, enqueue({ due: new Date('soon') }, {}, z.any())],
  [/headers, a value of type Set/, enqueue({}, { headers: { roles: new Set() } })],
  [/headers, a value of type Date/, enqueue({}, { headers: { at: new Date() } })],
  [/in the headers, .* Date/, (app) => app.task('t', {}).schedule({}, { everyMs: 5000, headers: { at: new Date() } })],
  [/option headers .* not an instance of Headers/, enqueue({}, { headers: new Headers({ a: 'b' }) })],
  [
    /the headers, a value of type Date/,
    async (app, jobs) => {
      await app.task('flow', { retries: 0 }, (_, job) => job.emit('q', 1, { headers: { at: new Date() } })).enqueue({});
      await jobs.run();
    },
  ],
  [/argument a of task mail, .* Date would arrive/, enqueue({ a: new Date() }, {}, z.any())],
  [/argument b of task mail, .* Buffer would arrive/, enqueue({ b: Buffer.from('b') }, {}, z.object({ b: z.any() }))],
  [
    /argument c of task mail, .* Date/,
    enqueue({ c: { d: new Date() } }, {}, z.object({ c: z.record(z.string(), z.any()) })),
  ],
  [
    /argument d of task mail, .* Money/,
    enqueue(
      { d: [new Money()] },
      {},
      z.any().refine(async () => true),
    ),
  ],
  [/arguments of task mail must be a plain object/, enqueue(Promise.resolve({ x: 3 }))],
  [/options of enqueue .* not an instance of Promise/, enqueue({}, Promise.resolve({ delayMs: 5 }))],
  [/at must be a valid Date/, enqueue({}, { at: '2027-02-30T00:00:00Z' })],
  [/nested too deeply.*512 levels/, enqueue({ tree: JSON.parse('['.repeat(990) + ']'.repeat(990)) })],
  [/partition must be a string or an integer/, enqueue({}, { partition: { toJSON: () => 'p' } })],
  [/connection is a pool/, enqueue({}, { connection: { query: fail, getRepository() {} } })], // TypeORM's
  [/is a pool/, enqueue({}, { connection: { query: fail, $pool: {} } })], // pg-promise's
];

export default function () {
  for (const [text, make] of MISTAKES) {
    it(`rejects a mistake: ${text.source}`, async (t) => {
      const app = createApp(t);
      const jobs = capture(app);
      await assert.rejects(async () => make(app, jobs), text);
      assert.deepEqual(
        jobs.enqueued.filter(({ task }) => task !== 'flow'),
        [],
      );
    });
  }

  it('checks the options of an App, a worker and a handle', async (t) => {
    assert.throws(() => createApp(t, { defaultJobOptions: {} }), /did you mean taskDefaults/);
    assert.throws(() => createApp(t, { strict: true }), /App has no option strict$/);
    assert.throws(() => createApp(t, { taskDefaults: { attempts: 3 } }), /did you mean retries/);
    const app = createApp(t);
    await assert.rejects(app.work({ grace: 5 }), /did you mean graceMs/);
    await assert.rejects(app.job('q', 'a').result({ timeout: 5 }), /did you mean timeoutMs/);
    assert.throws(() => app.task('t', { atMostOnce: true }), /must be tracked/);
    assert.throws(() => app.task('t', { atMostOnce: true, track: true, retries: 1 }), /cannot have retries/);
  });

  it('changes nothing for an argument that a method does not take', async (t) => {
    const app = createApp(t);
    const jobs = capture(app);
    const task = app.task('mail', { track: true });
    const handle = await task.enqueue({});
    const queue = app.queues('default');
    const calls = [
      ...['pause', 'resume', 'purge', 'removeWaiting'].map((method) => [queue, method]),
      [queue, 'removeMatching', { task: 'mail' }],
      [queue, 'clearFailed', {}],
      [queue.group('g'), 'clearFailed'],
      [queue.group('g'), 'seek', 'new'],
      [handle, 'cancel'],
      [handle, 'signal', 'go', 1],
      [task, 'enqueue', {}, {}],
      [task.schedules, 'remove', 'daily'],
      [app, 'push', 'default', 1, {}],
    ];
    for (const [object, method, ...args] of calls) {
      for (const surplus of [{ dryRun: true }, 'b', [], null]) {
        await assert.rejects(object[method](...args, surplus), new RegExp(`^TypeError: ${method} takes`));
      }
    }
    await assert.rejects(queue.clearFailed([]), TypeError);
    await assert.rejects(queue.removeMatching({ task: 'mail', args: new Map([['id', 1]]) }), TypeError);
    await assert.rejects(queue.group('g').seekPartition({ partition: 1, offset: 0, dryRun: true }), TypeError);
    assert.throws(() => jobs.clear('mail'), TypeError);
    assert.deepEqual([jobs.enqueued.map(({ state }) => state), await queue.isPaused()], [['waiting'], false]);
    jobs.restore('SIGTERM');
    await app.close('SIGTERM', 15);
  });

  it('stores an error without the secrets of its URLs', async (t) => {
    const app = createApp(t);
    const jobs = capture(app);
    const task = app.task('fail', { retries: 0 }, ({ text }) => Promise.reject(new Error(text)));
    for (const [text, stored = text] of [
      [`http://h/x?q=o'b&key=SECRET failed`, 'http://h/x failed'],
      ['("http://h/x?f={"a":1}&k=SECRET"), twice', '("http://h/x"), twice'],
      ['http://h/x?a=b c&k=SECRET failed', 'http://h/x failed'],
      ['postgres://u:a/SECRET@h/db', 'postgres://h/db'],
      [String.raw`"https:\/\/u:SECRET@h\/x?k=SECRET"`, String.raw`"https:\/\/h\/x"`],
      ['http://h/x#token=SECRET', 'http://h/x'],
      [`http://h/o'b?k=SECRET`, `http://h/o'b`],
      ['http://h:80/@scope/x and http://[::1]:80/a@b'],
    ]) {
      await task.enqueue({ text });
      await jobs.run({ throwOnFailure: false });
      assert.equal(jobs.enqueued.at(-1).errors[0].split('\n')[0], `Error: ${stored}`);
    }
  });

  it('notices that the encryption of a queue has been switched off', async (t) => {
    const statuses = [503]; // an outage, which must not stop the push
    const proxy = await createProxy(t, ({ url, route, body }, response) => {
      if (url.endsWith('/encryption')) return response.writeHead(statuses.pop() ?? 200).end('{"encrypted":false}');
      return (
        route === 'configure' &&
        body.includes('encryptionEnabled') &&
        response.end('{"options":{"encryptionEnabled":true}}')
      );
    });
    const program = `const app = new (require('queen-broker').App)();
      const queues = [crypto.randomUUID(), crypto.randomUUID()];
      queues.forEach((queue, n) => app.queue(queue, n ? { leaseTime: 60 } : { encryptionEnabled: true }));
      let time = 0;
      performance.now = () => time;
      (async () => {
        for (time of [0, 29_000, 31_000, 62_000, 63_000]) {
          for (const queue of queues) console.log(await app.push(queue, 1).then(() => 'ok', (error) => error.constructor.name));
        }
      })()`;
    const options = { cwd: new URL('.', import.meta.url), env: { QUEEN_URL: proxy.url } };
    const { stdout } = await promisify(execFile)(process.execPath, ['-e', program], options);
    assert.equal(stdout.replaceAll('\n', ' '), 'ok ok ok ok ok ok EncryptionError ok EncryptionError ok ');
    assert.equal(proxy.requests.filter(({ url }) => url.endsWith('/encryption')).length, 3);
  });

  it('accepts plain data of any realm or class, and what a schema can restore', async (t) => {
    const app = createApp(t);
    const jobs = capture(app);
    const task = app.task('plain', {});
    await task.enqueue({ a: runInNewContext('({ b: [{}] })'), c: new Fields(), d: undefined, e: Object.create(null) });
    await enqueue({ due: new Date() }, {}, z.object({ due: z.coerce.date() }))(app);
    const cycle = {};
    await assert.rejects(task.enqueue(Object.assign(cycle, { a: cycle, b: cycle })), /circular/);
    await task.enqueue({ cycle, toJSON: () => ({ id: 1 }) }); // as the row of an ORM
    assert.equal(jobs.enqueued.length, 3);
  });

  it('stores a result as JSON, unless that would lose content', async (t) => {
    const app = createApp(t);
    capture(app);
    const result = async (value) => (await app.task(randomUUID(), { track: true }, () => value).enqueue({})).result();
    assert.deepEqual(await result([new Date(0), new Money(), undefined]), [
      '1970-01-01T00:00:00.000Z',
      { cents: 5 },
      null,
    ]);
    for (const value of [new Set([1]), { totals: new Map() }, [NaN], { error: new Error('no') }]) {
      await assert.rejects(result(value), { name: 'LostResultError' });
    }
  });

  it('lets parallel enqueues wait for room, in their order and also through close', async (t) => {
    const app = createApp(t, { maxBufferBytes: 1000 });
    const task = app.task('step', { queue: await broker.queue() });
    const numbers = [...Array(100).keys()];
    const receipts = Promise.all(numbers.map((n) => task.enqueue({ n })));
    await app.close();
    assert.deepEqual(
      (await broker.take(task.queue)).map(({ data }) => data.args.n),
      numbers,
    );
    assert.equal((await receipts).length, 100);
  });

  it('takes durations and times as text', async (t) => {
    const app = createApp(t, { pushTimeoutMs: '5s' });
    const jobs = capture(app);
    const task = app.task('mail', { timeoutMs: '1h', backoffMs: ['1s', '5m'] }, fail);
    const delays = { '250ms': 250, '30s': 30_000, '1.5m': 90_000, '2h': 7_200_000, '1d': 86_400_000 };
    for (const delayMs of Object.keys(delays)) await task.enqueue({}, { delayMs });
    assert.deepEqual(
      jobs.enqueued.map(({ delayMs }) => delayMs),
      Object.values(delays),
    );
    await task.enqueue({}, { at: '2001-01-01T00:00Z', expiresAt: '1970-01-01T01:00:07+01:00' });
    assert.equal(jobs.enqueued.at(-1).payload.expiresAt, 7000);
    await assert.rejects(task.enqueue({}, { at: '2030-01-31T09:00' }), /at must be .* with a time zone/);
    await assert.rejects(task.enqueue({}, { delayMs: 'soon' }), /option delayMs/);
  });

  it('sleeps for a duration as text, and until a saved date', async (t) => {
    const app = createApp(t);
    const jobs = capture(app);
    await run(async (job) => {
      await job.sleep('first', '5m');
      await job.sleepUntil(
        'second',
        await job.step('due', () => new Date(Date.now() + 86_400_000), { timeoutMs: '1m' }),
      );
    })(app, jobs);
    for (const [duration, waitsFor] of [
      ['4m', 'first'],
      ['1m', 'second'],
      ['1d', undefined],
    ]) {
      jobs.skip(duration);
      await jobs.run();
      assert.equal(jobs.enqueued[0].waitsFor, waitsFor);
    }
  });

  it('never turns a missing Retry-After header into a delay of 0', () => {
    for (const Class of [Throttled, Postpone, Retry]) {
      assert.deepEqual(
        [null, 30, '30s'].map((delay) => new Class(delay).delayMs),
        [10_000, 30, 30_000],
      );
    }
    const inAYear = new Date(Date.now() + 365 * 86_400_000);
    for (const [delayMs, ...headers] of [
      [30_000, 30, '30'],
      [10_000, null, undefined, '', 'soon', '-5', NaN],
      [1000, '0', 'Wed, 21 Oct 2015 07:28:00 GMT'],
      [7 * 86_400_000, inAYear, inAYear.toUTCString()],
    ]) {
      for (const header of headers) assert.equal(Throttled.fromRetryAfter(header).delayMs, delayMs, `${header}`);
    }
  });

  it('reads the date of a Retry-After header as GMT, unless it names a zone', () => {
    const headers = [
      'Sun Nov  6 08:49:37 1994',
      'Sunday, 06-Nov-94 08:49:37 GMT',
      'Sun, 06 Nov 1994 08:49:37',
      'Sun, 06 Nov 1994 09:49:37 +0100',
      '1994-11-06T08:49:37',
      '1994-11-06T09:49:37+01:00',
    ];
    const program = `Date.now = () => Date.parse('1994-11-06T08:49:00Z');
      process.argv.slice(1).map((each) => require('queen-broker').Throttled.fromRetryAfter(each).delayMs).join()`;
    const options = { cwd: new URL('.', import.meta.url), env: { TZ: 'America/New_York' }, encoding: 'utf8' };
    const delays = execFileSync(process.execPath, ['-p', program, ...headers], options);
    assert.equal(delays.trim(), headers.map(() => 37_000).join());
  });

  it('gives a task the defaults of its App, and a hook the message of an error', async (t) => {
    const app = createApp(t, { track: true, taskDefaults: { queue: 'mail', retries: 1 } });
    const messages = new Set();
    app.onFailure(({ errorMessage }) => messages.add(errorMessage));
    const jobs = capture(app);
    for (const options of [{ retries: undefined }, { retries: 2, queue: 'own' }, { atMostOnce: true }]) {
      await app.task(randomUUID(), options, fail).enqueue({});
    }
    await app.workflow('flow', {}, fail).enqueue({});
    await jobs.run({ throwOnFailure: false });
    assert.deepEqual(
      jobs.enqueued.map(({ queue, attempts }) => `${queue} ${attempts}`),
      ['mail 2', 'own 3', 'mail 1', 'mail 2'],
    );
    assert.deepEqual([...messages], ['no: really']);
  });

  it('runs a task without a timeout, and knows every option of the broker', async (t) => {
    const queue = randomUUID();
    const app = createApp(t, { taskDefaults: { timeoutMs: 1 } });
    app.queue(queue, { leaseTime: '2m', retryDelay: '3s' });
    const slow = (_, { signal }) => sleep(200, 7, { signal });
    const task = app.task('slow', { queue, track: true, retries: 0, timeoutMs: Infinity }, slow);
    const jobs = capture(app);
    assert.equal(await (await task.enqueue({})).result(), 7);
    jobs.restore();
    app.serve();
    assert.equal(await (await task.enqueue({})).result({ timeoutMs: '1m' }), 7);
    const { options } = await broker.call(`resources/queues/${queue}`);
    assert.deepEqual([options.leaseTime, options.retryDelay], [120, 3000]);
    createApp(t).queue(queue, options);
  });
}
