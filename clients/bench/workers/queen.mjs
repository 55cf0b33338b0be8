// queen.mjs MODE JOBS URL QUEUE CONCURRENCY. The mode "latency" also enqueues.
// In the mode "failing", every job becomes a dead letter.
import { setTimeout } from 'node:timers/promises';
import { App, PermanentError } from 'queen-broker';
import { emit, now, Tally } from './tally.mjs';

const IDLE_MS = 10;
const ERROR_BYTES = 10_000;

const [mode, jobs, url, queue, concurrency] = process.argv.slice(2);
const tally = new Tally(Number(jobs));
const logger = mode === 'failing' ? { info() {}, warn: console.warn, error() {} } : undefined;
const app = new App(url, { logger });
/** @type {((time: number) => void) | undefined} */
let onStart;
const task = app.task('empty', { queue }, async (/** @type {{ n: number }} */ { n }) => {
  onStart?.(now());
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
}
await working;
tally.report();
