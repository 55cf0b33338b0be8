// Decides how many jobs a subscription pops: one for each free slot, and the prefetched ones.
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
  let wanted = room > 0 || slots.taken > 0 ? room + prefetch - scheduler.waiting.jobs : 0;
  if (turns.isShared && needsJobToCompete(pool)) wanted = Math.max(wanted, 1);
  return pool.subscription.hasBatches && wanted > 0 ? pool.batches.demand(wanted) : Math.min(wanted, MAX_POP);
}

/** Without a known backlog, only a waiting job lets a subscription compete for a shared slot. */
function needsJobToCompete({ scheduler, slots }: Pool): boolean {
  const competes = scheduler.waiting.jobs > 0 || scheduler.hasBacklog;
  return slots.free > 0 && !competes;
}
