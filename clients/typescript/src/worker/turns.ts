// Shares the slots of a worker among its queues. The Python library has the same rules.
//
// Among the pools of the first rank that have a fetched job or a known backlog, a free slot goes to the one with the
// fewest running jobs. A pool with a backlog pops only when it has a slot, and does not wait. Any other keeps a long
// poll open, for which no slot is reserved.
import type { Subscription } from '../jobs/job.js';

export interface Member {
  readonly subscription: Subscription;
  readonly taken: number;
  /** The taken slots whose handlers may never return. */
  readonly stuck: number;
  /** How many more slots it could use now, or after one pop. */
  readonly wanted: number;
  dispatch(): void;
}

export class Turns {
  readonly isShared: boolean;
  /** Among equal pools, the one that has waited longest comes first. */
  readonly line = new Set<Member>();
  readonly #ranks: Map<string, number>;

  constructor(
    readonly slots: number,
    order: readonly string[],
    pools: number,
  ) {
    this.isShared = slots < Infinity && pools > 1;
    this.#ranks = new Map([...new Set(order)].map((queue, rank) => [queue, rank]));
  }

  get isStuck(): boolean {
    return [...this.line].reduce((sum, { stuck }) => sum + stuck, 0) >= this.slots;
  }

  /** A pool of a higher rank keeps all that it wants, and one of its own rank enough to draw level. */
  freeFor(pool: Member): number {
    if (!this.isShared) return this.slots - pool.taken;
    const rank = this.#rank(pool);
    let free = this.slots;
    let isAhead = true;
    for (const other of this.line) {
      const theirs = this.#rank(other);
      isAhead &&= other !== pool;
      free -= other.taken;
      const lead = pool.taken - other.taken + Number(isAhead);
      if (theirs < rank) free -= theirs >= 0 ? other.wanted : Math.min(other.wanted, 1);
      else if (theirs === rank && lead > 0) free -= Math.min(other.wanted, lead);
      if (free <= 0) break;
    }
    return free;
  }

  /** Whether other pools hold the slots that this one wants. */
  keepsWaiting(pool: Member): boolean {
    return this.isShared && pool.taken < this.slots && pool.wanted > 0 && this.freeFor(pool) <= 0;
  }

  take(pool: Member): void {
    if (this.isShared && this.line.delete(pool)) this.line.add(pool);
  }

  /** Call it when a slot is free, or a pool wants fewer. */
  offer(): void {
    for (const pool of [...this.line]) pool.dispatch();
  }

  /** The failure hooks of a queue get their first slot before all jobs. */
  #rank({ subscription: { queue, noticesOf }, taken }: Member): number {
    return noticesOf !== undefined && taken === 0 ? -1 : (this.#ranks.get(noticesOf ?? queue) ?? this.#ranks.size);
  }
}
