// Stores the messages of `job.emit` in one transaction with their job's ack, so that either both count or neither does.
//
// `Acks` calls this in the keeper, which is the worker's thread for leases and acks. In an ordered partition, no later
// job may complete unless that transaction has committed.
import { describe, hasStatus } from '../../base/errors.js';
import { RELEASED } from '../../jobs/outcome.js';
import { objectWith } from '../../protocol/http/shapes.js';
import { sendHalves } from '../../protocol/request-size.js';
import { members } from '../../protocol/steps.js';
import type { Ack, Context } from '../keeper/lease.js';
import { describeJob, encodeAck } from './ack-requests.js';

/** How long a job is postponed if its transaction fails while it still has its lease. A guess. */
const REJECTION_DELAY_MS = 5000;
/**
 * After this many rejected jobs, a lease counts as ended, and its other jobs that emit are released without a
 * transaction. One rejection is not enough, because it may concern only that message.
 */
const MAX_REJECTIONS = 2;

/**
 * Commits the emitted messages of a batch with their acks. The other completions of an ordered queue join the
 * transaction, so that they keep their order. Returns the acks that must still be sent.
 */
export async function commitEmits(context: Context, batch: Ack[]): Promise<Ack[]> {
  const committed: Ack[] = [];
  const rest: Ack[] = [];
  for (const ack of batch) {
    const { lease, index, outcome } = ack;
    if (lease.stopped.has(index)) {
      // `stopAfter` has marked this job, because an earlier one of its ordered partition has not committed.
      rest.push({ ...ack, outcome: RELEASED });
    } else if (lease.rejections >= MAX_REJECTIONS) {
      rest.push(outcome.emits ? { ...ack, outcome: RELEASED } : ack);
      if (outcome.emits) lease.stopAfter(index);
    } else {
      const joinsTransaction = outcome.emits || (outcome.status === 'completed' && lease.isOrdered);
      (joinsTransaction ? committed : rest).push(ack);
    }
  }
  try {
    if (committed.length > 0) await transact(context, committed);
    return rest;
  } catch (error) {
    const left: Ack[] = [];
    // One bad job fails the whole transaction, so halve it until that job is alone.
    if (committed.length === 1) left.push(nackOf(context, committed[0]!, error));
    else await sendHalves(committed, async (half) => void left.push(...(await commitEmits(context, half))));
    // Check the other acks again, because a failure may have stopped the jobs behind it.
    return [...left, ...(await commitEmits(context, rest))];
  }
}

/** Sends these acks and their emitted messages as one transaction. Throws unless it has committed. */
async function transact({ transport, state }: Context, batch: Ack[]): Promise<void> {
  const head = members({ type: 'ack', consumerGroup: batch[0]!.lease.group });
  const operations = batch.map((ack) => `{${head},${encodeAck(ack)}}`);
  for (const { outcome } of batch) if (outcome.emits) operations.push(`{"type":"push","items":[${outcome.emits}]}`);
  type Response = { success: boolean; reason?: string; error?: string };
  const { success, reason, error } = await transport.request<Response>('transaction', {
    body: `{"operations":[${operations.join(',')}]}`,
    expect: objectWith('success'),
    urgent: true,
    signal: state.closed.signal,
  });
  // The ids of emitted messages are random, so a duplicate means that an earlier send of this request has committed.
  if (!success && reason !== 'duplicate') throw new Error(error);
}

/**
 * Returns the ack for a job whose own transaction has failed, and stops the later jobs of its ordered partition. An
 * invalid or oversized message makes the job a dead letter. After any other error, it is postponed.
 */
function nackOf({ state: { log } }: Context, ack: Ack, cause: unknown): Ack {
  ack.lease.stopAfter(ack.index);
  if (!hasStatus(cause, 400, 413)) {
    log.warn(`the ack of ${describeJob(ack)} was rejected: ${describe(cause)}`);
    // The broker's error begins with QTXN if it has rejected the ack itself, as it does after the end of the lease.
    if (cause instanceof Error && cause.message.startsWith('QTXN')) ack.lease.rejections++;
    return { ...ack, outcome: { ...ack.lease.releaseOf(ack.index), delayMs: REJECTION_DELAY_MS } };
  }
  const error = `an emitted message cannot be stored: ${describe(cause)}`;
  log.error(`${describeJob(ack)} becomes a dead letter: ${error}`);
  return { ...ack, outcome: { status: 'dlq', error, errorType: 'InvalidEmit' } };
}
