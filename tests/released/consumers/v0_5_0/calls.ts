// An application that calls what 0.5.0 added to the API.
import * as queen from 'queen-broker';
import type * as frozen from './types.js';

type Order = { total: number };

const app = new queen.App();
const charge = app.task('charge', { track: true }, ({ total }: Order) => total);

export function declare(options: frozen.QueueOptions, schedules: queen.Schedules<Order>): void {
  app.queue('metrics', options);
  app.consumer<Order>('events', {}, (job) => job.offset satisfies number | undefined);
  charge.schedules = schedules;
}

export async function status(): Promise<frozen.JobStatus<number> | undefined> {
  return (await charge.enqueue({ total: 1 })).status();
}

export function search(queue: queen.Queue, remove: frozen.RemoveOptions): Promise<frozen.Removal> {
  return queue.removeMatching(remove);
}

export async function operate(group: queen.Group, partition: string | number, to?: string): Promise<number> {
  (await group.seekPartition({ partition, offset: 1 })) satisfies number;
  return group.retryFailed({ to });
}

export async function work(options: frozen.WorkOptions): Promise<void> {
  await app.work(options);
}
