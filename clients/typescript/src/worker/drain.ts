import type { Pool, Shared } from './pool.js';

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
    const { pauses } = pool;
    let idle = mayWait && !pool.hasBacklog && this.#pools.every((each) => each.idle && !each.isolating && !each.paused);
    if (idle) await this.#shared.keeper.channel.call('flush');
    idle &&= !this.#pools.some(({ batches }) => batches.plans.expectsJobs());
    const popped = await pop();
    if (this.finished) return popped;
    if (popped) this.#empty = new Set();
    else if (idle && pool.pauses === pauses) empty.add(pool); // a pause may have cancelled the pop
    return popped;
  }
}
