// Estimates how many jobs a worker should pop before it has slots for them. Short jobs would otherwise leave their
// slots idle for the round trip of each pop. Long jobs are not prefetched, because another worker could run them
// meanwhile.
import { MAX_PREFETCH } from '../common/limits.js';

/** A worker prefetches the jobs that it expects to start within this time. A guess: several round trips. */
const HORIZON_MS = 100;
/** The weight of the newest duration in the mean. A guess. */
const WEIGHT = 0.1;

/** Keeps the moving mean of the durations of one subscription's jobs. */
export class Prefetch {
  #meanMs?: number;

  /**
   * Returns how many jobs should wait for a slot. With 10 slots and jobs of 5 ms, that is 200. It is 0 for slow jobs,
   * and until the first job has ended.
   */
  target(concurrency: number): number {
    if (this.#meanMs === undefined) return 0;
    return Math.min(Math.floor((concurrency * HORIZON_MS) / this.#meanMs), MAX_PREFETCH);
  }

  record(durationMs: number): void {
    this.#meanMs = WEIGHT * durationMs + (1 - WEIGHT) * (this.#meanMs ?? durationMs);
  }

  /** Forgets the mean, after prefetched jobs have waited too long for a slot. */
  reset(): void {
    this.#meanMs = undefined;
  }
}
