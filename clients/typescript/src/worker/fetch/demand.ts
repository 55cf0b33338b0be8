// Decides how many jobs a subscription pops: one for each free slot, and the *prefetched* ones, which wait in the
// worker so that the slots of short jobs do not idle during a pop. `Turns` divides the slots that all queues share.
import { MAX_POP } from '../common/limits.js';
import type { Pool } from '../schedule/pool.js';
import type { Turns } from '../schedule/turns.js';

/** Returns how many jobs to pop now. The number may be negative. */
export function demand(pool: Pool, turns: Turns): number {
  const { queue, scheduler, slots } = pool;
  // A prefetched job would count against the limit of its queue.
  const prefetch = queue.limited ? 0 : scheduler.prefetch.target(queue.concurrency);
  // The prefetched jobs are refilled when half have started, so that pops stay large.
  if (!scheduler.acceptsJobs || scheduler.waiting.jobs > prefetch / 2) return 0;
  const { room } = scheduler;
  // Without a free or a running slot, other queues have all shared slots, and prefetched jobs could not start.
  let wanted = room > 0 || slots.taken > 0 ? room + prefetch - scheduler.waiting.jobs : 0;
  if (turns.isShared && needsJobToCompete(pool)) wanted = Math.max(wanted, 1);
  // With batches, `wanted` counts calls, which `batches.demand` turns into jobs.
  return pool.subscription.hasBatches && wanted > 0 ? pool.batches.demand(wanted) : Math.min(wanted, MAX_POP);
}

/**
 * Whether the subscription must pop one job although no shared slot is free. It competes for those slots only with a
 * waiting job or a known backlog, so it would otherwise never get one.
 */
function needsJobToCompete({ scheduler, slots }: Pool): boolean {
  const competes = scheduler.waiting.jobs > 0 || scheduler.hasBacklog;
  return slots.free > 0 && !competes;
}
