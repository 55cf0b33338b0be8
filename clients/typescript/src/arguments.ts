// A task's arguments travel as JSON. A schema converts and checks them; without one, the compiler does.
import { ArgumentError } from './errors.js';

interface Issue {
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

/** Returns the schema's output, without a promise if the schema needs none. */
export function convert(task: string, schema: Schema, args: unknown): unknown {
  const unwrap = (validation: Validation<unknown>) => {
    if (!validation.issues) return validation.value;
    // A validator's message may quote the value, and errors are stored in clear.
    const fields = validation.issues.map(({ path = [] }) =>
      ['args', ...path.map((part) => String(typeof part === 'object' ? part.key : part))].join('.'),
    );
    throw new ArgumentError(`invalid arguments of task ${task}: ${[...new Set(fields)].join(', ')}`);
  };
  const validation = schema['~standard'].validate(args);
  return validation instanceof Promise ? validation.then(unwrap) : unwrap(validation);
}
