// Pays by card, or else from a wallet, and never with both.
import { StepOverrunError } from 'queen-broker';
import { app, CardDeclined, chargeCard, payments } from './services.mjs';

app.workflow('checkout', { queue: 'workflows', errors: { CardDeclined } }, async ({ card }, job) => {
  const key = job.idempotencyKey('card');
  try {
    return await job.step('card', () => chargeCard(card, key, job.signal), { timeoutMs: '1s' });
  } catch (error) {
    // After a timeout, the card may have been charged, or may yet be.
    if (error instanceof StepOverrunError) await job.step('undo card', () => payments.undo(key));
    else if (!(error instanceof CardDeclined)) throw error;
  }
  await job.step('wallet', () => payments.create('wallet', job.idempotencyKey('wallet')));
});
