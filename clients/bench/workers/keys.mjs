// keys.mjs SYSTEM WORKLOAD: gives one system a backlog under a limit, for keys.py.
import { setImmediate, setTimeout } from 'node:timers/promises';
import { emit, now } from './tally.mjs';

/** `perKey` or `overall` is the limit. The job `n` has the key `n % keys`, and takes `ms`. */
const workload = JSON.parse(process.argv[3]);
const { jobs, keys, ms, overall } = workload;
const runs = new Uint8ClampedArray(jobs);
const running = new Uint32Array(overall ? 1 : keys);
let most = 0;
let busySeconds = 0;
let ended = 0;
let firstAt = 0;
/** @type {() => void} */
let onEnd;
const allEnded = new Promise((resolve) => (onEnd = resolve));

/** @param {number} n */
async function run(n) {
  const startedAt = now();
  firstAt ||= startedAt;
  runs[n]++;
  most = Math.max(most, ++running[n % running.length]);
  await (ms ? setTimeout(ms) : setImmediate());
  running[n % running.length]--;
  busySeconds += now() - startedAt;
  if (++ended === jobs) onEnd();
}

const system = await (await import(`./keys-${process.argv[2]}.mjs`)).prepare(workload, run);
for (let first = 0; first < jobs; first += 1000) {
  const numbers = Array.from({ length: Math.min(1000, jobs - first) }, (_, index) => first + index);
  await system.enqueue(numbers.map((n) => ({ n, key: `key-${n % keys}` })));
}
// keys.py analyzes the tables and reads the servers' CPU time before the worker starts.
const alive = setInterval(() => undefined, 1000);
await new Promise((resolve) => process.once('SIGUSR2', resolve) && emit('filled'));
clearInterval(alive);
await system.work();
await allEnded;
const seconds = now() - firstAt;
while (!(await system.finished())) await setTimeout(20);
emit('done', { seconds, busySeconds, most, once: runs.filter((count) => count === 1).length });
