import { randomUUID } from 'node:crypto';
import { App } from 'queen-broker';

export async function start(work, { broker }) {
  const app = new App(broker);
  const queues = [`parents-${randomUUID()}`, `children-${randomUUID()}`];
  const options = { queue: queues[0], track: true };
  const child = app.task('child', { queue: queues[1], track: true }, ({ n }) => work.unit(n));
  const tasks = {
    steps: app.task('steps', options, ({ count }, job) => work.steps(count, (name, run) => job.step(name, run))),
    parent: app.task('parent', options, ({ count }, job) =>
      work.parent(count, async (numbers) => {
        const calls = numbers.map((n) => child.call({ n }));
        const results = [];
        for await (const { result } of (await job.children('all', calls)).outcomes()) results.push(result);
        return results;
      }),
    ),
  };
  app.start({ concurrency: work.concurrency, logJobs: false });
  return {
    enqueue: (task, count) => tasks[task].enqueue({ count }),
    async finished() {
      const depth = await (await fetch(`${broker}/api/v1/resources/queues/${queues[0]}/depth`)).json();
      return depth.pending === 0 && depth.processing === 0;
    },
  };
}
