// The names under which a race stores data besides its winner: the record of its late branches (see late.ts), and the
// `parent` of an `invoke` that owns its child (see owned.ts). They are part of saved jobs, and the Python library
// derives the same names, so they must not change.
//
// A branch is late if, when another ends first, it holds something that would be lost: the result of an owned child, or
// a signal or message that it has not used.
import { createHash } from 'node:crypto';

const RACE = '$race ';
/** The most nested races that a `parent` lists. Five labels fit into the 255 bytes of a name. */
const MAX_DEPTH = 5;

/**
 * Returns a race's label. That is its name if this has up to 45 printable ASCII characters without the separator `>`,
 * as `pay or stop` has. Any other name, such as `a > b` or `café`, becomes a hash.
 */
export function label(race: string): string {
  return /^[ -=?-~]{1,45}$/.test(race) ? race : createHash('sha256').update(race).digest('hex').slice(0, 16);
}

/**
 * Returns the name of the step that lists a race's late branches, such as `$late pay`.
 *
 * An operator can retry a dead job with the race's name in `forget`. That deletes the saved winner, so that the race is
 * decided again. The list is another step and stays, so the new race uses the name `$late1 pay`, and so on.
 */
export function lateRecord(race: string, timesForgotten: number): string {
  return `$late${timesForgotten || ''} ${label(race)}`;
}

export function isLateRecord(name: string): boolean {
  return /^\$late\d* /.test(name);
}

/**
 * Returns the `parent` that is stored for an owning `invoke` inside these nested races, such as `$race outer > inner`.
 * A later attempt can then find the child's races even if the code no longer has the `invoke`.
 */
export function toParent(races: readonly string[]): string {
  return RACE + races.slice(0, MAX_DEPTH).map(label).join(' > ');
}

/** Returns the labels of the races in a stored `parent`. The list is empty if that names a step, or is missing. */
export function labelsIn(parent?: string | null): string[] {
  return parent?.startsWith(RACE) ? parent.slice(RACE.length).split(' > ') : [];
}
