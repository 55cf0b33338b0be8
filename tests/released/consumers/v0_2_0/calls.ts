// An application that calls what 0.2.0 added to the API.
import * as queen from 'queen-broker';
import * as testing from 'queen-broker/testing';
import { Declined } from '../v0_1_0/calls.js';
import type { Schema } from '../v0_1_0/types.js';
import type * as frozen from './types.js';

type Order = { customer: string };
declare const schema: Schema<{ due: string }, { due: Date }>;

const app: queen.App<true> = new queen.App({ track: true });
const charge = app.task<Order, number>('charge', { key: ({ customer }) => customer }, () => 1);
charge satisfies queen.Task<Order, queen.JobHandle<number>, Order>;

const order = app.workflow('order', { schema, errors: [Declined] }, async ({ due }, job) => {
  await job.sleepUntil('due', due);
  await job.children('charge', async () => [charge.call({ customer: 'ada' }, { id: 1 })]);
  (await job.waitForAny('review', ['yes', 'no'])).name satisfies 'yes' | 'no';
  return job.step('time', () => new Date(), { retries: 2 });
});

order.onFailure((failed, job) => job.step('refund', () => failed.args.due.getTime()));
app.onFailure((failed: frozen.FailedJob) => failed.error);

export function declare(
  task: frozen.TaskOptions<Order>,
  workflow: frozen.WorkflowOptions<Order>,
  queue: frozen.QueueOptions,
  when: frozen.ScheduleOptions,
): void {
  app.queue('default', queue);
  app.task<Order>('task', task);
  app.workflow<Order>('workflow', workflow).schedule({ customer: 'ada' }, when);
}

export async function follow(options: frozen.EnqueueOptions, retry: frozen.RetryOptions): Promise<string> {
  const handle = await order.enqueue({ due: '2030-01-01' }, options);
  (await handle.retry(retry)) satisfies frozen.JobStatus<string>;
  return handle.result();
}

export async function operate(filter: frozen.JobFilter): Promise<frozen.ListedJob[]> {
  const queue: queen.Queue = app.queues('default');
  queue.name satisfies string;
  await Promise.all([queue.pause(), queue.purge(), queue.resume()]);
  (await queue.counts()) satisfies frozen.QueueCounts;
  (await queue.retryFailed({ task: 'order' })) satisfies number;
  return queue.jobs(filter);
}

export function count(counts: queen.QueueCounts, state: keyof queen.QueueCounts): number {
  return counts[state]; // conflict: optional-counts
}

export function ids(jobs: Awaited<ReturnType<queen.Queue['jobs']>>): string[] {
  return jobs.map((job) => job.jobId); // conflict: listed-jobs
}

testing.capture(app, { eager: true });
queen.isSuspension(new Declined()) satisfies boolean;

export const errors: Error[] = [
  new queen.ArgumentError('text', { retried: true }),
  new queen.Retry(1000, { cause: 1 }),
  new queen.Throttled(1000, { queue: true }),
];
