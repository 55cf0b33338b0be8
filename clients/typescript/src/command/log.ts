// Writes a handler's text to the worker's log. That text may quote a payload, so it must not control a terminal.
import type { ChildProcessWithoutNullStreams } from 'node:child_process';

/** A line that grows beyond this is written in parts. A guess. */
const MAX_LINE_LENGTH = 64 * 1024;
// eslint-disable-next-line no-control-regex
const COLOUR = /\x1b\[[\d;:]*m/g;

/** Removes colours, and escapes the other control characters except tabs and line ends. */
export function printable(text: string): string {
  return text
    .replace(COLOUR, '')
    .replace(/\r\n?/g, '\n')
    .replace(/[^\P{Cc}\t\n]/gu, (control) => `\\x${control.charCodeAt(0).toString(16).padStart(2, '0')}`);
}

/** Copies standard error in whole lines, so that those of concurrent commands do not mix. */
export function copyToLog(child: ChildProcessWithoutNullStreams, prefix: string): void {
  const stream = child.stderr;
  const decoder = new TextDecoder();
  let unwritten = '';
  const write = (lines: string[]) => {
    if (lines.length === 0) return;
    // A slow log slows the command down. After its exit, the rest must be read before the pipe is closed.
    if ((child.exitCode ?? child.signalCode) === null) stream.pause();
    process.stderr.write(printable(lines.map((line) => `${prefix}${line}\n`).join('')), () => stream.resume());
  };
  stream.on('data', (chunk: Buffer) => {
    // A final CR may be the first half of a CRLF.
    const lines = (unwritten + decoder.decode(chunk, { stream: true })).split(/\r?\n|\r(?!$)/);
    unwritten = lines.at(-1)!.length > MAX_LINE_LENGTH ? '' : lines.pop()!;
    write(lines);
  });
  child.on('exit', () => stream.resume());
  stream.on('close', () => write([unwritten + decoder.decode()].filter(Boolean)));
}
