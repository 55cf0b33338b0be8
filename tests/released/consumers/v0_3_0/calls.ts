// An application that calls what 0.3.0 added to the API.
import * as queen from 'queen-broker';
import * as testing from 'queen-broker/testing';
import type * as frozen from './types.js';

type Order = { total: number };

const app = new queen.App({ strict: true, taskDefaults: { timeoutMs: '5m' } });
const charge = app.task('charge', {}, ({ total }: Order) => total);
charge satisfies queen.Task<Order, queen.Receipt, Order, number>;

const order = app.workflow('order', { timeoutMs: '1h' }, async (_, job): Promise<number> => {
  const { value } = await job.receive<Order>('cart', ['checkout'], { timeoutMs: '1d' });
  const call: queen.Call<number> = charge.call(value, { id: job.idempotencyKey('charge') });
  return job.invoke('charge', call);
});

order.onFailure((failed) => failed.idempotencyKey('charge'), { compensates: true });
app.onFailure((failed: frozen.FailedJob) => failed.uncertain, { compensates: false });
app.queue('slow', { leaseTime: '5m', retryDelay: '1s', retryDelayMax: '1h' });

export function declare(
  task: frozen.TaskOptions,
  workflow: frozen.WorkflowOptions,
  queue: frozen.QueueOptions,
  when: frozen.ScheduleOptions,
): void {
  app.queue('default', queue);
  app.task<Order>('task', task);
  app.workflow<Order>('workflow', workflow).schedule({ total: 1 }, when);
}

export async function follow(options: frozen.EnqueueOptions): Promise<number> {
  const handle = await order.enqueue({}, options);
  (await handle.send('checkout', { total: 1 }, { id: 'a' })) satisfies boolean;
  (await handle.unread()) satisfies frozen.UnreadMessage[];
  (await handle.retry({ restart: true })) satisfies frozen.JobStatus<number>;
  return handle.result({ timeoutMs: '5s' });
}

export async function operate(queue: queen.Queue, query: frozen.JobQuery): Promise<number> {
  (await queue.isPaused()) satisfies boolean;
  (await queue.workers()) satisfies frozen.WorkerInfo[];
  (await queue.jobs()) satisfies frozen.ListedJob[];
  (await queue.jobs(query)) satisfies frozen.JobWithArgs[];
  return (await queue.removeWaiting()) + (await queue.clearFailed({ task: 'order' }));
}

testing.capture(app).skip('1d');

export function errors(header?: string | number | Date | null): Error[] {
  return [
    new queen.ChildFailedError('text', 'cancelled'),
    new queen.Postpone('5m'),
    new queen.Retry('5m'),
    new queen.StepOverrunError('text'),
    new queen.Throttled(),
    queen.Throttled.fromRetryAfter(header, { queue: true }),
  ];
}
