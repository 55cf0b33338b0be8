// Converts an error to JSON and back, for a failed step and for a failed child of `job.invoke`. A later attempt, or the
// parent, then gets a copy with the same class, message and scalar properties. The Python library shares the format.
import { looksMinified, nameOf, type ErrorClass } from '../../base/error-names.js';
import type { Warn } from '../../base/logger.js';
import type { Workflow } from '../job.js';
import * as library from '../../base/errors.js';
import { canMatch, matchByName } from './class-matching.js';

/** An error in the form in which the broker stores it. */
export interface SavedError {
  /** The names of the error's class and of its base classes, the most specific first. */
  readonly classes: string[];
  /**
   * Whether `instanceof` matches those names. The handler of an error that was saved without this has gone on as if it
   * did not, and its replay must do the same.
   */
  readonly byName?: boolean;
  readonly message: string;
  /** The error's properties that are strings, numbers, booleans or null. */
  readonly attributes: Record<string, unknown>;
  /**
   * For the error of an HTTP client: the status of the failed request, under the name of the property that holds it.
   */
  readonly details?: Record<string, Pick<SavedError, 'attributes' | 'dropped'>>;
  /** The names of the properties whose values are not stored. Reading one of them on the copy logs a warning. */
  readonly dropped?: string[];
  readonly stack?: string;
  /** The thrown value, if it was not an object. */
  readonly thrown?: { value?: unknown };
  /**
   * The highest `seq` that the handler had seen when it got the failure. The broker numbers finished steps and waits in
   * `seq`. A failure is saved later than it happens, so this gives its place in a replay, and not its own `seq`.
   */
  after?: number;
  /** The name of the first operation that the handler reached after the failure. A replay must reach it too. */
  next?: string;
}

// These limits keep a saved error within the size that the broker allows for a step.
const MAX_TEXT_LENGTH = 4000;
const MAX_ATTRIBUTES = 32;

/**
 * The properties in which axios, got, ky and the AWS SDK keep a response's status. Only these are stored, because
 * headers, URLs and bodies can hold credentials.
 */
const DETAILS = {
  response: ['status', 'statusCode', 'statusText', 'statusMessage', 'ok'],
  $metadata: ['httpStatusCode', 'requestId'],
};
/**
 * The properties that those HTTP clients have as getters or methods, or hide from `Object.keys`. They count as dropped.
 */
const HIDDEN = ['headers', 'body', 'url', 'json', 'text', 'request', '$response'];
/**
 * The properties that hold an error's causes. They are not stored, but do not count as dropped: loggers read them,
 * which would cause a warning, and the stored stack already has their text.
 */
const CAUSES = ['cause', 'errors'];

/**
 * The dropped properties of each rebuilt object. An enclosing step may save that error again, and must list them too.
 */
const droppedFrom = new WeakMap<object, string[]>();
/** The stored form of each copy, which may have more classes than the copy has. */
const originals = new WeakMap<object, SavedError>();
/** For each workflow, the names of the error classes that it does not list and that have caused a warning. */
const unlisted = new WeakMap<object, Set<string>>();

const BUILT_IN = [AggregateError, EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError];
/** The error classes that are restored without being listed: the library's and JavaScript's own. */
const KNOWN = [...Object.values<unknown>(library), ...BUILT_IN].filter(
  (each): each is ErrorClass => typeof each === 'function' && each.prototype instanceof Error,
);

/**
 * Returns a value as it is stored, or `undefined` if it is not a scalar. A string is shortened, and its lone
 * surrogates are replaced. The broker would reject a request that has one.
 */
function toScalar(value: unknown): unknown {
  if (typeof value === 'string') return library.withoutCredentials(value).slice(0, MAX_TEXT_LENGTH).toWellFormed();
  return value === null || typeof value === 'boolean' || Number.isFinite(value) ? value : undefined;
}

/** Returns the scalar values of an object's `keys`, and the names of its properties that are not stored. */
function toAttributes(object: Record<string, unknown>, keys: string[]): Pick<SavedError, 'attributes' | 'dropped'> {
  const pairs = keys.map((key) => [key, toScalar(object[key])] as const);
  const attributes = Object.fromEntries(pairs.filter(([, value]) => value !== undefined));
  const isDropped = (key: string) => !(key in attributes) && !CAUSES.includes(key) && object[key] !== undefined;
  const dropped = Object.keys(object).slice(0, MAX_ATTRIBUTES).filter(isDropped);
  const hidden = HIDDEN.filter((key) => key in object && !Object.keys(object).includes(key));
  return { attributes, dropped: [...new Set([...dropped, ...hidden, ...(droppedFrom.get(object) ?? [])])] };
}

/** Returns the stored form of anything that was thrown. It never throws, even if a getter of the error does. */
export function toSaved(error: unknown, workflow?: Workflow): SavedError {
  const classes: string[] = [];
  const attributes: Record<string, unknown> = {};
  try {
    const object = Object(error) as Record<string, unknown>;
    // For an empty message, `describe` would return the error's code or name, and the copy would differ.
    const message = toScalar(object.message === '' ? '' : library.describe(error)) as string;
    // `Object` has wrapped the value, so something like a string was thrown.
    if (object !== error) return { classes, message, attributes, thrown: { value: toScalar(error) } };
    for (let each: unknown = object; (each = Object.getPrototypeOf(each)) && each !== Object.prototype;) {
      classes.push(workflow?.errors.nameOf(each.constructor) ?? nameOf(each.constructor));
    }
    const details: SavedError['details'] = {};
    for (const [key, keys] of Object.entries(DETAILS)) {
      const value = object[key];
      if (value && typeof value === 'object') details[key] = toAttributes(value as typeof object, keys);
    }
    const own = toAttributes(object, ['name', 'code', ...Object.keys(object).slice(0, MAX_ATTRIBUTES)]);
    // Many constructors copy the name of their class, which a minifier changes. Store the class's stable name instead.
    if (classes[0] && own.attributes.name === object.constructor?.name) own.attributes.name = classes[0];
    const byName = canMatch(object.constructor) || object instanceof DOMException;
    const lineage = originals.get(object) ?? { classes, byName };
    return { classes: lineage.classes, byName: lineage.byName, message, ...own, details, stack: library.report(error) };
  } catch {
    return { classes, message: 'the step threw an error that cannot be read', attributes };
  }
}

/**
 * Returns a copy of a saved error. It is an instance of the nearest class that the workflow lists or that is in
 * `KNOWN`, and `instanceof` matches its other classes by name. No constructor of those classes is called.
 */
export function rebuild(saved: SavedError, workflow: Workflow | undefined, warn: Warn): unknown {
  const { classes, byName, message, attributes, details = {}, dropped, stack, thrown } = saved;
  if (thrown) return thrown.value;
  const known = byName ? [...KNOWN, DOMException] : KNOWN;
  const find = (name: string) => workflow?.errors.find(name) ?? known.find((each) => each.name === name);
  const [nearest = Error] = namesOf(saved).flatMap((name) => find(name) ?? []);
  // Whether the copy has the error's own class, and not only one of its base classes.
  const isListed = classes[0] === 'Error' || classes.slice(0, 1).some(find);
  // This runs only the constructor of `Error`, and gives the result the prototype of `nearest`.
  const error = Reflect.construct(Error, [message], nearest) as Error;
  const define = (key: string, value: unknown, enumerable: boolean) =>
    Object.defineProperty(error, key, { value, enumerable, writable: true, configurable: true });
  if (stack) define('stack', stack, /* enumerable */ false);
  if (error instanceof AggregateError) define('errors', [], /* enumerable */ false);
  for (const [key, value] of Object.entries(attributes)) define(key, value, /* enumerable */ key !== 'name');
  // Logs and metrics would otherwise lose the name of a class that is not listed.
  if (!isListed && error.name === 'Error') define('name', classes[0] ?? 'Error', /* enumerable */ false);
  for (const [key, each] of Object.entries(details)) {
    define(key, guard({ ...each.attributes }, `${key}.`, warn, each.dropped), /* enumerable */ true);
  }
  const unknown = byName ? classes.filter((name) => needsMatching(name, workflow)) : [];
  const isMatched = unknown.length > 0 && matchByName(error, unknown) && unknown[0] === classes[0];
  if (workflow && classes[0] && !isListed && !isMatched) warnOfUnlisted(workflow, classes[0], warn);
  originals.set(error, saved);
  return guard(error, /* prefix */ '', warn, dropped);
}

/**
 * Whether a stored name may be that of a class which the library cannot find. An application's class may have the name
 * of one of the library's. In another build, a minified name may be that of another class.
 */
function needsMatching(name: string, workflow?: Workflow): boolean {
  const isBuiltIn = [Error, DOMException, ...BUILT_IN].some((each) => each.name === name);
  return !isBuiltIn && !workflow?.errors.find(name) && !looksMinified(name);
}

/**
 * Returns the class names to look for, the most specific first. If the first stored names look minified, the error's
 * own `name` is tried after them, because it may still identify the class. For example, `['t', 'Error']` becomes
 * `['t', 'CardDeclined', 'Error']`.
 */
function namesOf({ classes, attributes: { name } }: SavedError): string[] {
  const firstReal = classes.findIndex((each) => !looksMinified(each));
  if (firstReal < 1 || typeof name !== 'string' || classes.includes(name)) return classes;
  return [...classes.slice(0, firstReal), name, ...classes.slice(firstReal)];
}

/**
 * Defines the dropped properties on a rebuilt object, so that reading one logs a warning and returns `undefined`.
 * `prefix` is the object's path in that warning, such as `response.`.
 */
function guard(object: object, prefix: string, warn: Warn, dropped: string[] = []): object {
  const keys = dropped.filter((key) => !(key in object));
  const advice = 'catch the error inside the step, and return or throw what the handler needs';
  for (const key of keys) {
    const get = () => void warn(`the saved error of a step has no ${prefix}${key}; ${advice}`);
    const set = (value: unknown) => Object.defineProperty(object, key, { value, writable: true, enumerable: true });
    Object.defineProperty(object, key, { get, set, configurable: true });
  }
  droppedFrom.set(object, keys);
  return object;
}

/** Warns, once for each workflow and class, that the copy of an error has lost its class. */
function warnOfUnlisted(workflow: Workflow, name: string, warn: Warn): void {
  const names = unlisted.get(workflow) ?? new Set();
  if (!names.has(name))
    warn(`instanceof ${name} is false for a step's error, unless the workflow lists it in \`errors\``);
  unlisted.set(workflow, names.add(name));
}
