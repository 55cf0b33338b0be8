// Decides whether it is too late for a job's first start. Admission turns such a job into a dead letter, and a batch
// stops waiting before one of its jobs would expire.
//
// A job can have three deadlines. Its task's `expiresMs` counts from its entry into the queue. Its *envelope*, which is
// the payload of a task, can have `expiresAt`, a fixed time, and `expiresInMs`, which counts from a scheduled time.
import type { PoppedMessage } from '../../jobs/attempt.js';
import type { Outcome } from '../../jobs/outcome.js';
import type { Envelope } from '../../jobs/task-queue.js';

/** Returns the outcome of an expired job, or `undefined` if the job has missed none of its deadlines. */
export function expiryOf(message: PoppedMessage, envelope: Partial<Envelope>, expiresMs?: number): Outcome | undefined {
  const { expiresAt, expiresInMs } = envelope;
  if (expiresMs !== undefined && earliestStart(message) - Date.parse(message.createdAt) > expiresMs) {
    return expired(`within ${expiresMs / 1000} s`);
  }
  if (typeof expiresInMs === 'number' && earliestStart(message) - dueAt(message) > expiresInMs) {
    return expired(`within ${expiresInMs / 1000} s of its time`);
  }
  if (typeof expiresAt === 'number' && earliestStart(message) > expiresAt) {
    return expired(`by ${new Date(Math.max(expiresAt, 0)).toISOString()}`);
  }
  return undefined;
}

/** Returns the time from a job's entry into its queue until its first deadline, or `Infinity` if it has none. */
export function lifetimeMs(message: PoppedMessage, envelope: Partial<Envelope>, expiresMs = Infinity): number {
  const { expiresAt, expiresInMs } = envelope;
  const deadline = Math.min(
    typeof expiresAt === 'number' ? expiresAt : Infinity,
    // The left side is false without `expiresInMs`, and NaN if `dueAt` cannot parse the time. Neither is a deadline.
    (typeof expiresInMs === 'number' && dueAt(message) + expiresInMs) || Infinity,
  );
  return Math.min(expiresMs, deadline - Date.parse(message.createdAt));
}

/**
 * Returns the earliest time at which the job can have started. After a redelivery, that is the first delivery, because
 * nobody knows whether the job started under the lease that has expired.
 */
function earliestStart({ deliveryAttempt, firstDeliveredAt, createdAt }: PoppedMessage): number {
  return deliveryAttempt === 1 ? Date.now() : Date.parse(firstDeliveredAt ?? createdAt);
}

/**
 * Returns the time for which a job was scheduled. The id of a schedule's occurrence ends with that time, as in
 * `nightly@2027-01-04T03:00:00.000Z`. `createdAt` is only the fallback, because after an outage the message is created
 * late.
 */
function dueAt({ transactionId, createdAt }: PoppedMessage): number {
  return Date.parse(/@([^@]+Z)$/.exec(transactionId)?.[1] ?? createdAt);
}

function expired(when: string): Outcome {
  return { status: 'dlq', error: `the job expired: it did not start ${when}`, errorType: 'Expired' };
}
