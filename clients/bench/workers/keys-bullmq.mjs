import { Queue, Worker } from 'bullmq';

export function prepare(workload, run) {
  const { hostname: host, port } = new URL(workload.redis);
  return prepareOn({ host, port: Number(port) }, workload, run);
}

/** Only BullMQ Pro has a limit for each key, so this always limits the whole queue. */
export async function prepareOn(connection, { queue: name, concurrency, overall }, run, backend) {
  const queue = new Queue(name, { connection }, backend);
  await queue.setGlobalConcurrency(overall ?? concurrency);
  return {
    enqueue: (jobs) => queue.addBulk(jobs.map(({ n }) => ({ name: 'job', data: { n } }))),
    work: () => void new Worker(name, ({ data }) => run(data.n), { connection, concurrency }, backend),
    finished: async () => (await queue.getJobCountByTypes('waiting', 'active')) === 0,
  };
}
