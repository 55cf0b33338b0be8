import { Queue, Worker } from 'bullmq';

/** Only BullMQ Pro has a limit for each key, so this always limits the whole queue. */
export async function prepare({ redis, queue: name, concurrency, overall }, run) {
  const { hostname: host, port } = new URL(redis);
  const connection = { host, port: Number(port) };
  const queue = new Queue(name, { connection });
  await queue.setGlobalConcurrency(overall ?? concurrency);
  return {
    enqueue: (jobs) => queue.addBulk(jobs.map(({ n }) => ({ name: 'job', data: { n } }))),
    work: () => void new Worker(name, ({ data }) => run(data.n), { connection, concurrency }),
    finished: async () => (await queue.getJobCountByTypes('waiting', 'active')) === 0,
  };
}
