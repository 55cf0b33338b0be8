// Warns when a job has completed without receiving all the messages that `handle.send` has sent to it. `Acks` calls
// this in the keeper, which is the worker's thread for leases and acks.
import { now } from '../../base/time.js';
import { objectWith } from '../../protocol/http/shapes.js';
import { jobPath } from '../../protocol/message.js';
import type { Context } from '../keeper/lease.js';

/** How long the check may be repeated. A guess. */
const TIMEOUT_MS = 2000;

/** The part of a job's status that the check needs. */
interface Status {
  readonly state: string;
  readonly unreadMessages?: number;
  /** Whether the job is an entity, whose unread messages pass to its next job and are not lost. */
  readonly entity?: boolean;
}

/**
 * Reads a job's status, and warns of unread messages. Call it after the job's ack, because a message can arrive until
 * then. It never rejects.
 */
export async function warnOfUnread({ transport, state }: Context, queue: string, jobId: string): Promise<void> {
  const request = { expect: objectWith('state'), deadline: now() + TIMEOUT_MS, signal: state.closed.signal };
  const status = await transport.request<Status>(jobPath(queue, jobId), request).catch(() => undefined);
  const losesMessages = status?.state === 'completed' && status.unreadMessages && !status.entity;
  if (!losesMessages) return;
  state.log.warn(
    `job ${jobId} of queue ${queue} has completed with ${status.unreadMessages} unread messages, which expire with ` +
      'it; send them with `start`, so that another job receives them',
  );
}
