// Charges a customer every year, from the message "subscribe" until the message "cancel".
import { StepTimeoutError } from 'queen-broker';
import { app, CardDeclined, chargeCard, mail } from './services.mjs';

const YEAR_MS = 365 * 86_400_000;
const options = { queue: 'workflows', retries: 20 };

export const subscription = app.workflow('subscription', options, async ({ customer, paidUntil = 0 }, job) => {
  let event = 'due';
  try {
    const timeoutMs = Math.max(paidUntil - Date.now(), 0);
    event = (await job.receive('next', ['subscribe', 'cancel'], { timeoutMs })).topic;
  } catch (error) {
    if (!(error instanceof StepTimeoutError)) throw error;
  }
  // Any message can start a job, even a second cancellation.
  if (!paidUntil && event !== 'subscribe') return;
  if (event === 'cancel') return job.step('confirm', () => mail(customer, 'Your subscription will not renew'));
  // A second "subscribe" changes nothing.
  if (!paidUntil || event === 'due') {
    try {
      await job.step('charge', () => chargeCard(customer, job.idempotencyKey('charge'), job.signal));
    } catch (error) {
      if (!(error instanceof CardDeclined)) throw error;
      return job.step('declined', () => mail(customer, 'Please subscribe with another card'));
    }
    paidUntil = await job.step('paid until', () => Date.now() + YEAR_MS);
  }
  return job.continueWith({ customer, paidUntil });
});

export function tellSubscription(customer, topic, requestId) {
  const handle = app.job('workflows', `subscription-${customer}`);
  return handle.send(topic, null, { id: requestId, start: subscription.call({ customer }) });
}
