// Makes the requests for the steps of all jobs. A lone write goes out at once, and those that arrive during a
// request share the next one.
import { setImmediate } from 'node:timers/promises';
import { BrokerError, describe, hasStatus, lacksKey, UnavailableError } from '../../base/errors.js';
import { now, pause, within } from '../../base/time.js';
import { isUnknownRoute, tooOldFor } from '../../protocol/compat.js';
import { objectWith } from '../../protocol/http/shapes.js';
import { jobPath } from '../../protocol/message.js';
import { sendHalves, takeBatch } from '../../protocol/request-size.js';
import { members, RENEW, type StepRequest, type StepResponse } from '../../protocol/steps.js';
import type { Context, Held, Lease } from '../keeper/lease.js';
import type { OutputWriter } from './output.js';

/** How long a write waits for those of a busy host. A guess. */
const GATHER_MS = 5;
/** A write is then probably being resent. A guess. */
const OVERDUE_MS = 500;
/** How often, and for how many leases, a workflow's save is resent after an error. These are guesses. */
const RESEND_MS = 1000;
const RESEND_LEASES = 10;
const LOST_VALUES = 'lost_values';

interface Write extends Held {
  readonly arrivedAt: number;
  readonly item: string;
  resolve(response: StepResponse): void;
}

export class StepRequests {
  readonly #context: Context;
  readonly #output: OutputWriter;
  readonly #unsent: Write[] = [];
  #sending = false;
  /** How many saves are being resent after an error. */
  #failing = 0;
  /** When the oldest unconfirmed write arrived. */
  #oldest = Infinity;

  constructor(context: Context, output: OutputWriter) {
    this.#context = context;
    this.#output = output;
  }

  /** Whether writes are waiting for the broker to return. */
  get overdue(): boolean {
    return this.#failing > 0 || now() > this.#oldest + OVERDUE_MS;
  }

  /** Never rejects. */
  send(lease: Lease, index: number, ...[kind, text]: StepRequest): Promise<StepResponse> {
    if (kind === 'overrun') {
      lease.timeOut(index, text);
      return Promise.resolve({});
    }
    const deadline = now() + lease.lengthMs; // the job must then run again anyway
    if (kind === 'read') return this.#read(lease, index, text, deadline);
    const item = `{${lease.fenceOf(index)},${text}}`;
    if (kind === 'create') return this.#request(deadline, 'steps/children', 'status', item);
    const written = this.#add(lease, index, item);
    if (!text.endsWith(RENEW)) return written; // only the saves of a workflow have that
    return written.then((response) => (mayPass(response) ? this.#resend(lease, index, item, response) : response));
  }

  /**
   * A read names only the job's id, so after the lease it may show a later run or job. A late read therefore confirms
   * the lease with a write: the release of a wait that does not exist, which changes nothing. A broker that lacks
   * `release` rejects the request, and has no continuations either.
   */
  async #read(lease: Lease, index: number, suffix: string, deadline: number): Promise<StepResponse> {
    const path = jobPath(lease.queue, lease.messages[index]!.jobId!) + suffix;
    const read = await this.#request(deadline, path, suffix ? 'children' : 'state');
    if (read.status !== undefined || now() <= lease.certainUntil) return read;
    const item = `{${lease.fenceOf(index)},${members({ op: 'release', name: `$lease ${lease.id}` })}}`;
    const response = await this.#request(now() + lease.lengthMs, 'steps', 'results', `{"items":[${item}]}`);
    const result = response.results?.[0] ?? response;
    if (result.status === 'cancelled') return { ...read, holderCancelled: true };
    return result.status === 'saved' || result.status === 'rejected' ? read : result;
  }

  /** In the end the value counts as unstorable, so that its step does not run again. */
  async #resend(lease: Lease, index: number, item: string, response: StepResponse): Promise<StepResponse> {
    const { log, closed } = this.#context.state;
    const deadline = now() + RESEND_LEASES * lease.lengthMs;
    const job = `job ${lease.messages[index]!.jobId} of queue ${lease.queue}`;
    log.warn(`a save of ${job} failed and will be repeated: ${response.error}`);
    this.#failing++;
    while (mayPass(response) && now() < deadline) {
      await pause(RESEND_MS, closed.signal);
      response = await this.#add(lease, index, item);
    }
    this.#failing--;
    return mayPass(response) ? { ...response, status: 'rejected' } : response;
  }

  #add(lease: Lease, index: number, item: string): Promise<StepResponse> {
    return new Promise((resolve) => {
      this.#unsent.push({ lease, index, arrivedAt: now(), item, resolve });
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
      const batch = takeBatch(this.#unsent, ({ item }) => item.length);
      await this.#output.flush(batch);
      for (const write of batch.filter(lacksValues))
        write.resolve({ status: 'failed', code: LOST_VALUES, error: write.lease.lostValues.get(write.index)!.error });
      if (!batch.every(lacksValues)) await this.#write(batch.filter((write) => !lacksValues(write)));
    }
    this.#sending = false;
    this.#oldest = Infinity;
  }

  /** A write outlasts any outage. The broker takes it unless another worker has the job. */
  async #write(batch: Write[]): Promise<void> {
    const body = `{"items":[${batch.map(({ item }) => item).join()}]}`;
    const response = await this.#request(Infinity, 'steps', 'results', body);
    // One item can fail a request.
    const hasFailed = response.error !== undefined || lacksKey(response);
    if (hasFailed && batch.length > 1) return sendHalves(batch, (half) => this.#write(half));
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

/** A saved step does not run again, so nothing would replace its lost values. */
function lacksValues({ lease, index, item }: Write): boolean {
  if (!lease.lostValues.has(index)) return false;
  const { op, kind } = JSON.parse(item) as { op: string; kind?: string };
  return op === 'save' && kind !== 'interrupted';
}

/** Whether a request has had an error such as 500 or 403, which says nothing about its content. */
function mayPass(response: StepResponse): boolean {
  return response.status === 'failed' && !lacksKey(response) && response.code !== LOST_VALUES;
}
