// An application that calls what 0.6.0 added to the API.
import * as queen from 'queen-broker';
import type * as frozen from './types.js';

type Cart = { items: string[] };

const app = new queen.App({ storeLogs: true });

const answer = app.task('answer', { track: true }, ({ question }: { question: string }, job) => {
  job.write({ token: question });
  return 1;
});

const cart = app.workflow('cart', { queue: 'carts' }, async ({ items }: Cart, job) => {
  await job.step('greet', () => job.write('hello'));
  return items.length > 9 ? items : job.continueWith({ items });
});

export function declare(): void {
  app.workflow('chat', {}, (args: Cart, job: frozen.WorkflowJob<Cart>) => job.continueWith(args));
  app.consumer<Cart>('events', {}, (job) => job.write(job.payload.items));
  app.fallback('plugins', {}, (job: frozen.JobWithOutput<unknown>) => job.write(null));
}

export async function tell(options: frozen.SendOptions): Promise<boolean> {
  await app.job('carts', 'ada').send('add', 'pen', { id: '1', start: cart.call({ items: [] }) });
  return app.job('carts', 'ada').send('add', 'pen', options);
}

export async function follow(handle: queen.JobHandle, options: frozen.OutputOptions): Promise<frozen.LogLine[]> {
  handle.output() satisfies AsyncGenerator<frozen.OutputEntry<unknown>, void>;
  for await (const entry of handle.output<string>(options)) {
    if (entry.kind === 'value') entry.value satisfies string;
  }
  return handle.logs();
}

export async function move(
  status: frozen.StatusOptions,
  time: frozen.RescheduleOptions,
): Promise<frozen.JobStatus<number>> {
  const handle = await answer.enqueue({ question: 'why' });
  const found = await handle.status(status);
  found satisfies frozen.JobStatusWithArgs<number>;
  found.args?.question satisfies unknown;
  return handle.reschedule(time);
}

export async function work(options: frozen.WorkOptions): Promise<void> {
  await app.work(options);
}
