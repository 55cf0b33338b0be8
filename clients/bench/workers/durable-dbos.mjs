import { DBOS } from '@dbos-inc/dbos-sdk';
import { configure } from './dbos.mjs';

export async function start(work, { database }) {
  configure(database);
  const register = (name, run) => DBOS.registerWorkflow(run, { name });
  const child = register('child', (n) => work.unit(n));
  const tasks = {
    steps: register('steps', (count) => work.steps(count, (name, run) => DBOS.runStep(run, { name }))),
    parent: register('parent', (count) =>
      work.parent(count, async (numbers) => {
        const handles = [];
        for (const n of numbers) handles.push(await DBOS.startWorkflow(child, { queueName: 'children' })(n));
        const results = [];
        for (const handle of handles) results.push(await handle.getResult());
        return results;
      }),
    ),
  };
  await DBOS.launch();
  // With a limit on concurrency, DBOS would start only that many jobs in each poll.
  for (const queue of ['parents', 'children']) await DBOS.registerQueue(queue);
  return {
    enqueue: (task, count) => DBOS.startWorkflow(tasks[task], { queueName: 'parents' })(count),
    finished: async () => (await DBOS.listQueuedWorkflows({ limit: 1 })).length === 0,
  };
}
