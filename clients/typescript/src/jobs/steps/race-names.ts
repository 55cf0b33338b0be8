// The names under which a race stores more than its winner. Python derives the same.
import { createHash } from 'node:crypto';

const RACE = '$race ';
/** So many labels fit the 255 bytes of a name. */
const MAX_DEPTH = 5;

/** Returns a short form of the race's name, without `>`. */
export function label(race: string): string {
  return /^[ -=?-~]{1,45}$/.test(race) ? race : createHash('sha256').update(race).digest('hex').slice(0, 16);
}

/** Returns the name of the step that lists the late branches. `forget` makes it a new one. */
export function lateRecord(race: string, timesForgotten: number): string {
  return `$late${timesForgotten || ''} ${label(race)}`;
}

export function isLateRecord(name: string): boolean {
  return /^\$late\d* /.test(name);
}

/** Returns the `parent` of an owned join in these races, of which the outermost is first. */
export function toParent(races: readonly string[]): string {
  return RACE + races.slice(0, MAX_DEPTH).map(label).join(' > ');
}

/** Returns nothing if the `parent` is an enclosing step. */
export function labelsIn(parent?: string | null): string[] {
  return parent?.startsWith(RACE) ? parent.slice(RACE.length).split(' > ') : [];
}
