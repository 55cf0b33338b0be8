// Rejects the values that their reader would not receive as they were sent. A value that JSON cannot hold at all, such
// as a bigint, passes, and `JSON.stringify` rejects it.
import { BrokerError } from './errors.js';
import { isRawJson } from './exact-json.js';
import { isRecord } from './options.js';

/** The broker's limit. */
const MAX_DEPTH = 512;

/**
 * What a reader must get. With `schema`, an object may arrive as plain JSON, because a schema can restore it. With
 * `content`, functions may also be dropped, and `undefined` may become `null`.
 */
type Fidelity = 'exact' | 'schema' | 'content';
type Members = Record<string, unknown>;

/** Throws a `TypeError` for the first change. It never names a value. */
export function requireUnchanged(subject: string, value: unknown, fidelity: Fidelity = 'exact'): void {
  const change = changeOf(value, fidelity, 0);
  if (change) throw new TypeError(`in ${subject}, ${change}`);
}

/** The arguments themselves may be an object of any class, such as the row of an ORM. */
export function checkArguments(task: string, given: Record<string, unknown>, hasSchema: boolean): void {
  if (!isRecord(given)) throw new TypeError(`the arguments of task ${task} must be a plain object`);
  const args = membersOf(given);
  for (const name of Object.keys(args)) {
    const change = changeOf(args[name], hasSchema ? 'schema' : 'exact', 1);
    if (change) throw new TypeError(`in the argument ${name} of task ${task}, ${change}`);
  }
}

/** Throws for an argument, such as a `Date`, that the schema has left as the JSON which it got in `input`. */
export function checkRestored(task: string, given: object, input: unknown, output: unknown): void {
  const visit = (sent: unknown, json: unknown, received: unknown, argument?: string): void => {
    if (typeof sent !== 'object' || sent === null || received === undefined) return;
    // A schema may convert its input in place.
    if (argument !== undefined && received === json && !changeOf(received, 'exact', 1)) {
      const change = changeOf(sent, 'exact', 1);
      if (change) throw new TypeError(`in the argument ${argument} of task ${task}, ${change}`);
    } else if (typeof json === 'object' && typeof received === 'object') {
      for (const [key, each] of Object.entries(membersOf(sent) ?? {})) {
        visit(each, (json as Members)?.[key], (received as Members)?.[key], argument ?? key);
      }
    }
  };
  visit(given, input, output);
}

/** Copies the arrays and plain objects of a value, so that later changes do not reach it. The checks see the same. */
export function snapshot<Value>(value: Value, copies = new Map<unknown, unknown>()): Value {
  if (typeof value !== 'object' || value === null) return value;
  if (isRawJson(value)) return value;
  if (copies.has(value)) return copies.get(value) as Value;
  const isArray = Array.isArray(value);
  if (!isArray && (convertsItself(value) || hasMethods(value) || !isRecord(value))) return value;
  const copy = (isArray ? value.slice() : { ...value }) as Members;
  copies.set(value, copy);
  for (const [key, each] of Object.entries(copy)) copy[key] = snapshot(each, copies);
  return copy as Value;
}

function membersOf(value: object): Members {
  return (convertsItself(value) ? value.toJSON() : value) as Members;
}

function changeOf(value: unknown, fidelity: Fidelity, depth: number): string | undefined {
  if (typeof value === 'number') return Number.isFinite(value) ? undefined : `${value} would arrive as null`;
  if (typeof value === 'function' || typeof value === 'symbol') {
    return fidelity === 'content' ? undefined : `a ${typeof value} would not arrive`;
  }
  if (typeof value !== 'object' || value === null) return undefined;
  if (depth === MAX_DEPTH) {
    const problem = `the value is nested too deeply, or is circular; ${MAX_DEPTH} levels are allowed`;
    throw new BrokerError(`${problem} (status 400)`, 400, 'bad_request');
  }
  const isArray = Array.isArray(value);
  if (convertsItself(value) || (!isArray && hasMethods(value))) {
    const subject = `a value of type ${value.constructor?.name}`;
    if (hidesContent(value)) return `${subject} would not survive JSON; convert it`;
    if (fidelity === 'exact')
      return `${subject} would arrive as plain JSON; convert it, or give a task a schema that restores it`;
    if (convertsItself(value)) return changeOf(value.toJSON(), fidelity, depth + 1);
  }
  for (const each of isArray ? (value as unknown[]) : Object.values(value)) {
    if (typeof each === 'string') continue;
    if (each === undefined && isArray && fidelity !== 'content') return 'undefined in an array would arrive as null';
    const change = changeOf(each, fidelity, depth + 1);
    if (change) return change;
  }
  return undefined;
}

function convertsItself(value: object): value is { toJSON(): unknown } {
  return typeof (value as { toJSON?: unknown }).toJSON === 'function';
}

/** True for a `Map`, an `Error`, an invalid `Date`, and an object that has only private fields. */
function hidesContent(value: object): boolean {
  if (convertsItself(value)) return value instanceof Date && Number.isNaN(value.getTime());
  return Object.prototype.toString.call(value) !== '[object Object]' || Object.keys(value).length === 0;
}

/** Apart from those of `Object`, of which each realm has its own. */
function hasMethods(value: object): boolean {
  const prototype = Object.getPrototypeOf(value) as object | null;
  if (prototype === null || Object.getPrototypeOf(prototype) === null) return false;
  return Reflect.ownKeys(prototype).length > 1 || hasMethods(prototype);
}
