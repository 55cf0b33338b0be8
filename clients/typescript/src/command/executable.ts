// Finds out whether a command can start. One that cannot would use up the retries of every job.
import { accessSync, closeSync, constants, openSync, readSync, statSync } from 'node:fs';
import { delimiter, join } from 'node:path';

/** As much as Linux reads of a script's first line. */
const HEAD_BYTES = 256;

/** Returns the file that a command names. */
export function findExecutable(command: string): string | undefined {
  const folders = command.includes('/') ? [''] : (process.env.PATH ?? '').split(delimiter);
  return folders.map((folder) => join(folder, command)).find(isExecutable);
}

/** Describes a mistake in a script's first line. The system reports one as if the script itself were missing. */
export function problemOfScript(command: string): string | undefined {
  const file = findExecutable(command);
  const match = file && /^#![ \t]*(\S+)[^\n]*/.exec(headOf(file));
  if (!match) return undefined;
  const [line, interpreter = ''] = match;
  if (line.endsWith('\r')) return `${command} has Windows line endings (CRLF); convert them to LF`;
  const missing = (program: string) => `${command} needs the interpreter ${program}, which is not an executable file`;
  if (!isExecutable(interpreter)) return missing(interpreter);
  const program = /\/env\s+(\w[\w.-]*)\s*$/.exec(line)?.[1];
  return program && !findExecutable(program) ? missing(program) : undefined;
}

function isExecutable(file: string): boolean {
  try {
    accessSync(file, constants.X_OK);
    return statSync(file).isFile();
  } catch {
    return false;
  }
}

function headOf(file: string): string {
  let descriptor: number | undefined;
  try {
    const head = Buffer.alloc(HEAD_BYTES);
    descriptor = openSync(file, 'r');
    return head.toString('utf8', 0, readSync(descriptor, head));
  } catch {
    return ''; // a program need not be readable
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}
