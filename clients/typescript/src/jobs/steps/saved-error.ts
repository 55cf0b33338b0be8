// The stored form of a step's error, which the Python library shares.
import { looksMinified, nameOf, type ErrorClass } from '../../base/error-names.js';
import type { Warn } from '../../base/logger.js';
import type { Workflow } from '../job.js';
import * as library from '../../base/errors.js';

export interface SavedError {
  /** The error's class, and then its base classes. */
  readonly classes: string[];
  readonly message: string;
  readonly attributes: Record<string, unknown>;
  /** The status of a failed request, by the property that holds it. */
  readonly details?: Record<string, Pick<SavedError, 'attributes' | 'dropped'>>;
  /** The properties whose values are not stored. */
  readonly dropped?: string[];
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

/** Where axios, got, ky and the AWS SDK keep the status. Headers, URLs and bodies can hold credentials. */
const DETAILS = {
  response: ['status', 'statusCode', 'statusText', 'statusMessage', 'ok'],
  $metadata: ['httpStatusCode', 'requestId'],
};
/** What those packages have as getters or methods, or hide from `Object.keys`. */
const HIDDEN = ['headers', 'body', 'url', 'json', 'text', 'request', '$response'];
const URLS = /(https?:\/\/)(?:[^\s/?]*@)?([^\s?'"]*)(?:\?[^\s'"]*)?/g;
/** Loggers read these, and the stored stack has their text. */
const CAUSES = ['cause', 'errors'];

/** The dropped properties of rebuilt objects, which an enclosing step may save again. */
const droppedFrom = new WeakMap<object, string[]>();
/** The unlisted classes of which each workflow has warned. */
const unlisted = new WeakMap<object, Set<string>>();

const BUILT_IN = [AggregateError, EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError];
const KNOWN = [...Object.values<unknown>(library), ...BUILT_IN].filter(
  (each): each is ErrorClass => typeof each === 'function' && each.prototype instanceof Error,
);

/** The conversion to UTF-8 replaces lone surrogates, for which the broker would reject the request. */
function toScalar(value: unknown): unknown {
  if (typeof value === 'string') return Buffer.from(value.slice(0, MAX_TEXT_LENGTH)).toString();
  return value === null || typeof value === 'boolean' || Number.isFinite(value) ? value : undefined;
}

function toAttributes(object: Record<string, unknown>, keys: string[]): Pick<SavedError, 'attributes' | 'dropped'> {
  const pairs = keys.map((key) => [key, toScalar(object[key])] as const);
  const attributes = Object.fromEntries(pairs.filter(([, value]) => value !== undefined));
  const isDropped = (key: string) => !(key in attributes) && !CAUSES.includes(key) && object[key] !== undefined;
  const dropped = Object.keys(object).slice(0, MAX_ATTRIBUTES).filter(isDropped);
  const hidden = HIDDEN.filter((key) => key in object && !Object.keys(object).includes(key));
  return { attributes, dropped: [...new Set([...dropped, ...hidden, ...(droppedFrom.get(object) ?? [])])] };
}

export function toSaved(error: unknown, workflow?: Workflow): SavedError {
  const classes: string[] = [];
  const attributes: Record<string, unknown> = {};
  try {
    const object = Object(error) as Record<string, unknown>;
    const message = toScalar(object.message === '' ? '' : library.describe(error)) as string;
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
    // Many constructors copy the name of their class.
    if (classes[0] && own.attributes.name === object.constructor?.name) own.attributes.name = classes[0];
    // The message of a failed request has its URL, which loses its user, password and query.
    const clean = (text: string) => (details.response ? text.replace(URLS, '$1$2') : text);
    if (typeof own.attributes.message === 'string') own.attributes.message = clean(own.attributes.message);
    return { classes, message: clean(message), ...own, details, stack: clean(library.report(error)) };
  } catch {
    return { classes, message: 'the step threw an error that cannot be read', attributes };
  }
}

/** Returns an instance of the nearest class that is listed, built in or the library's. No constructor of theirs runs. */
export function rebuild(saved: SavedError, workflow: Workflow | undefined, warn: Warn): unknown {
  const { classes, message, attributes, details = {}, dropped, stack, thrown } = saved;
  if (thrown) return thrown.value;
  const find = (name: string) => workflow?.errors.find(name) ?? KNOWN.find((each) => each.name === name);
  const [nearest = Error] = namesOf(saved).flatMap((name) => find(name) ?? []);
  const isListed = classes[0] === 'Error' || classes.slice(0, 1).some(find);
  const error = Reflect.construct(Error, [message], nearest) as Error;
  const define = (key: string, value: unknown, enumerable: boolean) =>
    Object.defineProperty(error, key, { value, enumerable, writable: true, configurable: true });
  if (stack) define('stack', stack, false);
  if (error instanceof AggregateError) define('errors', [], false);
  for (const [key, value] of Object.entries(attributes)) define(key, value, key !== 'name');
  // Logs and metrics would otherwise lose the name of a class that is not listed.
  if (!isListed && error.name === 'Error') define('name', classes[0] ?? 'Error', false);
  for (const [key, each] of Object.entries(details)) {
    define(key, guard({ ...each.attributes }, `${key}.`, warn, each.dropped), true);
  }
  if (workflow && classes[0] && !isListed) warnOfUnlisted(workflow, classes[0], warn);
  return guard(error, '', warn, dropped);
}

/** If the stored names were minified, the error's own `name` may still identify its class. */
function namesOf({ classes, attributes: { name } }: SavedError): string[] {
  const firstReal = classes.findIndex((each) => !looksMinified(each));
  if (firstReal < 1 || typeof name !== 'string' || classes.includes(name)) return classes;
  return [...classes.slice(0, firstReal), name, ...classes.slice(firstReal)];
}

/** Makes the dropped properties warn when they are read. */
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

function warnOfUnlisted(workflow: Workflow, name: string, warn: Warn): void {
  const names = unlisted.get(workflow) ?? new Set();
  if (!names.has(name))
    warn(`instanceof ${name} is false for a step's error, unless the workflow lists it in \`errors\``);
  unlisted.set(workflow, names.add(name));
}
