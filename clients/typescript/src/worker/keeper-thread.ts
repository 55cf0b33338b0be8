// The program of the *keeper*: the thread that makes a worker's pops, renews its leases, measures its timeouts and
// sends its acks. None of this then depends on the *host*, which is the application's thread and which a handler may
// block.
//
// `KeeperClient` starts the thread and calls the methods of `Keeper`. keeper/protocol.ts documents those methods, and
// the *cells* of shared memory that hold each job's state. The thread runs no code of the application, and an uncaught
// error in it fails the worker.
import { writeSync } from 'node:fs';
import { setDefaultCACertificates } from 'node:tls';
import { parentPort, workerData } from 'node:worker_threads';
import { BrokerError } from '../base/errors.js';
import type { Logger } from '../base/logger.js';
import { now, within } from '../base/time.js';
import { INTERRUPT_MS } from '../jobs/attempt.js';
import type { Policy } from '../jobs/job.js';
import { RELEASED, type Outcome } from '../jobs/outcome.js';
import { objectWith } from '../protocol/http/shapes.js';
import { Tokens } from '../protocol/http/tokens.js';
import { Transport } from '../protocol/http/transport.js';
import type { StepRequest, StepResponse } from '../protocol/steps.js';
import type { Description } from '../protocol/workers.js';
import { Channel } from './common/channel.js';
import { MAX_PREFETCH } from './common/limits.js';
import { WorkerState } from './common/state.js';
import { LeaseChecks } from './fetch/lease-checks.js';
import { reportHealth } from './health.js';
import { Lease, type Context, type Pop } from './keeper/lease.js';
import type {
  ClientApi,
  Health,
  KeeperApi,
  KeeperOptions,
  PopBody,
  PopRequest,
  PopResult,
  Summary,
} from './keeper/protocol.js';
import { summarize } from './keeper/summary.js';
import { Acks, type Writers } from './report/acks.js';
import { Heartbeat } from './report/heartbeat.js';
import { OutputWriter } from './report/output.js';
import { isProgress, Progress } from './report/progress.js';
import { StepRequests } from './report/steps.js';

/** How long a stopping worker tries to send its last acks. With the default grace period, a stop stays within 30 s. */
const FLUSH_MS = 5000;
// The remaining constants are guesses.
/** How often the keeper checks its leases for due renewals, timeouts and completed jobs. */
const TICK_MS = 50;
/** How long a stopping worker waits for its last heartbeat. */
const LAST_REPORT_MS = 1000;
/**
 * The length of a pop's response above which only the host parses it, and sends the keeper a summary. For a shorter
 * response, a second parse costs less than the summary's message would.
 */
const LONG_POP = 16_384;
/**
 * How long the host may be blocked before the worker is unhealthy. The time does not count while a handler runs within
 * its timeout.
 */
const UNRESPONSIVE_MS = 30_000;

const hasMessages = objectWith('messages');

/** The messages for the host that `post` has collected. */
const unposted: object[] = [];

/** Sends a message to the host. Each transfer wakes that thread, so the messages of one `nextTick` share one. */
function post(envelope: object): void {
  if (unposted.push(envelope) === 1) process.nextTick(() => parentPort!.postMessage(unposted.splice(0)));
}

/** Returns the key of a subscription, which is a queue with a consumer group. */
function keyOf({ queue, group }: Pick<PopRequest, 'queue' | 'group'>): string {
  return JSON.stringify([queue, group]);
}

/** Whether a response is long and has the form of a successful pop, so that the keeper can leave it unparsed. */
const isLongPop = (text: string) =>
  text.length > LONG_POP && text.startsWith('{"success":true,"queue":') && text.endsWith('}');

/** Holds the leases of all subscriptions, and connects them to the senders in `report`. */
class Keeper implements KeeperApi, Context, Writers {
  readonly host = new Channel<ClientApi>(post, this);
  readonly state: WorkerState;
  readonly transport: Transport;
  readonly output: OutputWriter = new OutputWriter(this);
  readonly steps: StepRequests = new StepRequests(this, this.output);
  readonly progress: Progress = new Progress(this, this.steps);
  readonly policies = new Map<number, Policy>();
  readonly holdMs: number;
  readonly consumerId: string;
  readonly consumerLabels?: string;
  /** Whether acks may wait for `gatherMs`, to share a request. It becomes false when the worker stops. */
  gathers = true;
  readonly #options: KeeperOptions;
  /**
   * The leases of abandoned jobs, whose handlers have ignored their timeout, by `leaseId/index`. Such a handler may
   * still finish a step after its job's ack, and the save needs the lease.
   */
  readonly #leftBehind = new Map<string, Lease>();
  /** The leases that have unacknowledged jobs, by id. */
  readonly #leases = new Map<string, Lease>();
  readonly #heartbeat: Heartbeat = new Heartbeat(this, this.#leases);
  readonly #checks = new LeaseChecks();
  /** The ack queue of each subscription. */
  readonly #acks = new Map<string, Acks>();
  /** The pop that each subscription has in flight. `waits` says whether it is a long poll. */
  readonly #pops = new Map<string, { open: AbortController; waits: boolean }>();
  /** The pops above `LONG_POP` for which the host has yet to send a summary. A *ticket* is the number of such a pop. */
  readonly #unparsed = new Map<number, Pop>();
  #nextTicket = 0;
  /** The timer of `#tick`. It runs only while there are leases to watch or the host may be stuck. */
  #ticker?: NodeJS.Timeout;
  /** Since when the host owes the response to a ping. `#isHealthy` resets it while the host is allowed to block. */
  #pingedAt?: number;
  /** When the keeper abandoned a job, if the host has not responded since. */
  #abandonedAt?: number;
  /** The queues and groups whose latest pop the broker has rejected. */
  readonly #rejected = new Set<string>();
  readonly #health: Health = { isStarting: true, takesJobs: false, hasFailed: false };
  /** Whether requests to the broker are failing, as last reported to the host. */
  #isCutOff = false;
  #endHealth?: () => void;

  constructor(options: KeeperOptions) {
    const forward = (level: keyof Logger) => (message: string) => this.host.notify('log', level, message);
    const log = { info: forward('info'), warn: forward('warn'), error: forward('error') };
    const tokens = new Tokens((rejected) => this.host.call('token', rejected));
    this.state = new WorkerState(log);
    const warnOnce = (message: string) => this.host.notify('warnOnce', message);
    const maxConnections = Infinity; // every subscription has a pop in flight
    this.transport = new Transport(options.transport, tokens, log, { maxConnections, warnOnce, isChecked: true });
    this.holdMs = options.holdMs;
    this.consumerId = options.consumerId;
    this.consumerLabels = options.consumerLabels;
    this.#options = options;
  }

  async start(): Promise<void> {
    const isReady = () => this.#health.takesJobs && !this.transport.isFailing && this.#rejected.size === 0;
    this.#endHealth = await reportHealth(this.#options, () => this.#isHealthy(), isReady, this.state.log);
  }

  async pop(request: PopRequest): Promise<PopResult | undefined> {
    this.state.stopping.signal.throwIfAborted();
    const open = new AbortController();
    this.#pops.set(keyOf(request), { open, waits: request.waitMs > 0 });
    try {
      const result = await this.#pop(request, open.signal);
      this.#rejected.delete(keyOf(request));
      return result;
    } catch (error) {
      if (error instanceof BrokerError) this.#rejected.add(keyOf(request));
      // `cancelPop` has aborted the pop, which then counts as empty.
      if (open.signal.aborted && !this.state.stopped) return undefined;
      throw error;
    } finally {
      this.#pops.delete(keyOf(request));
    }
  }

  async #pop(request: PopRequest, signal: AbortSignal): Promise<PopResult | undefined> {
    const { queue, group, batch, partitions, leaseSeconds, maxDeliveries, waitMs, gatherMs } = request;
    const { state } = this;
    const acks = this.#acksOf(request);
    // Take no more jobs while too many acks are unconfirmed.
    await state.until(() => state.stopped || acks.pending <= MAX_PREFETCH);
    const query = new URLSearchParams({
      batch: `${batch}`,
      partitions: `${partitions}`,
      leaseSeconds: `${leaseSeconds}`,
      ...(maxDeliveries && { maxDeliveries: `${maxDeliveries}` }),
      wait: 'true',
      timeout: `${waitMs}`,
      ...(waitMs > 0 && gatherMs > 0 && { gather: `${gatherMs}` }),
      consumerId: this.consumerId,
      ...(this.consumerLabels && { consumerLabels: this.consumerLabels }),
      ...request.start,
      ...(group && { consumerGroup: group }),
    });
    const sentAt = now();
    let grantedAt = 0;
    const path = `pop/queue/${encodeURIComponent(queue)}?${query.toString()}`;
    const { body, text } = await this.transport.exchange<PopBody | undefined>(path, {
      expect: (body) => body === undefined || hasMessages(body),
      unparsed: isLongPop,
      waitMs,
      signal,
      onHeaders: () => (grantedAt = now()),
      // If a lease has expired in an outage, this pop could get its job again, and the broker would reject the save.
      mustWait: () => this.hasStepsToSave(queue),
    });
    return text ? this.#receive(request, text, sentAt, grantedAt, body) : undefined;
  }

  async finishAndPop(leaseId: string, index: number, outcome: Outcome, request: PopRequest) {
    const lease = this.#leases.get(leaseId);
    if (!lease) return undefined;
    const sentAt = now();
    const body = await new Promise<PopBody | undefined>((resolve) =>
      lease.finish(index, outcome, { request, resolve }),
    );
    return body && this.#receive(request, JSON.stringify(body), sentAt, now(), body);
  }

  describe(description: Description): void {
    this.#heartbeat.describe(description);
  }

  /**
   * Creates the shared memory for the jobs of a pop, and returns what the host gets. `body` is missing for a long pop,
   * which normally becomes a `Lease` only when the host has sent its summary to `adopt`.
   */
  #receive(request: PopRequest, text: string, sentAt: number, grantedAt: number, body?: PopBody): PopResult {
    const transferMs = now() - grantedAt;
    const count = body?.messages.length ?? request.batch; // an unparsed pop may have all jobs that it asked for
    const bytesPerJob = 2 * Float64Array.BYTES_PER_ELEMENT + Int32Array.BYTES_PER_ELEMENT; // start, duration and cell
    const memory = new SharedArrayBuffer(count * bytesPerJob);
    const times = new Float64Array(memory, 0, 2 * count);
    const cells = new Int32Array(memory, times.byteLength, count);
    const result = { text, times, cells, transferMs };
    const pop = { ...result, request, sentAt, grantedAt };
    this.#ticker ??= setInterval(() => this.#tick(), TICK_MS);
    if (transferMs > TICK_MS) {
      // The response was slow, so its lease may be due for renewal, or have expired. Do not wait for the host.
      this.#keep(pop).tick(now());
    } else if (body) {
      this.#keep(pop, summarize(body, request));
    } else {
      this.#unparsed.set(++this.#nextTicket, pop);
      return { ...result, ticket: this.#nextTicket };
    }
    return result;
  }

  adopt(ticket: number, summary?: Summary): void {
    const pop = this.#unparsed.get(ticket);
    this.#unparsed.delete(ticket);
    if (pop) this.#keep(pop, summary);
  }

  define(id: number, policy: Policy): void {
    this.policies.set(id, policy);
  }

  collect(): void {
    for (const lease of this.#leases.values()) {
      if (lease.unacknowledged === 0) this.#leases.delete(lease.id);
      else lease.collect();
    }
  }

  finish(leaseId: string, index: number, outcome: Outcome, rest: number[]): void {
    const lease = this.#leases.get(leaseId);
    lease?.finish(index, outcome);
    for (const each of rest) lease?.finish(each, RELEASED);
  }

  returnedLate(leaseId: string, index: number): void {
    this.#leftBehind.delete(`${leaseId}/${index}`);
  }

  async step(leaseId: string, index: number, ...request: StepRequest): Promise<StepResponse> {
    const lease = this.#leases.get(leaseId) ?? this.#leftBehind.get(`${leaseId}/${index}`);
    if (lease && isProgress(request[1])) return this.progress.add({ lease, index }, ...request);
    return lease ? this.steps.send(lease, index, ...request) : { status: 'lost' };
  }

  addOutput(leaseId: string, index: number, policyId: number, ...request: StepRequest): void {
    const lease = this.#leases.get(leaseId);
    if (lease) this.output.add({ lease, index }, this.policies.get(policyId), request);
  }

  async flush(only?: Pick<PopRequest, 'queue' | 'group'>): Promise<void> {
    this.collect();
    const chosen = only ? [this.#acksOf(only)] : [...this.#acks.values()];
    for (const acks of chosen) acks.flush();
    // `isSending` ignores an ack that waits for `gatherMs`. After the flush above, that can only be a later job's.
    await this.state.until(() => chosen.every((acks) => !acks.isSending));
  }

  cancelPop(of: Pick<PopRequest, 'queue' | 'group'>): void {
    const pop = this.#pops.get(keyOf(of));
    // A pop that does not wait is left alone. It ends soon, and may be the one that creates its consumer group.
    if (pop?.waits) pop.open.abort();
  }

  stopGathering(): void {
    this.gathers = false;
    for (const acks of this.#acks.values()) acks.flush();
  }

  abortPops(): void {
    this.state.stop();
    for (const { open } of this.#pops.values()) open.abort();
  }

  setHealth(change: Partial<Health>): void {
    Object.assign(this.#health, change);
  }

  async close(): Promise<void> {
    await within(FLUSH_MS, this.flush());
    await within(LAST_REPORT_MS, this.#heartbeat.close());
    this.state.closed.abort();
    await within(TICK_MS, this.flush()); // lets the aborted acks log their failure
    this.#endHealth?.();
  }

  get hasOverdueSteps(): boolean {
    return this.steps.overdue;
  }

  hasStepsToSave(queue: string): boolean {
    return this.steps.overdue || [...this.#leases.values()].some((each) => each.queue === queue && each.endangersSteps);
  }

  /**
   * Reports a job that the keeper has given up, because its handler is still running `holdMs` after its timeout. If the
   * host does not respond, that handler is blocking it, and `#tick` ends the process.
   */
  abandoned(lease: Lease, index: number): void {
    this.#leftBehind.set(`${lease.id}/${index}`, lease);
    this.#abandonedAt ??= now();
    void this.host.call('abandoned', lease.id, index).finally(() => (this.#abandonedAt = undefined));
  }

  /** Begins to keep the lease of a pop. Without a summary from the host, it parses the pop here. */
  #keep(pop: Pop, summary = summarize(JSON.parse(pop.text) as PopBody, pop.request)): Lease {
    const lease = new Lease(this, this.#acksOf(pop.request), pop, summary);
    this.#leases.set(lease.id, lease);
    return lease;
  }

  #acksOf({ queue, group }: Pick<PopRequest, 'queue' | 'group'>): Acks {
    const key = keyOf({ queue, group });
    if (!this.#acks.has(key)) this.#acks.set(key, new Acks(/* context */ this, /* writers */ this));
    return this.#acks.get(key)!;
  }

  /** Whether any handler is running within its timeout, and may therefore block the host. */
  get #working(): boolean {
    return [...this.#leases.values()].some((lease) => lease.working);
  }

  /** Does the periodic work of all leases, and ends the process if an abandoned handler keeps blocking the host. */
  #tick(): void {
    const time = now();
    const { isFailing } = this.transport;
    if (isFailing !== this.#isCutOff) this.host.notify('setCutOff', (this.#isCutOff = isFailing));
    // A blocked host sends no summary, so the keeper parses a pop itself once it has waited for a tick.
    for (const [ticket, { grantedAt }] of this.#unparsed) if (time > grantedAt + TICK_MS) this.adopt(ticket);
    for (const lease of this.#leases.values()) {
      if (lease.unacknowledged === 0) this.#leases.delete(lease.id);
      else lease.tick(time);
    }
    void this.#checks.check(this, this.#leases, time);
    if (this.#abandonedAt === undefined) {
      if (this.#leases.size + this.#unparsed.size > 0) return;
      clearInterval(this.#ticker);
      this.#ticker = undefined;
    } else if (time > this.#abandonedAt + INTERRUPT_MS && !this.#working) {
      // The host has not responded since a job was abandoned, and no other job may still complete in time.
      clearInterval(this.#ticker);
      void this.#killProcess();
    }
  }

  /** Whether the worker has not failed and its host responds. Each call sends a ping, unless one is open. */
  #isHealthy(): boolean {
    if (this.#pingedAt === undefined) {
      this.#pingedAt = now();
      void this.host.call('ping').finally(() => (this.#pingedAt = undefined));
    }
    // A start hook may block the host, and so may a handler within its timeout.
    if (this.#health.isStarting || this.#working) this.#pingedAt = now();
    return !this.#health.hasFailed && now() < this.#pingedAt + UNRESPONSIVE_MS;
  }

  /**
   * Sends the last acks, and ends the whole process. The keeper must do this, and write to standard error itself,
   * because the blocked host can neither log nor exit.
   */
  async #killProcess(): Promise<void> {
    try {
      await this.close();
      writeSync(2, 'queen-broker: a job has timed out and still blocks the event loop, so the process ends; ');
      writeSync(2, 'with --processes, only that job would\n');
    } finally {
      process.kill(process.pid, 'SIGKILL');
      // The first process of a container cannot kill itself, but the inspector can interrupt its main thread.
      const session = new (await import('node:inspector')).Session();
      session.connectToMainThread();
      // The program's `exit` listeners are removed, because one could block the exit. 137 is the status of a SIGKILL.
      // `abort` is reached only if the program has replaced `exit`.
      const expression = "try { process.removeAllListeners('exit').exit(137) } finally { process.abort() }";
      session.post('Runtime.evaluate', { expression });
    }
  }
}

const options = workerData as KeeperOptions;
if (options.certificates) setDefaultCACertificates(options.certificates);
const keeper = new Keeper(options);
parentPort!.on('message', (message) => keeper.host.receive(message));
