// Reads the settings of a subscription's queue from the broker, at the start and then regularly.
//
// A pop does not report them, and the worker must know, above all, whether the queue is ordered. For a queue with
// failure hooks, this also keeps the broker sending failure notices.
import { describe } from '../../base/errors.js';
import { now, pause } from '../../base/time.js';
import type { Internals } from '../../client/internals.js';
import { IMPLICIT_QUEUE } from '../../protocol/queues.js';
import type { Queue } from '../common/queue.js';

// These are guesses.
const READ_INTERVAL_MS = 30_000;
/** How often the worker asks again for failure notices. The broker sends them for 30 days after each request. */
const SUBSCRIBE_INTERVAL_MS = 3_600_000;

/**
 * Reads the settings for the first time, and warns of surprising ones. A missing queue has `IMPLICIT_QUEUE`, the
 * settings with which a pop creates it.
 */
export async function readSettings(app: Internals, known: Queue, signal: AbortSignal): Promise<void> {
  const { registry, producer, log } = app;
  const { queue } = known.subscription;
  const declaresOrdering = registry.declarationOf(queue)?.options?.ordering;
  const settings = (known.settings = (await producer.queues.read(queue, { signal })) ?? IMPLICIT_QUEUE);
  // A subscription with `taskOf` runs tasks, whose queues are normally unordered.
  if (known.subscription.taskOf && settings.ordering !== 'none' && !declaresOrdering) {
    log.warn(`queue ${queue} is ordered, so each of its partitions runs one job at a time`);
  }
  log.info(`consuming queue ${queue}`);
}

/** Keeps the settings current until `signal` is aborted. */
export async function watchSettings({ producer, log }: Internals, known: Queue, signal: AbortSignal): Promise<void> {
  const { queues } = producer;
  const { queue, noticesOf } = known.subscription;
  for (let subscribedAt = now(); ;) {
    await pause(READ_INTERVAL_MS, signal);
    signal.throwIfAborted();
    const { ordering, encryptionEnabled } = known.settings;
    try {
      known.settings = (await queues.read(queue, { signal })) ?? IMPLICIT_QUEUE;
      if (ordering === 'none' && known.settings.ordering !== 'none') log.warn(`queue ${queue} has become ordered`);
      if (encryptionEnabled && !known.settings.encryptionEnabled) {
        log.warn(`queue ${queue} is no longer encrypted, so new payloads are readable`);
      }
      // Only the subscription of failure hooks has `noticesOf`, which names the queue of their jobs.
      if (noticesOf === undefined) continue;
      // A queue that has been deleted and created again no longer sends failure notices.
      const source = await queues.read(noticesOf, { signal });
      const isSubscribed = source?.failureHooks && now() < subscribedAt + SUBSCRIBE_INTERVAL_MS;
      if (!source || isSubscribed) continue;
      await queues.subscribe(noticesOf, { signal });
      subscribedAt = now();
    } catch (error) {
      if (!signal.aborted) log.warn(`cannot read the settings of queue ${queue}: ${describe(error)}`);
    }
  }
}
