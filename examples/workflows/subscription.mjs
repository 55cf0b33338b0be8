// Charges a customer every year, until the message "cancel" arrives.
import { StepTimeoutError } from 'queen-broker';
import { app, mail, payments } from './services.mjs';

export const subscription = app.workflow('subscription', { queue: 'workflows' }, async ({ customer }, job) => {
  for (let year = 1; ; year++) {
    const charge = `charge ${year}`;
    await job.step(charge, () => payments.create(`year ${year}`, job.idempotencyKey(charge)));
    try {
      await job.receive(`year ${year}`, 'cancel', { timeoutMs: '365d' });
      break;
    } catch (error) {
      if (!(error instanceof StepTimeoutError)) throw error;
    }
  }
  await job.step('confirm', () => mail(customer, 'Your subscription will not renew'));
});
