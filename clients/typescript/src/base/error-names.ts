// The names under which classes of errors are stored. A minifier renames classes, but not the keys of an object.

export type ErrorClass = abstract new (...args: never[]) => Error;
type ErrorsByName = Readonly<Record<string, ErrorClass>>;
type Named = { readonly name: string };

/** The first key that any workflow has given a class. A task that throws the class has no `errors` of its own. */
const keys = new WeakMap<object, string>();

/** Restores the names of the library's own classes. */
export function fixNames(classes: ErrorsByName): void {
  for (const [value, each] of Object.entries(classes)) Object.defineProperty(each, 'name', { value });
}

export function nameOf(type: Named): string {
  return keys.get(type) ?? type.name;
}

/** Only a large bundle needs three characters, so a word such as `Bad` or `EOF` counts as a real name. */
export function looksMinified(name: string): boolean {
  return /^[\w$]{0,3}$/.test(name) && !/^[A-Z]([a-z]{2}|[A-Z]{2})$/.test(name);
}

/** The classes that one workflow declares. */
export class ErrorClasses {
  readonly #byKey: ReadonlyMap<string, ErrorClass>;
  readonly #all: readonly ErrorClass[];

  /** `others` are those of `retryOn` and `noRetryOn`. */
  constructor(errors: readonly ErrorClass[] | ErrorsByName, others: readonly ErrorClass[]) {
    const isObject = typeof errors === 'object' && errors !== null && !(Symbol.iterator in errors);
    if (!(isObject || Array.isArray(errors)) || Object.values(errors).some((each) => typeof each !== 'function')) {
      throw new TypeError('errors must be a list of classes, or an object whose values are classes');
    }
    const entries = Object.entries(errors as ErrorsByName);
    this.#byKey = new Map(isObject ? entries : []);
    this.#all = [...entries.map(([, each]) => each), ...others];
    for (const [key, each] of this.#byKey) if (!keys.has(each)) keys.set(each, key);
  }

  /** The stored names that the next build may change. */
  get minified(): string[] {
    return [...new Set(this.#all)].flatMap((each) => (!keys.has(each) && looksMinified(each.name) ? each.name : []));
  }

  nameOf(type: Named): string {
    return [...this.#byKey].find(([, each]) => each === type)?.[0] ?? nameOf(type);
  }

  /** A class with a key also has the name that a list has stored, unless that may have been another class's. */
  find(name: string): ErrorClass | undefined {
    const hasName = (each: ErrorClass) => nameOf(each) === name || (each.name === name && !looksMinified(name));
    return this.#byKey.get(name) ?? this.#all.find(hasName);
  }
}
