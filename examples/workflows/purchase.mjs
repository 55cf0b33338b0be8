// Keeps trying a card in a child job, until the customer chooses the wallet instead.
import { StepTimeoutError } from 'queen-broker';
import { app, CardDeclined, chargeCard, chargeWallet, payments } from './services.mjs';

const payByCard = app.task(
  'pay_by_card',
  { queue: 'workflows', retries: 20, noRetryOn: [CardDeclined] },
  ({ customer, key }, job) => chargeCard(customer, key, job.signal),
);

const purchase = app.workflow('purchase', { queue: 'workflows' }, async ({ customer }, job) => {
  const key = job.idempotencyKey('card');
  const payment = payByCard.call({ customer, key });
  try {
    const winner = await job.race('method', {
      card: () => job.invoke('card', payment, { timeoutMs: '10m' }),
      wallet: () => job.waitFor('use wallet'),
    });
    if (winner.name === 'card') return;
  } catch (error) {
    if (!(error instanceof CardDeclined || error instanceof StepTimeoutError)) throw error;
  }
  await job.step('undo card', () => payments.undo(key)); // the child may have sent its request
  await job.step('wallet', () => chargeWallet(customer, job.idempotencyKey('wallet')));
});

purchase.onFailure(
  async (job) => {
    await payments.undo(job.idempotencyKey('card'));
    await payments.undo(job.idempotencyKey('wallet'));
  },
  { compensates: true },
);
