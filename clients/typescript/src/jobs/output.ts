// Writes the output of a tracked job, which the broker stores with it. Output has two parts: the log, and the values of
// `job.write`. The log has the lines that the handler prints, and the worker's own lines about the start and end of
// each attempt and step.
//
// Each `Attempt` creates a `JobOutput` on demand. Nothing here waits for the broker; the worker sends in the
// background.
import { describe, StepError } from '../base/errors.js';
import { now } from '../base/time.js';
import { REPLAY_PREFIX } from '../protocol/identity.js';
import { requireUnchanged } from '../base/round-trip.js';
import { toStored } from '../protocol/message.js';
import type { LogLine } from '../protocol/output.js';
import type { StepLink, StepResponse } from '../protocol/steps.js';
import type { Scope } from './steps/states.js';

// The broker's limits, in bytes, for one line and for all values of a job.
const MAX_LINE = 8192;
const MAX_BYTES = 16 * 2 ** 20;
/**
 * Matches half of a surrogate pair in JSON, such as `\ud83d`. `JSON.stringify` escapes only lone halves, and the broker
 * rejects a value that has one. The first part skips escaped backslashes, so the text `\\ud83d` does not match.
 */
const LONE_SURROGATE = /(?<!\\)(?:\\\\)*\\ud[89a-f]/;

/** The key of a job's `JobOutput`. It is a symbol, because a handler may add named properties to its job. */
export const OUTPUT = Symbol('output');

/** The members of an `Attempt` that its output reads. `steps` shows which step is writing, if any. */
interface OutputJob {
  readonly attempt: number;
  readonly messageId: string;
  readonly isWorkflow: boolean;
  readonly steps?: { readonly functions: { readonly isReplaying: boolean; readonly scope?: Scope } };
}

/** The log lines and values that one attempt adds to its job. */
export class JobOutput {
  /** Whether lines are stored now. It is true between `startAttempt` and `endAttempt`. */
  storesLog = false;
  readonly #job: OutputJob;
  readonly #link: StepLink;
  /** The size of the job's values, including those of steps that earlier attempts have saved. */
  #bytes = 0;
  /** The size of the values that each step has written in this attempt. The key `undefined` stands for the handler. */
  readonly #bytesOf = new Map<string | undefined, number>();
  /** When each step has started. The key `undefined` stands for the attempt. */
  readonly #startedAt = new Map<string | undefined, number>();
  /**
   * The worker's own lines that have not been sent yet. They are held so that a silent job that succeeds stores
   * nothing. `#openLog` sends them, and sets this to `undefined`, when the handler logs, something fails, or the job
   * turns out to have a log.
   */
  #held?: string[] = [];

  constructor(job: OutputJob, link: StepLink) {
    this.#job = job;
    this.#link = link;
  }

  /** Appends a value of `job.write`, under the name of the step that is writing. */
  write(value: unknown): void {
    const step = this.#step;
    if (step === undefined && this.#job.isWorkflow)
      throw new StepError(
        'a workflow can write only inside a step, because it replays the rest; ' +
          'if a step passes a function to a shared limiter, wrap that function in AsyncResource.bind',
      );
    const json = toValue(value);
    const size = Buffer.byteLength(json);
    if (this.#bytes + size > MAX_BYTES) throw new StepError('the values of a job can hold at most 16 MiB');
    this.#bytes += size;
    this.#bytesOf.set(step, (this.#bytesOf.get(step) ?? 0) + size);
    // The worker takes two lines of JSON: the step's name, and the value.
    void this.#link('value', `${JSON.stringify(step ?? null)}\n${json}`);
  }

  /**
   * Stores a line of the handler. A line is dropped while a workflow replays, because an earlier attempt has logged it.
   */
  log(level: LogLine['level'], text: string): void {
    if (!this.storesLog || this.#job.steps?.functions.isReplaying) return;
    this.#openLog();
    this.#add(level, toLineText(text), this.#step);
  }

  /** Continues the output of earlier attempts. The argument is the broker's listing of the job's steps. */
  resume({ outputBytes = 0, hasLog }: StepResponse): void {
    this.#bytes += outputBytes;
    if (hasLog) this.#openLog();
  }

  /** Begins to store the log. Only a job's first attempt holds the worker's own lines back. */
  startAttempt(): void {
    this.storesLog = true;
    // `REPLAY_PREFIX` means that an operator has retried the dead job, and not that a workflow is replaying its steps.
    // `attempt` then begins at 1 again, but the job continues the log of its failed attempts.
    if (this.#job.attempt > 1 || this.#job.messageId.startsWith(REPLAY_PREFIX)) this.#openLog();
    this.#start('attempt');
  }

  /** Logs the end of the attempt, and stops storing lines. `ending` completes the line, as in "attempt failed". */
  endAttempt(ending: string): void {
    this.#end('attempt', ending);
    this.storesLog = false;
  }

  /** Logs the start of a step. If an earlier call of it in this attempt has written values, they are discarded. */
  startStep(name: string): void {
    this.#bytes -= this.#bytesOf.get(name) ?? 0;
    // A step's name without a value means that the step starts again.
    if (this.#bytesOf.delete(name)) void this.#link('value', `${JSON.stringify(name)}\n`);
    if (this.storesLog) this.#start('step', name);
  }

  endStep(name: string, ending: string): void {
    if (this.storesLog) this.#end('step', ending, name);
  }

  #start(subject: string, step?: string): void {
    this.#startedAt.set(step, now());
    this.#add('info', `${subject} started`, step, `${subject}Started`);
  }

  #end(subject: string, ending: string, step?: string): void {
    if (ending === 'failed') this.#openLog();
    const ms = Math.round(now() - this.#startedAt.get(step)!);
    this.#add(
      ending === 'failed' ? 'error' : 'info',
      `${subject} ${ending} after ${ms} ms`,
      step,
      `${subject}Ended`,
      ms,
    );
  }

  #add(level: LogLine['level'], text: string, step?: string, event?: string, durationMs?: number): void {
    const line = JSON.stringify({ at: Date.now(), level, text, step, event, durationMs });
    if (this.#held) this.#held.push(line);
    else void this.#link('line', line);
  }

  /** Sends the held lines, and makes later lines go out at once. */
  #openLog(): void {
    for (const line of this.#held ?? []) void this.#link('line', line);
    this.#held = undefined;
  }

  /** The name of the nearest step whose function has led to the current call, if that function is still running. */
  get #step(): string | undefined {
    let step = this.#job.steps?.functions.scope?.step;
    // The enclosing operation can also be a fan-out, while its function lists the children. Output belongs only to
    // steps, so this goes on to the step around that fan-out.
    while (step && step.sort !== 'step') step = step.parent;
    return step?.state === 'running' ? step.name : undefined;
  }
}

/**
 * Returns a line as the broker accepts it. Lone surrogates are replaced, and a long line loses its middle, because its
 * end may name the cause of an error.
 */
function toLineText(text: string): string {
  if (Buffer.byteLength(text) <= MAX_LINE) return text.toWellFormed();
  const bytes = Buffer.from(text); // this also replaces lone surrogates
  const marker = (count: number) => `\n[... ${count} bytes cut ...]\n`;
  // In UTF-8, every byte of a character but its first begins with the bits 10.
  const isInsideCharacter = (index: number) => (bytes[index]! & 0xc0) === 0x80;
  // The bytes from `start` to `end` are cut. Each end of the line keeps half of the room that the marker leaves.
  let start = (MAX_LINE - marker(bytes.length).length) >> 1;
  let end = bytes.length - start;
  while (isInsideCharacter(start)) start--;
  while (isInsideCharacter(end)) end++;
  return bytes.toString('utf8', 0, start) + marker(end - start) + bytes.toString('utf8', end);
}

/** Returns a value of `job.write` as JSON, or throws a `StepError` if the broker would reject it. */
function toValue(value: unknown): string {
  try {
    requireUnchanged('that value', value);
    const json = toStored(value);
    if (LONE_SURROGATE.test(json)) throw new TypeError('it has half of a character');
    return json;
  } catch (error) {
    throw new StepError(`the value of write cannot be stored: ${describe(error)}`);
  }
}
