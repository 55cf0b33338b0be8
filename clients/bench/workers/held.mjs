// held.mjs BROKER QUEUE KEYS SECONDS: holds keys at their limit beside an idle worker, and then times new keys.
import { setTimeout } from 'node:timers/promises';
import { App } from 'queen-broker';
import { emit, filled, now } from './tally.mjs';

const NEW_KEYS = 20;
/** The worker first has to learn that every key is held. */
const WARM_UP_MS = 3000;
const WARM_UP_MS_PER_KEY = 0.2;

const [broker, queue, keys, seconds] = process.argv.slice(2);
/** @type {() => void} */
let onStart;
const app = new App(broker);
app.queue(queue, { limitPerKey: { running: 1 } });
const task = app.task('job', { queue, key: ({ key }) => key }, ({ key }) => {
  if (key.startsWith('held')) process.exit(1);
  onStart();
});

// Each key has one job under a long lease, and one that waits.
for (let first = 0; first < keys; first += 1000) {
  const names = Array.from({ length: Math.min(1000, keys - first) }, (_, index) => `held-${first + index}`);
  await Promise.all([...names, ...names].map((key) => task.enqueue({ key })));
  emit('progress'); // keys.py gives up on a silent worker
}
for (let held = 0; held < keys;) {
  const response = await fetch(
    `${broker}/api/v1/pop/queue/${queue}?batch=1000&partitions=1000&leaseSeconds=3600&wait=true`,
  );
  held += (await response.json()).messages.length;
  emit('progress');
}
await filled();
app.start({ logJobs: false });
await setTimeout(WARM_UP_MS + keys * WARM_UP_MS_PER_KEY);
emit('warm');
await setTimeout(seconds * 1000);
emit('done');
const latencies = [];
for (let n = 0; n < NEW_KEYS; n++) {
  const enqueuedAt = now();
  await Promise.all([new Promise((resolve) => (onStart = resolve)), task.enqueue({ key: `new-${n}` })]);
  latencies.push(now() - enqueuedAt);
  await setTimeout(50);
}
emit('latencies', { seconds: latencies });
