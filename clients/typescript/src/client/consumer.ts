// A handler for every message of a queue.
import type { Checked } from '../base/options.js';
import {
  BATCH,
  HANDLER,
  toBatchLimits,
  toPolicy,
  type Batch,
  type Handler,
  type HandlerOptions,
  type Subscription,
} from '../jobs/job.js';
import { TASK_QUEUE } from '../protocol/queues.js';
import { timeOf, type Position } from './group.js';

/**
 * The options of `App.consumer`. Unless they or the queue set others, a message has nine retries, whose delay grows
 * from 5 s to an hour.
 */
export interface ConsumerOptions extends HandlerOptions {
  /** Each group receives all messages. */
  group?: string;
  /** Where a new group begins. */
  start?: Position;
}

export function toConsumer(
  queue: string,
  options: Checked<ConsumerOptions> & { batch?: Batch },
  handle: (jobs: never) => unknown,
): Subscription {
  const policy = { ...toPolicy(options), batch: toBatchLimits(options.batch) };
  const declared: Handler = {
    run: (job) => handle((job.batch ? [...job.batch] : job) as never),
    policy,
  };
  const { backoffMs = [TASK_QUEUE.retryDelay, TASK_QUEUE.retryDelayMax] as const } = policy;
  const withBackoff = { ...declared, policy: { ...policy, backoffMs } };
  return {
    queue,
    group: options.group,
    start: toSubscription(options),
    handlers: [declared],
    hasBatches: policy.batch !== undefined,
    handlerOf: (_task, _payload, hasRetryDelay) => (hasRetryDelay ? declared : withBackoff),
  };
}

function toSubscription({ group, start }: ConsumerOptions): Subscription['start'] {
  if (start == null) return undefined;
  if (start === 'all') return { subscriptionMode: start };
  const time = timeOf('start', start);
  if (!group) throw new TypeError('start needs a group, because a consumer without one reads every message');
  return time ? { subscriptionFrom: time.toISOString() } : { subscriptionMode: 'new' };
}

export const CONSUMER = { ...HANDLER, group: 'string', start: 'other', batch: BATCH } as const;
