// Writes the progress of jobs in the background, so that a handler need not wait for the broker.
//
// This runs in the keeper, the worker's thread for leases and acks. Progress travels in the requests for steps (see
// steps.ts).
import { within } from '../../base/time.js';
import type { StepRequest, StepResponse } from '../../protocol/steps.js';
import { keyOf, type Context, type Held } from '../keeper/lease.js';
import type { StepRequests } from './steps.js';

/** The longest time for which an ack waits for its job's progress. A guess. */
const FLUSH_MS = 2000;

/** A job's latest progress that has not been sent, and the callers who wait for the response. */
interface Unsent {
  readonly write: string;
  readonly waiters: ((response: StepResponse) => void)[];
}

/** Whether the JSON members of a step request are a write of progress. */
export function isProgress(write: string): boolean {
  return write.startsWith('"op":"progress"');
}

/** Keeps at most one write in flight for each job. Of the values that arrive meanwhile, only the last is sent. */
export class Progress {
  readonly #context: Context;
  readonly #steps: StepRequests;
  readonly #unsent = new Map<string, Unsent>();
  /** The loop of each job that has a write in flight. */
  readonly #writers = new Map<string, Promise<void>>();
  /** The error in the last warning, which is not logged twice in a row. */
  #lastError?: string;

  constructor(context: Context, steps: StepRequests) {
    this.#context = context;
    this.#steps = steps;
  }

  /**
   * Takes a job's progress. The kind is `write` if the handler has asked to wait for the broker. The result is then the
   * response to this value, or to a later one that replaces it. With the kind `progress`, it resolves at once.
   */
  add(job: Held, ...[kind, write]: StepRequest): Promise<StepResponse> {
    const key = keyOf(job);
    const waiters = this.#unsent.get(key)?.waiters ?? [];
    this.#unsent.set(key, { write, waiters });
    if (!this.#writers.has(key)) this.#writers.set(key, this.#writeAll(job, key));
    return new Promise((resolve) => (kind === 'write' ? waiters.push(resolve) : resolve({ status: 'saved' })));
  }

  /** Waits until the progress of these jobs is written, because the broker drops any that arrives after the ack. */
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
      // A caller who waits gets the error in the response, so it needs no warning.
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
