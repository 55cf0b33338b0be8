// Sends the children of a step, and reads their outcomes.
import { randomUUID } from 'node:crypto';
import { MAX_CHARACTERS, MAX_ITEMS } from '../batch.js';
import { StepError } from '../errors.js';
import type { Call, ChildOutcome } from './api.js';
import { members, type ChildRow, type StepRequest, type StepResponse } from './protocol.js';

/** Throws a `StepError` if the broker rejects the request. */
type Send = (...request: StepRequest) => Promise<StepResponse>;

/**
 * No child of a list starts until its last chunk has arrived. Without `asList`, which is how older libraries and
 * brokers work, each chunk starts at once, and the broker says where an earlier attempt has ended.
 */
export async function sendChildren(send: Send, head: object, calls: Call[], asList: boolean): Promise<void> {
  if (!calls.every((call) => typeof call?.encode === 'function')) {
    throw new StepError("a child must be the result of a task's method call");
  }
  const list = asList ? randomUUID() : undefined;
  let encrypted: Promise<boolean> | undefined;
  const isEncrypted = () => (encrypted ??= send('read', '').then((job) => job.encrypted === true));
  let first = 0;
  do {
    const items: string[] = [];
    let size = 0;
    for (const call of calls.slice(first, first + MAX_ITEMS)) {
      const { json } = await call.encode(asList ? isEncrypted : undefined);
      if ((size += json.length) > MAX_CHARACTERS && items.length > 0) break;
      items.push(json);
    }
    const last = asList ? first + items.length === calls.length : undefined;
    const { status, created } = await send(
      'create',
      `${members({ ...head, list, first, last })},"items":[${items.join()}]`,
    );
    if (asList && status === 'exists') return;
    first = asList ? first + items.length : created!;
  } while (first < calls.length);
}

export async function* readOutcomes(send: Send, name: string): AsyncIterable<ChildOutcome> {
  for (let after: StepResponse['next'] = -1; after != null;) {
    const page = await send('read', `/children?name=${encodeURIComponent(name)}&after=${after}&limit=100`);
    for (const { outcome, index, queue, jobId, result, error } of page.children as ChildRow[]) {
      yield { index, queue, jobId, state: outcome, result, error: error ?? undefined };
    }
    after = page.next;
  }
}
