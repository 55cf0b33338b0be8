// An application that calls what 0.4.0 added to the API.
import * as queen from 'queen-broker';
import type * as frozen from './types.js';

type Order = { total: number };
class CardDeclined extends Error {}

const app = new queen.App({ guessRaces: false });
const charge = app.task('charge', { track: true, delayMs: '5s' }, ({ total }: Order) => total);

const order = app.workflow('order', { errors: { CardDeclined }, resumePriority: 1 }, async (_, job) => {
  await job.progress('begun', { wait: true });
  const winner = await job.race('first', { paid: () => job.waitFor<Order>('paid'), late: () => 'late' });
  if (winner.name === 'paid') job.emit('paid', winner.value.total, { partition: 7 });
  await job.children('all', [charge.call({ total: 1 })], { timeoutMs: '1h', cancelOnTimeout: true });
  return job.invoke('charge', charge.call({ total: 1 }), { timeoutMs: '1h', cancelOnTimeout: true });
});

order.onFailure((failed) => failed.children.charge?.state, { compensates: true });
app.onFailure((failed: frozen.EndedJob) => failed.children);
app.fallback('default', { timeoutMs: '1m' }, (job) => job.emit('unknown', job.payload));

export function declare(
  task: frozen.TaskOptions,
  workflow: frozen.WorkflowDeclaration,
  consumer: frozen.ConsumerOptions,
): void {
  app.task<Order>('task', task);
  app.workflow<Order>('workflow', workflow);
  app.consumer<Order>('events', consumer, (job) => job.emit('totals', job.payload.total));
}

export async function batches(batch: frozen.Batch, schema: queen.Schema<{ text: string }, Order>): Promise<number> {
  app.consumer<Order>('events', { start: 'all', batch }, (jobs) => jobs.forEach((job) => job.fail(job.payload.total)));
  await app.task('parse', { batch, schema }, (jobs) => jobs.map((job) => job.args.total)).enqueue({ text: '1' });
  const index = app.task('index', { batch, track: true }, (jobs: queen.BatchJob<unknown, Order>[]) =>
    jobs.map((job) => job.args.total),
  );
  return (await index.enqueue({ total: 1 }, { jobId: 'a', reuse: false })).result();
}

export async function schedule(schedules: queen.Schedules<Order> = charge.schedules): Promise<boolean> {
  await schedules.set('a', { total: 1 }, { cron: '0 9 * * *', timezone: 'Europe/Rome' });
  await schedules.set('b', { total: 1 }, { everyMs: '1h', priority: 1 });
  (await schedules.get('a')) satisfies frozen.StoredSchedule | undefined;
  (await schedules.list()) satisfies frozen.StoredSchedule[];
  (await schedules.list({ after: 'a', limit: 1 })) satisfies frozen.StoredSchedule[];
  await schedules.run('a');
  return schedules.remove('a');
}

export async function search(queue: queen.Queue, find: frozen.FindOptions, remove: frozen.RemoveOptions) {
  (await queue.find()) satisfies frozen.FoundJob[];
  (await queue.find(find)) satisfies frozen.FoundJob[];
  (await queue.removeMatching(remove)) satisfies frozen.Removal;
}

export async function operate(queue: queen.Queue, position: frozen.Position): Promise<number> {
  const group: queen.Group = queue.group('audit');
  group.name satisfies string;
  (await group.counts()) satisfies frozen.GroupCounts;
  (await group.deadLetters()) satisfies frozen.DeadLetter[];
  (await group.deadLetters({ limit: 1 })) satisfies frozen.DeadLetter[];
  await group.seek(position);
  return (await group.retryFailed()) + (await group.clearFailed());
}

export async function work(options: frozen.WorkOptions): Promise<void> {
  await app.work(options);
}
