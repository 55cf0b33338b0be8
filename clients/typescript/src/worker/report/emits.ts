import { describe, hasStatus } from '../../base/errors.js';
import { RELEASED } from '../../jobs/outcome.js';
import { objectWith } from '../../protocol/http/shapes.js';
import { sendHalves } from '../../protocol/request-size.js';
import { members } from '../../protocol/steps.js';
import type { Ack, Context } from '../keeper/lease.js';
import { describeJob, encodeAck } from './ack-requests.js';

/** For a job whose transaction fails while it has its lease. A guess. */
const REJECTION_DELAY_MS = 5000;
/** The first may be about one message, but these show that its lease has ended. */
const MAX_REJECTIONS = 2;

/** Stores the emitted messages. Returns the acks that must still be sent. */
export async function commitEmits(context: Context, batch: Ack[]): Promise<Ack[]> {
  const committed: Ack[] = [];
  const rest: Ack[] = [];
  for (const ack of batch) {
    const { lease, index, outcome } = ack;
    if (lease.stopped.has(index)) {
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
    // One job fails the whole transaction.
    if (committed.length === 1) left.push(nackOf(context, committed[0]!, error));
    else await sendHalves(committed, async (half) => void left.push(...(await commitEmits(context, half))));
    return [...left, ...(await commitEmits(context, rest))];
  }
}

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
  // The ids are random, so a duplicate means that an earlier send has committed.
  if (!success && reason !== 'duplicate') throw new Error(error);
}

/** Returns the nack of a job whose transaction has failed. */
function nackOf({ state: { log } }: Context, ack: Ack, cause: unknown): Ack {
  ack.lease.stopAfter(ack.index);
  if (!hasStatus(cause, 400, 413)) {
    log.warn(`the ack of ${describeJob(ack)} was rejected: ${describe(cause)}`);
    if (cause instanceof Error && cause.message.startsWith('QTXN')) ack.lease.rejections++;
    return { ...ack, outcome: { ...ack.lease.releaseOf(ack.index), delayMs: REJECTION_DELAY_MS } };
  }
  const error = `an emitted message cannot be stored: ${describe(cause)}`;
  log.error(`${describeJob(ack)} becomes a dead letter: ${error}`);
  return { ...ack, outcome: { status: 'dlq', error, errorType: 'InvalidEmit' } };
}
