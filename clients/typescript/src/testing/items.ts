// What a broker makes of a message before it stores it. These limits are its defaults, so a real enqueue leaves them to it.
import { BrokerError } from '../base/errors.js';
import type { Message } from '../protocol/message.js';
import { MAX_WAIT_MS } from '../protocol/steps.js';
import type { Item } from './steps.js';

const MAX_DELAYED_BYTES = 2 ** 20;

export function toItem({ json }: Message): Item {
  const { deliverAt, ...item } = JSON.parse(json) as Item & { deliverAt?: string };
  return deliverAt ? { ...item, delayMs: Math.max(Date.parse(deliverAt) - Date.now(), 1) } : item;
}

export function checkDelay(delayMs = 0): void {
  if (delayMs > MAX_WAIT_MS) throw new BrokerError('a delay is at most 90 days (status 400)', 400);
}

export function checkItem({ transactionId, delayMs, payload }: Item): void {
  checkDelay(delayMs);
  if (delayMs && Buffer.byteLength(JSON.stringify(payload)) > MAX_DELAYED_BYTES) {
    throw new BrokerError('a delayed payload must not exceed 1 MiB (status 413)', 413);
  }
  if (!/^[^\p{Cc}]+$/u.test(transactionId)) {
    throw new BrokerError('an id is empty or has control characters (status 400)', 400);
  }
}
