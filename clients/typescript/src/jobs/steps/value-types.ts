// Keeps the parts of a step's value that JSON would lose. A set or a map is stored as an array, and a number that is not
// finite as null. A record beside the value says what they were.
//
// The values and keys of the JSON text are numbered from 0, in their order. The record maps the name of a type to its
// positions, each as the distance from the one before. docs/internals/worker-contract.md has the format.
import { isMap, isPromise, isSet } from 'node:util/types';
import { toStored } from '../../protocol/message.js';
import { MAX_STEP_BYTES, type Entry, type Types } from '../../protocol/steps.js';

/** Returns the JSON of a step's value, and the record of its types if it needs one. */
export function encodeValue(value: unknown): { json: string; types?: Types } {
  const plain = toStored(value, MAX_STEP_BYTES);
  if (!/\{\}|null/.test(plain)) return { json: plain }; // a replacer makes the encoding several times slower
  const types: Types = {};
  const latest: Record<string, number> = {};
  let next = 0;
  const json = toStored(value, MAX_STEP_BYTES, function (_, each) {
    if (isPromise(each)) throw new TypeError('it contains a promise that was not awaited');
    const hasKey = next > 0 && !Array.isArray(this);
    if (hasKey && ['undefined', 'function', 'symbol'].includes(typeof each)) return undefined;
    const position = next + Number(hasKey);
    next = position + 1;
    const isLostNumber = typeof each === 'number' && !Number.isFinite(each);
    const name = isLostNumber ? `${each}` : isSet(each) ? 'Set' : isMap(each) ? 'Map' : undefined;
    if (name === undefined) return each;
    (types[name] ??= []).push(position - (latest[name] ?? 0));
    latest[name] = position;
    return isLostNumber ? null : [...(each as Iterable<unknown>)];
  });
  return Object.keys(types).length > 0 ? { json, types } : { json };
}

/** Returns the value of a step's entry, with what JSON has lost. */
export function decodeValue({ value, types }: Entry): unknown {
  if (!types) return value;
  const [sets, maps] = [positionsOf(types.Set), positionsOf(types.Map)];
  const numbers = [NaN, Infinity, -Infinity].map((each) => [each, positionsOf(types[each])] as const);
  let next = 0;
  const visit = (each: unknown): unknown => {
    const position = next++;
    if (each === null) return numbers.find(([, positions]) => positions.has(position))?.[0] ?? null;
    if (typeof each !== 'object') return each;
    if (!Array.isArray(each)) return Object.fromEntries(Object.entries(each).map((pair) => pair.map(visit) as Pair));
    const items = each.map(visit);
    return sets.has(position) ? new Set(items) : maps.has(position) ? new Map(items as Pair[]) : items;
  };
  return visit(value);
}

type Pair = [string, unknown];

function positionsOf(distances: readonly number[] = []): Set<number> {
  let position = 0;
  return new Set(distances.map((each) => (position += each)));
}
