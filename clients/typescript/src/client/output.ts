// Reads the logs of jobs, and the values of many with one long poll.
import { BrokerError } from '../base/errors.js';
import { pause } from '../base/time.js';
import { ignoreUnknownJob } from '../protocol/http/response.js';
import { objectWith } from '../protocol/http/shapes.js';
import type { RequestOptions, Transport } from '../protocol/http/transport.js';
import { jobPath } from '../protocol/message.js';
import type { OutputPage, OutputPosition, OutputSource, StoredLine } from '../protocol/output.js';
import { MAX_ITEMS } from '../protocol/request-size.js';

const WAIT_MS = 10_000; // a guess
/** Before each poll, so that the readers of the last one return. A large poll costs more. */
const PAUSE_MS = 20;
const PAUSE_PER_JOB_MS = 0.3;
/** More than a stored log has, but a running job may add them without end. */
const MAX_LOG_PAGES = 64;

interface Reader {
  readonly position: OutputPosition;
  resolve(page: OutputPage): void;
  reject(error: unknown): void;
}

type Result = { index: number } & (OutputPage | { status: number; code: string; error: string });

export class OutputReader implements OutputSource {
  readonly #transport: Transport;
  readonly #options: () => RequestOptions;
  readonly #readers = new Set<Reader>();
  #isPolling = false;
  #request?: { readonly open: AbortController; readonly waitMs: number };

  constructor(transport: Transport, options: () => RequestOptions) {
    this.#transport = transport;
    this.#options = options;
  }

  /** A job that cannot be read must not fail the poll that it would share. */
  async open({ queue, jobId }: OutputPosition, signal: AbortSignal): Promise<boolean> {
    const path = `${jobPath(queue, jobId)}/output?after=${Number.MAX_SAFE_INTEGER}`;
    return !!(await this.#transport.request(path, { signal, expect: objectWith('entries') }).catch(ignoreUnknownJob));
  }

  /** It outlasts any outage. */
  async next(position: OutputPosition, signal: AbortSignal): Promise<OutputPage> {
    signal.throwIfAborted();
    const reader = { position, ...Promise.withResolvers<OutputPage>() };
    this.#readers.add(reader);
    const abort = () => reader.reject(signal.reason);
    signal.addEventListener('abort', abort);
    if (this.#request?.waitMs) this.#request.open.abort();
    if (!this.#isPolling) void this.#run();
    try {
      return await reader.promise;
    } finally {
      signal.removeEventListener('abort', abort);
      this.#readers.delete(reader);
      if (this.#readers.size === 0) this.#request?.open.abort();
    }
  }

  async lines(queue: string, jobId: string): Promise<StoredLine[] | undefined> {
    const request = { ...this.#options(), expect: objectWith('lines') };
    const lines: (StoredLine & { offset: number })[] = [];
    for (let pages = 0; pages < MAX_LOG_PAGES; pages++) {
      const path = `${jobPath(queue, jobId)}/log?after=${lines.at(-1)?.offset ?? 0}`;
      const page = await this.#transport
        .request<{ lines: typeof lines; more: boolean }>(path, request)
        .catch(ignoreUnknownJob);
      if (!page) return undefined;
      lines.push(...page.lines);
      if (!page.more) break;
    }
    return lines;
  }

  async #run(): Promise<void> {
    this.#isPolling = true;
    while (this.#readers.size > 0) {
      await pause(Math.max(PAUSE_MS, Math.min(this.#readers.size, MAX_ITEMS) * PAUSE_PER_JOB_MS));
      // Only a poll that has found nothing is replaced for a newcomer, so a stream of newcomers cannot keep every
      // response from arriving.
      if (!(await this.#poll(0)) && this.#readers.size <= MAX_ITEMS) await this.#poll(WAIT_MS);
    }
    this.#isPolling = false;
  }

  /** Returns whether it has served a reader. */
  async #poll(waitMs: number): Promise<boolean> {
    const readers = [...this.#readers].slice(0, MAX_ITEMS);
    if (readers.length === 0) return false;
    // The others come first in the next poll.
    for (const reader of readers) if (this.#readers.delete(reader)) this.#readers.add(reader);
    const { signal } = (this.#request = { open: new AbortController(), waitMs }).open;
    const body = JSON.stringify({ jobs: readers.map(({ position }) => position), timeoutMs: waitMs });
    try {
      const request = { body, waitMs, signal, expect: objectWith('results') };
      const { results } = await this.#transport.request<{ results: Result[] }>('output/read', request);
      for (const result of results) serve(readers[result.index]!, result);
      return results.length > 0;
    } catch (error) {
      if (signal.aborted) return false;
      for (const reader of readers) reader.reject(error);
      return true;
    } finally {
      this.#request = undefined;
    }
  }
}

function serve(reader: Reader, result: Result): void {
  if ('entries' in result) reader.resolve(result);
  else if (result.status !== 404) reader.reject(new BrokerError(result.error, result.status, result.code));
  else reader.resolve({ entries: [], ended: true }); // it has been deleted, which is an end too
}
