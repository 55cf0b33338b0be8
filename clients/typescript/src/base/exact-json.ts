// Carries JSON through JavaScript without rounding its numbers. A reviver of `JSON.parse` could read their source
// text, but is up to five times slower.

/** An escape, a quote or a number. A pattern for whole strings would overflow the stack on a long one. */
const TOKEN = /\\.|"|-?\d[\d.eE+-]*/g;
/** A double keeps 15 digits, and any exponent of two. */
const MAY_BE_ROUNDED = /[\d.]{16}|[eE][+-]?\d{3}/;

function isRounded(number: string): boolean {
  return MAY_BE_ROUNDED.test(number) && String(Number(number)) !== number.replace(/\.0+$/, '');
}

function quoteNumbers(json: string, tag: string, isWanted: (number: string) => boolean): string {
  let isInString = false;
  return json.replace(TOKEN, (token) => {
    if (token === '"') isInString = !isInString;
    return !isInString && isWanted(token) ? `"${tag}${token}"` : token;
  });
}

/** Turns each number that `JSON.parse` may change into a string that begins with `tag`, which is a random UUID. */
export function tagNumbers(json: string, tag: string): string {
  return quoteNumbers(json, tag, isRounded);
}

/** Turns each integer that `JSON.parse` would change, such as an id of 64 bits, into a string of its digits. */
export function quoteLargeIntegers(json: string): string {
  // The first pattern is the fastest way to pass over a usual response. The second passes over its fractions.
  if (!/\d{16}/.test(json) || !/[:,[]\s*-?\d{16,}\s*[,\]}]/.test(json)) return json;
  // PostgreSQL writes a number such as 2.5e21 with all its digits.
  const isChanged = (integer: string) => Number(integer).toLocaleString('en', { useGrouping: false }) !== integer;
  return quoteNumbers(json, '', (number) => /^-?\d{16,}$/.test(number) && isChanged(number));
}

/** Serializes a value, and turns the strings of `tagNumbers` into numbers again. */
export function stringifyTagged(value: unknown, tag: string): string {
  return JSON.stringify(value).replace(new RegExp(`"${tag}([^"]+)"`, 'g'), '$1');
}

/** A result that is serialized already. */
export class RawJson {
  constructor(readonly text: string) {}

  toJSON(): unknown {
    return JSON.parse(this.text);
  }
}

/** TypeScript does not declare these yet. */
const EXACT = JSON as unknown as {
  isRawJSON(value: unknown): boolean;
  rawJSON(text: string): unknown;
  parse(text: string, reviver: (key: string, value: unknown, context: { source?: string }) => unknown): unknown;
};

/** Whether `JSON.rawJSON` has made the value. */
export function isRawJson(value: unknown): boolean {
  return EXACT.isRawJSON(value);
}

/** Parses JSON so that `JSON.stringify` writes each number as it was. */
export function parseVerbatim(text: string): unknown {
  return EXACT.parse(text, (_, value, { source }) => (typeof value === 'number' ? EXACT.rawJSON(source!) : value));
}
