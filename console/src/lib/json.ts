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

/** Returns `text` unchanged, or throws an error for the user. */
export function validPayload(text: string): string {
  try {
    JSON.parse(text);
  } catch (error) {
    throw new Error(`The payload is not valid JSON: ${(error as Error).message}`);
  }
  return text;
}
