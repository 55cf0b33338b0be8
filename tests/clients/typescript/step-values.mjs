// What a workflow gets of its steps' errors and of its arguments when it wakes.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { it } from 'node:test';
import { inspect } from 'node:util';
import { App } from 'queen-broker';
import { capture } from 'queen-broker/testing';
import { z } from 'zod';

class HttpError extends Error {}

/** Runs a workflow through one sleep of a second. */
async function run(options, handler, args = {}) {
  const warnings = [];
  const app = new App('http://127.0.0.1:1', { logger: { info() {}, warn: (text) => warnings.push(text), error() {} } });
  const jobs = capture(app);
  await app.workflow('order', options, handler).enqueue(args);
  await jobs.run({ throwOnFailure: false });
  jobs.skip(1000);
  await jobs.run({ throwOnFailure: false });
  return { ...jobs.enqueued[0], warnings };
}

function caught(options, read) {
  const headers = { authorization: 'secret' };
  const response = new Response(null, { status: 402, headers });
  const error = Object.assign(new HttpError('402 for https://me:secret@pay/?key=secret'), {
    config: { headers },
    url: 'https://pay/?key=secret',
    response,
  });
  return run(options, async (_, job) => {
    const saved = await job.step('pay', () => job.step('card', () => Promise.reject(error))).catch((each) => each);
    await job.sleep('pause', 1000);
    return read(saved);
  });
}

export default function () {
  it('transforms a generated default once, and takes more of them than a step could hold', async () => {
    const id = z.string().default(randomUUID);
    const schema = z.object({ order: id.transform((each) => `ord_${each}`), rows: z.array(z.object({ id })) });
    for (const length of [0, 20_000]) {
      const { result } = await run({ schema }, ({ order }) => order, { rows: Array(length).fill({}) });
      assert.match(result, /^ord_[-0-9a-f]{36}$/);
    }
  });

  it('restores the numbers of a step that are not finite', async () => {
    const { result } = await run({}, async (_, job) => {
      const { limits } = await job.step('limits', () => ({ limits: [Infinity, null, -Infinity, NaN] }));
      await job.sleep('pause', 1000);
      return limits.map(String);
    });
    assert.deepEqual(result, ['Infinity', 'null', '-Infinity', 'NaN']);
  });

  it('does not complete if a step that it has never awaited fails', async () => {
    const job = await run({}, (_, job) => void job.step('pay', () => Promise.reject(new Error('declined'))));
    assert.equal(job.state, 'dead');
    assert.match(job.errors.at(-1), /never awaited pay, which has failed: declined/);
  });

  it('is postponed for a wait or a child that it has never awaited', async () => {
    for (const forget of [(job) => job.sleep('trial', '14d'), (job) => job.waitFor('trial')]) {
      await assert.rejects(
        run({}, (_, job) => void forget(job)),
        { name: 'CodeError', message: /never awaited trial/ },
      );
    }
  });

  it('need not await a step that succeeds, or the operations of a lost branch', async () => {
    const { state } = await run({}, async (_, job) => {
      void job.step('log', () => null);
      const both = async () => {
        const [first, second] = [job.waitFor('first'), job.waitFor('second')];
        return [await first, await second];
      };
      await job.race('approval', { both, deadline: () => job.sleep('deadline', 1000) });
    });
    assert.equal(state, 'completed');
  });

  it('lets a task leave a step running, and never repeats it for a wait that it has dropped', async () => {
    const app = new App('http://127.0.0.1:1', { logger: { info() {}, warn() {}, error() {} } });
    const jobs = capture(app);
    const task = app.task('audit', { track: true }, ({ waits }, job) => {
      void (waits ? job.waitFor('approved') : job.step('log', () => new Promise(setImmediate)));
    });
    for (const waits of [false, true]) await task.enqueue({ waits });
    await jobs.run({ throwOnFailure: false });
    assert.deepEqual(
      jobs.enqueued.map(({ state }) => state),
      ['completed', 'dead'],
    );
  });

  it('gives each child the arguments that its call was made with', async () => {
    const app = new App('http://127.0.0.1:1');
    const jobs = capture(app);
    const child = app.task('child', {}, () => {});
    const parent = app.workflow('parent', {}, async (_, job) => {
      const args = { rows: [] };
      const calls = [1, 2].map((row) => {
        args.rows[0] = row;
        return child.call(args);
      });
      await job.children('all', calls);
    });
    await parent.enqueue({});
    await jobs.run();
    assert.deepEqual(
      jobs.enqueued.slice(1).map(({ args }) => args.rows),
      [[1], [2]],
    );
  });

  it('cannot store a promise in the value of a step', async () => {
    const { errors } = await run({}, (_, job) => job.step('all', () => [1, 2].map(async (n) => n)));
    assert.match(errors.at(-1), /value of step all cannot be stored: .*promise/);
  });

  it('keeps the status of a failed request, and nothing secret', async () => {
    const read = (error) => [error.response.status, inspect(error, { depth: 9 }).includes('secret')];
    const { result, warnings } = await caught({ errors: [HttpError] }, read);
    assert.deepEqual([result, warnings], [[402, false], []]);
  });

  it('warns of a dropped property when it is read', async () => {
    const { warnings } = await caught({}, (error) => [error.config, error.response.headers]);
    assert.equal(warnings.length, 2);
    assert.match(warnings.join(), /has no config; catch.*has no response.headers/);
  });

  it('does not retry a step after an error in noRetryOn', async (t) => {
    const charge = t.mock.fn(() => Promise.reject(new HttpError()));
    const { state } = await run({ noRetryOn: [HttpError] }, (_, job) => job.step('card', charge, { retries: 3 }));
    assert.deepEqual([state, charge.mock.callCount()], ['dead', 1]);
  });

  it('does not fail a test for a child whose error its parent catches', async () => {
    const app = new App('http://127.0.0.1:1');
    const jobs = capture(app);
    const find = app.task('find', { retries: 0 }, () => Promise.reject(new RangeError('missing')));
    const handler = (_, job) => job.invoke('child', find.call({})).catch((error) => error instanceof RangeError);
    const handle = await app.workflow('flow', {}, handler).enqueue({});
    await jobs.run();
    assert.equal(await handle.result(), true);
  });

  it('keeps sets and maps, wherever they are', async () => {
    const value = () => ({ none: undefined, ids: new Set([1, new Map([[7, new Set()]])]), list: [{}, new Map()] });
    const { state, lastError } = await run({ retries: 0 }, async (_, job) => {
      assert.deepStrictEqual(await job.step('nested', value), { ids: value().ids, list: value().list });
      assert.deepStrictEqual(await job.step('dates', () => new Set([new Date(0)])), new Set([new Date(0).toJSON()]));
      await job.sleep('pause', 1000);
    });
    assert.equal(state, 'completed', lastError);
  });

  it('matches a saved error by the names of its classes, and gives it their methods', async () => {
    class Declined extends HttpError {
      get isFinal() {
        return true;
      }
    }
    class Other extends Error {}
    const { result, warnings } = await run({}, async (_, job) => {
      const saved = await job.step('card', () => Promise.reject(new Declined())).catch((each) => each);
      await job.sleep('pause', 1000);
      return [...[HttpError, Declined, Error, Other, TypeError].map((each) => saved instanceof each), saved.isFinal];
    });
    assert.deepEqual([result, warnings], [[true, true, true, false, false, true], []]);
    assert.deepEqual([new Other() instanceof HttpError, null instanceof Error], [false, false]);
  });

  it("patches no method of Promise, and needs compensates for a workflow's hook", async () => {
    await run({}, (_, job) => job.receive('vote', 'vote'));
    assert.match(`${Promise.race}${Promise.any}`, /race.*native code.*any.*native code/);
    const flow = new App('http://127.0.0.1:1').workflow('flow', {}, () => undefined);
    assert.throws(() => flow.onFailure(() => undefined), /needs { compensates: true }/);
  });

  it('names the remedy for arguments that have become invalid', async () => {
    let isDue = false;
    const schema = z.object({ at: z.string().refine(() => !isDue) });
    const handler = (_, job) => {
      isDue = true;
      return job.sleep('pause', 1000);
    };
    await assert.rejects(run({ schema }, handler, { at: 'noon' }), /CodeError.*args\.at.*job wakes.*into a step/);
  });

  it('warns of arguments that convert differently each time', async () => {
    const schema = z.object({
      id: z.string().transform(() => randomUUID()),
      at: z.number().default(Date.now),
      day: z.coerce.date(),
    });
    const { warnings } = await run({ schema }, (_, job) => job.sleep('pause', 1000), { id: '', day: '2030-01-02' });
    assert.match(warnings.join(), /convert differently each time \(id\)/);
  });
}
