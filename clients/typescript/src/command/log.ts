// Writes a handler's text to the worker's log. That text may quote a payload, so it must not control a terminal.
import type { Readable } from 'node:stream';
import { defaultLogger } from '../base/logger.js';
import { storedLog } from '../jobs/stored-log.js';

/** A line that grows beyond this is written in parts. A guess. */
const MAX_LINE_LENGTH = 64 * 1024;
/** How many characters may wait for the reader of the log. A guess. */
const MAX_BUFFERED = 4 * 1024 * 1024;
// eslint-disable-next-line no-control-regex
const COLOUR = /\x1b\[[\d;:]*m/g;

/** Removes colours, and escapes the other control characters except tabs and line ends. */
export function printable(text: string): string {
  return text
    .replace(COLOUR, '')
    .replace(/\r\n?/g, '\n')
    .replace(/[^\P{Cc}\t\n]/gu, (control) => `\\x${control.charCodeAt(0).toString(16).padStart(2, '0')}`);
}

let droppedLines = 0;

/** Never waits for the reader. Once the buffer is full, it drops lines until the reader has caught up. */
function writeOrDrop(lines: string[], prefix: string): void {
  if (lines.length === 0) return;
  if (droppedLines === 0) {
    if (process.stderr.writableLength < MAX_BUFFERED) {
      return void process.stderr.write(printable(lines.map((line) => `${prefix}${line}\n`).join('')));
    }
    process.stderr.once('drain', () => {
      defaultLogger.warn(`dropped ${droppedLines} lines of standard error, because the log was read too slowly`);
      droppedLines = 0;
    });
  }
  droppedLines += lines.length;
}

/** Copies standard error in whole lines, so that those of concurrent commands do not mix. Call it in the job's context. */
export function copyToLog(stream: Readable, prefix: string): void {
  const store = storedLog();
  const write = (lines: string[]) => {
    writeOrDrop(lines, prefix);
    for (const line of lines) store(line);
  };
  const decoder = new TextDecoder();
  let unwritten = '';
  stream.on('data', (chunk: Buffer) => {
    // A final CR may be the first half of a CRLF.
    const lines = (unwritten + decoder.decode(chunk, { stream: true })).split(/\r?\n|\r(?!$)/);
    unwritten = lines.at(-1)!.length > MAX_LINE_LENGTH ? '' : lines.pop()!;
    write(lines);
  });
  stream.on('close', () => write([unwritten + decoder.decode()].filter(Boolean)));
}
