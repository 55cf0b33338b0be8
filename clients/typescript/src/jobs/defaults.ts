// Finds the defaults that a schema generates, such as a random id, and puts them back. A workflow saves them as its first
// step, so that every attempt sees the same arguments.
import { isRecord } from '../base/options.js';
import { MAX_STEP_BYTES } from '../protocol/steps.js';

/** The name of that step. */
export const DEFAULTS = '$defaults';

/** A path in the arguments, and its JSON value. */
export type Default = readonly [path: readonly (string | number)[], value: unknown];

type Members = Record<string | number, unknown>;

/** Of a number that may be the present, in seconds or milliseconds since 1970. */
const LEAST_TIME = 1e9;

/** Returns the members that only `converted` has. Both are JSON. */
export function filled(given: unknown, converted: unknown, path: Default[0] = []): Default[] {
  if (Array.isArray(given) && Array.isArray(converted) && given.length === converted.length) {
    return converted.flatMap((each, index) => filled(given[index], each, [...path, index]));
  }
  if (!hasMembers(given) || !hasMembers(converted)) return [];
  return Object.entries(converted).flatMap(([key, each]): Default[] =>
    Object.hasOwn(given, key) ? filled(given[key], each, [...path, key]) : [[[...path, key], each]],
  );
}

/** Returns those of `first` that a second conversion has not repeated, or that may be the present. */
export function generated(first: Default[], second: Default[]): Default[] {
  const repeated = textsOf(second);
  return first.filter((each) => mayBeTime(each[1]) || !repeated.has(JSON.stringify(each)));
}

/** Returns those of `saved` that a conversion has left as they were, if a step can hold them. */
export function restored(saved: Default[], converted: Default[]): Default[] {
  const unchanged = textsOf(converted);
  const kept = saved.filter((each) => unchanged.has(JSON.stringify(each)));
  return Buffer.byteLength(JSON.stringify(kept)) <= MAX_STEP_BYTES ? kept : [];
}

function textsOf(defaults: Default[]): Set<string> {
  return new Set(defaults.map((each) => JSON.stringify(each)));
}

/** Returns a copy of the arguments with those of the defaults that they lack. */
export function withDefaults<Args>(given: Args, defaults: readonly Default[]): Args {
  const merged = structuredClone(given);
  for (const [path, value] of defaults) {
    const parent = path.slice(0, -1).reduce<unknown>((inner, key) => (inner as Members | undefined)?.[key], merged);
    if (hasMembers(parent) && !Object.hasOwn(parent, path.at(-1)!)) parent[path.at(-1)!] = value;
  }
  return merged;
}

function hasMembers(value: unknown): value is Members {
  return isRecord(value);
}

function mayBeTime(value: unknown): boolean {
  return typeof value === 'string' ? /^\d{4}-\d\d-\d\d/.test(value) : typeof value === 'number' && value > LEAST_TIME;
}
