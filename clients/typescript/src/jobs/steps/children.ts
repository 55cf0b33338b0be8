// Sends the children of a step, and reads their outcomes.
import { randomUUID } from 'node:crypto';
import { ChildFailedError, StepError } from '../../base/errors.js';
import { MAX_CHARACTERS, MAX_ITEMS, takeBatch } from '../../protocol/request-size.js';
import type { ChildOutcome } from '../../protocol/status.js';
import { members, type ChildRow, type StepRequest, type StepResponse } from '../../protocol/steps.js';
import type { Call } from './api.js';
import type { SavedError } from './saved-error.js';

type Send = (...request: StepRequest) => Promise<StepResponse>;

/**
 * No child of a list starts until its last chunk has arrived. Without `asList`, which is how older libraries and
 * brokers work, each chunk starts at once, and the broker says where an earlier attempt has ended.
 */
export async function sendChildren(
  send: Send,
  head: object,
  calls: Call[],
  asList: boolean,
  parent: { queue: string; isEncrypted?: boolean; resumePriority?: number },
): Promise<void> {
  if (!calls.every((call) => typeof call?.encode === 'function')) {
    throw new StepError("a child must be the result of a task's method call");
  }
  const list = asList ? randomUUID() : undefined;
  let encrypted: Promise<boolean> | undefined;
  const isEncrypted = () => (encrypted ??= send('read', '').then((job) => job.encrypted === true));
  const source = parent.isEncrypted ? parent.queue : undefined;
  /** The calls from `first` on that have been encoded, and their size. */
  const encoded: string[] = [];
  let size = 0;
  let first = 0;
  let maxItems = MAX_ITEMS;
  for (;;) {
    // A call passes the middleware once, however its chunk is split.
    while (first + encoded.length < calls.length && encoded.length < maxItems && size <= MAX_CHARACTERS) {
      const call = calls[first + encoded.length]!;
      const { json } = await call.encode(asList ? isEncrypted : undefined, parent.resumePriority, source);
      encoded.push(json);
      size += json.length;
    }
    const items = takeBatch(encoded.slice(0, maxItems), ({ length }) => length);
    const last = asList ? first + items.length === calls.length : undefined;
    const body = `${members({ ...head, list, first, last })},"items":[${items.join()}]`;
    const { status, error, tooLarge, created } = await send('create', body);
    if (tooLarge && items.length > 1) {
      maxItems = items.length >> 1;
      continue;
    }
    if (status === 'rejected') throw new StepError(error);
    const stored = asList ? items.length : created! - first;
    for (const { length } of encoded.splice(0, stored)) size -= length;
    first += stored;
    if (first >= calls.length || (asList && status === 'exists')) return;
  }
}

/** Returns the error with which `invoke` rejects for a child that has not completed. */
export function toError(name: string, child: ChildOutcome, rebuild: (saved: SavedError) => unknown): unknown {
  const { state, jobId, error, result } = child;
  if ('classes' in Object(result)) return rebuild(result as SavedError);
  const text = `the child ${jobId} of step ${name} is ${state}${error ? `: ${error}` : ''}`;
  return new ChildFailedError(text, state as ChildFailedError['state']);
}

export async function* readOutcomes(send: Send, name: string): AsyncIterable<ChildOutcome> {
  for (let after: StepResponse['next'] = -1; after != null;) {
    const page = await send('read', `/children?name=${encodeURIComponent(name)}&after=${after}&limit=100`);
    if (page.status === 'rejected') throw new StepError(page.error);
    for (const { outcome, index, queue, jobId, result, error } of page.children as ChildRow[]) {
      yield { index, queue, jobId, state: outcome, result, error: error ?? undefined };
    }
    after = page.next;
  }
}
