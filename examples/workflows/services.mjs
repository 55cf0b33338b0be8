// The App, and stand-ins for other services. They print their effects.
import { App, PermanentError } from 'queen-broker';

export const app = new App({ name: 'workflows', strict: true });

/** Applies each idempotency key once, as a payment provider does. */
function ledger(name) {
  const entries = new Map();
  return {
    create(entry, key) {
      if (entries.has(key)) return;
      entries.set(key, entry);
      console.log(`${name}: ${entry}`);
    },
    /** Does nothing if no request had this key, or it has been undone. */
    undo(key) {
      if (entries.has(key)) console.log(`${name} undone: ${entries.get(key)}`);
      entries.delete(key);
    },
  };
}

export const payments = ledger('payment');
export const reservations = ledger('reservation');
export const shipments = ledger('shipment');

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
