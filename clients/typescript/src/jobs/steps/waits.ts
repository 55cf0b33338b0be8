// Validates the signals, topics and timeouts of waits, for steps.ts.
import { checkRange } from '../../base/errors.js';
import { checkName } from '../../protocol/message.js';
import { LONGEST_WAIT_MS, MAX_SIGNALS_OF_WAIT } from '../../protocol/steps.js';

/** Returns a copy of the names, or throws if the broker would reject their number or one of them. */
export function toSources(noun: 'signal' | 'topic', names: readonly string[]): string[] {
  // Plain JavaScript can pass a string, which would otherwise count as a list of its characters.
  if (typeof names === 'string') throw new TypeError(`the ${noun}s of a wait must be a list`);
  checkRange(`the number of ${noun}s of a wait`, names.length, 1, MAX_SIGNALS_OF_WAIT);
  for (const each of names) checkName(`the name of a ${noun}`, each);
  return [...names];
}

/** Returns the length of a wait in whole milliseconds, or throws if the broker would reject it. */
export function toLength(ms: number): number {
  checkRange('the milliseconds of a wait', ms, 0, LONGEST_WAIT_MS);
  return Math.ceil(ms);
}
