// Groups the jobs of a pop into sequences: lists of jobs that must run one after the other.
import type { Envelope } from '../../jobs/task-queue.js';
import { isCumulative } from '../../protocol/queues.js';
import { lossesOf, type Delivery, type Sequence } from '../common/delivery.js';
import { consumerLimitsOf, retryLimitOf, type Queue } from '../common/queue.js';

const NEVER_REACHED = 1_000_000;

/** Returns a sequence for each job of an unordered queue, by priority. The broker returns them by partition. */
export function byPriority(deliveries: Delivery[]): Sequence[] {
  return deliveries.sort((a, b) => (b.message.priority ?? 0) - (a.message.priority ?? 0)).map((each) => [each]);
}

/** Returns a sequence for each partition of an ordered queue. */
export function byPartition(deliveries: Delivery[], queue: Queue): Sequence[] {
  const sequences: Sequence[] = [];
  for (const delivery of deliveries) {
    const last = sequences.at(-1);
    if (last?.[0]!.message.partitionId === delivery.message.partitionId) last.push(delivery);
    else sequences.push([delivery]);
  }
  if (isCumulative(queue.settings)) for (const each of sequences) correctCounts(each, queue);
  return sequences;
}

/**
 * Returns the `maxDeliveries` of a pop, which the queue's own limit overrides. Under any limit, the broker delivers the
 * messages of a lost cumulative lease one at a time. The search for a batch's crashing job depends on that.
 */
export function popLimitOf({ subscription, settings }: Queue): number | undefined {
  const needsLimit = subscription.hasBatches && isCumulative(settings);
  return consumerLimitsOf(subscription, settings)?.maxDeliveries ?? (needsLimit ? NEVER_REACHED : undefined);
}

/** Applies the counts of a cumulative partition, which each of its messages reports, to its jobs. */
function correctCounts(sequence: Sequence, queue: Queue): void {
  const { subscription, settings } = queue;
  const first = sequence[0]!;
  const { deliveryAttempt, failures = 0, data } = first.message;
  if (deliveryAttempt === 1 && failures === 0) return;
  // Only the first job can have failed, because the others have waited behind it.
  for (const each of sequence.slice(1)) each.losses = each.message.failures = 0;
  // Under the queue's own limit, the broker takes back the delivery of an ack with a retry limit.
  const policy = subscription.handlerOf((data as Envelope | null)?.task, data)?.policy;
  const isRefunded = settings.maxDeliveries > 0 && retryLimitOf(subscription, settings, policy) !== undefined;
  if (isRefunded) first.message.deliveryAttempt += failures;
  if (sequence.length > 1) first.losses = 0; // after a loss, it would have come alone
  // The broker marks no last delivery here. Without the mark, a job that crashes the worker would make dead letters of
  // those in other partitions. A pop's limit counts only losses.
  const counted = settings.maxDeliveries > 0 ? deliveryAttempt : lossesOf(first) + 1;
  const limit = settings.maxDeliveries || (popLimitOf(queue) ?? Infinity);
  if (lossesOf(first) > 0 && counted >= limit) first.message.lastDelivery = true;
}
