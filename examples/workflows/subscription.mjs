// Charges a customer every year, until the message "cancel" arrives.
import { app, mail, payments } from './services.mjs';

export const subscription = app.workflow('subscription', { queue: 'workflows' }, async ({ customer }, job) => {
  for (let year = 1; ; year++) {
    const charge = `charge ${year}`;
    await job.step(charge, () => payments.create(`year ${year}`, job.idempotencyKey(charge)));
    const winner = await job.race(`renewal ${year}`, {
      due: () => job.sleep(`year ${year}`, '365d'),
      cancelled: () => job.receive(`cancel ${year}`, 'cancel', { timeoutMs: '366d' }),
    });
    if (winner.name === 'cancelled') break;
  }
  await job.step('confirm', () => mail(customer, 'Your subscription will not renew'));
});
