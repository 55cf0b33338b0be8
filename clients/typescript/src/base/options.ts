// Checks the names and types of options, and converts durations. The code that uses a value checks its range.
import { isNumericText, parseDuration, type Duration } from './durations.js';

const isNumber = (value: unknown) => typeof value === 'number';
const DURATION = 'or text such as "5m"';

/** False for an object whose content is not in its properties, such as a `Map`, or a promise that lacks its `await`. */
export function isRecord(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || Symbol.iterator in value || value instanceof Date) return false;
  return typeof (value as { then?: unknown }).then !== 'function';
}

/** Each kind of value, with its description and its test. */
const KINDS = {
  boolean: ['true or false', (value) => typeof value === 'boolean'],
  function: ['a function', (value) => typeof value === 'function'],
  list: ['an array', Array.isArray],
  ms: [`a number of milliseconds, ${DURATION}`, isNumber],
  msPair: ['an array of two durations', (value) => Array.isArray(value) && value.length === 2],
  number: ['a number', isNumber],
  object: ['an object', isRecord],
  seconds: [`a number of seconds, ${DURATION}`, isNumber],
  string: ['a string', (value) => typeof value === 'string'],
  token: ['a string or a function', (value) => typeof value === 'string' || typeof value === 'function'],
  /** The code that uses the value rejects a wrong one. */
  other: ['', () => true],
} satisfies Record<string, [string, (value: unknown) => boolean]>;

type Kind = keyof typeof KINDS | AnyTable;
export interface AnyTable {
  readonly [name: string]: Kind;
}

/** The kind of each option. The compiler keeps it complete. */
export type Table<Options> = Readonly<Record<keyof Options, Kind>>;

type Converted<Value> = Value extends Duration
  ? number
  : Value extends readonly [Duration, Duration]
    ? readonly [number, number]
    : Value extends { delayMs: Duration }
      ? Checked<Value>
      : Value;

/** Options whose durations are numbers. */
export type Checked<Options> = { [Name in keyof Options]: Converted<Options[Name]> };

/** What BullMQ, Celery and the Python library call each option, in the form that `plain` gives. */
const SPELLINGS: Readonly<Record<string, string>> = {
  at: 'eta runat deliverat',
  backoffMs: 'retrybackoff retrybackoffmax defaultretrydelay backoffstrategy',
  completedRetentionSeconds: 'removeoncomplete',
  cron: 'pattern crontab schedule',
  deadLetterRetentionSeconds: 'removeonfail',
  delayMs: 'countdown',
  expiresInMs: 'expires ttl',
  expiresMs: 'ttl',
  jobId: 'taskid deduplication',
  jobRetentionSeconds: 'resultexpires',
  key: 'id',
  leaseTime: 'lockduration visibilitytimeout',
  limit: 'limiter ratelimit',
  noRetryOn: 'dontautoretryfor',
  rate: 'max duration',
  retries: 'attempts maxretries',
  retryLimit: 'attempts maxretries retries',
  retryOn: 'autoretryfor',
  running: 'concurrency',
  start: 'subscriptionmode subscriptionfrom frombeginning',
  taskDefaults: 'defaults defaultjoboptions',
  timeoutMs: 'timelimit softtimelimit',
  timezone: 'tz',
  track: 'ignoreresult',
};

/** For the names that belong elsewhere. */
const ADVICE: Readonly<Record<string, string>> = {
  'pass the URL as the first argument of App': 'url broker brokerurl',
  'set backoffMs with app.task': 'backoff',
  'set completedRetentionSeconds with app.queue': 'removeoncomplete',
  'set concurrency with app.queue or app.work': 'concurrency',
  'set deadLetterRetentionSeconds with app.queue': 'removeonfail',
  'set delayMs with task.enqueue': 'delay',
  'set leaseTime with app.queue': 'lockduration leasetime',
  'set limit with app.queue': 'limit limiter ratelimit',
  'set limitPerKey with app.queue': 'limitperkey',
  'set priority with task.enqueue': 'priority',
  'set retries with app.task': 'attempts retries maxretries',
  'set timeoutMs with app.task': 'timeout timelimit',
  'use job.children': 'parent',
  'use task.schedule': 'repeat',
};

/** Throws a `TypeError` for an unknown name or a wrong type. It copies the options only to convert a duration. */
export function checkOptions<Options extends object | undefined>(
  subject: string,
  options: Options,
  table: AnyTable,
): Checked<Options> {
  let checked = options as Record<string, unknown>;
  if (options != null && !isRecord(options)) {
    throw new TypeError(`the options of ${subject} must be an object, not ${typeName(options)}`);
  }
  for (const name in checked) {
    const value = checked[name];
    if (value === undefined) continue;
    if (!Object.hasOwn(table, name)) {
      throw new TypeError(`${subject} has no option ${name}${adviceFor(name, Object.keys(table))}`);
    }
    if (value !== null) {
      const converted = convert(`the option ${name} of ${subject}`, value, table[name]!);
      if (converted !== value) checked = { ...checked, [name]: converted };
    }
  }
  return checked as Checked<Options>;
}

/** Makes each of these methods fail for more than so many arguments. `purge({ dryRun: true })` must not purge. */
export function limitArguments<Methods>(
  prototype: Methods,
  limits: { [Name in Exclude<keyof Methods, 'toString'>]?: number },
): void {
  const methods = prototype as Record<string, (...args: unknown[]) => unknown>;
  for (const [name, limit] of Object.entries(limits as Record<string, number>)) {
    const method = methods[name]!;
    methods[name] = function (this: unknown, ...args) {
      if (args.findLastIndex((each) => each !== undefined) < limit) return method.apply(this, args);
      const error = new TypeError(`${name} takes ${['no arguments', 'one argument'][limit] ?? `${limit} arguments`}`);
      if (method.constructor.name === 'AsyncFunction') return Promise.reject(error);
      throw error;
    };
  }
}

/** Checks a duration that is an argument of its own. */
export function toMs(subject: string, duration: Duration): number {
  return convert(subject, duration, 'ms') as number;
}

function convert(subject: string, value: unknown, kind: Kind): unknown {
  if (typeof kind === 'object' && typeof value === 'object') return checkOptions(subject, value!, kind);
  if (typeof value !== 'number' && (kind === 'ms' || kind === 'seconds')) {
    const ms = parseDuration(value);
    if (ms !== undefined) return kind === 'ms' ? ms : Math.ceil(ms / 1000);
    if (isNumericText(value)) throw new TypeError(`${subject} is text without a unit; pass a number, ${DURATION}`);
  }
  const [expected, isValid] = KINDS[typeof kind === 'object' ? 'object' : kind];
  if (!isValid(value)) throw new TypeError(`${subject} must be ${expected}, not ${typeName(value)}`);
  if (kind === 'msPair') return (value as Duration[]).map((each) => toMs(subject, each));
  return value;
}

function typeName(value: unknown): string {
  if (value == null) return String(value);
  if (typeof value === 'object') {
    if (isRecord(value)) return 'an object';
    return Array.isArray(value) ? 'this array' : `an instance of ${value.constructor?.name}`;
  }
  return typeof value === 'string' ? 'this string' : `a ${typeof value}`;
}

function plain(name: string): string {
  return name.toLowerCase().replace(/_|(ms|seconds)$/g, '');
}

function adviceFor(name: string, known: string[]): string {
  const wanted = plain(name);
  const isAmong = (names = '') => names.split(' ').includes(wanted);
  const same = known.find((each) => plain(each) === wanted || isAmong(SPELLINGS[each]));
  const advice = Object.keys(ADVICE).find((each) => isAmong(ADVICE[each]));
  if (!same && advice) return `; ${advice}`;
  const likely = same ?? known.find((each) => editDistance(plain(each), wanted) <= Math.min(wanted.length / 3, 2));
  return likely ? `; did you mean ${likely}?` : '';
}

function editDistance(from: string, to: string): number {
  let row = Array.from({ length: to.length + 1 }, (_, index) => index);
  for (const letter of from) {
    const next = [row[0]! + 1];
    for (let index = 0; index < to.length; index++) {
      next.push(Math.min(next[index]! + 1, row[index + 1]! + 1, row[index]! + Number(letter !== to[index])));
    }
    row = next;
  }
  return row.at(-1)!;
}
