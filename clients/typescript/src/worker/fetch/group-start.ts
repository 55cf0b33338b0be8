// Decides where a new consumer group begins if it wants only new messages. `Control` calls this before the first pop.
//
// The first pop creates the group, and the group skips all earlier messages. If the worker has been slow to start, the
// group begins at the worker's start time instead, so that it gets the messages that were pushed meanwhile.
import { BrokerError } from '../../base/errors.js';
import { now } from '../../base/time.js';
import type { Subscription } from '../../jobs/job.js';
import { objectWith } from '../../protocol/http/shapes.js';
import type { Transport } from '../../protocol/http/transport.js';
import type { Queue } from '../common/queue.js';

/** The resolution of the HTTP header `Date`, from which the broker's time is read. */
const RESOLUTION_MS = 1000;

/**
 * Returns the parameters of the pop that creates such a group, or `undefined` if the subscription needs none.
 * `startedAt` is the worker's start, as a reading of `now`.
 */
export async function firstStart(
  { subscription: { start, group }, settings }: Queue,
  transport: Transport,
  startedAt: number,
  signal: AbortSignal,
): Promise<Subscription['start']> {
  if (start?.subscriptionMode !== 'new' || settings.consumerGroups?.includes(group!)) return undefined;
  const minAgeMs = now() - startedAt;
  if (minAgeMs < RESOLUTION_MS) return start; // the broker's time is too coarse to correct so short a delay
  const date = await brokerTime(transport, signal);
  if (Number.isNaN(date)) return start;
  const maxAgeMs = now() - startedAt;
  // The broker read its clock when the worker's age was between these two, and rounded it down to a second. That gives
  // a range for the worker's start on the broker's clock. Take the start from the local clock, but keep it in that
  // range. If the local clock were ahead, the group would otherwise skip messages that are yet to come.
  const time = Math.min(Math.max(Date.now() - maxAgeMs, date - maxAgeMs), date + RESOLUTION_MS - minAgeMs);
  return { subscriptionFrom: new Date(time).toISOString() };
}

/** Returns the broker's time in milliseconds since 1970, or NaN if the broker does not report it. */
async function brokerTime(transport: Transport, signal: AbortSignal): Promise<number> {
  try {
    const { headers } = await transport.exchange('capabilities', { signal, expect: objectWith('version') });
    return Date.parse(headers.date ?? '');
  } catch (error) {
    if (error instanceof BrokerError) return NaN;
    throw error;
  }
}
