// Shares the slots of a worker among its queues. The Python library has the same rules.
//
// A free slot goes to the first pool in line that has a fetched job or a known backlog. A pool with a backlog pops
// only when it has a slot, and does not wait. Any other keeps a long poll open, for which no slot is reserved.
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
  /** Among pools of one rank, the one that has waited longest comes first. */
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

  /** A pool of a higher rank keeps all that it wants, and an earlier one of its own rank keeps a slot. */
  freeFor(pool: Member): number {
    if (!this.isShared) return this.slots - pool.taken;
    const rank = this.#rank(pool);
    let free = this.slots;
    let isAhead = true;
    for (const other of this.line) {
      const theirs = this.#rank(other);
      isAhead &&= other !== pool;
      free -= other.taken;
      if (theirs >= 0 && theirs < rank) free -= other.wanted;
      else if (theirs < rank || (theirs === rank && isAhead)) free -= Math.min(other.wanted, 1);
      if (free <= 0) break;
    }
    return free;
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
