// Decides which subscription gets the next of the slots that all of them share.
//
// This matters only with the option `slots` or `processes`. A subscription competes while it has a waiting job, or a
// backlog in the broker. The queue order gives each a rank, and the best rank wins. Within a rank, the one with the
// fewest running jobs wins. Python has the same rules.
import type { Subscription } from '../../jobs/job.js';
import { sourceOf } from '../common/queue.js';
import type { Slots } from '../run/slots.js';

/** The scheduler of one subscription. */
export interface Member {
  readonly subscription: Subscription;
  readonly slots: Slots;
  /** How many more slots it could use now, or after one pop. */
  readonly wanted: number;
  /** Starts as many jobs as it may. */
  fill(): void;
}

/** The rank of failure hooks that have no slot. It is better than any queue's, so their first slot comes first. */
const IDLE_HOOKS_RANK = -1;

export class Turns {
  /** Whether subscriptions compete for slots at all. */
  readonly isShared: boolean;
  /** All members. The one that has waited longest for a slot comes first, and wins a tie. */
  readonly line = new Set<Member>();
  readonly #ranks: Map<string, number>;

  /** `slots` is the number of shared slots, which may be infinite. */
  constructor(
    readonly slots: number,
    order: readonly string[],
    members: number,
  ) {
    this.isShared = slots < Infinity && members > 1;
    this.#ranks = new Map([...new Set(order)].map((queue, rank) => [queue, rank]));
  }

  /** Whether handlers that do not return have all shared slots. */
  get isStuck(): boolean {
    return [...this.line].reduce((sum, { slots }) => sum + slots.stuck, 0) >= this.slots;
  }

  /** Returns how many shared slots a member may take, after those that are kept for the others. It may be negative. */
  freeFor(member: Member): number {
    const { taken } = member.slots;
    if (!this.isShared) return this.slots - taken;
    const rank = this.#rank(member);
    let free = this.slots;
    let isAhead = true; // whether `other` comes before `member` in the line
    for (const other of this.line) {
      const theirs = this.#rank(other);
      isAhead &&= other !== member;
      free -= other.slots.taken;
      // How many slots `other` gets first if it has the same rank: enough to draw level, and one more if it wins the
      // tie. If `member` has 5 slots and `other` 2, `other` gets 3 first, or 4 if it is ahead in the line.
      const lead = taken - other.slots.taken + Number(isAhead);
      // A better rank keeps all the slots that it wants. Failure hooks with `IDLE_HOOKS_RANK` keep only one, because
      // they have that rank only while they have no slot. For further slots, they have the rank of their jobs' queue.
      if (theirs < rank) free -= theirs === IDLE_HOOKS_RANK ? Math.min(other.wanted, 1) : other.wanted;
      else if (theirs === rank && lead > 0) free -= Math.min(other.wanted, lead);
      if (free <= 0) break;
    }
    return free;
  }

  /** Whether the other members hold the slots that this one wants. */
  keepsWaiting(member: Member): boolean {
    const couldHaveMore = this.isShared && member.slots.taken < this.slots;
    return couldHaveMore && member.wanted > 0 && this.freeFor(member) <= 0;
  }

  /** Sends a member that has started a call to the end of the line. */
  noteStart(member: Member): void {
    if (this.isShared && this.line.delete(member)) this.line.add(member);
  }

  /** Hands out the free slots. Call it when a slot is freed, or a member wants fewer. */
  offer(): void {
    for (const member of [...this.line]) member.fill();
  }

  /**
   * Returns a member's rank, where a lower number is better. The queues that the order does not name share the last. A
   * subscription with `noticesOf` runs failure hooks. Once it has a slot, it has the rank of the queue of their jobs.
   */
  #rank({ subscription, slots }: Member): number {
    if (subscription.noticesOf !== undefined && slots.taken === 0) return IDLE_HOOKS_RANK;
    return this.#ranks.get(sourceOf(subscription)) ?? this.#ranks.size;
  }
}
