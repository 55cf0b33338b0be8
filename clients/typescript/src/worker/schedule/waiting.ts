// Keeps the popped jobs of one subscription that wait for a slot, in the order of their arrival. They wait in
// *sequences*: the jobs that a pop took from one ordered partition or, without ordering, a single job.
import type { Delivery, Sequence } from '../common/delivery.js';

export class Waiting {
  readonly #sequences: Sequence[] = [];
  #jobs = 0;

  /** How many sequences wait. Each needs one slot. */
  get length(): number {
    return this.#sequences.length;
  }

  /** How many jobs the sequences have. */
  get jobs(): number {
    return this.#jobs;
  }

  add(sequence: Sequence): void {
    this.#sequences.push(sequence);
    this.#jobs += sequence.length;
  }

  /** Removes the oldest sequence. There must be one. */
  take(): Sequence {
    const sequence = this.#sequences.shift()!;
    this.#jobs -= sequence.length;
    return sequence;
  }

  takeAll(): Sequence[] {
    this.#jobs = 0;
    return this.#sequences.splice(0);
  }

  /** Whether a sequence begins with this job. */
  has(delivery: Delivery): boolean {
    return this.#sequences.some(([first]) => first === delivery);
  }
}
