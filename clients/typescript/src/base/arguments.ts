// A task's arguments travel as JSON. A schema converts and checks them; without one, the compiler does.
import { ArgumentError } from './errors.js';
import type { Warn } from './logger.js';

/** A value that is nested this deeply may contain itself. A guess. */
const CYCLE_DEPTH = 50;

interface Issue {
  /** The members with which Zod, Valibot and ArkType report unknown fields. */
  readonly code?: unknown;
  readonly keys?: unknown;
  readonly expected?: unknown;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

type Validation<Output> =
  { readonly value: Output; readonly issues?: undefined } | { readonly issues: readonly Issue[] };

/** A validator that implements Standard Schema (https://standardschema.dev), as Zod, Valibot and ArkType do. */
export interface Schema<Input = unknown, Output = Input> {
  readonly '~standard': {
    readonly validate: (value: unknown) => Validation<Output> | Promise<Validation<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

/** No value has this type. It appears in the compiler's message. */
export interface NotJson {
  readonly 'this type does not survive JSON: convert the value, or give the task a schema': never;
}

type Lossy = bigint | symbol | Date | RegExp | ArrayBuffer | ArrayBufferView | ((...args: never[]) => unknown);

/** `T` if it is the same after a trip through JSON. Otherwise, the parts that are not become {@link NotJson}. */
export type Json<T> = unknown extends T
  ? T
  : T extends string | number | boolean | null | undefined
    ? T
    : T extends Lossy | ReadonlyMap<unknown, unknown> | ReadonlySet<unknown>
      ? NotJson
      : T extends readonly (infer Item)[]
        ? Item[] extends T
          ? T extends unknown[]
            ? Json<Item>[]
            : readonly Json<Item>[]
          : { [Key in keyof T]: Json<T[Key]> }
        : { [Key in keyof T]: Json<T[Key]> };

/** What `T` is after a trip through JSON, in which a `Date` becomes a string. A missing value becomes `Nothing`. */
export type Saved<T, Nothing = null> = unknown extends T
  ? T
  : T extends null | undefined
    ? Nothing
    : T extends string | number | boolean | void
      ? T
      : T extends { toJSON(): infer Converted }
        ? Saved<Converted>
        : T extends Lossy | ReadonlyMap<unknown, unknown> | ReadonlySet<unknown>
          ? NotJson
          : T extends readonly (infer Item)[]
            ? Item[] extends T
              ? Saved<Item>[]
              : { [Key in keyof T]: Saved<T[Key]> }
            : { [Key in keyof T]: Saved<T[Key], Extract<T[Key], null | undefined>> };

/** A problem without a `kind` is an invalid value. */
function problemsOf({ path = [], code, keys, expected }: Issue, args: unknown): { field: string; kind?: string }[] {
  const names = Array.from(path, (part) => String(typeof part === 'object' ? part.key : part));
  const field = ['args', ...names].join('.');
  if (code === 'unrecognized_keys' && Array.isArray(keys)) {
    return keys.map((key) => ({ field: `${field}.${key}`, kind: 'unknown' }));
  }
  if (expected === 'never' || expected === 'removed') return [{ field, kind: 'unknown' }];
  const value = names.reduce((parent, name) => (Object(parent) as Record<string, unknown>)[name], args);
  return [{ field, kind: value === undefined ? 'missing' : undefined }];
}

/** Warns of the first number that becomes `null`. A replacer is slow, so it runs only if needed. */
export function toJson(value: unknown, queue: string, warn: Warn): string {
  const json = JSON.stringify(value);
  if (!json.includes('null')) return json;
  let problem: string | undefined;
  JSON.stringify(value, (key, each: unknown) => {
    if (typeof each === 'number' && !Number.isFinite(each)) problem ??= `the field ${key} is ${each}`;
    return each;
  });
  if (problem) warn(`in a job of queue ${queue}, ${problem}, which JSON turns into null`);
  return json;
}

/** Warns of the first argument that JSON changes. A schema can restore what has kept its content, such as a `Date`. */
export function checkArguments(task: string, args: Record<string, unknown>, hasSchema: boolean, warn: Warn): void {
  if (Symbol.iterator in args) return warn(`the arguments of task ${task} must be a plain object`);
  if (typeof args.toJSON === 'function') return; // its fields are not what is sent, and may form a cycle
  for (const name of Object.keys(args)) {
    const change = changeOf(args[name], hasSchema, 0);
    if (change) return warn(`in the argument ${name} of task ${task}, ${change}`);
  }
}

function changeOf(value: unknown, hasSchema: boolean, depth: number): string | undefined {
  if (typeof value === 'function' || typeof value === 'symbol') return `a ${typeof value} will not arrive`;
  if (typeof value !== 'object' || value === null) return undefined;
  if (depth === CYCLE_DEPTH) JSON.stringify(value); // throws for a cycle
  const isArray = Array.isArray(value);
  if (isArray && value.includes(undefined)) return 'undefined in an array will arrive as null';
  const convertsItself = typeof (value as { toJSON?: unknown }).toJSON === 'function';
  if (convertsItself || (!isArray && hasMethods(value))) {
    const subject = `a value of type ${value.constructor?.name}`;
    const hidesContent = Object.prototype.toString.call(value) !== '[object Object]'; // such as a Map or an Error
    if (hidesContent && !convertsItself) return `${subject} will not survive JSON; convert it`;
    return hasSchema ? undefined : `${subject} will arrive as plain JSON; convert it, or give the task a schema`;
  }
  for (const each of isArray ? value : Object.values(value)) {
    const change = changeOf(each, hasSchema, depth + 1);
    if (change) return change;
  }
  return undefined;
}

/** Apart from those of `Object`, of which each realm has its own. */
function hasMethods(value: object): boolean {
  const prototype = Object.getPrototypeOf(value) as object | null;
  if (prototype === null || Object.getPrototypeOf(prototype) === null) return false;
  return Reflect.ownKeys(prototype).length > 1 || hasMethods(prototype);
}

/** Returns the schema's output, without a promise if the schema needs none. */
export function convert(task: string, schema: Schema, args: unknown): unknown {
  const unwrap = (validation: Validation<unknown>) => {
    if (!validation.issues) return validation.value;
    // A validator's message may quote the value, and errors are stored in clear.
    const problems = validation.issues.flatMap((issue) => problemsOf(issue, args));
    const fields = new Set(problems.map(({ field, kind }) => (kind ? `${field} (${kind})` : field)));
    const retried = problems.some(({ kind }) => kind);
    throw new ArgumentError(`invalid arguments of task ${task}: ${[...fields].join(', ')}`, { retried });
  };
  const validation = schema['~standard'].validate(args);
  return validation instanceof Promise ? validation.then(unwrap) : unwrap(validation);
}
