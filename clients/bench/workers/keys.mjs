// keys.mjs SYSTEM WORKLOAD: gives one system a backlog under a limit, for keys.py.
import { setImmediate, setTimeout } from 'node:timers/promises';
import { emit, filled, now } from './tally.mjs';

/** `perKey` or `overall` is the limit. The job `n` has the key `n % keys`, and takes `ms` plus less than `scatter`. */
const workload = JSON.parse(process.argv[3]);
const { jobs, keys, ms, scatter, overall } = workload;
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
  // The golden ratio spreads the durations evenly, and gives every system the same ones.
  const duration = ms + Math.floor(((n * 0.618_033_989) % 1) * scatter);
  await (duration ? setTimeout(duration) : setImmediate());
  running[n % running.length]--;
  busySeconds += now() - startedAt;
  if (++ended === jobs) onEnd();
  if (ended % 100 === 0) emit('progress'); // keys.py gives up on a silent worker
}

const system = await (await import(`./keys-${process.argv[2]}.mjs`)).prepare(workload, run);
for (let first = 0; first < jobs; first += 1000) {
  const numbers = Array.from({ length: Math.min(1000, jobs - first) }, (_, index) => first + index);
  await system.enqueue(numbers.map((n) => ({ n, key: `key-${n % keys}` })));
  emit('progress');
}
await filled();
await system.work();
await allEnded;
const seconds = now() - firstAt;
while (!(await system.finished())) await setTimeout(20);
emit('done', { seconds, busySeconds, most, once: runs.filter((count) => count === 1).length });
