// The labels of a worker, by which a candidate source may choose it.
const PART = /^[^=,\p{Cc}]+$/u;

/** Returns the parameter `consumerLabels` of a pop, or undefined for none. */
export function formatLabels(labels: Readonly<Record<string, string>> = {}): string | undefined {
  const entries = Object.entries(labels);
  const invalid = entries.find((label) => !label.every((part) => typeof part === 'string' && PART.test(part)));
  if (invalid) throw new TypeError(`a label needs a name and a value without = or , not ${JSON.stringify(invalid)}`);
  const text = entries.map((label) => label.join('=')).join(',');
  if (entries.length > 8 || Buffer.byteLength(text) > 255) {
    throw new RangeError('a worker may have 8 labels, of 255 bytes together');
  }
  return text || undefined;
}
