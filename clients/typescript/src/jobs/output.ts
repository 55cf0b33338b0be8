// What one attempt adds to the log and the values of its job. Nothing here waits for the broker.
import { describe, StepError } from '../base/errors.js';
import { now } from '../base/time.js';
import { tooOldFor, type Features } from '../protocol/compat.js';
import { REPLAY_PREFIX } from '../protocol/identity.js';
import { toStored } from '../protocol/message.js';
import type { LogLine } from '../protocol/output.js';
import type { StepLink, StepResponse } from '../protocol/steps.js';
import type { Scope } from './steps/states.js';

// The broker's limits.
const MAX_LINE = 8192;
const MAX_BYTES = 16 * 2 ** 20;
/** In JSON. The broker rejects it. */
const LONE_SURROGATE = /(?<!\\)(?:\\\\)*\\ud[89a-f]/;

/** The key of a job's `JobOutput`. A name could collide with a property that a handler has added to its job. */
export const OUTPUT = Symbol('output');

interface OutputJob {
  readonly attempt: number;
  readonly messageId: string;
  readonly features: Features;
  readonly isWorkflow: boolean;
  readonly steps?: { readonly functions: { readonly isReplaying: boolean; readonly scope?: Scope } };
}

export class JobOutput {
  storesLog = false;
  readonly #job: OutputJob;
  readonly #link: StepLink;
  #bytes = 0;
  /** By step, like the next. */
  readonly #bytesOf = new Map<string | undefined, number>();
  readonly #startedAt = new Map<string | undefined, number>();
  /** The worker's own lines, while the job has no log that they could add to. */
  #held?: string[] = [];

  constructor(job: OutputJob, link: StepLink) {
    this.#job = job;
    this.#link = link;
  }

  write(value: unknown): void {
    if (!this.#job.features.includes('output')) throw new StepError(tooOldFor('write'));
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
    void this.#link('value', `${JSON.stringify(step ?? null)}\n${json}`);
  }

  /** Stores a line of the handler, unless that is replaying. */
  log(level: LogLine['level'], text: string): void {
    if (!this.storesLog || this.#job.steps?.functions.isReplaying) return;
    this.#openLog();
    this.#add(level, toLineText(text), this.#step);
  }

  /** Takes the broker's listing of the job's steps. */
  resume({ outputBytes = 0, hasLog }: StepResponse): void {
    this.#bytes += outputBytes;
    if (hasLog) this.#openLog();
  }

  /** Begins to store the log. */
  startAttempt(): void {
    this.storesLog = true;
    // The retry of a dead job counts its attempts from 1 again, but continues the log of the failed ones.
    if (this.#job.attempt > 1 || this.#job.messageId.startsWith(REPLAY_PREFIX)) this.#openLog();
    this.#start('attempt');
  }

  endAttempt(ending: string): void {
    this.#end('attempt', ending);
    this.storesLog = false;
  }

  startStep(name: string): void {
    this.#bytes -= this.#bytesOf.get(name) ?? 0;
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

  #openLog(): void {
    for (const line of this.#held ?? []) void this.#link('line', line);
    this.#held = undefined;
  }

  /** The nearest running step whose function has led to the current call. */
  get #step(): string | undefined {
    let step = this.#job.steps?.functions.scope?.step;
    while (step && step.sort !== 'step') step = step.parent;
    return step?.state === 'running' ? step.name : undefined;
  }
}

/** Replaces lone surrogates, and cuts the middle of a long line, whose end may name the cause of an error. */
function toLineText(text: string): string {
  if (Buffer.byteLength(text) <= MAX_LINE) return text.replace(/\p{Cs}/gu, '\ufffd');
  const bytes = Buffer.from(text);
  const marker = (count: number) => `\n[... ${count} bytes cut ...]\n`;
  const isInsideCharacter = (index: number) => (bytes[index]! & 0xc0) === 0x80;
  let start = (MAX_LINE - marker(bytes.length).length) >> 1;
  let end = bytes.length - start;
  while (isInsideCharacter(start)) start--;
  while (isInsideCharacter(end)) end++;
  return bytes.toString('utf8', 0, start) + marker(end - start) + bytes.toString('utf8', end);
}

function toValue(value: unknown): string {
  try {
    const json = toStored(value);
    if (LONE_SURROGATE.test(json)) throw new TypeError('it has half of a character');
    return json;
  } catch (error) {
    throw new StepError(`the value of write cannot be stored: ${describe(error)}`);
  }
}
