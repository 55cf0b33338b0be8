// The names under which errors are stored. tests/clients/deployed has the same with two real builds.
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { App, StepTimeoutError } from 'queen-broker';
import { capture } from 'queen-broker/testing';

const named = (value, Base = Error) => Object.defineProperty(class extends Base {}, 'name', { value });

function createApp() {
  const warnings = [];
  const logger = { info() {}, warn: (text) => warnings.push(text), error() {} };
  const app = new App('http://127.0.0.1:1', { logger });
  return { app, jobs: capture(app), warnings };
}

/** Returns what a workflow catches when its step throws `thrown`. */
async function caught(errors, thrown) {
  const { app, jobs } = createApp();
  let error;
  const handler = (_, job) => job.step('card', () => Promise.reject(thrown)).catch((each) => void (error = each));
  await app.workflow('order', { errors }, handler).enqueue({});
  await jobs.run();
  return error;
}

export default function () {
  it("keeps the name of each of the library's errors in a minified bundle", async () => {
    const stdin = {
      contents: `export * from './base/errors.js'; export { Interrupted } from './jobs/job.js';`,
      resolveDir: fileURLToPath(new URL('../../dist', import.meta.url)),
    };
    const bundle = await build({ stdin, bundle: true, minify: true, platform: 'node', format: 'esm', write: false });
    const library = await import(`data:text/javascript,${encodeURIComponent(bundle.outputFiles[0].text)}`);
    const classes = Object.entries(library).filter(([, each]) => each.prototype instanceof Error);
    assert.ok(classes.length > 10);
    for (const [name, each] of classes) assert.equal(each.name, name);
  });

  it('lets each workflow choose its own keys', async () => {
    const [A, B] = [named('a'), named('b')];
    assert.ok((await caught({ Declined: A }, new A())) instanceof A);
    assert.ok((await caught({ Declined: B, Refused: A }, new A())) instanceof A);
    assert.ok((await caught([A], new A())) instanceof A);
  });

  it('does not take the short name of another class for that of a class with a key', async () => {
    const [Declined, Other] = [named('a'), named('b')];
    assert.ok((await caught({ Declined, Other }, new (named('b', Declined))())) instanceof Declined);
  });

  it('recognizes an error that was saved without a key', async () => {
    const [Renamed, Declined] = [named('CardError'), named('a')];
    const minified = (name) => Object.assign(new (named('z', named('y')))(), { name });
    assert.ok((await caught({ Renamed }, new (named('CardError'))())) instanceof Renamed);
    assert.ok((await caught({ Declined }, minified('Declined'))) instanceof Declined);
    assert.ok((await caught([], minified('StepTimeoutError'))) instanceof StepTimeoutError);
  });

  it("uses the key for a child's error, and for the type that a hook gets", async () => {
    const { app, jobs } = createApp();
    const Declined = named('a');
    const seen = [];
    const charge = app.task('charge', { retries: 0 }, () =>
      Promise.reject(Object.assign(new Declined(), { name: 'a' })),
    );
    charge.onFailure(({ errorType }) => seen.push(errorType));
    const note = (error) => seen.push(error instanceof Declined && error.name);
    const handler = (_, job) => job.invoke('charge', charge.call({})).catch(note);
    await app.workflow('order', { errors: { Declined } }, handler).enqueue({});
    await jobs.run();
    assert.deepEqual(seen, ['Declined', 'Declined']);
  });

  it('warns of a listed class whose name looks minified', () => {
    const { app, warnings } = createApp();
    const Declined = named('a');
    app.workflow('keyed', { errors: { Declined }, noRetryOn: [Declined] }, () => {});
    app.workflow(
      'listed',
      { errors: [named('Xe'), named('Bad'), named('Declined')], retryOn: [named('t$e')] },
      () => {},
    );
    assert.deepEqual(
      warnings.map((text) => /"(.*)", whose name looks minified/.exec(text)[1]),
      ['Xe', 't$e'],
    );
  });

  it('rejects any other form of errors', () => {
    for (const errors of [null, Error, 'Error', ['Error'], { Declined: undefined }, new Set([Error])]) {
      assert.throws(() => createApp().app.workflow('order', { errors }), /errors must be a list of classes/);
    }
  });
}
