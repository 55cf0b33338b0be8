// Pays by card, or else from a wallet, and never with both.
import { StepOverrunError } from 'queen-broker';
import { app, CardDeclined, chargeCard, chargeWallet, payments } from './services.mjs';

const checkout = app.workflow('checkout', { queue: 'workflows' }, async ({ customer }, job) => {
  const key = job.idempotencyKey('card');
  try {
    return await job.step('card', () => chargeCard(customer, key, job.signal), { timeoutMs: '1s' });
  } catch (error) {
    // After a timeout, the card may have been charged, or may yet be.
    if (error instanceof StepOverrunError) await job.step('undo card', () => payments.undo(key));
    else if (!(error instanceof CardDeclined)) throw error;
  }
  await job.step('wallet', () => chargeWallet(customer, job.idempotencyKey('wallet')));
});

checkout.onFailure(
  async (job) => {
    await payments.undo(job.idempotencyKey('card'));
    await payments.undo(job.idempotencyKey('wallet'));
  },
  { compensates: true },
);
