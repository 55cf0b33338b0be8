// talker.mjs MODE JOBS URL QUEUE CONCURRENCY. talker.py describes the modes.
import assert from 'node:assert/strict';
import { Console } from 'node:console';
import { openSync, writeSync } from 'node:fs';
import { Writable } from 'node:stream';
import { setTimeout } from 'node:timers/promises';
import { App } from 'queen-broker';
import { emit, now, Tally } from './tally.mjs';

const VALUES = 200;

const [mode, jobs, url, queue, concurrency] = process.argv.slice(2);
const tally = new Tally(Number(jobs));
const app = new App(url, { storeLogs: mode === 'stored' });
const nowhere = openSync('/dev/null', 'w');
const file = new Writable({ write: (line, _, done) => done(void writeSync(nowhere, line)) }); // as Node writes to a file
globalThis.console = new Console(file, process.stderr);

app.task('empty', { queue, track: true }, (/** @type {{ n: number }} */ { n }) => {
  for (let line = 0; line < 5; line++) console.log('job %d has reached line %d of its work', n, line);
  tally.count(n);
});

const stream = app.task('stream', { queue, track: true }, async (_, job) => {
  const began = now();
  for (let n = 0; n < VALUES; n++) {
    await setTimeout(Math.max(began + n / 50 - now(), 0) * 1000);
    job.write(now());
  }
});

async function read() {
  const lags = [];
  for await (const { kind, value } of (await stream.enqueue({})).output())
    if (kind === 'value') lags.push(now() - Number(value));
  return lags;
}

if (mode === 'lag') {
  const readers = Promise.all(Array.from({ length: Number(jobs) }, read));
  await app.work({ concurrency: Number(jobs), logJobs: false, drain: true });
  const lags = (await readers).flat().sort((a, b) => a - b);
  assert.equal(lags.length, Number(jobs) * VALUES);
  emit('lag', { p50: lags[lags.length >> 1], p99: lags[Math.floor(lags.length * 0.99)] });
} else {
  await app.work({ concurrency: Number(concurrency), logJobs: false });
  tally.report();
}
