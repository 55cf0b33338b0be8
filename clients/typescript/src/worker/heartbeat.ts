// Describes the worker for operators: its queues, tasks and slots, and what each consumer group is waiting for.
//
// This runs in the application's thread, which has the pools. The keeper's thread adds the running jobs, and sends the
// result to the broker as a heartbeat (see report/heartbeat.ts).
import type { Subscription } from '../jobs/job.js';
import type { Description, GroupReport } from '../protocol/workers.js';
import type { Pool } from './schedule/pool.js';
import type { Turns } from './schedule/turns.js';

/**
 * Returns the worker's slots, and the tasks and slots of each queue. A *pool* holds the jobs of one queue and consumer
 * group. The total leaves out the pools of failure hooks, whose subscriptions have `noticesOf`.
 */
export function describeSlots(pools: readonly Pool[], turns: Turns): Omit<Description, 'app' | 'labels'> {
  const poolsOf = (counts: (subscription: Subscription) => boolean) =>
    pools.filter((each) => counts(each.subscription));
  // `turns.slots` is the limit for all queues together, from the option `slots` or `processes`. It may be infinite.
  const slotsOf = (some: Pool[]) =>
    Math.min(
      some.reduce((sum, { queue }) => sum + queue.concurrency, 0),
      turns.slots,
    );
  const tasks = new Map<string, readonly string[]>();
  for (const { subscription } of pools) {
    // Several pools can share a queue. A consumer's has no tasks, and must not erase those of another.
    tasks.set(subscription.queue, subscription.tasks ?? tasks.get(subscription.queue) ?? []);
  }
  const ofJobs = poolsOf(({ noticesOf }) => noticesOf === undefined);
  return {
    slots: slotsOf(ofJobs),
    sharesSlots: turns.isShared && ofJobs.length > 1,
    queues: [...tasks].map(([name, names]) => {
      const own = poolsOf(({ queue }) => queue === name);
      const failedInARow = Math.max(...own.map(({ endings }) => endings.failedInARow));
      const fallback = own.some(({ subscription }) => subscription.fallback) || undefined;
      return { name, tasks: names, fallback, slots: slotsOf(own), failedInARow };
    }),
  };
}

/** Returns the consumer groups of each queue. */
export function describeGroups(pools: readonly Pool[], turns: Turns): Map<string, GroupReport[]> {
  const groups = new Map<string, GroupReport[]>();
  for (const pool of pools) {
    const { queue } = pool.subscription;
    groups.set(queue, [...(groups.get(queue) ?? []), describeGroup(pool, turns)]);
  }
  return groups;
}

function describeGroup({ subscription, scheduler, batches }: Pool, turns: Turns): GroupReport {
  const name = subscription.group || null; // null is the queue's default group
  if (scheduler.paused) return { name, waitsFor: scheduler.paused };
  if (turns.keepsWaiting(scheduler)) return { name, waitsFor: 'slots' };
  const waitMs = Math.round(batches.fillingWaitMs);
  return waitMs > 0 ? { name, waitsFor: 'batch', waitMs } : { name, waitsFor: null };
}
