// pace-queen.mjs LIBRARY URL QUEUE SLOTS LOAD
import { Pace, random } from './pace.mjs';

const KEYS = 100;

const [library, url, queue, slots, load] = process.argv.slice(2);
/** @type {typeof import('queen-broker')} */
const { App } = await import(library);
const info = (/** @type {string} */ text) => text.startsWith('consuming queue') && pace.listen();
const app = new App(url, { logger: { info, warn: console.warn, error: console.error } });
const { kind } = JSON.parse(load);
const pace = new Pace(load, kind === 'ordered' ? declareConsumer() : declareTask());
await app.work({ concurrency: Number(slots), logJobs: false });

/** @param {import('./pace.mjs').Job} job */
function keyOf({ n }) {
  return Math.floor(random('key', n) * KEYS);
}

/** @returns {import('./pace.mjs').Enqueue} */
function declareConsumer() {
  app.consumer(queue, {}, ({ payload }) => pace.handle(payload));
  return (job) => app.push(queue, job, { partition: keyOf(job) });
}

/** @returns {import('./pace.mjs').Enqueue} */
function declareTask() {
  const options = { queue, track: kind === 'callers', key: kind === 'keyed' ? keyOf : undefined };
  const task = app.task('job', options, (job) => pace.handle(job));
  return async (job, connection) => {
    const handle = await task.enqueue(job, { connection });
    if (options.track) await handle.result();
  };
}
