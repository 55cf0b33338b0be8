// rate.mjs QUEUE RATE SECONDS BROKER...: counts the jobs that a worker on each broker starts under the queue's rate.
import { setTimeout } from 'node:timers/promises';
import { App } from 'queen-broker';
import { emit, now } from './tally.mjs';

/** The burst passes in this time. */
const WARM_UP_SECONDS = 2;

const [queue, rate, seconds, ...brokers] = process.argv.slice(2);
const starts = brokers.map(() => 0);
let began = Infinity;
const workers = brokers.map((url, index) => {
  const app = new App(url);
  app.queue(queue, { limit: { rate: `${rate}/s` } });
  const task = app.task('job', { queue }, () => {
    if (now() >= began && now() < began + Number(seconds)) starts[index]++;
  });
  return { app, task };
});

// The backlog is twice as large as the rate allows, so that an excess would show.
const total = WARM_UP_SECONDS + Number(seconds);
await Promise.all(Array.from({ length: 2 * rate * total }, () => workers[0].task.enqueue({})));
for (const { app } of workers) app.start({ logJobs: false });
began = now() + WARM_UP_SECONDS;
await setTimeout(total * 1000);
await Promise.all(workers.map(({ app }) => app.close()));
emit('done', { starts });
