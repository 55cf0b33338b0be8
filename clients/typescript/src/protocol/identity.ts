// What stays the same through all attempts of a job. The Python library derives the same keys.
import { createHash } from 'node:crypto';
import { QueenError } from '../base/errors.js';
import { checkName } from './message.js';

/** Of a popped message or a notice. After a replay, the original ones are those of the job's first message. */
export interface MessageIds {
  id?: string | null;
  transactionId: string;
  originalId?: string;
  originalTransactionId?: string;
}

/** How often an operator has made a job forget everything, and each step. */
export interface Resets {
  readonly restarts?: number;
  readonly forgotten?: Readonly<Record<string, number>>;
}

/** The transaction id of a replayed dead letter begins with this. */
export const REPLAY_PREFIX = 'dlq:';

/** Returns the broker's id of a job's first message, unless a broker has lost it. */
export function originOf({ id, transactionId, originalId }: MessageIds): string | undefined {
  return originalId ?? (id && !transactionId.startsWith(REPLAY_PREFIX) ? id : undefined);
}

export function idempotencyKey(origin: string | undefined, resets: Resets | undefined, name: string): string {
  checkName('the name of an idempotency key', name);
  // Another key could repeat a payment.
  if (!origin) {
    throw new QueenError(
      "the job's idempotency keys are unknown, because a broker that is too old or lacks the encryption key has handled it",
    );
  }
  const { restarts = 0, forgotten = {} } = resets ?? {};
  return uuid5(origin, `${restarts}:${Object.hasOwn(forgotten, name) ? forgotten[name] : 0}:${name}`);
}

/** A name-based UUID, as in RFC 9562. */
function uuid5(namespace: string, name: string): string {
  const bytes = createHash('sha1').update(namespace.replaceAll('-', ''), 'hex').update(name).digest();
  bytes[6] = (bytes[6]! & 0x0f) | 0x50;
  bytes[8] = (bytes[8]! & 0x3f) | 0x80;
  return bytes.toString('hex', 0, 16).replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}
