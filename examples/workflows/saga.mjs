// An order that is undone if it fails or is cancelled.
import { app, payments, reservations, ship, shipments } from './services.mjs';

const charge = app.task('charge', { queue: 'workflows', retries: 3 }, ({ item, key }) => payments.create(item, key));

export const order = app.workflow('order', { queue: 'workflows' }, async ({ item, address }, job) => {
  await job.step('reserve', () => reservations.create(item, job.idempotencyKey('reserve')));
  const payment = charge.call({ item, key: job.idempotencyKey('charge') });
  await job.invoke('charge', payment, { timeoutMs: '10m' });
  await job.waitFor('packed', { timeoutMs: '7d' });
  await job.step('ship', () => ship(item, address, job.idempotencyKey('ship')));
});

order.onFailure(
  async (job) => {
    // A crash can hide a step from `job.steps`, so each service looks its key up.
    await shipments.undo(job.idempotencyKey('ship'));
    await payments.undo(job.idempotencyKey('charge'));
    await reservations.undo(job.idempotencyKey('reserve'));
  },
  { compensates: true },
);
