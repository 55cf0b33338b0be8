// What a worker knows about the queue of one subscription, which is a queue with a consumer group and its handlers.
import type { Policy, Subscription } from '../../jobs/job.js';
import type { QueueSettings } from '../../protocol/queues.js';

/** All parts of the subscription's pool read this. Only `fetch` and `Worker` change it. */
export interface Queue {
  readonly subscription: Subscription;
  /** Whether the worker stops once its queues are empty. */
  readonly drains: boolean;
  /** How many calls of the subscription may run at a time. */
  concurrency: number;
  /** The queue's options, as last read from the broker. */
  settings: QueueSettings;
  /** Whether the queue has a limit on its running jobs or its rate, as the last pop said. */
  limited: boolean;
}

/**
 * Returns the queue that the program has declared. Failure hooks read a second queue, with the notices of failed jobs.
 * For their subscription, the result is the queue of those jobs, which is `noticesOf`.
 */
export function sourceOf({ queue, noticesOf }: Subscription): string {
  return noticesOf ?? queue;
}

/** Returns the limits that the broker recommends, if the subscription is a consumer's, and not for tasks or hooks. */
export function consumerLimitsOf(subscription: Subscription, settings: QueueSettings): QueueSettings['consumerLimits'] {
  return subscription.taskOf || subscription.noticesOf ? undefined : settings.consumerLimits;
}

/**
 * Returns the limit that a failed ack carries, or `undefined` if the queue's limits apply.
 *
 * The broker does not count a failure with such a limit towards `maxDeliveries`. A batch's job therefore repeats the
 * queue's, so that the crashes of other jobs cost it no retry. That would pass over a redrive.
 */
export function retryLimitOf(subscription: Subscription, settings: QueueSettings, policy?: Policy): number | undefined {
  const { retryLimit, maxDeliveries, redriveQueue } = settings;
  const limit = policy?.retries ?? consumerLimitsOf(subscription, settings)?.retryLimit;
  const repeatsLimit = limit === undefined && policy?.batch && maxDeliveries > 0 && !redriveQueue;
  return repeatsLimit ? Math.min(retryLimit, maxDeliveries - 1) : limit;
}
