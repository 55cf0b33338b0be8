// Warns when a job has completed without receiving all its messages.
import { now } from '../../base/time.js';
import { objectWith } from '../../protocol/http/shapes.js';
import { jobPath } from '../../protocol/message.js';
import type { Context } from '../keeper/lease.js';

const TIMEOUT_MS = 2000; // a guess

/** An older broker reports only the state. */
interface Status {
  readonly state: string;
  readonly unreadMessages?: number;
  readonly entity?: boolean;
}

/** Follows the job's ack, because a message can arrive until then. It never rejects. */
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
