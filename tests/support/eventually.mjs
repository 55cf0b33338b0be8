import { setTimeout as sleep } from 'node:timers/promises';

/** For anything to happen. It must exceed the minute for which the console pauses after a slow request. */
export const TIMEOUT_MS = 90_000;

/** A guess: short enough to delay no test, and long enough to leave the CPU to the program that it waits for. */
const LONGEST_PAUSE_MS = 30;

/**
 * Repeats `probe`, with growing pauses, until it returns a true value, and returns that value.
 * The timeout can only fail a test. `describe` then supplies the text of the error.
 */
export async function eventually(probe, { describe = () => probe, timeoutMs = TIMEOUT_MS } = {}) {
  const deadline = performance.now() + timeoutMs;
  for (let pauseMs = 1; performance.now() < deadline; pauseMs = Math.min(2 * pauseMs, LONGEST_PAUSE_MS)) {
    const result = await probe();
    if (result) return result;
    await sleep(pauseMs);
  }
  throw new Error(`the condition never held: ${describe()}`);
}
