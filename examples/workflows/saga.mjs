// An order that is undone if it fails or is cancelled.
import { app, payments, reservations, ship, shipments } from './services.mjs';

export const order = app.workflow('order', { queue: 'workflows' }, async ({ item, address }, job) => {
  await job.step('reserve', () => reservations.create(item, job.idempotencyKey('reserve')));
  await job.step('charge', () => payments.create(item, job.idempotencyKey('charge')), { retries: 3 });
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
