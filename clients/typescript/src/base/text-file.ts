// Reads the text files that a user names, such as a secret or a certificate.
import { readFileSync } from 'node:fs';

/** The encoding that each byte order mark names. The mark of UTF-32LE comes before that of UTF-16LE, its prefix. */
const MARKS = { fffe0000: 'UTF-32LE', '0000feff': 'UTF-32BE', fffe: 'UTF-16LE', feff: 'UTF-16BE' };

/** Returns a file's text without its byte order mark. A file that has none must be UTF-8. */
export function readTextFile(path: string): string {
  const bytes = readFileSync(path);
  const start = bytes.toString('hex', 0, 4);
  const encoding = Object.entries(MARKS).find(([mark]) => start.startsWith(mark))?.[1] ?? 'UTF-8';
  try {
    return encoding.startsWith('UTF-32')
      ? fromUtf32(bytes, encoding)
      : new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch (cause) {
    throw new TypeError(`${path} is not valid ${encoding}; save it as UTF-8`, { cause });
  }
}

/** `TextDecoder` lacks this encoding. */
function fromUtf32(bytes: Buffer, encoding: string): string {
  let text = '';
  for (let at = 4; at < bytes.length; at += 4) {
    text += String.fromCodePoint(encoding === 'UTF-32LE' ? bytes.readUInt32LE(at) : bytes.readUInt32BE(at));
  }
  return text;
}
