import { Worker as Thread } from 'node:worker_threads';
import { QueenError } from '../../base/errors.js';
import { now } from '../../base/time.js';
import type { Policy } from '../../jobs/job.js';
import { RELEASED, type Outcome } from '../../jobs/outcome.js';
import { isOutput, NO_RESPONSE, type StepLink } from '../../protocol/steps.js';
import { Channel } from '../common/channel.js';
import { Arrival, type Delivery } from '../common/delivery.js';
import { MAX_WAIT_MS } from '../common/limits.js';
import type { WorkerState } from '../common/state.js';
import {
  DONE,
  ENDED,
  HELD,
  REVOKED,
  WAITING,
  type ClientApi,
  type HostApi,
  type KeeperApi,
  type KeeperOptions,
  type PopBody,
  type PopRequest,
  type PopResult,
} from './protocol.js';
import { SOURCE } from './source.js';
import { summarize } from './summary.js';

/** A released message that is this close to its queue's maximum age may expire before its next pop. A guess. */
const NEAR_REMOVAL_MS = 3_600_000;

export interface Popped {
  readonly deliveries: Delivery[];
  readonly transferMs: number;
  /** Whether the queue has a limit. */
  readonly limited: boolean;
}

/** A pop that is sent with an ack. `receive` is called exactly once. */
export interface Refill {
  readonly request: PopRequest;
  readonly receive: (popped?: Popped) => void;
}

/** Starts the keeper's thread, and is the host's way to it. */
export class KeeperClient {
  readonly channel: Channel<KeeperApi>;
  readonly #state: WorkerState;
  readonly #thread: Thread;
  readonly #policyIds = new Map<Policy, number>();
  #collecting = false;
  #closing = false;
  #isCutOff = false;

  constructor(options: KeeperOptions, host: HostApi, state: WorkerState) {
    this.#state = state;
    // The application's loaders and instrumentation have no business in this thread.
    const env = { ...process.env, NODE_OPTIONS: '' };
    const thread = (this.#thread = new Thread(SOURCE, { eval: true, workerData: options, execArgv: [], env }));
    const api: ClientApi = { ...host, setCutOff: (value) => (this.#isCutOff = value) };
    this.channel = new Channel((envelope) => thread.postMessage(envelope), api);
    thread.on('message', (messages: unknown[]) => messages.forEach((message) => this.channel.receive(message)));
    thread.on('error', (cause) => state.fail(new QueenError('the thread that renews leases has failed', { cause })));
    thread.on('exit', () => {
      const reason = 'the thread that renews leases has ended';
      if (!this.#closing) state.fail(new QueenError(reason));
      this.channel.close(reason);
    });
  }

  async pop(request: PopRequest): Promise<Popped | undefined> {
    return this.#parse(request, await this.channel.call('pop', request));
  }

  #parse(request: PopRequest, popped?: PopResult): Popped | undefined {
    if (!popped) return undefined;
    const { text, ticket, cells, times, transferMs } = popped;
    const body = JSON.parse(text) as PopBody;
    const { leaseId, messages, errors = [], limited = false } = body;
    if (ticket !== undefined) this.channel.notify('adopt', ticket, summarize(body, request));
    for (const { detail } of errors) this.#state.log.error(detail);
    if (messages.length === 0) return undefined;
    const arrival = request.hasBatches ? new Arrival(text, messages.length) : undefined;
    const receivedAt = now();
    return {
      deliveries: messages.map((message, index) => ({ message, leaseId, cells, times, index, receivedAt, arrival })),
      transferMs,
      limited,
    };
  }

  /** Marks a job as running under `policy`, or else as not to be run. Returns false if the keeper has withdrawn it. */
  take({ cells, times, index }: Delivery, policy?: Policy): boolean {
    if (Atomics.compareExchange(cells, index, WAITING, policy ? this.#idOf(policy) : ENDED) !== WAITING) return false;
    if (policy) times[2 * index] = Date.now();
    return true;
  }

  /**
   * Whether a job that has waited in the worker must be popped again. A seek may have given it to another pop, and only
   * a new pop would show that. A job near its queue's maximum age stays, because only its lease keeps it from removal.
   */
  isStale({ receivedAt, message }: Delivery, time: number, maxAgeMs = Infinity): boolean {
    if (time < receivedAt + MAX_WAIT_MS || message.lastDelivery || this.#isCutOff) return false;
    return Date.now() - Date.parse(message.createdAt) + NEAR_REMOVAL_MS < maxAgeMs;
  }

  /** Takes a job for a batch, unless it must not start. The keeper then only renews its lease. */
  hold({ cells, index }: Delivery): boolean {
    return cells[index] === HELD || Atomics.compareExchange(cells, index, WAITING, HELD) === WAITING;
  }

  /** The keeper applies the timeout of a batch's call to its first job. */
  startCall(deliveries: readonly Delivery[], policy: Policy): void {
    const time = Date.now();
    for (const { times, index } of deliveries) times[2 * index] = time;
    Atomics.store(deliveries[0]!.cells, deliveries[0]!.index, this.#idOf(policy));
  }

  endCall({ cells, index }: Delivery): void {
    Atomics.store(cells, index, HELD);
  }

  linkOf(delivery: Delivery): StepLink {
    return (...request) => {
      const { leaseId, index, cells } = delivery;
      // A handler may outlive its worker.
      if (!isOutput(request))
        return this.channel.call('step', leaseId, index, ...request).catch(() => ({ status: 'lost' }));
      delivery.hasOutput = true;
      this.channel.notify('addOutput', leaseId, index, cells[index]!, ...request);
      return NO_RESPONSE;
    };
  }

  /** Has a job acknowledged, and `rest` released. Returns false if the keeper has reported its timeout already. */
  finish(
    { leaseId, cells, times, index, hasOutput }: Delivery,
    outcome: Outcome,
    rest: readonly Delivery[],
    durationMs = 0,
    refill?: () => Refill,
  ): boolean {
    times[2 * index + 1] = durationMs;
    const cell = cells[index]!;
    const needsMessage = outcome.result ?? outcome.emits ?? outcome.hasMail ?? refill ?? hasOutput;
    const plain = cell !== ENDED && outcome.status === 'completed' && !needsMessage;
    const ended = plain ? DONE : ENDED;
    const isInBatch = cell === HELD || cell === REVOKED;
    if (isInBatch) Atomics.store(cells, index, ended); // the keeper does not end the job of a batch
    const isWithdrawn =
      !isInBatch && cell !== ENDED && (cell < 0 || Atomics.compareExchange(cells, index, cell, ended) !== cell);
    if (isWithdrawn) {
      this.channel.notify('returnedLate', leaseId, index);
      return false;
    }
    if (refill) {
      const { request, receive } = refill();
      this.channel
        .call('finishAndPop', leaseId, index, outcome, request)
        .then((popped) => receive(this.#parse(request, popped)))
        .catch((error: unknown) => this.#closing || this.#state.fail(error));
    } else if (!plain) {
      const released = outcome.status === 'completed' ? [] : rest.map((each) => each.index);
      this.channel.notify('finish', leaseId, index, outcome, released);
    } else if (!this.#collecting) {
      // If a handler blocks the event loop before this runs, the keeper finds the job by itself.
      this.#collecting = true;
      setImmediate(() => {
        this.#collecting = false;
        this.channel.notify('collect');
      });
    }
    return true;
  }

  /** Gives up jobs that are not running. */
  release(deliveries: readonly Delivery[]): void {
    for (const leaseId of new Set(deliveries.map((each) => each.leaseId))) {
      const [first, ...rest] = deliveries.filter((each) => each.leaseId === leaseId).map(({ index }) => index);
      this.channel.notify('finish', leaseId, first!, RELEASED, rest);
    }
  }

  async close(): Promise<void> {
    try {
      await this.channel.call('close');
    } finally {
      this.#closing = true;
      await this.#thread.terminate();
    }
  }

  #idOf(policy: Policy): number {
    let id = this.#policyIds.get(policy);
    if (id === undefined) {
      id = this.#policyIds.size + 1;
      this.#policyIds.set(policy, id);
      this.channel.notify('define', id, policy);
    }
    return id;
  }
}
