// The broker's rules for the log and the values of a job, in memory.
import { QueenError } from '../base/errors.js';
import type { OutputEntry, OutputSource, StoredLine } from '../protocol/output.js';
import type { StepRequest, StepResponse } from '../protocol/steps.js';
import type { CapturedJob } from './job.js';

let lastOffset = 0;

export class CapturedOutput {
  readonly lines: StoredLine[] = [];
  readonly entries: OutputEntry[] = [];
  run = 0;
  /** Of the values that are not discarded, by step. */
  readonly #bytesOf = new Map<string | null, number>();
  #attempt = 1;

  /** For the listing of the job's steps. */
  get facts(): StepResponse {
    return { hasLog: this.lines.length > 0, outputBytes: [...this.#bytesOf.values()].reduce((sum, n) => sum + n, 0) };
  }

  startAttempt(attempt: number, saved: ReadonlyMap<string | null, unknown>): void {
    this.#attempt = attempt;
    for (const [step, bytes] of this.#bytesOf) if (bytes > 0 && !saved.has(step)) this.#start(step);
  }

  endRun(): void {
    this.run++;
    this.#bytesOf.clear();
  }

  add(...[kind, text]: StepRequest): StepResponse {
    if (kind === 'line') this.lines.push({ ...(JSON.parse(text) as StoredLine), attempt: this.#attempt, worker: null });
    else this.#addValue(text);
    return {};
  }

  #addValue(text: string): void {
    const [name = '', value] = text.split('\n');
    const step = JSON.parse(name) as string | null;
    if (!value || !this.#bytesOf.has(step)) this.#start(step);
    if (!value) return;
    this.#bytesOf.set(step, this.#bytesOf.get(step)! + Buffer.byteLength(value));
    this.entries.push({ ...this.#next(step), kind: 'value', value: JSON.parse(value) });
  }

  #start(step: string | null): void {
    this.#bytesOf.set(step, 0);
    this.entries.push({ ...this.#next(step), kind: 'start', value: null });
  }

  #next(step: string | null): Omit<OutputEntry, 'kind' | 'value'> {
    return { offset: ++lastOffset, step, attempt: this.#attempt, run: this.run };
  }
}

/** The parts of a capture that its readers use. */
interface OutputAccess {
  find(queue: string, jobId: string): CapturedJob | undefined;
  outputOf(job: CapturedJob): CapturedOutput;
  advance(job: CapturedJob): Promise<void>;
  isFinished(job: CapturedJob): boolean;
}

/** Reading a job's values runs the job, because nothing else would. */
export function capturedSource(capture: OutputAccess): OutputSource {
  return {
    open: ({ queue, jobId }) => Promise.resolve(!!capture.find(queue, jobId)),
    async next(position, signal) {
      const { queue, jobId, after } = position;
      const job = capture.find(queue, jobId);
      if (!job) return { entries: [], ended: true };
      await capture.advance(job);
      // The successor of an entity has taken over its output.
      if (capture.find(queue, jobId) !== job) return this.next(position, signal);
      const entries = capture.outputOf(job).entries.filter(({ offset }) => offset > after);
      const ended = capture.isFinished(job);
      if (entries.length === 0 && !ended) throw new QueenError(`job ${jobId} is still ${job.state}`);
      return { entries: structuredClone(entries), ended };
    },
    lines(queue, jobId) {
      const job = capture.find(queue, jobId);
      return Promise.resolve(job && capture.outputOf(job).lines);
    },
  };
}
