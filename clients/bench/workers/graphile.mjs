// graphile.mjs MODE JOBS URL CONCURRENCY [LOAD]. The mode "migrate" only creates the schema, and
// "paced" also enqueues.
import { once } from 'node:events';
import { Logger, run, runMigrations } from 'graphile-worker';
import { Pace } from './pace.mjs';
import { Tally } from './tally.mjs';

const CONNECTIONS = 25; // of all workers together

const [mode, jobs, connectionString, concurrency, load] = process.argv.slice(2);
// The default logger writes a line for each job.
const logger = new Logger(() => (level, message) => {
  if (level === 'error') console.error(message);
});

if (mode === 'migrate') {
  await runMigrations({ connectionString, logger });
} else {
  const tally = new Tally(Number(jobs));
  /** @type {import('./pace.mjs').Enqueue} */
  const enqueue = (job, connection) =>
    connection?.query("SELECT graphile_worker.add_job('paced', $1)", [job]) ?? runner.addJob('paced', job);
  const pace = mode === 'paced' ? new Pace(load, enqueue) : undefined;
  const stopped = once(process, 'SIGTERM');
  const runner = await run({
    logger,
    noHandleSignals: true,
    taskList: pace
      ? { paced: (job) => pace.handle(/** @type {import('./pace.mjs').Job} */ (job)) }
      : { empty: async (payload) => tally.count(/** @type {{ n: number }} */ (payload).n) },
    preset: {
      worker: {
        connectionString,
        concurrentJobs: Number(concurrency),
        maxPoolSize: Math.ceil(CONNECTIONS / (pace?.load.workers ?? 1)),
        localQueue: { size: 1000 },
        completeJobBatchDelay: 0,
        failJobBatchDelay: 0,
      },
    },
  });
  pace?.listen();
  await stopped;
  await runner.stop();
  tally.report();
}
