// queen.mjs MODE JOBS URL QUEUE CONCURRENCY [LOAD]. The modes "latency" and "paced" also enqueue.
// In the mode "failing", every job becomes a dead letter.
import { setTimeout } from 'node:timers/promises';
import { App, PermanentError } from 'queen-broker';
import { Pace } from './pace.mjs';
import { emit, now, Tally } from './tally.mjs';

const IDLE_MS = 10;
const ERROR_BYTES = 10_000;

const [mode, jobs, url, queue, concurrency, load] = process.argv.slice(2);
const tally = new Tally(Number(jobs));
const pace = new Pace();
const logger = mode === 'failing' ? { info() {}, warn: console.warn, error() {} } : undefined;
const app = new App(url, { logger });
/** @type {((time: number) => void) | undefined} */
let onStart;
const task = app.task('empty', { queue }, async (/** @type {{ n: number }} */ { n }) => {
  onStart?.(now());
  pace.started(n);
  tally.count(n);
  if (mode === 'failing')
    throw Object.assign(new PermanentError(`job ${n} has failed`), { held: Buffer.alloc(ERROR_BYTES, 1) });
});

const working = app.work({ concurrency: Number(concurrency), logJobs: false });
if (mode === 'latency') {
  const seconds = [];
  for (let n = 0; n < Number(jobs); n++) {
    await setTimeout(IDLE_MS);
    /** @type {Promise<number>} */
    const started = new Promise((resolve) => (onStart = resolve));
    const pushedAt = now();
    await task.enqueue({ n });
    seconds.push((await started) - pushedAt);
  }
  emit('latencies', { seconds });
} else if (mode === 'paced') {
  await pace.run(Number(jobs), load, {
    api: (n) => task.enqueue({ n }),
    sql: (n, connection) => task.enqueue({ n }, { connection }),
  });
}
await working;
tally.report();
