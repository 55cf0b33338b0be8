import { performance } from 'node:perf_hooks'; // the global is a slow getter
import { clearTimeout, setTimeout } from 'node:timers';
import { setTimeout as sleep } from 'node:timers/promises';

/** The longest delay of a Node.js timer. A longer one would fire at once. */
export const MAX_TIMER_MS = 2 ** 31 - 1;

/** Milliseconds on a monotonic clock. Every deadline in this library is a reading of it. */
export function now(): number {
  return performance.now();
}

/** Waits for `ms`, or until `signal` is aborted. It never rejects. */
export async function pause(ms: number, signal?: AbortSignal): Promise<void> {
  await sleep(Math.min(Math.max(ms, 0), MAX_TIMER_MS), undefined, { signal }).catch(() => undefined);
}

/** Waits for `promise`, but for no longer than `ms`. Returns whether it has resolved. */
export function within(ms: number, promise: Promise<unknown>): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const timer = ms === Infinity ? undefined : setTimeout(resolve, ms, false);
    promise.finally(() => clearTimeout(timer)).then(() => resolve(true), reject);
  });
}
