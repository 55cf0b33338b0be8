// What a handler in another language receives, and what becomes of its output.
import { randomUUID } from 'node:crypto';
import type { Readable } from 'node:stream';
import { RawJson, stringifyTagged, tagNumbers } from '../base/exact-json.js';
import type { RunningJob } from '../index.js';
import { isEnvelope } from '../jobs/task-queue.js';
import { printable } from './log.js';

/** The most that a job's result may have. */
const MAX_OUTPUT_BYTES = 64 * 1024;
/** The broker's limit, without the three levels of an ack. */
const MAX_DEPTH = 509;
const EXCERPT_LENGTH = 2000;

/** Marks the numbers that JavaScript would round. It never leaves this process, so no payload contains it. */
export const NUMBER_TAG = randomUUID();

/** One line of JSON. */
export function toInput(job: RunningJob): string {
  const { queue, payload, id, jobId = null, partition, offset, attempt, headers } = job;
  const isTask = isEnvelope(payload) && !payload.task.startsWith(NUMBER_TAG);
  const { task, args } = isTask ? payload : { task: null, args: payload };
  return `${stringifyTagged({ queue, task, args, id, jobId, partition, offset, attempt, headers }, NUMBER_TAG)}\n`;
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

  /** For an error, which the worker also logs. */
  excerpt(length = EXCERPT_LENGTH): string {
    return endOf(printable(this.text), length);
  }

  /** JSON if it is that, and otherwise text. A job that has done its work must not fail for what it has printed. */
  get result(): unknown {
    const { text } = this;
    const json = toStorableJson(text) ?? JSON.stringify(text || null);
    if (this.#isCut || Buffer.byteLength(json) > MAX_OUTPUT_BYTES) {
      return { truncated: true, end: endOf(text, EXCERPT_LENGTH) };
    }
    return json === 'null' ? null : new RawJson(json);
  }
}

/** It does not begin with half a character. */
function endOf(text: string, length: number): string {
  return text.slice(-length).replace(/^\p{Cs}/u, '');
}

function toStorableJson(text: string): string | undefined {
  try {
    if (!isStorable(JSON.parse(text), MAX_DEPTH)) return undefined;
  } catch {
    return undefined;
  }
  return stringifyTagged(JSON.parse(tagNumbers(text, NUMBER_TAG)), NUMBER_TAG);
}

/** The broker rejects lone surrogates and deep nesting. */
function isStorable(value: unknown, levels: number): boolean {
  if (typeof value === 'string') return value.isWellFormed();
  if (typeof value !== 'object' || value === null) return true;
  return levels > 0 && Object.entries(value).every((entry) => entry.every((each) => isStorable(each, levels - 1)));
}
