// The library goes on, with one warning, if a name that it reads or patches in another package or in Node has changed.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { it } from 'node:test';
import { broker, createFolder, LIBRARY } from './support.mjs';

/**
 * Runs two jobs of a workflow in a process of its own, after `setUp`. `body` is the source of their handler.
 * Returns the warnings of the library, and the results and the stored lines of the jobs.
 */
async function runJobs(t, setUp, body) {
  const folder = createFolder(t, LIBRARY);
  const file = folder.write(
    'program.mjs',
    `import { App } from 'queen-broker';
    ${setUp}
    const warnings = [], results = [], lines = [];
    const warn = (text) => warnings.push(text);
    const app = new App({ storeLogs: true, logger: { info() {}, warn, error: warn } });
    const task = app.workflow('job', { queue: '${randomUUID()}', retries: 0 }, async (_, job) => { ${body} });
    const handles = [await task.enqueue({}), await task.enqueue({})];
    const worker = app.start();
    for (const handle of handles) {
      results.push(await handle.result());
      for (const { event, text } of await handle.logs()) if (!event) lines.push(text);
    }
    await worker.stop();
    process.stdout.write(JSON.stringify({ event: 'ran', warnings, results, lines }) + '\\n');`,
  );
  const program = folder.run(['node', file]);
  assert.equal(await program.exit(), 0, program.output);
  return program.find('ran')[0];
}

function assertOneWarning({ warnings }, pattern) {
  assert.equal(warnings.length, 1, warnings.join('\n'));
  assert.match(warnings[0], pattern);
}

const registerOpenTelemetry = (parts) => `globalThis[Symbol.for('opentelemetry.js.api.1')] = ${parts};`;
const CATCH = `class Declined extends Error {}
  return job.step('card', () => Promise.reject(new Declined())).catch((error) => error instanceof Error);`;
const STEP = "return job.step('step', () => 1);";

export default function () {
  it('stores a line of console that goes through pino once, after its redaction', async (t) => {
    const setUp = `import { createRequire } from 'node:module';
      const { storePinoLine } = createRequire(import.meta.url)('queen-broker'); // another copy of the library
      console.info = (msg) => storePinoLine(JSON.stringify({ msg }).replace('sesame', '***'));`;
    const { lines, warnings } = await runJobs(t, setUp, "console.info('open sesame'); console.log('plain');");
    assert.deepEqual([lines, warnings], [['open ***', 'plain', 'open ***', 'plain'], []]);
  });

  it('runs jobs if console is frozen', async (t) => {
    const ran = await runJobs(t, 'Object.freeze(console);', `console.log('plain'); ${STEP}`);
    assert.deepEqual([ran.results, ran.lines], [[1, 1], []]);
    assertOneWarning(ran, /console is read-only/);
  });

  for (const parts of [
    '{ trace: {} }',
    '{ propagation: { inject() {} } }',
    '{ trace: { getTracer() {} }, context: {} }',
  ]) {
    it(`traces nothing if OpenTelemetry has registered ${parts}`, async (t) => {
      const ran = await runJobs(t, registerOpenTelemetry(parts), STEP);
      assert.deepEqual(ran.results, [1, 1]);
      assertOneWarning(ran, /OpenTelemetry/);
    });
  }

  it("runs jobs if OpenTelemetry has neither its key for spans nor a provider's delegate", async (t) => {
    const span = '{ spanContext: () => ({}), isRecording: () => false, end() {} }';
    const parts = `{ trace: { getTracer: () => ({ startSpan: () => (${span}) }) } }`;
    const { results, warnings } = await runJobs(t, registerOpenTelemetry(parts), STEP);
    assert.deepEqual([results, warnings], [[1, 1], []]);
  });

  it('copies a saved error if Error cannot be extended', async (t) => {
    const ran = await runJobs(t, 'Object.preventExtensions(Error);', CATCH);
    assert.deepEqual(ran.results, [true, true]);
    assertOneWarning(ran, /instanceof Declined is false/);
  });

  it('stops gracefully if process.kill is read-only', async (t) => {
    const folder = createFolder(t, LIBRARY);
    const file = folder.write(
      'program.mjs',
      `import { App } from 'queen-broker';
      Object.defineProperty(process, 'kill', { writable: false });
      const app = new App();
      app.task('idle', { queue: '${await broker.queue()}' }, () => undefined);
      app.onStart(() => console.log('started'));
      await app.work();`,
    );
    const program = folder.run(['node', file]);
    await program.printed(/started/);
    assert.equal(await program.stop(), 0, program.output);
    assert.equal(program.output.match(/process\.kill is read-only/g).length, 1);
  });
}
