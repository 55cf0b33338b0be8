import { describe } from '../../base/errors.js';
import { now } from '../../base/time.js';
import { objectWith } from '../../protocol/http/shapes.js';
import type { Transport } from '../../protocol/http/transport.js';
import { queuePath } from '../../protocol/queues.js';
import type { Pool } from '../schedule/pool.js';
import type { Shared } from '../schedule/shared.js';

/** Finds the time when all queues are empty together. A job of one queue may enqueue jobs in another until it ends. */
export class Drain {
  readonly #shared: Shared;
  readonly #pools: readonly Pool[];
  /** The pools with an empty pop that began after the last job of any pool had ended. */
  #empty = new Set<Pool>();

  constructor(shared: Shared, pools: readonly Pool[]) {
    this.#shared = shared;
    this.#pools = pools;
  }

  /** This is final, because a fetcher that has seen it makes no further pop. */
  get finished(): boolean {
    return this.#empty.size === this.#pools.length;
  }

  /** Makes a pop for `pool`. It returns `undefined` if there was no job, which counts only if it `mayWait`. */
  async observe<Popped>(
    pool: Pool,
    pop: () => Promise<Popped | undefined>,
    mayWait: boolean,
  ): Promise<Popped | undefined> {
    const empty = this.#empty;
    const { pauses, hasBacklog } = pool.scheduler;
    let idle = mayWait && !hasBacklog && this.#pools.every(isAtRest);
    if (idle) await this.#shared.keeper.channel.call('flush');
    idle &&= !this.#pools.some(({ batches }) => batches.gate.expectsJobs());
    const popped = await pop();
    if (this.finished) return popped;
    if (popped) this.#empty = new Set();
    else if (idle && pool.scheduler.pauses === pauses) empty.add(pool); // a pause may have cancelled the pop
    return popped;
  }

  /** Pops are also empty while jobs are held back. */
  async warnOfDueJobs(transport: Transport): Promise<void> {
    const { log, stopping } = this.#shared.state;
    const request = { expect: objectWith('pending'), deadline: now(), signal: stopping.signal };
    const warn = async ({ subscription: { queue, group } }: Pool) => {
      const path = `${queuePath(queue)}/depth?group=${encodeURIComponent(group ?? '')}&limit=1`;
      try {
        const { pending, delayed = 0 } = await transport.request<{ pending: number; delayed?: number }>(path, request);
        const due = pending - delayed;
        // A cumulative queue does not count the messages apart that wait for a retry.
        const kind = group ? 'unfinished message' : 'due job';
        const jobs = `${due} ${kind}${due === 1 ? '' : 's'} in queue ${queue}${group ? ` for group ${group}` : ''}`;
        if (due > 0) log.warn(`the drain leaves ${jobs}; \`queenctl why\` shows the cause`);
      } catch (error) {
        log.info(`cannot count the jobs that are left in queue ${queue}: ${describe(error)}`);
      }
    };
    await Promise.all(this.#pools.map(warn));
  }
}

/** Whether a pool has no job, and would take one. */
function isAtRest({ idle, scheduler }: Pool): boolean {
  return idle && !scheduler.isIsolating && !scheduler.paused;
}
