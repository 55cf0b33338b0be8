// Converts a line of the logger pino into a line of a job's stored log, for stored-log.ts. From version 9.10, pino
// publishes each line on a diagnostics channel.
//
// A stored line must not contain what the program redacts from its own log. If the redaction cannot be determined, the
// line is therefore not stored. clients/README.md lists the private names of pino that this file reads.
import { format } from 'node:util';
import type { Warn } from '../base/logger.js';
import { changedName } from '../base/private-names.js';
import type { LogLine } from '../protocol/output.js';

export const PINO_CHANNEL = 'tracing:pino_asJson:end';

/**
 * The private key of a logger's hooks. pino publishes a line before its hook `streamWrite` has redacted it, so this
 * file must call that hook itself, and pino documents no way to read it.
 */
const HOOKS = Symbol.for('pino.hooks');

/** The event that pino publishes for one line. */
export interface PinoEvent {
  readonly arguments?: readonly [fields?: unknown, message?: unknown, level?: unknown];
  readonly instance?: { readonly [HOOKS]?: unknown };
  /** The finished line, to which pino has applied its option `redact`. */
  readonly result?: unknown;
}

type Fields = Record<string, unknown>;
type Redact = (line: string) => string;

/** Returns the level and the redacted text of a line, or `undefined` if the line must not be stored. */
export function fromPino(event: PinoEvent, warn: Warn): [LogLine['level'], string] | undefined {
  if ('error' in event) return undefined; // a serializer has thrown, so pino writes no line either
  const skip = (name: string) => void warn(changedName(name, "pino's lines are not stored"));
  const { result } = event;
  const [fields, level] = [event.arguments?.[0], event.arguments?.[2]];
  if (typeof result !== 'string' || typeof level !== 'number') return skip(`the event ${PINO_CHANNEL}`);
  const redact = redactionOf(event.instance?.[HOOKS]);
  if (!redact) return skip('the symbol pino.hooks');
  // The message and the stack are read from the redacted line, and never from the arguments of the call.
  const text = redact(result);
  const line = parse(text);
  if (!line) return void warn('a line of pino is not stored, because it is not a JSON object after its hooks');
  const stack = stackOf(line, Object(fields) as Fields, errorKeyOf(event.instance));
  return [toLevel(level), format('%s', line.msg ?? line.message ?? text.trim()) + (stack ? `\n${stack}` : '')];
}

/** Returns the function that redacts a line as the logger's hooks do, or `undefined` if their effect is not certain. */
function redactionOf(hooks: unknown): Redact | undefined {
  // Hooks that are missing or not a plain object mean that this version of pino keeps them in another way.
  if (Object.prototype.toString.call(hooks) !== '[object Object]') return undefined;
  const { streamWrite } = hooks as Fields;
  if (typeof streamWrite === 'function') return streamWrite as Redact;
  // `logMethod` has run before pino made the line. Any other hook might redact it.
  const hasOther = Object.entries(hooks as Fields).some(([name, hook]) => hook && name !== 'logMethod');
  return hasOther ? undefined : (line) => line;
}

function parse(text: string): Fields | undefined {
  try {
    const line: unknown = JSON.parse(text);
    return typeof line === 'object' && line ? (line as Fields) : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Returns the logger's option `errorKey`, which names the field of a logged error. pino keeps it under a private symbol
 * of the root logger. If that symbol is missing, this returns pino's default.
 */
function errorKeyOf(logger: unknown): string {
  for (let each = logger; each; each = Object.getPrototypeOf(each)) {
    const symbol = Object.getOwnPropertySymbols(each).find(({ description }) => description === 'pino.errorKey');
    const key = symbol && (each as Record<symbol, unknown>)[symbol];
    if (typeof key === 'string') return key;
  }
  return 'err';
}

/**
 * Returns the stack of the logged error, as it is in the redacted line. A serializer may have split it into lines.
 * `fields` is the object that the program has passed to pino. An error under a key other than `err` or `errorKey` is an
 * ordinary field, and is not stored.
 */
function stackOf(line: Fields, fields: Fields, errorKey: string): string | undefined {
  // With pino's option `nestedKey`, the fields are in the line's last object, as in `{"payload":{"err":{…}}}`. Without
  // it, that object can be any field, so it is used only if the program has logged an error under `errorKey`.
  const nested = Object(
    Object.values(line)
      .filter((each) => typeof each === 'object')
      .at(-1),
  ) as Fields;
  return [line.err, line[errorKey], errorKey in fields && nested[errorKey]]
    .map((each) => (Object(each) as Fields).stack)
    .map((stack) => (Array.isArray(stack) ? String(stack) : stack))
    .find((stack): stack is string => typeof stack === 'string');
}

/** Maps pino's numeric levels to those of the stored log. In pino, 30 is info, 40 is warn and 50 is error. */
function toLevel(level: number): LogLine['level'] {
  if (level >= 40) return level >= 50 ? 'error' : 'warning';
  return level >= 30 ? 'info' : 'debug';
}
