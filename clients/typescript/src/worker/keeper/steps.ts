// Makes the requests for the steps of all jobs. A lone write goes out at once, and those that arrive during a
// request share the next one.
import { setImmediate } from 'node:timers/promises';
import { sendHalves, takeBatch } from '../../batch.js';
import { isUnknownRoute, tooOldFor } from '../../compat.js';
import { BrokerError, describe, hasStatus, lacksKey, UnavailableError } from '../../errors.js';
import { objectWith } from '../../http/shapes.js';
import { jobPath } from '../../message.js';
import type { StepRequest, StepResponse } from '../../steps/protocol.js';
import { now, within } from '../../time.js';
import type { Context, Lease } from './lease.js';

/** How long a write waits for those of a busy host. A guess. */
const GATHER_MS = 5;
/** A write is then probably being resent. A guess. */
const OVERDUE_MS = 500;

interface Write {
  readonly arrivedAt: number;
  readonly item: string;
  resolve(response: StepResponse): void;
}

export class StepRequests {
  readonly #context: Context;
  readonly #unsent: Write[] = [];
  #sending = false;
  /** When the oldest unconfirmed write arrived. */
  #oldest = Infinity;

  constructor(context: Context) {
    this.#context = context;
  }

  /** Whether writes are waiting for the broker to return. */
  get overdue(): boolean {
    return now() > this.#oldest + OVERDUE_MS;
  }

  /** Never rejects. */
  send(lease: Lease, index: number, ...[kind, text]: StepRequest): Promise<StepResponse> {
    const { partitionId, offset, jobId } = lease.messages[index]!;
    if (kind === 'overrun') {
      lease.timeOut(index, text);
      return Promise.resolve({});
    }
    const deadline = now() + lease.lengthMs; // the job must then run again anyway
    if (kind === 'read')
      return this.#request(deadline, jobPath(lease.queue, jobId!) + text, text ? 'children' : 'state');
    const item = `{"partitionId":"${partitionId}","offset":${offset},"leaseId":"${lease.id}",${text}}`;
    if (kind === 'create') return this.#request(deadline, 'steps/children', 'status', item);
    return new Promise((resolve) => {
      this.#unsent.push({ arrivedAt: now(), item, resolve });
      if (!this.#sending) void this.#run();
    });
  }

  async #run(): Promise<void> {
    this.#sending = true;
    while (this.#unsent.length > 0) {
      this.#oldest = this.#unsent[0]!.arrivedAt;
      // The jobs of the previous request are about to write again. The host sends those writes before it responds to
      // a later ping. Without this wait, the jobs would split into two groups that take turns.
      await setImmediate();
      await within(GATHER_MS, this.#context.host.call('ping'));
      await this.#write(takeBatch(this.#unsent, ({ item }) => item.length));
    }
    this.#sending = false;
    this.#oldest = Infinity;
  }

  /** A write outlasts any outage. The broker takes it unless another worker has the job. */
  async #write(batch: Write[]): Promise<void> {
    const body = `{"items":[${batch.map(({ item }) => item).join()}]}`;
    const response = await this.#request(Infinity, 'steps', 'results', body);
    const isCausedByAnItem = response.status === 'rejected' || lacksKey(response);
    if (isCausedByAnItem && batch.length > 1) return sendHalves(batch, (half) => this.#write(half));
    batch.forEach((write, index) => write.resolve(response.results?.[index] ?? response));
  }

  async #request(deadline: number, path: string, field: string, body?: string): Promise<StepResponse> {
    const { transport, state } = this.#context;
    const { signal } = state.closed;
    try {
      return await transport.request(path, { body, expect: objectWith(field), deadline, urgent: true, signal });
    } catch (error) {
      const cause = isUnknownRoute(error) ? tooOldFor(`steps: ${describe(error)}`) : describe(error);
      if (error instanceof UnavailableError || signal.aborted) return { status: 'lost' };
      return {
        status: hasStatus(error, 400, 413) ? 'rejected' : 'failed',
        error: cause,
        code: error instanceof BrokerError ? error.code : undefined,
        tooLarge: hasStatus(error, 413),
      };
    }
  }
}
