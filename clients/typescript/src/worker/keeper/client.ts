// The host's side of the connection to the keeper. The *host* is the application's thread, and the *keeper* is the
// thread that makes the pops, renews leases and sends acks.
//
// Fetchers pop through this class, and pools start and end jobs through it. For a short job, that only changes the
// job's *cell*, an integer in shared memory. The cell of a running job is positive: it is the id of the handler's
// *policy*, which has options such as the timeout. A waiting job has 0, and all other states are negative (see
// protocol.ts). A second shared array, `times`, has a job's start time at `2 * index`, and its duration after that.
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

/** The jobs of one pop, as the fetcher receives them. */
export interface Popped {
  readonly deliveries: Delivery[];
  /** How long the response took to arrive. */
  readonly transferMs: number;
  /** Whether the queue has a limit on its running jobs or its rate. */
  readonly limited: boolean;
}

/** A pop that is sent with an ack, to refill that job's slot. `receive` gets the result, also if it is empty. */
export interface Refill {
  readonly request: PopRequest;
  readonly receive: (popped?: Popped) => void;
}

/** Starts the keeper's thread, and passes it the starts and outcomes of jobs. The worker fails if the thread does. */
export class KeeperClient {
  readonly channel: Channel<KeeperApi>;
  readonly #state: WorkerState;
  readonly #thread: Thread;
  /** The id under which the keeper knows each policy. Ids begin at 1, because the cell 0 means `WAITING`. */
  readonly #policyIds = new Map<Policy, number>();
  /** Whether a `collect` message is scheduled. */
  #collecting = false;
  #closing = false;
  /** Whether the keeper's requests to the broker are failing. */
  #isCutOff = false;

  constructor(options: KeeperOptions, host: HostApi, state: WorkerState) {
    this.#state = state;
    // The application's loaders and instrumentation must not be loaded in the keeper's thread.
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

  /** Turns the text of a pop into deliveries. */
  #parse(request: PopRequest, popped?: PopResult): Popped | undefined {
    if (!popped) return undefined;
    const { text, ticket, cells, times, transferMs } = popped;
    const body = JSON.parse(text) as PopBody;
    const { leaseId, messages, errors = [], limited = false } = body;
    // The keeper does not parse a long response, so that only one thread pays for that. It sends a `ticket` instead,
    // and learns from this summary which lease to renew and which jobs to acknowledge.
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

  /**
   * Marks a waiting job as running under `policy` or, without one, as ending without a run. Returns false if the keeper
   * has *withdrawn* the job, for example because it has waited too long or was cancelled. It then must not start.
   */
  take({ cells, times, index }: Delivery, policy?: Policy): boolean {
    if (Atomics.compareExchange(cells, index, WAITING, policy ? this.#idOf(policy) : ENDED) !== WAITING) return false;
    if (policy) times[2 * index] = Date.now();
    return true;
  }

  /**
   * Whether the next job of an ordered partition has waited in the worker for so long that it must be released and
   * popped again. Its partition would otherwise keep the slot, while others wait in the broker. `maxAgeMs` is the age
   * at which the broker removes the queue's messages.
   */
  isStale({ receivedAt, message }: Delivery, time: number, maxAgeMs = Infinity): boolean {
    // A last delivery is exempt. So is every job during an outage, when no pop could bring it back.
    if (time < receivedAt + MAX_WAIT_MS || message.lastDelivery || this.#isCutOff) return false;
    // A job near the maximum age stays too, because only its lease keeps the broker from removing it.
    return Date.now() - Date.parse(message.createdAt) + NEAR_REMOVAL_MS < maxAgeMs;
  }

  /**
   * Marks a job as part of a batch, so that the keeper no longer releases it for waiting too long. Returns false if the
   * job must not start.
   */
  hold({ cells, index }: Delivery): boolean {
    return cells[index] === HELD || Atomics.compareExchange(cells, index, WAITING, HELD) === WAITING;
  }

  /** Marks the start of a batch's call. Only its first job counts as running, and the keeper times the call by it. */
  startCall(deliveries: readonly Delivery[], policy: Policy): void {
    const time = Date.now();
    for (const { times, index } of deliveries) times[2 * index] = time;
    Atomics.store(deliveries[0]!.cells, deliveries[0]!.index, this.#idOf(policy));
  }

  /** Marks the end of a batch's call. Takes the call's first job. */
  endCall({ cells, index }: Delivery): void {
    Atomics.store(cells, index, HELD);
  }

  /** Returns the function through which a job sends its steps, progress and output to the keeper. */
  linkOf(delivery: Delivery): StepLink {
    return (...request) => {
      const { leaseId, index, cells } = delivery;
      // The call fails if the handler has outlived its worker. The job then learns that its lease is lost.
      if (!isOutput(request))
        return this.channel.call('step', leaseId, index, ...request).catch(() => ({ status: 'lost' }));
      // Nothing waits for a log line or a value. The job is running, so its cell gives the keeper its policy.
      delivery.hasOutput = true;
      this.channel.notify('addOutput', leaseId, index, cells[index]!, ...request);
      return NO_RESPONSE;
    };
  }

  /**
   * Passes a job's outcome to the keeper. `rest` are the later jobs of its ordered partition, which are released
   * unless it has completed. With `refill`, the ack's request also pops a job.
   *
   * A *plain* completion only sets the job's cell, and one `collect` message serves many of them. Returns false if the
   * keeper has withdrawn the job, as it does when it abandons a handler after its timeout.
   */
  finish(
    { leaseId, cells, times, index, hasOutput }: Delivery,
    outcome: Outcome,
    rest: readonly Delivery[],
    durationMs = 0,
    refill?: () => Refill,
  ): boolean {
    times[2 * index + 1] = durationMs;
    const cell = cells[index]!;
    // A cell cannot carry a result, emitted messages, the need to check for unread mail, or a pop. It could also
    // overtake the job's output. `??` finds the first of these that is present.
    const needsMessage = outcome.result ?? outcome.emits ?? outcome.hasMail ?? refill ?? hasOutput;
    // The cell is `ENDED` already if `take` has marked the job as ending without a run.
    const plain = cell !== ENDED && outcome.status === 'completed' && !needsMessage;
    const ended = plain ? DONE : ENDED;
    // The jobs of a batch are `HELD`, and only such a job becomes `REVOKED`, after a cancellation or a lost lease.
    const isInBatch = cell === HELD || cell === REVOKED;
    if (isInBatch) Atomics.store(cells, index, ended); // the keeper never ends such a job, so there is no race
    // For any other job, a negative cell means that the keeper has withdrawn it. The keeper may also do so at this very
    // moment, and then the exchange fails.
    const isWithdrawn =
      !isInBatch && cell !== ENDED && (cell < 0 || Atomics.compareExchange(cells, index, cell, ended) !== cell);
    if (isWithdrawn) {
      this.channel.notify('returnedLate', leaseId, index); // the keeper has sent the job's ack itself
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
      // `collect` makes the keeper acknowledge all `DONE` cells. If a handler blocks the event loop before this message
      // is sent, the keeper's periodic check finds them.
      this.#collecting = true;
      setImmediate(() => {
        this.#collecting = false;
        this.channel.notify('collect');
      });
    }
    return true;
  }

  /** Returns jobs that are not running to their queue, without a failure. */
  release(deliveries: readonly Delivery[]): void {
    for (const leaseId of new Set(deliveries.map((each) => each.leaseId))) {
      const [first, ...rest] = deliveries.filter((each) => each.leaseId === leaseId).map(({ index }) => index);
      this.channel.notify('finish', leaseId, first!, RELEASED, rest);
    }
  }

  /** Lets the keeper send its last acks, and ends its thread. */
  async close(): Promise<void> {
    try {
      await this.channel.call('close');
    } finally {
      this.#closing = true;
      await this.#thread.terminate();
    }
  }

  /** Returns the id of a policy for a job's cell, and sends the policy to the keeper at its first use. */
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
