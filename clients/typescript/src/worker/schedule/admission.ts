// Finds the handler of a job, or the outcome that the job gets without running.
import { describe } from '../../base/errors.js';
import { Attempt, type PoppedMessage } from '../../jobs/attempt.js';
import type { Subscription } from '../../jobs/job.js';
import { failedTaskOf, type Notice } from '../../jobs/notices.js';
import { COMPLETED, UNDECRYPTABLE, type Outcome } from '../../jobs/outcome.js';
import type { Envelope } from '../../jobs/task-queue.js';
import { ALL_FEATURES, countsFailures, type Features } from '../../protocol/compat.js';
import { originOf } from '../../protocol/identity.js';
import type { QueueSettings } from '../../protocol/queues.js';
import type { StepLink } from '../../protocol/steps.js';
import { UNKNOWN_TASK, type Admission } from '../common/delivery.js';
import { expiryOf } from '../common/expiry.js';

const UNKNOWN_DELAY_MS = { min: 5000, max: 300_000 };
/** How long the notice of an unknown task waits for a worker that has the task. */
const UNKNOWN_NOTICE_MS = 24 * 3600 * 1000;

const NO_HEADERS = Object.freeze({});

/** What a worker knows beyond the message. */
interface Circumstances {
  readonly features?: Features;
  /** Whether the job has run in this delivery, in a batch that has failed. */
  readonly hasStarted?: boolean;
  /** The unknown tasks whose notices need not wait for another worker. */
  readonly hookless?: ReadonlySet<string | undefined>;
}

export function admit(
  subscription: Subscription,
  message: PoppedMessage,
  settings: QueueSettings,
  link: StepLink,
  { features = ALL_FEATURES, hasStarted, hookless }: Circumstances = {},
): Admission {
  let task: string | undefined;
  let outcome: Outcome | undefined;
  try {
    task = subscription.taskOf?.(message.data);
  } catch (error) {
    outcome = { status: 'dlq', error: describe(error), errorType: 'InvalidPayload' };
  }
  const { hasRetryDelay = false } = settings;
  const waitsForTask =
    subscription.lacksTaskOf?.(message.data) &&
    ageOf(message) <= UNKNOWN_NOTICE_MS &&
    !hookless?.has(failedTaskOf(message.data));
  const handler = waitsForTask ? undefined : subscription.handlerOf(task, message.data, hasRetryDelay);
  const { retries, expiresMs } = handler?.policy ?? {};
  const envelope = (handler && task !== undefined ? message.data : {}) as Partial<Envelope>;
  const { enqueuedAt } = envelope;
  const attempt = message.deliveryAttempt;
  const failures = message.failures ?? (countsFailures(features, settings) ? 0 : attempt - 1);
  // A lease that a batch has lost does not count against the retries of its jobs.
  const used = handler?.policy.batch ? failures + 1 : attempt;
  const outOfDeliveries = retries === undefined && settings.maxDeliveries > 0 && used >= settings.maxDeliveries;
  const data = {
    id: message.originalTransactionId ?? message.transactionId,
    origin: originOf(message),
    jobId: message.jobId,
    messageId: message.transactionId,
    queue: subscription.queue,
    task,
    partition: message.partition,
    offset: message.offset,
    payload: message.data,
    headers: (subscription.noticesOf ? (message.data as Notice | null)?.headers : message.headers) ?? NO_HEADERS,
    enqueued: typeof enqueuedAt === 'number' ? enqueuedAt : message.createdAt,
    attempt,
    failures,
    lastAttempt: failures >= (retries ?? settings.retryLimit) || outOfDeliveries,
    hasSteps: message.hasSteps,
    hasRetries: retries === undefined ? settings.retryLimit > 0 && settings.maxDeliveries !== 1 : retries > 0,
    features,
    isOrdered: settings.ordering !== 'none',
    isEncrypted: settings.encryptionEnabled,
    hasRetryDelay,
    isWorkflow: handler?.workflow !== undefined,
    finishesSteps: handler?.workflow !== undefined && !handler.policy.interruptible,
  };
  const job = new Attempt(data, link);
  if (message.undecryptable) return { job, outcome: UNDECRYPTABLE };
  if (!handler) return { job, outcome: outcome ?? unknownTask(subscription, message) };
  const mayExpire = failures === 0 && !message.hasSteps && !message.interrupted && !hasStarted;
  const expiry = mayExpire ? expiryOf(message, envelope, expiresMs) : undefined;
  return expiry ? { job, outcome: expiry } : { job, handler };
}

function ageOf({ createdAt }: PoppedMessage): number {
  return Date.now() - Date.parse(createdAt);
}

/** The delay is the job's age, so it doubles each time without a counter. */
function unknownTask({ noticesOf }: Subscription, message: PoppedMessage): Outcome {
  const ageMs = ageOf(message);
  if (noticesOf !== undefined && ageMs > UNKNOWN_NOTICE_MS) return COMPLETED;
  const delayMs = Math.min(Math.max(ageMs, UNKNOWN_DELAY_MS.min), UNKNOWN_DELAY_MS.max);
  return { status: 'postponed', delayMs, errorType: UNKNOWN_TASK };
}
