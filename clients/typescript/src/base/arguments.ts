// A task's arguments travel as JSON. A schema converts and checks them; without one, the compiler does.
import { ArgumentError } from './errors.js';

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

/**
 * What `T` is after a trip through JSON, in which a `Date` becomes a string. A missing value becomes `Nothing`. With
 * `InStep`, sets and maps survive.
 */
export type Saved<T, Nothing = null, InStep = false> = unknown extends T
  ? T
  : T extends null | undefined
    ? Nothing
    : T extends string | number | boolean | void
      ? T
      : T extends { toJSON(): infer Converted }
        ? Saved<Converted, null, InStep>
        : [InStep, T] extends [true, ReadonlyMap<infer Key, infer Value>]
          ? Map<StepValue<Key>, StepValue<Value>>
          : [InStep, T] extends [true, ReadonlySet<infer Item>]
            ? Set<StepValue<Item>>
            : T extends Lossy | ReadonlyMap<unknown, unknown> | ReadonlySet<unknown>
              ? NotJson
              : T extends readonly (infer Item)[]
                ? Item[] extends T
                  ? Saved<Item, null, InStep>[]
                  : { [Key in keyof T]: Saved<T[Key], null, InStep> }
                : { [Key in keyof T]: Saved<T[Key], Extract<T[Key], null | undefined>, InStep> };

/** What a handler gets from a step whose function returns `T`. */
export type StepValue<T> = Saved<T, null, true>;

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

/** Returns the schema's output, without a promise if the schema needs none. */
export function convert(task: string, schema: Schema, args: unknown): unknown {
  const unwrap = (validation: Validation<unknown>) => {
    if (!validation.issues) return validation.value;
    // A validator's message may quote the value, and errors are stored in clear.
    const problems = validation.issues.flatMap((issue) => problemsOf(issue, args));
    const fields = new Set(problems.map(({ field, kind }) => (kind ? `${field} (${kind})` : field)));
    throw new ArgumentError(`invalid arguments of task ${task}: ${[...fields].join(', ')}`);
  };
  const validation = schema['~standard'].validate(args);
  return validation instanceof Promise ? validation.then(unwrap) : unwrap(validation);
}
