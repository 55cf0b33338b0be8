// Groups the jobs of a pop into sequences: lists of jobs that must run one after the other.
import { isCumulative } from '../../protocol/queues.js';
import type { Delivery, Sequence } from '../common/delivery.js';
import type { Queue } from '../common/queue.js';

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
 * Applies the failures and the last delivery of a cumulative partition to its first job. The broker counts them for the
 * partition, and reports them with each of its messages.
 */
function correctCounts(sequence: Sequence, { subscription, settings }: Queue): void {
  const first = sequence[0]!.message;
  const { deliveryAttempt, failures = 0 } = first;
  // Only the first job has failed. An explicit 0 also keeps admission from taking earlier deliveries for failures.
  if (deliveryAttempt > 1 || failures > 0) for (const { message } of sequence.slice(1)) message.failures = 0;
  const isLast = settings.maxDeliveries > 0 && deliveryAttempt >= settings.maxDeliveries;
  // The broker does not mark last deliveries in a cumulative queue. The mark makes a redelivered job run outside its
  // batch, so that another job's crash cannot make it a dead letter.
  if (subscription.hasBatches && deliveryAttempt > 1 && isLast) first.lastDelivery = true;
}
