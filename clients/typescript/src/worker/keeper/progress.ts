// Writes the progress of jobs in the background, so that no handler waits for the broker.
import type { StepResponse } from '../../steps/protocol.js';
import { within } from '../../time.js';
import type { Context, Lease } from './lease.js';

/** How long an ack waits. A guess. */
const FLUSH_MS = 2000;

interface Held {
  readonly lease: Lease;
  readonly index: number;
}

export function isProgress(write: string): boolean {
  return write.startsWith('"op":"progress"');
}

/** A job has one write in flight. Of the values that follow meanwhile, only the last is sent. */
export class Progress {
  readonly #context: Context;
  readonly #unsent = new Map<string, string>();
  readonly #writers = new Map<string, Promise<void>>();
  #lastError?: string;

  constructor(context: Context) {
    this.#context = context;
  }

  add(job: Held, write: string): StepResponse {
    const key = keyOf(job);
    this.#unsent.set(key, write);
    if (!this.#writers.has(key)) this.#writers.set(key, this.#writeAll(job, key));
    return { status: 'saved' };
  }

  /** The broker drops progress that arrives after its job's ack. */
  async flush(jobs: readonly Held[]): Promise<void> {
    if (this.#writers.size === 0) return;
    await within(FLUSH_MS, Promise.all(jobs.flatMap((job) => this.#writers.get(keyOf(job)) ?? [])));
  }

  async #writeAll({ lease, index }: Held, key: string): Promise<void> {
    const { steps, state } = this.#context;
    for (let write = this.#unsent.get(key); write !== undefined; write = this.#unsent.get(key)) {
      this.#unsent.delete(key);
      const { error } = await steps.send(lease, index, 'write', write);
      if (!error || error === this.#lastError) continue;
      this.#lastError = error;
      state.log.warn(
        `cannot write the progress of job ${lease.messages[index]!.jobId} of queue ${lease.queue}: ${error}`,
      );
    }
    this.#writers.delete(key);
  }
}

function keyOf({ lease, index }: Held): string {
  return `${lease.id} ${index}`;
}
