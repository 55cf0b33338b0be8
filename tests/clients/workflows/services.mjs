// What the JavaScript recipes of the manual take for granted. PROVIDER is the port of provider.py.
import { App, PermanentError } from 'queen-broker';

export const app = new App();

export class CardDeclined extends PermanentError {}

async function request(action, values, signal) {
  const url = `http://127.0.0.1:${process.env.PROVIDER}/${action}`;
  const answer = await (await fetch(url, { method: 'POST', body: JSON.stringify(values), signal })).text();
  if (answer !== 'ok') throw new ({ declined: CardDeclined, broken: PermanentError }[answer] ?? Error)(answer);
}

export const chargeCard = (customer, key, signal) => request('charge', [customer, 'card', key], signal);
export const chargeWallet = (customer, key) => request('charge', [customer, 'wallet', key]);
export const payments = { create: chargeCard, undo: (key) => request('undo', [key]) };
export const reservations = { create() {}, undo() {} };
export const shipments = reservations;

export function ship(item, address) {
  if (!address) throw new PermanentError('the address is missing');
}
