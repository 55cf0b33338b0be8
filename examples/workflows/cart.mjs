// A cart that collects messages until the checkout, or until it is left alone for a day.
import { StepTimeoutError } from 'queen-broker';
import { app, mail, payments } from './services.mjs';

export const cart = app.workflow('cart', { queue: 'workflows' }, async ({ customer }, job) => {
  let items = [];
  for (let n = 0; ; n++) {
    try {
      const { topic, value } = await job.receive(`change ${n}`, ['add', 'remove', 'checkout'], { timeoutMs: '1d' });
      if (topic === 'checkout') break;
      items = topic === 'add' ? [...items, value] : items.filter((each) => each !== value);
    } catch (error) {
      if (!(error instanceof StepTimeoutError)) throw error;
      await job.step('expire', () => mail(customer, 'Your cart has expired'));
      return [];
    }
  }
  await job.step('charge', () => payments.create(items.join(', '), job.idempotencyKey('charge')));
  return items;
});

cart.onFailure((job) => payments.undo(job.idempotencyKey('charge')), { compensates: true });
