// Checks the arguments of waits, and chooses the receives that may take a message.
import { checkRange } from '../errors.js';
import { checkName } from '../message.js';
import { MAX_SIGNALS_OF_WAIT } from './protocol.js';
import type { Operation } from './states.js';

export function toSources(noun: 'signal' | 'topic', names: readonly string[]): string[] {
  if (typeof names === 'string') throw new TypeError(`the ${noun}s of a wait must be a list`);
  checkRange(`the number of ${noun}s of a wait`, names.length, 1, MAX_SIGNALS_OF_WAIT);
  for (const each of names) checkName(`the name of a ${noun}`, each);
  return [...names];
}

/**
 * Returns the waits that the broker may finish now. `receives` has the turn of each topic's last receive.
 *
 * A receive that has lost its races takes no message. If only losers are left, the handler must be waiting for them in
 * some other way.
 *
 * A race is not visible through an async function. Any other receive may therefore have lost once the handler has had
 * another completion. It then takes no message while a step is unfinished, because the next receive may follow that
 * step. If later receives have had its topics, it also takes none while the handler has a later wait.
 */
export function eligible(
  waits: Operation[],
  operations: Operation[],
  receives: ReadonlyMap<string, number>,
  turn: number,
): Operation[] {
  const hasWork = operations.some(({ state }) => state !== 'waiting');
  const awaited = waits.filter(({ promise }) => !promise?.hasLost);
  const candidates = awaited.length > 0 ? awaited : waits;
  const latest = candidates.at(-1)?.turn ?? 0;
  return candidates.filter((each) => {
    if (each.sort !== 'receive' || each.turn === turn || each.parent) return true;
    const isReplaced = each.wait!.topics!.every((topic) => receives.get(topic)! > each.turn);
    return !hasWork && !(isReplaced && latest > each.turn);
  });
}
