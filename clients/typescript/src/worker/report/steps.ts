// Makes the requests for the steps of all jobs: it reads saved steps, writes saves and waits, and creates children.
//
// This runs in the keeper, the worker's thread for leases and acks. The requests come from the handlers in the *host*,
// which is the application's thread. A lone write goes out at once, and those that arrive during a request share the
// next one.
import { setImmediate } from 'node:timers/promises';
import { BrokerError, describe, hasStatus, lacksKey, UnavailableError } from '../../base/errors.js';
import { now, pause, within } from '../../base/time.js';
import { objectWith } from '../../protocol/http/shapes.js';
import { jobPath } from '../../protocol/message.js';
import { sendHalves, takeBatch } from '../../protocol/request-size.js';
import { members, RENEW, type StepRequest, type StepResponse } from '../../protocol/steps.js';
import type { Context, Held, Lease } from '../keeper/lease.js';
import type { OutputWriter } from './output.js';

/** The longest time for which a write waits for further ones from a busy host. A guess. */
const GATHER_MS = 5;
/** A write that is unconfirmed for this long is overdue: the transport is probably resending it. A guess. */
const OVERDUE_MS = 500;
/** The pause before a workflow's save is resent after an error. A guess. */
const RESEND_MS = 1000;
/** For how many lease lengths such a save is resent. A guess. */
const RESEND_LEASES = 10;
/** The error code for a save that is not sent because its job's output values could not be stored. */
const LOST_VALUES = 'lost_values';

/** A write that waits to be sent. `item` is its JSON. */
interface Write extends Held {
  readonly arrivedAt: number;
  readonly item: string;
  resolve(response: StepResponse): void;
}

/** Sends the step requests of one worker. Writes are batched, with one batch in flight. */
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

  /**
   * Whether a write is overdue or being resent, as in an outage. The worker then makes no pop. If a lease has expired
   * meanwhile, a pop could receive the same job again, and the broker would then reject the save.
   */
  get overdue(): boolean {
    return this.#failing > 0 || now() > this.#oldest + OVERDUE_MS;
  }

  /** Makes a job's request, and returns the response. It never rejects: a failure is a response too. */
  send(lease: Lease, index: number, ...[kind, text]: StepRequest): Promise<StepResponse> {
    if (kind === 'overrun') {
      // A step has not stopped after its own timeout, so its whole attempt times out. The broker is not involved.
      lease.timeOut(index, text);
      return Promise.resolve({});
    }
    const deadline = now() + lease.lengthMs; // after a lease without the broker, the job must run again anyway
    if (kind === 'read') return this.#read(lease, index, text, deadline);
    const item = `{${lease.fenceOf(index)},${text}}`;
    if (kind === 'create') return this.#request(deadline, 'steps/children', 'status', item); // child jobs
    const written = this.#add(lease, index, item);
    // Only the saves of a workflow end with `RENEW`, the member that gives a job its retries back.
    if (!text.endsWith(RENEW)) return written;
    return written.then((response) => (mayPass(response) ? this.#resend(lease, index, item, response) : response));
  }

  /**
   * Reads a job's steps or children or, with an empty `suffix` of the path, its status.
   *
   * The request names only the job's id. After the end of the lease, that id may belong to another job, or to the job's
   * next run after `continueWith`. A read that ends after the lease may have expired therefore confirms the lease, with
   * a write that changes nothing: the release of a wait that does not exist.
   */
  async #read(lease: Lease, index: number, suffix: string, deadline: number): Promise<StepResponse> {
    const path = jobPath(lease.queue, lease.messages[index]!.jobId!) + suffix;
    const read = await this.#request(deadline, path, suffix ? 'children' : 'state');
    // Only a failed read has a `status`. Until `certainUntil`, the lease cannot have expired.
    if (read.status !== undefined || now() <= lease.certainUntil) return read;
    const item = `{${lease.fenceOf(index)},${members({ op: 'release', name: `$lease ${lease.id}` })}}`;
    const response = await this.#request(now() + lease.lengthMs, 'steps', 'results', `{"items":[${item}]}`);
    const result = response.results?.[0] ?? response;
    // The job has been cancelled, so the read may show a new job with the same id.
    if (result.status === 'cancelled') return { ...read, holderCancelled: true };
    return result.status === 'saved' ? read : result;
  }

  /**
   * Repeats a workflow's save after an error that may pass. If the error lasts, the result is `rejected`. The value
   * then counts as unstorable, so that its step does not run again.
   */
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

  /** Queues a write for the next request, and returns its own result. */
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
      // The jobs of the previous request are about to write again, so wait for them. Otherwise the jobs would split
      // into two groups that take turns. The host sends those writes before it responds to a later ping.
      await setImmediate();
      await within(GATHER_MS, this.#context.host.call('ping'));
      const batch = takeBatch(this.#unsent, ({ item }) => item.length);
      await this.#output.flush(batch); // a step's output must be stored before its save
      for (const write of batch.filter(lacksValues))
        write.resolve({ status: 'failed', code: LOST_VALUES, error: write.lease.lostValues.get(write.index)!.error });
      if (!batch.every(lacksValues)) await this.#write(batch.filter((write) => !lacksValues(write)));
    }
    this.#sending = false;
    this.#oldest = Infinity;
  }

  /**
   * Sends a batch of writes, and waits through any outage. The broker accepts a late save unless another worker has
   * taken the job.
   */
  async #write(batch: Write[]): Promise<void> {
    const body = `{"items":[${batch.map(({ item }) => item).join()}]}`;
    const response = await this.#request(Infinity, 'steps', 'results', body);
    // One bad item can fail the whole request, so a failed batch is halved until that item is alone.
    const hasFailed = response.error !== undefined || lacksKey(response); // `lacksKey`: the broker cannot decrypt
    if (hasFailed && batch.length > 1) return sendHalves(batch, (half) => this.#write(half));
    batch.forEach((write, index) => write.resolve(response.results?.[index] ?? response));
  }

  /** Makes one request, and turns an error into a response. `field` is a member that a valid response has. */
  async #request(deadline: number, path: string, field: string, body?: string): Promise<StepResponse> {
    const { transport, state } = this.#context;
    const { signal } = state.closed;
    try {
      return await transport.request(path, { body, expect: objectWith(field), deadline, urgent: true, signal });
    } catch (error) {
      if (error instanceof UnavailableError || signal.aborted) return { status: 'lost' };
      return {
        status: hasStatus(error, 400, 413) ? 'rejected' : 'failed',
        error: describe(error),
        code: error instanceof BrokerError ? error.code : undefined,
        tooLarge: hasStatus(error, 413),
      };
    }
  }
}

/**
 * Whether a write would save a step of a job whose output values are lost. It must not, because a saved step does not
 * run again, so nothing would write those values again.
 */
function lacksValues({ lease, index, item }: Write): boolean {
  if (!lease.lostValues.has(index)) return false;
  const { op, kind } = JSON.parse(item) as { op: string; kind?: string };
  // The kind `interrupted` only records that a step was cut off. That step still runs again.
  return op === 'save' && kind !== 'interrupted';
}

/**
 * Whether a request has had an error that may go away soon, such as 500 or 403, which says nothing about its content. A
 * missing decryption key and lost output values are not such errors.
 */
function mayPass(response: StepResponse): boolean {
  return response.status === 'failed' && !lacksKey(response) && response.code !== LOST_VALUES;
}
