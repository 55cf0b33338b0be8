// Decides when a worker with the option `drain` has finished. Its fetchers make their pops through this class, in the
// application's thread.
//
// All queues must be empty at the same time, because a job of one queue may enqueue jobs in another until it ends. An
// empty pop therefore counts only if no *pool*, which holds the jobs of one queue and consumer group, had a job when
// that pop began.
import { describe } from '../../base/errors.js';
import { now } from '../../base/time.js';
import { objectWith } from '../../protocol/http/shapes.js';
import type { Transport } from '../../protocol/http/transport.js';
import { queuePath } from '../../protocol/queues.js';
import type { Pool } from '../schedule/pool.js';
import type { Shared } from '../schedule/shared.js';

/** Follows the pops of all pools of one worker. */
export class Drain {
  readonly #shared: Shared;
  readonly #pools: readonly Pool[];
  /**
   * The pools that have had an empty pop which counts. Any pop with jobs replaces the set. A pop that began before that
   * adds its pool to the old set, and so does not count.
   */
  #empty = new Set<Pool>();

  constructor(shared: Shared, pools: readonly Pool[]) {
    this.#shared = shared;
    this.#pools = pools;
  }

  /** Whether the worker has drained. This is final, because a fetcher that has seen it makes no further pop. */
  get finished(): boolean {
    return this.#empty.size === this.#pools.length;
  }

  /**
   * Calls `pop` for `pool`, and returns its result, which is `undefined` if there was no job. Such a pop counts only if
   * it has waited for jobs; `mayWait` is false for one that does not.
   */
  async observe<Popped>(
    pool: Pool,
    pop: () => Promise<Popped | undefined>,
    mayWait: boolean,
  ): Promise<Popped | undefined> {
    const empty = this.#empty;
    const { pauses, hasBacklog } = pool.scheduler;
    // With a known backlog, a pop does not wait either.
    let idle = mayWait && !hasBacklog && this.#pools.every(isAtRest);
    // The acks must be stored first, because one of them can make another job available.
    if (idle) await this.#shared.keeper.channel.call('flush');
    // While a batch handler's calls keep failing, its gate postpones jobs that have not run. The drain waits for those.
    idle &&= !this.#pools.some(({ batches }) => batches.gate.expectsJobs());
    const popped = await pop();
    if (this.finished) return popped;
    if (popped) this.#empty = new Set();
    else if (idle && pool.scheduler.pauses === pauses) empty.add(pool); // a pause may have cancelled the pop
    return popped;
  }

  /** Warns of the due jobs that the drain has left. Pops are also empty while a limit or a pause holds jobs back. */
  async warnOfDueJobs(transport: Transport): Promise<void> {
    const { log, stopping } = this.#shared.state;
    const request = { expect: objectWith('pending'), deadline: now(), signal: stopping.signal }; // one attempt only
    const warn = async ({ subscription: { queue, group } }: Pool) => {
      const path = `${queuePath(queue)}/depth?group=${encodeURIComponent(group ?? '')}&limit=1`;
      try {
        const { pending, delayed = 0 } = await transport.request<{ pending: number; delayed?: number }>(path, request);
        const due = pending - delayed;
        // A consumer group's queue may be cumulative. `delayed` there omits the messages that wait for a retry, so the
        // counted ones may not all be due.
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
