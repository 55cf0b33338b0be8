// The requests behind `job.children` and `job.invoke`, for `Steps`. A child is a tracked job that another job, its
// parent, starts and waits for. This file sends a list of children to the broker, and later reads their outcomes.
import { randomUUID } from 'node:crypto';
import { ChildFailedError, CodeError, describe, StepError } from '../../base/errors.js';
import { MAX_CHARACTERS, MAX_ITEMS, takeBatch } from '../../protocol/request-size.js';
import { isLost, readResult } from '../../protocol/results.js';
import type { ChildCounts, ChildOutcome } from '../../protocol/status.js';
import { members, type ChildRow, type StepRequest, type StepResponse } from '../../protocol/steps.js';
import type { Call } from './api.js';
import type { SavedError } from './saved-error.js';

/** Sends a request for the parent's steps. */
export type Send = (...request: StepRequest) => Promise<StepResponse>;

/** The library or the broker has rejected a list of children. */
export class InvalidList extends StepError {}

/**
 * Stores the children, in chunks that fit into a request. `head` has the fields that every chunk repeats. Each child
 * gets at least the parent's `resumePriority`. It throws an `InvalidList`, or a `CodeError` if a task rejects the
 * arguments of its call.
 *
 * With `asList`, no child starts until the last chunk has arrived, and the first complete list wins. A stored history may
 * have a list that was begun without it. Each chunk then starts at once, and the response says how many children the
 * broker has, so this continues where the earlier attempt has stopped.
 */
export async function sendChildren(
  send: Send,
  head: { name: string },
  calls: Call[],
  asList: boolean,
  parent: { queue: string; isEncrypted?: boolean; resumePriority?: number },
): Promise<void> {
  if (!calls.every((call) => typeof call?.encode === 'function')) {
    throw new InvalidList("a child must be the result of a task's method call");
  }
  // The id lets the broker discard the incomplete list of an earlier attempt.
  const list = asList ? randomUUID() : undefined;
  let encrypted: Promise<boolean> | undefined;
  // If a child's queue has to be created, it is encrypted like its parent. The empty path reads the parent's status.
  const isEncrypted = () => (encrypted ??= send('read', '').then((job) => job.encrypted === true));
  const source = parent.isEncrypted ? parent.queue : undefined;
  // An error may be that of middleware or of the broker, and not of the arguments.
  const explain = (call: Call) => async (error: unknown) => {
    await call.check().catch((cause: unknown) => {
      throw new CodeError(`a child of step ${head.name} is invalid: ${describe(cause)}`);
    });
    throw error;
  };
  /** The JSON of the calls from index `first` on that are encoded but not yet stored. `size` is their total length. */
  const encoded: string[] = [];
  let size = 0;
  let first = 0;
  let maxItems = MAX_ITEMS;
  for (;;) {
    // Encoding runs the enqueue middleware, so each call is encoded only once, even if its chunk has to be split.
    while (first + encoded.length < calls.length && encoded.length < maxItems && size <= MAX_CHARACTERS) {
      const call = calls[first + encoded.length]!;
      const { json, jobId, formerQueue } = await call
        .encode(asList ? isEncrypted : undefined, parent.resumePriority, source)
        .catch(explain(call));
      if (formerQueue) throw new StepError(`the job id ${jobId} is in use in ${formerQueue}`);
      encoded.push(json);
      size += json.length;
    }
    const items = takeBatch(encoded.slice(0, maxItems), ({ length }) => length);
    const last = asList ? first + items.length === calls.length : undefined;
    // `members` returns an object's JSON without the braces, which the worker adds.
    const body = `${members({ ...head, list, first, last })},"items":[${items.join()}]`;
    const { status, error, code, tooLarge, created } = await send('create', body);
    if (tooLarge && items.length > 1) {
      maxItems = items.length >> 1;
      continue;
    }
    // Whether a job id is in use depends on other jobs, so that is an ordinary failure.
    if (code === 'job_id_in_use') throw new StepError(error);
    if (status === 'rejected') throw new InvalidList(`cannot create the children of ${head.name}: ${error}`);
    // `created` counts all children in the broker. Without `asList`, it may include those of an earlier attempt.
    const stored = asList ? items.length : created! - first;
    for (const { length } of encoded.splice(0, stored)) size -= length;
    first += stored;
    // `exists` means that the broker already has a complete list, and keeps that one.
    if (first >= calls.length || (asList && status === 'exists')) return;
  }
}

/**
 * Returns the error with which `invoke` rejects for a child that has not completed. That is a copy of the child's own
 * error if its ack has saved one, and otherwise a `ChildFailedError`.
 */
export function toError(name: string, child: ChildOutcome, rebuild: (saved: SavedError) => unknown): unknown {
  const { state, jobId, error, result } = child;
  // A child that has died of an error has that `SavedError` as its result, and `classes` is one of its fields.
  if ('classes' in Object(result)) return rebuild(result as SavedError);
  const text = `the child ${jobId} of step ${name} is ${state}${error ? `: ${error}` : ''}`;
  return new ChildFailedError(text, state as ChildFailedError['state']);
}

/** Returns the error with which `children` rejects if some have not completed. */
export async function toCountError(name: string, counts: ChildCounts, send: Send): Promise<ChildFailedError> {
  const { total, completed, dead, cancelled } = counts;
  const state = dead > 0 ? 'dead' : cancelled > 0 ? 'cancelled' : 'removed';
  const advice = 'retry the job with `children`, or pass allowFailures: true to go on without them';
  let text = `${total - completed} of the ${total} children of step ${name} have not completed; ${advice}`;
  for await (const child of readOutcomes(send, name, state)) {
    if (child.state !== state) continue;
    text += `; ${child.jobId} is ${state}${child.error ? `: ${child.error}` : ''}`;
    break;
  }
  return new ChildFailedError(text, state);
}

/** Yields the outcomes of the children of step `name`, and reads them page by page. */
export async function* readOutcomes(send: Send, name: string, state?: string): AsyncIterable<ChildOutcome> {
  const filter = state ? `&outcome=${state}` : '';
  // `after` is the index of the last child that has been read. The last page has no `next`.
  for (let after: StepResponse['next'] = -1; after != null;) {
    const page = await send('read', `/children?name=${encodeURIComponent(name)}&after=${after}&limit=100${filter}`);
    if (page.status === 'rejected') throw new StepError(page.error);
    for (const { outcome, index, queue, jobId, result, error } of page.children as ChildRow[]) {
      const child = { index, queue, jobId, state: outcome, result, error: error ?? undefined };
      // Only reading a lost result throws, so that the parent can still use the child's state.
      if (isLost(result))
        Object.defineProperty(child, 'result', { enumerable: false, get: () => readResult(jobId, result) });
      yield child;
    }
    after = page.next;
  }
}
