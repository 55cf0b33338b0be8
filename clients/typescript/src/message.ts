import { randomUUID } from 'node:crypto';
import { checkRange } from './errors.js';
import type { SqlConnection } from './sql.js';
import { withTraceContext } from './tracing.js';

export interface PushOptions {
  /** The broker stores an id once per partition within its dedup window. The default is a random UUID. */
  id?: string;
  /** On an ordered queue, the messages of one partition run in sequence. */
  partition?: string;
  delayMs?: number;
  headers?: Record<string, unknown>;
  /** Enqueues in this connection's open transaction instead of over HTTP. */
  connection?: SqlConnection;
}

export interface Receipt {
  readonly id: string;
  /** Whether the broker had this id already, possibly from a resend. Always false with `connection`. */
  readonly duplicate: boolean;
}

/** A message that is ready to be sent. */
export interface Message {
  readonly queue: string;
  readonly id: string;
  /** An item of a push, or of `queen.enqueue_batch`. */
  readonly json: string;
}

/** Serializes a message at once, so that a bad payload fails its own call and later changes to it have no effect. */
export function encode(queue: string, payload: unknown, options: PushOptions): Message {
  const { id = randomUUID(), partition, delayMs = 0, headers, connection } = options;
  checkRange('delayMs', delayMs, 0, Number.MAX_SAFE_INTEGER);
  if (delayMs > 0 && connection) throw new TypeError('a message that is enqueued in a transaction cannot have a delay');
  const json = JSON.stringify({
    queue,
    partition,
    transactionId: id,
    payload: payload ?? null,
    headers: withTraceContext(headers),
    delayMs: Math.ceil(delayMs) || undefined,
  });
  return { queue, id, json };
}
