/** A worker prefetches the jobs that it expects to start within this time. A guess: several round trips. */
const HORIZON_MS = 100;
/** The most jobs that wait in a worker, however short they are. A guess: two full pops. */
export const MAX_PREFETCH = 2000;
/** The most jobs of a pop, unless one batch has more. */
export const MAX_POP = 1000;
/** A job that has not started by then is released. A guess. */
export const MAX_WAIT_MS = 1000;
/** The weight of the newest duration in the mean. A guess. */
const WEIGHT = 0.1;

/** Estimates from the duration of recent jobs how many should wait in the worker. */
export class Prefetch {
  #meanMs?: number;

  /** Zero until a job has finished, and for slow jobs. */
  target(concurrency: number): number {
    if (this.#meanMs === undefined) return 0;
    return Math.min(Math.floor((concurrency * HORIZON_MS) / this.#meanMs), MAX_PREFETCH);
  }

  record(durationMs: number): void {
    this.#meanMs = WEIGHT * durationMs + (1 - WEIGHT) * (this.#meanMs ?? durationMs);
  }

  /** Forgets an estimate that has proved too high. */
  reset(): void {
    this.#meanMs = undefined;
  }
}
