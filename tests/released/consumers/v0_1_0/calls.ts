// An application that calls the API of 0.1.0.
import * as queen from 'queen-broker';
import * as testing from 'queen-broker/testing';
import type * as frozen from './types.js';

declare const schema: frozen.Schema<{ due: string }, { due: Date }>;

const app: queen.App = new queen.App(['http://localhost:6632'], { name: 'shop' });
const mail: queen.Task<{ to: string }> = app.task('mail', { retries: 3 }, ({ to }: { to: string }) => to.length);
const remind = app.task('remind', { schema, track: true }, ({ due }) => due.getTime());

app.task('campaign', { track: true }, async (_, job): Promise<number> => {
  const addresses: string[] = await job.step('list', async () => ['ada']);
  const calls: queen.Call[] = addresses.map((to) => mail.call({ to }, { priority: 1 }));
  await job.progress((await job.children('send', calls)).completed);
  return job.waitFor<number>('rating', { timeoutMs: 1000 });
});

app.consumer<{ total: number }>('orders', { group: 'billing' }, (job) => job.payload.total + 1);
app.aroundEnqueue((job, next) => {
  job.options.headers.user = 'ada';
  job.options.delayMs = (job.options.delayMs ?? 0) + 1;
  return next();
});
app.aroundRun((_, next) => next());
app.onStart(() => undefined);
app.onStop(async () => undefined);

export function declare(task: frozen.TaskOptions, queue: frozen.QueueOptions, when: frozen.ScheduleOptions): void {
  app.queue('default', queue);
  app.task<{ n: number }>('remote', task).schedule({ n: 1 }, when);
}

export async function enqueue(options: frozen.PushOptions): Promise<frozen.Receipt[]> {
  return [await mail.enqueue({ to: 'ada' }, options), await app.push('orders', { total: 1 }, options)];
}

export async function follow(options: frozen.ResultOptions): Promise<frozen.JobStatus<number>[]> {
  const handle: queen.JobHandle<number> = await remind.enqueue({ due: '2030-01-01' });
  (await handle.signal('rating', 5)) satisfies boolean;
  (await app.job<number>('default', 'a').result(options)) satisfies number;
  return [await handle.status(), await handle.cancel(), await handle.retry()];
}

export async function work(connection: frozen.AppOptions, options: frozen.WorkOptions): Promise<void> {
  await new queen.App(connection).work(options);
  app.start(options) satisfies frozen.EmbeddedWorker;
  await app.close();
}

export async function test(): Promise<testing.CapturedJob[]> {
  const jobs: testing.Capture = testing.capture(app);
  await jobs.run({ throwOnFailure: false });
  jobs.skip(1000);
  jobs.clear();
  jobs.restore();
  return jobs.enqueued;
}

export const errors: Error[] = [
  new queen.ArgumentError('text'),
  new queen.BrokerError('text', 429, 'limited', 1000),
  new queen.BufferFullError('text'),
  new queen.Interrupted('timeout'),
  new queen.JobFailedError('text', 'dead'),
  new queen.JobNotFoundError('text'),
  new queen.PermanentError('text', { cause: 1 }),
  new queen.Postpone(1000),
  new queen.QueenError('text'),
  new queen.StepError('text'),
  new queen.StepTimeoutError('text'),
  new queen.UnavailableError('text'),
  new queen.WaitTimeoutError('text'),
];

export class Declined extends queen.PermanentError {
  override name = 'Declined';
}
