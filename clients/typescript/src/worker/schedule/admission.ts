// Turns a popped message into a job, and finds its handler or the outcome that it gets without running.
//
// A pool calls `admit` just before a job would start, and so does the test mode. A job does not run if it cannot be
// decrypted, is not a valid task, has an unknown task or has expired. A *notice* is the message with which the broker
// reports a failed job to the failure hooks.
import { describe } from '../../base/errors.js';
import { Attempt, type PoppedMessage } from '../../jobs/attempt.js';
import type { Subscription } from '../../jobs/job.js';
import { failedTaskOf, type Notice } from '../../jobs/notices.js';
import { COMPLETED, delayForOtherCode, type Outcome } from '../../jobs/outcome.js';
import type { Envelope } from '../../jobs/task-queue.js';
import { originOf } from '../../protocol/identity.js';
import type { QueueSettings } from '../../protocol/queues.js';
import type { StepLink } from '../../protocol/steps.js';
import { UNKNOWN_TASK, type Admission } from '../common/delivery.js';
import { expiryOf } from '../common/expiry.js';
import { retryLimitOf } from '../common/queue.js';

/** How long the notice of an unknown task waits for a worker that has the task. */
const UNKNOWN_NOTICE_MS = 24 * 3600 * 1000;

const NO_HEADERS = Object.freeze({});

/** Names of tasks. */
type Tasks = ReadonlySet<string | undefined>;

/** What a worker knows beyond the message. */
interface Circumstances {
  /** Whether the job has run in this delivery, in a batch that has failed. */
  readonly hasStarted?: boolean;
  /** The unknown tasks for which no worker has a failure hook, so that their notices need not wait for one. */
  readonly hookless?: Tasks;
}

/**
 * Returns a message's job, with its handler if it may run, and otherwise with its outcome. The job sends its steps and
 * output through `link`.
 */
export function admit(
  subscription: Subscription,
  message: PoppedMessage,
  settings: QueueSettings,
  link: StepLink,
  { hasStarted, hookless }: Circumstances = {},
): Admission {
  const match = findHandler(subscription, message, settings, hookless);
  const job = createJob(match, settings, link);
  if (!match.handler) return { job, outcome: match.refusal ?? unknownTask(subscription, message) };
  // A deadline applies only to a job's first start. A job has started before if it has failed or saved steps, if a
  // worker has interrupted and released it, or if it was in a batch's failed call.
  const mayExpire = job.failures === 0 && !message.hasSteps && !message.interrupted && !hasStarted;
  const expiry = mayExpire ? expiryOf(message, match.envelope, match.handler.policy.expiresMs) : undefined;
  return expiry ? { job, outcome: expiry } : { job, handler: match.handler };
}

/**
 * Finds the task of a message and its handler, if this worker has one. `envelope` is the payload if that is a task's,
 * and `refusal` is the outcome for a payload that should be one and is not.
 */
function findHandler(subscription: Subscription, message: PoppedMessage, settings: QueueSettings, hookless?: Tasks) {
  const { data } = message;
  const { hasRetryDelay = false } = settings;
  let task: string | undefined;
  let refusal: Outcome | undefined;
  try {
    task = subscription.taskOf?.(data);
  } catch (error) {
    refusal = { status: 'dlq', error: describe(error), errorType: 'InvalidPayload' };
  }
  // The notice of an unknown task gets no handler for now, because a newer worker may have a hook for that task.
  const waitsForTask =
    subscription.lacksTaskOf?.(data) && ageOf(message) <= UNKNOWN_NOTICE_MS && !hookless?.has(failedTaskOf(data));
  const handler = waitsForTask ? undefined : subscription.handlerOf(task, data, hasRetryDelay);
  const envelope = (handler && task !== undefined ? data : {}) as Partial<Envelope>;
  return { subscription, message, task, handler, envelope, hasRetryDelay, refusal };
}

/** Creates the job that the handler sees, including its retry counts. */
function createJob(match: ReturnType<typeof findHandler>, settings: QueueSettings, link: StepLink) {
  const { subscription, message, task, handler, envelope, hasRetryDelay } = match;
  const retries = retryLimitOf(subscription, settings, handler?.policy);
  const attempt = message.deliveryAttempt;
  const failures = message.failures ?? 0; // a pop omits it if it is 0
  // A failure with a limit of its own does not count towards the queue's `maxDeliveries`, where 0 is no limit.
  const outOfDeliveries = retries === undefined && settings.maxDeliveries > 0 && attempt >= settings.maxDeliveries;
  const data = {
    id: message.originalTransactionId ?? message.transactionId, // a replayed dead letter keeps its first id
    origin: originOf(message),
    jobId: message.jobId,
    messageId: message.transactionId,
    queue: subscription.queue,
    task,
    partition: message.partition,
    offset: message.offset,
    payload: message.data,
    // A failure hook sees the headers of the failed job, which are in the notice's payload.
    headers: (subscription.noticesOf ? (message.data as Notice | null)?.headers : message.headers) ?? NO_HEADERS,
    enqueued: typeof envelope.enqueuedAt === 'number' ? envelope.enqueuedAt : message.createdAt,
    attempt,
    failures,
    lastAttempt: failures >= (retries ?? settings.retryLimit) || outOfDeliveries,
    hasSteps: message.hasSteps,
    hasRetries: retries === undefined ? settings.retryLimit > 0 && settings.maxDeliveries !== 1 : retries > 0,
    isOrdered: settings.ordering !== 'none',
    isEncrypted: settings.encryptionEnabled,
    hasRetryDelay,
    isWorkflow: handler?.workflow !== undefined,
    finishesSteps: handler?.workflow !== undefined && !handler.policy.interruptible,
  };
  return new Attempt(data, link);
}

function ageOf({ createdAt }: PoppedMessage): number {
  return Date.now() - Date.parse(createdAt);
}

/**
 * Returns the outcome of a job whose task this worker does not know. The job is postponed for a newer worker.
 * A notice is dropped after a day, by completing it.
 */
function unknownTask({ noticesOf }: Subscription, message: PoppedMessage): Outcome {
  const ageMs = ageOf(message);
  if (noticesOf !== undefined && ageMs > UNKNOWN_NOTICE_MS) return COMPLETED;
  return { status: 'postponed', delayMs: delayForOtherCode(ageMs), errorType: UNKNOWN_TASK };
}
