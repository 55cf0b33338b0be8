// Runs a command for each job.
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { accessSync, constants, statSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { PermanentError, Throttled, type RunningJob } from '../index.js';
import { Output, toInput } from './exchange.js';

// EX_DATAERR and EX_TEMPFAIL of sysexits.h
const GIVE_UP = 65;
const THROTTLED = 75;
/** Between SIGTERM and SIGKILL. A stopping worker waits a little longer for its handlers. */
const KILL_AFTER_MS = 2000;

class CommandError extends Error {
  override name = 'CommandError';
}

/** A misspelled command would otherwise use up the retries of every job. */
export function isExecutable(command: string): boolean {
  const folders = command.includes('/') ? [''] : (process.env.PATH ?? '').split(delimiter);
  return folders.some((folder) => {
    try {
      accessSync(join(folder, command), constants.X_OK);
      return statSync(join(folder, command)).isFile();
    } catch {
      return false;
    }
  });
}

export async function runCommand(command: string, args: string[], job: RunningJob): Promise<unknown> {
  const child = spawn(command, args, { detached: true }); // it leads a process group
  await once(child, 'spawn');
  const [output, errors] = [new Output(child.stdout), new Output(child.stderr)];
  child.stdin.on('error', () => undefined).end(toInput(job)); // a command need not read its input
  await supervise(child, job.signal);
  const { exitCode, signalCode } = child;
  if (exitCode === 0) return output.result;
  job.signal.throwIfAborted();
  if (exitCode === THROTTLED) throw Throttled.fromRetryAfter(output.text);
  const message = `${command} ended with ${signalCode ?? `status ${exitCode}`}: ${errors.excerpt || output.excerpt}`;
  throw new (exitCode === GIVE_UP ? PermanentError : CommandError)(message);
}

/** Resolves when the command has exited. No process of its group outlives that. */
async function supervise(child: ChildProcess, signal: AbortSignal): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const interrupt = () => {
    signalGroup(child, 'SIGTERM');
    timer = setTimeout(signalGroup, KILL_AFTER_MS, child, 'SIGKILL');
  };
  const closed = once(child, 'close');
  if (signal.aborted) interrupt();
  else signal.addEventListener('abort', interrupt);
  await once(child, 'exit');
  signal.removeEventListener('abort', interrupt);
  clearTimeout(timer);
  signalGroup(child, 'SIGKILL');
  // A process that has left the group may keep the pipes open.
  timer = setTimeout(() => child.stdio.forEach((pipe) => pipe?.destroy()), KILL_AFTER_MS);
  await closed;
  clearTimeout(timer);
}

function signalGroup({ pid }: ChildProcess, signal: NodeJS.Signals): void {
  try {
    process.kill(-pid!, signal);
  } catch {
    // The group has ended.
  }
}
