// consumer.mjs JOBS URL QUEUE BATCH
import { App } from 'queen-broker';
import { Tally } from './tally.mjs';

const [count, url, queue, batch] = process.argv.slice(2);
const tally = new Tally(Number(count));
const app = new App(url);

/** @param {import('queen-broker').BatchJob<{ n: number }>[]} jobs */
function countAll(jobs) {
  for (const job of jobs) tally.count(job.payload.n);
}

app.consumer(queue, { group: 'bench', batch: { size: Number(batch) } }, countAll);
await app.work({ logJobs: false });
tally.report();
