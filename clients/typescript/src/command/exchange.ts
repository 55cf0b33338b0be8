// What a handler in another language receives, and what becomes of its output.
import type { Readable } from 'node:stream';
import type { RunningJob } from '../index.js';

/** The most that a job's result may have. */
const MAX_OUTPUT_BYTES = 64 * 1024;
const MAX_ERROR_CHARACTERS = 2000;

/** One line of JSON. */
export function toInput(job: RunningJob): string {
  const { queue, task = null, payload, id, jobId = null, partition, attempt, headers } = job;
  const args = task === null ? payload : (payload as { args: unknown }).args;
  return `${JSON.stringify({ queue, task, args, id, jobId, partition, attempt, headers })}\n`;
}

/** Keeps the end of a stream, which is where a program says what went wrong. */
export class Output {
  #bytes = Buffer.alloc(0);
  #isCut = false;

  constructor(stream: Readable) {
    stream.on('data', (chunk: Buffer) => {
      this.#isCut ||= this.#bytes.length + chunk.length > MAX_OUTPUT_BYTES;
      this.#bytes = Buffer.concat([this.#bytes, chunk]).subarray(-MAX_OUTPUT_BYTES);
    });
  }

  get text(): string {
    return this.#bytes.toString().trim();
  }

  get excerpt(): string {
    return this.text.slice(-MAX_ERROR_CHARACTERS);
  }

  /** JSON if it is that, and otherwise text. A job that has done its work must not fail for saying too much. */
  get result(): unknown {
    const value = parseOrKeep(this.text);
    const fits = !this.#isCut && Buffer.byteLength(JSON.stringify(value)) <= MAX_OUTPUT_BYTES;
    return fits ? value : { truncated: true, end: this.excerpt };
  }
}

function parseOrKeep(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text || null;
  }
}
