// Counts the slots of one subscription. A slot is the right to run one call of a handler, and a subscription has as
// many as its concurrency. With the option `slots` or `processes`, `Turns` also limits the sum over all subscriptions.
import type { Sequence } from '../common/delivery.js';
import type { Queue } from '../common/queue.js';
import type { Call } from './call.js';

export class Slots {
  /** The calls whose handlers have not returned. */
  readonly running = new Set<Call>();
  /** The remaining jobs of each ordered partition that is between two of its jobs. Each partition keeps its slot. */
  readonly continuing: Sequence[] = [];
  /** How many slots wait for a *refill*: a job that is popped in the same request as the ack of the slot's last job. */
  refilling = 0;
  readonly #queue: Queue;

  constructor(queue: Queue) {
    this.#queue = queue;
  }

  get taken(): number {
    return this.running.size + this.continuing.length;
  }

  /** The number of free slots. It is negative after the concurrency has been lowered. */
  get free(): number {
    return this.#queue.concurrency - this.taken - this.refilling;
  }

  /** How many of the taken slots have a *stuck* handler, which has ignored its timeout and may never return. */
  get stuck(): number {
    return [...this.running].filter(({ isStuck }) => isStuck).length;
  }

  /** Whether handlers that do not return have all slots, so that no job can start any more. */
  get areStuck(): boolean {
    return this.stuck >= this.#queue.concurrency;
  }

  /** Whether a handler runs that is not stuck. */
  get areWorking(): boolean {
    for (const { isStuck } of this.running) if (!isStuck) return true;
    return false;
  }

  /**
   * Returns the latest call whose first job is this one. There can be two: if a batch's handler ignores its timeout,
   * the jobs run again while that call still has its slot.
   */
  find(leaseId: string, index: number): Call | undefined {
    return [...this.running].findLast(({ delivery }) => delivery.index === index && delivery.leaseId === leaseId);
  }
}
