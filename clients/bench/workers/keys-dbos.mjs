import { DBOS } from '@dbos-inc/dbos-sdk';
import { configure } from './dbos.mjs';

export async function prepare({ database, queue, perKey, overall }, run) {
  configure(database);
  const job = DBOS.registerWorkflow(run, { name: 'job' });
  await DBOS.launch();
  const limit = overall ? { globalConcurrency: overall } : { partitionConcurrency: perKey };
  return {
    async enqueue(jobs) {
      for (const { n, key } of jobs) {
        const enqueueOptions = overall ? {} : { queuePartitionKey: key };
        await DBOS.startWorkflow(job, { queueName: queue, enqueueOptions })(n);
      }
    },
    // Its jobs wait until their queue is registered.
    work: () => DBOS.registerQueue(queue, { ...limit, minPollingIntervalMs: 50 }),
    finished: async () => (await DBOS.listQueuedWorkflows({ limit: 1 })).length === 0,
  };
}
