import { App } from 'queen-broker';

export function prepare({ broker, queue, concurrency, perKey, overall }, run) {
  const app = new App(broker);
  app.queue(queue, overall ? { limit: { running: overall } } : { limitPerKey: { running: perKey } });
  const task = app.task('job', { queue, key: overall ? undefined : ({ key }) => key }, ({ n }) => run(n));
  return {
    enqueue: (jobs) => Promise.all(jobs.map((job) => task.enqueue(job))),
    work: () => void app.start({ concurrency, logJobs: false }),
    async finished() {
      const { waiting, running } = await app.queues(queue).counts();
      return waiting + running === 0;
    },
  };
}
