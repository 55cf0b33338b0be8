import type { Delivery } from './delivery.js';
import type { Pool } from './pool.js';
import type { WorkerState } from './state.js';

/**
 * Runs a job on its last delivery while the worker holds no other job, in any queue. An earlier worker
 * died with this job. If it was the cause, it now takes no other job along; if not, nothing else can kill it.
 */
export async function isolate(state: WorkerState, pools: readonly Pool[], owner: Pool, job: Delivery): Promise<void> {
  state.log.warn(`${job.toString()} is on its last delivery and will run alone`);
  state.isolating = true;
  for (const pool of pools) pool.releaseWaiting();
  await state.until(() => state.stopped || pools.every((pool) => pool.idle));
  if (state.stopped) owner.acks.release([job]);
  else await owner.runAlone(job);
  await state.until(() => state.stopped || owner.idle);
  state.isolating = false;
  state.notify();
}
