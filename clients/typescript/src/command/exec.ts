// Runs a command for each job.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { defaultLogger } from '../base/logger.js';
import { PermanentError, Throttled, type RunningJob } from '../index.js';
import type { Attempt } from '../jobs/attempt.js';
import { Output, toInput } from './exchange.js';
import { problemOfScript } from './executable.js';
import { copyToLog, printable } from './log.js';
import { ProcessGroups } from './process-groups.js';

// EX_DATAERR and EX_TEMPFAIL of sysexits.h
const GIVE_UP = 65;
const THROTTLED = 75;
/** Two of these and a stack fit into the error that the broker keeps. */
const SHARED_EXCERPT_LENGTH = 1500;

class CommandError extends Error {
  override name = 'CommandError';
}

export class Command {
  readonly #name: string;
  readonly #args: string[];
  readonly #namesJobs: boolean;
  readonly #groups = new ProcessGroups();

  /** With `namesJobs`, each line that the command logs begins with its job. */
  constructor(name: string, args: string[], namesJobs: boolean) {
    this.#name = name;
    this.#args = args;
    this.#namesJobs = namesJobs;
    process.stderr.on('error', () => undefined); // the worker outlives the reader of its log
    const problem = problemOfScript(name);
    if (problem) defaultLogger.warn(problem);
  }

  async call(job: RunningJob): Promise<unknown> {
    const name = this.#name;
    const subject = printable(`job ${job.jobId ?? job.id} of queue ${job.queue}`);
    const child = spawn(name, this.#args, { detached: true }); // it leads a process group
    await once(child, 'spawn').catch((cause: unknown) => {
      const problem = problemOfScript(name);
      throw problem ? new CommandError(problem, { cause }) : cause;
    });
    // Only SIGTERM tells a command to stop. A read of `job.signal` would also count after the command has exited.
    const { attemptSignal } = job as Attempt;
    const ended = this.#groups.supervise(child, attemptSignal); // before the command has its job
    const [output, errors] = [new Output(child.stdout), new Output(child.stderr)];
    copyToLog(child.stderr, this.#namesJobs ? `${subject}: ` : '');
    child.stdin.on('error', () => undefined).end(toInput(job)); // a command need not read its input
    const wasInterrupted = await ended;
    const { exitCode, signalCode } = child;
    if (exitCode === 0) {
      const { result } = output;
      if (!wasInterrupted || (result !== null && !(job as Attempt).unfinishedBy)) return result;
    }
    attemptSignal.throwIfAborted();
    if (exitCode === THROTTLED) throw Throttled.fromRetryAfter(output.text);
    const message = `${name} ended with ${signalCode ?? `status ${exitCode}`}: ${excerptOf(errors, output)}`;
    throw new (exitCode === GIVE_UP ? PermanentError : CommandError)(message);
  }
}

/** Either stream may have the cause. PHP, for example, prints its fatal errors to standard output. */
function excerptOf(errors: Output, output: Output): string {
  if (!errors.text || !output.text) return errors.excerpt() || output.excerpt();
  return `${errors.excerpt(SHARED_EXCERPT_LENGTH)}\nstandard output: ${output.excerpt(SHARED_EXCERPT_LENGTH)}`;
}
