// JavaScript rounds numbers to doubles, which would show a wrong 64-bit id in a payload.
// Where the browser has JSON.rawJSON, such a number keeps its text through JSON.stringify.
const { rawJSON } = JSON as { rawJSON?: (text: string) => unknown };

export function parseExact(text: string): unknown {
  return JSON.parse(text, (_key, value: unknown, context?: { source: string }) =>
    rawJSON && context && typeof value === 'number' && String(value) !== context.source
      ? rawJSON(context.source)
      : value,
  );
}

/**
 * Serializes `fields`, which must not be empty, followed by the members of `texts`. Those are JSON already and stay as
 * they were typed, because the broker delivers them byte for byte. Empty texts are left out.
 */
export function withVerbatim(fields: object, texts: Record<string, string>): string {
  const members = Object.entries(texts).map(([name, text]) => text && `,${JSON.stringify(name)}:${text}`);
  return `${JSON.stringify(fields).slice(0, -1)}${members.join('')}}`;
}

/** Returns `text`, which may be empty, or throws an error for the user. */
export function validHeaders(text = ''): string {
  try {
    if (text.trim().startsWith('{')) JSON.parse(text);
    else if (text.trim()) throw new Error('it must start with “{”');
  } catch (error) {
    throw new Error(`The headers are not a JSON object: ${(error as Error).message}`, { cause: error });
  }
  return text.trim();
}

/** Returns `text` unchanged, or throws an error for the user. */
export function validPayload(text: string, noun = 'payload'): string {
  try {
    JSON.parse(text);
  } catch (error) {
    throw new Error(`The ${noun} is not valid JSON: ${(error as Error).message}`, { cause: error });
  }
  return text;
}
