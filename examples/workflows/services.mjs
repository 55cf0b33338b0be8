// The App, and stand-ins for other services. They print their effects.
import { once } from 'node:events';
import { setTimeout } from 'node:timers/promises';
import { App, PermanentError } from 'queen-broker';

export const app = new App({ name: 'workflows' });

/** Applies each idempotency key once, as a payment provider does. */
function ledger(name) {
  const entries = new Map();
  return {
    create(entry, key) {
      if (entries.get(key) === null) throw new PermanentError(`the ${name} has been undone`);
      if (entries.has(key)) return;
      entries.set(key, entry);
      console.log(`${name}: ${entry}`);
    },
    /** Also blocks the key, because its request may still be on its way. */
    undo(key) {
      if (entries.get(key)) console.log(`${name} undone: ${entries.get(key)}`);
      entries.set(key, null);
    },
  };
}

export const payments = ledger('payment');
export const reservations = ledger('reservation');
export const shipments = ledger('shipment');

export class CardDeclined extends Error {}

/**
 * The card of the customer "expired" is declined, and the bank of "offline" does not answer. The customer "slow" is
 * charged late, even if the caller has given up.
 */
export async function chargeCard(customer, key, signal) {
  if (customer === 'expired') throw new CardDeclined();
  if (customer === 'offline') throw new Error('the bank does not answer');
  if (customer !== 'slow') return payments.create('card', key);
  const provider = setTimeout(2000)
    .then(() => payments.create('card', key))
    .finally(() => console.log('the provider has answered'));
  await Promise.race([provider, once(signal, 'abort')]);
  signal.throwIfAborted();
}

export function chargeWallet(customer, key) {
  payments.create('wallet', key);
}

export function ship(item, address, key) {
  if (!address) throw new PermanentError('the address is missing');
  shipments.create(item, key);
}

export function mail(to, text) {
  console.log(`mail to ${to}: ${text}`);
}

/** Returns the next action and its text. */
export function askModel(history) {
  const actions = [
    ['ask', 'Which city?'],
    ['search', history.join(' ')],
    ['answer', history.at(-1)],
  ];
  return actions[history.length - 1];
}
