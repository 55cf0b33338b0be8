import { PgBoss } from 'pg-boss';

export async function prepare({ database, queue, concurrency, perKey, overall }, run) {
  const boss = new PgBoss({ connectionString: database, schedule: false });
  boss.on('error', console.error);
  await boss.start();
  await boss.createQueue(queue);
  const unfinished = "SELECT FROM pgboss.job WHERE state < 'completed' LIMIT 1";
  return {
    enqueue: (jobs) =>
      boss.insert(
        queue,
        jobs.map(({ n, key }) => ({ data: { n }, group: { id: overall ? 'all' : key } })),
      ),
    // A loop of fetches is its fastest form: a worker of its own pauses after each batch that is not full.
    work() {
      const loop = async () => {
        for (;;) {
          const jobs = await boss.fetch(queue, { batchSize: concurrency, groupConcurrency: overall ?? perKey });
          if (jobs.length === 0) return;
          await Promise.all(jobs.map(({ data }) => run(data.n)));
          await boss.complete(
            queue,
            jobs.map(({ id }) => id),
          );
        }
      };
      void loop();
    },
    finished: async () => (await boss.getDb().executeSql(unfinished)).rows.length === 0,
  };
}
