// Decides whether it is too late for a job's first start.
import type { PoppedMessage } from '../../jobs/attempt.js';
import type { Outcome } from '../../jobs/outcome.js';
import type { Envelope } from '../../jobs/task-queue.js';

/** Returns an outcome if the job has missed its own deadline, or its task's `expiresMs`. */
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

/** The time from a job's entry into its queue until it expires. */
export function lifetimeMs(message: PoppedMessage, envelope: Partial<Envelope>, expiresMs = Infinity): number {
  const { expiresAt, expiresInMs } = envelope;
  const deadline = Math.min(
    typeof expiresAt === 'number' ? expiresAt : Infinity,
    (typeof expiresInMs === 'number' && dueAt(message) + expiresInMs) || Infinity,
  );
  return Math.min(expiresMs, deadline - Date.parse(message.createdAt));
}

/** Nobody knows whether a job started in a delivery whose lease has expired. */
function earliestStart({ deliveryAttempt, firstDeliveredAt, createdAt }: PoppedMessage): number {
  return deliveryAttempt === 1 ? Date.now() : Date.parse(firstDeliveredAt ?? createdAt);
}

/** The id of an occurrence ends with its time. After an outage, its message is younger. */
function dueAt({ transactionId, createdAt }: PoppedMessage): number {
  return Date.parse(/@([^@]+Z)$/.exec(transactionId)?.[1] ?? createdAt);
}

function expired(when: string): Outcome {
  return { status: 'dlq', error: `the job expired: it did not start ${when}`, errorType: 'Expired' };
}
