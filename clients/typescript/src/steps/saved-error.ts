// The stored form of a step's error, which the Python library shares.
import * as library from '../errors.js';

export type ErrorClass = abstract new (...args: never[]) => Error;

export interface SavedError {
  /** The error's class, and then its base classes. */
  readonly classes: string[];
  readonly message: string;
  readonly attributes: Record<string, unknown>;
  readonly stack?: string;
  /** What was thrown, if it was not an object. */
  readonly thrown?: { value?: unknown };
  /** The highest `seq` that the handler had seen before the failure, which is saved later than it happens. */
  after?: number;
  /** The first step or wait that the handler reached afterwards. */
  next?: string;
}

// These keep a failure within the size of a step.
const MAX_TEXT_LENGTH = 4000;
const MAX_ATTRIBUTES = 32;

const BUILT_IN = [AggregateError, EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError];
const KNOWN = [...Object.values<unknown>(library), ...BUILT_IN].filter(
  (each): each is ErrorClass => typeof each === 'function' && each.prototype instanceof Error,
);

/** The conversion to UTF-8 replaces lone surrogates, for which the broker would reject the request. */
function toScalar(value: unknown): unknown {
  if (typeof value === 'string') return Buffer.from(value.slice(0, MAX_TEXT_LENGTH)).toString();
  return value === null || typeof value === 'boolean' || Number.isFinite(value) ? value : undefined;
}

export function toSaved(error: unknown): SavedError {
  const classes: string[] = [];
  const attributes: Record<string, unknown> = {};
  try {
    const object = Object(error) as Record<string, unknown>;
    const message = toScalar(object.message === '' ? '' : library.describe(error)) as string;
    if (object !== error) return { classes, message, attributes, thrown: { value: toScalar(error) } };
    for (let each: unknown = object; (each = Object.getPrototypeOf(each)) && each !== Object.prototype;) {
      classes.push(each.constructor.name);
    }
    for (const key of ['name', 'code', ...Object.keys(object).slice(0, MAX_ATTRIBUTES)]) {
      const value = toScalar(object[key]);
      if (value !== undefined) attributes[key] = value;
    }
    return { classes, message, attributes, stack: library.report(error) };
  } catch {
    return { classes, message: 'the step threw an error that cannot be read', attributes };
  }
}

/** Returns an instance of the nearest class that is listed, built in or the library's. No constructor of theirs runs. */
export function rebuild({ classes, message, attributes, stack, thrown }: SavedError, listed: readonly ErrorClass[]) {
  if (thrown) return thrown.value;
  const known = [...listed, ...KNOWN];
  const [nearest = Error] = classes.flatMap((name) => known.find((each) => each.name === name) ?? []);
  const error = Reflect.construct(Error, [message], nearest) as Error;
  const define = (key: string, value: unknown, enumerable: boolean) =>
    Object.defineProperty(error, key, { value, enumerable, writable: true, configurable: true });
  if (stack) define('stack', stack, false);
  if (error instanceof AggregateError) define('errors', [], false);
  for (const [key, value] of Object.entries(attributes)) define(key, value, key !== 'name');
  // Logs and metrics would otherwise lose the name of a class that is not listed.
  if (nearest.name !== classes[0] && error.name === 'Error') define('name', classes[0] ?? 'Error', false);
  return error;
}
