// shares.mjs WORKLOAD: measures how two workers divide their time among customers, for keys.py.
import { setTimeout } from 'node:timers/promises';
import { App } from 'queen-broker';
import { emit, now } from './tally.mjs';

const WARM_UP_SECONDS = 2;

/** The jobs of customer `n` take `durations[n]` milliseconds. `running` is the queue's limit, or null. */
const { broker, queue, concurrency, durations, running, seconds } = JSON.parse(process.argv[2]);
const busySeconds = durations.map(() => 0);
let from = Infinity;

const app = new App(broker);
app.queue(queue, running ? { limit: { running } } : {});
const task = app.task('job', { queue, key: ({ customer }) => `customer-${customer}` }, async ({ customer }) => {
  const startedAt = now();
  await setTimeout(durations[customer]);
  busySeconds[customer] += Math.max(Math.min(now(), from + seconds) - Math.max(startedAt, from), 0);
});

// Each customer has enough jobs to fill all slots until the end.
for (let second = 0; second <= WARM_UP_SECONDS + seconds; second++) {
  for (const [customer, ms] of durations.entries()) {
    await Promise.all(Array.from({ length: (concurrency * 1000) / ms }, () => task.enqueue({ customer })));
  }
}
const workers = [0, 1].map(() => app.start({ concurrency: concurrency / 2, logJobs: false }));
from = now() + WARM_UP_SECONDS;
await setTimeout((WARM_UP_SECONDS + seconds) * 1000);
await Promise.all(workers.map((worker) => worker.stop()));
emit('done', { busySeconds });
