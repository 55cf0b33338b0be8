// Converts a line of the logger pino into a line of a job's stored log. It reads only the finished line, so it stores
// nothing that pino has redacted.
import { format } from 'node:util';
import type { LogLine } from '../protocol/output.js';

interface Fields {
  level?: unknown;
  msg?: unknown;
  message?: unknown;
  err?: Fields;
  type?: unknown;
  stack?: string | string[];
}

/** Returns the level of a line, and its message with the stack of its error. Without a message, the whole line is kept. */
export function fromPino(text: string): [LogLine['level'], string] {
  let error: Fields | undefined;
  // The options `errorKey` and `nestedKey` move the error, to which pino's serializer gives a `type`.
  const findError = (_: string, value?: Fields) => {
    if (value?.type && value.stack) error = value;
    return value;
  };
  const { level, msg, message = text.trim(), err = error } = JSON.parse(text, findError) as Fields;
  return [toLevel(level), format('%s', msg ?? message) + (err?.stack ? `\n${String(err.stack)}` : '')];
}

/** In pino, 30 is info, 40 is warn and 50 is error. A formatter may write the level's name instead. */
function toLevel(level: unknown): LogLine['level'] {
  const is = (least: number, name: RegExp) => Number(level) >= least || name.test(String(level));
  if (is(50, /^(error|fatal)/i)) return 'error';
  if (is(40, /^warn/i)) return 'warning';
  return Number(level) < 30 || /^(debug|trace)/i.test(String(level)) ? 'debug' : 'info';
}
