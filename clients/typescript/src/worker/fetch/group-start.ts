// Says where a group of only new messages begins if its worker has been slow to start.
import { BrokerError } from '../../base/errors.js';
import { now } from '../../base/time.js';
import type { Subscription } from '../../jobs/job.js';
import { objectWith } from '../../protocol/http/shapes.js';
import type { Transport } from '../../protocol/http/transport.js';
import type { Queue } from '../common/queue.js';

/** Of the header Date. */
const RESOLUTION_MS = 1000;

/**
 * Returns the parameters of the pop that creates such a group, if the pool has one. `startedAt` is a reading of `now`.
 * The local clock counts only as far as the broker's agrees. If it were ahead, the group would skip messages that are
 * yet to come.
 */
export async function firstStart(
  { subscription: { start, group }, settings }: Queue,
  transport: Transport,
  startedAt: number,
  signal: AbortSignal,
): Promise<Subscription['start']> {
  if (start?.subscriptionMode !== 'new' || settings.consumerGroups?.includes(group!)) return undefined;
  const least = now() - startedAt;
  if (least < RESOLUTION_MS) return start;
  const date = await brokerTime(transport, signal);
  if (Number.isNaN(date)) return start;
  const most = now() - startedAt;
  const time = Math.min(Math.max(Date.now() - most, date - most), date + RESOLUTION_MS - least);
  return { subscriptionFrom: new Date(time).toISOString() };
}

/** Returns NaN if the broker does not say. */
async function brokerTime(transport: Transport, signal: AbortSignal): Promise<number> {
  try {
    const { headers } = await transport.exchange('capabilities', { signal, expect: objectWith('features') });
    return Date.parse(headers.date ?? '');
  } catch (error) {
    if (error instanceof BrokerError) return NaN;
    throw error;
  }
}
