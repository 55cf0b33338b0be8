// Encodes acks, and sends one batch of them to the broker. `Acks` calls this in the keeper, which is the worker's
// thread for leases and acks. The same request can pop new jobs for the slots that the acknowledged jobs have freed.
import { describe, hasStatus } from '../../base/errors.js';
import { now, pause } from '../../base/time.js';
import { withoutResult, type Outcome } from '../../jobs/outcome.js';
import { listOf, objectWith } from '../../protocol/http/shapes.js';
import { sendHalves } from '../../protocol/request-size.js';
import { members } from '../../protocol/steps.js';
import type { Ack, Context } from '../keeper/lease.js';
import type { PopBody, PopRequest } from '../keeper/protocol.js';

/** The pause before a rejected request is repeated. A guess. */
const RETRY_MS = 1000;

/**
 * Sends acks of one queue and consumer group, and logs those that fail.
 *
 * The transport repeats the request through an outage. If the broker rejects it as invalid or too large, it is halved
 * until the bad ack is alone. After any other error, it is repeated for the length of a lease.
 */
export async function sendAcks(context: Context, batch: Ack[], retryUntil?: number): Promise<void> {
  const first = batch[0]!;
  retryUntil ??= now() + first.lease.lengthMs;
  const { transport, state } = context;
  const { signal } = state.closed;
  try {
    type Result = { success: boolean; error: string | null };
    type Response = Result[] | { results: Result[]; next: PopBody | null } | undefined;
    // An ack with `next` asks for a new job for its slot, and one pop serves them all. There is no pop while steps wait
    // to be saved: it could receive their job again after an outage, and the broker would reject the save.
    const askers = state.stopped ? [] : batch.filter(({ next, lease }) => next && !context.hasStepsToSave(lease.queue));
    const next = askers.at(-1)?.next;
    const head = members({
      consumerGroup: first.lease.group ?? null,
      next: next && popOf(context, next.request, askers.length),
    });
    // The response is a list with a result for each ack or, with a pop, an object that has that list in `results`.
    const isList = listOf(batch.length, 'success');
    const response = await transport.request<Response>('ack/batch', {
      body: `{${head},"acknowledgments":[{${batch.map(encodeAck).join('},{')}}]}`,
      expect: (body) => isList(body) || (next !== undefined && objectWith('results')(body)),
      unparsed: allSucceeded,
      urgent: true,
      mustWait: next && (() => context.hasStepsToSave(next.request.queue)),
      signal,
    });
    const { results, next: popped } = response && 'results' in response ? response : { results: response };
    // The last of these acks gets all popped jobs. The others resolve first, so their slots are free by then.
    for (const ack of askers) ack.next!.resolve(ack.next === next ? (popped ?? undefined) : undefined);
    results?.forEach(({ success, error }, index) => {
      const ack = batch[index]!;
      // A rejected release needs no warning, because a job whose lease has ended is back in its queue anyway.
      if (!success && !isRelease(ack.outcome)) state.log.warn(`the ack of ${describeJob(ack)} was rejected: ${error}`);
    });
  } catch (error) {
    if (hasStatus(error, 400, 413)) {
      if (batch.length > 1) return sendHalves(batch, (half) => sendAcks(context, half));
      if (first.outcome.result) {
        // The result may be the cause, so the ack is sent again without it.
        state.log.error(`the result of ${describeJob(first)} was rejected: ${describe(error)}`);
        return sendAcks(context, [{ ...first, outcome: withoutResult(first.outcome, error) }]);
      }
    } else if (!signal.aborted && now() < retryUntil) {
      state.log.warn(`the acks of queue ${first.lease.queue} failed and will be repeated: ${describe(error)}`);
      await pause(RETRY_MS, signal);
      return sendAcks(context, batch, retryUntil);
    }
    const jobs = `${batch.length} jobs of queue ${first.lease.queue}`;
    state.log.error(`${jobs} were not acknowledged and will return: ${describe(error)}`);
  }
}

/** Returns the pop that is sent with acks. It does not wait for jobs, because later acks would wait with it. */
function popOf({ consumerId, consumerLabels }: Context, request: PopRequest, batch: number): object {
  const { queue, leaseSeconds, maxDeliveries } = request;
  return { queue, batch, partitions: batch, leaseSeconds, maxDeliveries, consumerId, consumerLabels };
}

/** Whether an outcome only returns its job to the queue, without a delay or a failure. */
function isRelease({ status, delayMs }: Outcome): boolean {
  return status === 'postponed' && delayMs === undefined;
}

/**
 * Whether a response shows, without being parsed, that every ack has succeeded. Parsing it would take a tenth of the
 * time of an empty job. A response in any other form is parsed.
 */
function allSucceeded(text: string): boolean {
  return text.startsWith('[{"index":0,"') && text.endsWith('}]') && !text.includes('"success":false');
}

/**
 * Returns the JSON members of an ack, without braces. The status `completed` is left out, because it is the default.
 */
export function encodeAck({ lease, index, outcome }: Ack): string {
  const job = lease.ackMembers(index);
  // `releaseOf` marks a job that has started as interrupted, so that it cannot expire in its next delivery.
  const release = isRelease(outcome) ? lease.releaseOf(index) : undefined;
  const ack = outcome.status === 'completed' ? job : `${job},${members({ ...outcome, ...release, result: undefined })}`;
  // The result is JSON already, so `members` must not encode it again.
  return outcome.result ? `${ack},"result":${outcome.result}` : ack;
}

/** Names an ack's job for the log. */
export function describeJob({ lease, index }: Ack): string {
  const { jobId, transactionId } = lease.messages[index]!;
  return `job ${jobId ?? transactionId} of queue ${lease.queue}`;
}
