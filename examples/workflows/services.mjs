// The App, and stand-ins for other services. They print their effects.
import { App, PermanentError } from 'queen-broker';

export const app = new App({ name: 'workflows', strict: true, guessRaces: false });

/** Applies each idempotency key once, as a payment provider does. */
function ledger(name) {
  const entries = new Map();
  return {
    create(entry, key) {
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

/** The card "slow" is charged late, even if its caller has given up. */
export function chargeCard(card, key, signal) {
  return new Promise((resolve, reject) => {
    if (card === 'expired') throw new CardDeclined();
    const provider = () => {
      resolve(payments.create('card', key));
      console.log('the provider has answered');
    };
    setTimeout(provider, card === 'slow' ? 2000 : 0);
    signal.addEventListener('abort', () => reject(signal.reason));
  });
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
