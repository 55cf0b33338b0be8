// Writes the progress of jobs in the background, so that no handler has to wait for the broker.
import { within } from '../../base/time.js';
import type { StepRequest, StepResponse } from '../../protocol/steps.js';
import { keyOf, type Context, type Held } from '../keeper/lease.js';
import type { StepRequests } from './steps.js';

/** How long an ack waits. A guess. */
const FLUSH_MS = 2000;

interface Unsent {
  readonly write: string;
  readonly waiters: ((response: StepResponse) => void)[];
}

export function isProgress(write: string): boolean {
  return write.startsWith('"op":"progress"');
}

/** A job has one write in flight. Of the values that follow meanwhile, only the last is sent. */
export class Progress {
  readonly #context: Context;
  readonly #steps: StepRequests;
  readonly #unsent = new Map<string, Unsent>();
  readonly #writers = new Map<string, Promise<void>>();
  #lastError?: string;

  constructor(context: Context, steps: StepRequests) {
    this.#context = context;
    this.#steps = steps;
  }

  /** The kind `write` waits for the response to this value, or to a later one that replaces it. */
  add(job: Held, ...[kind, write]: StepRequest): Promise<StepResponse> {
    const key = keyOf(job);
    const waiters = this.#unsent.get(key)?.waiters ?? [];
    this.#unsent.set(key, { write, waiters });
    if (!this.#writers.has(key)) this.#writers.set(key, this.#writeAll(job, key));
    return new Promise((resolve) => (kind === 'write' ? waiters.push(resolve) : resolve({ status: 'saved' })));
  }

  /** The broker drops progress that arrives after its job's ack. */
  async flush(jobs: readonly Held[]): Promise<void> {
    if (this.#writers.size === 0) return;
    await within(FLUSH_MS, Promise.all(jobs.flatMap((job) => this.#writers.get(keyOf(job)) ?? [])));
  }

  async #writeAll({ lease, index }: Held, key: string): Promise<void> {
    const { state } = this.#context;
    for (let next = this.#unsent.get(key); next; next = this.#unsent.get(key)) {
      this.#unsent.delete(key);
      const response = await this.#steps.send(lease, index, 'write', next.write);
      for (const resolve of next.waiters) resolve(response);
      const { error } = response;
      const isUnreported = error && next.waiters.length === 0 && error !== this.#lastError;
      if (!isUnreported) continue;
      this.#lastError = error;
      state.log.warn(
        `cannot write the progress of job ${lease.messages[index]!.jobId} of queue ${lease.queue}: ${error}`,
      );
    }
    this.#writers.delete(key);
  }
}
