// The program of the keeper's thread. It runs no code of the application. An uncaught error here fails the worker.
import { writeSync } from 'node:fs';
import { parentPort, workerData } from 'node:worker_threads';
import type { Logger } from '../base/logger.js';
import { now, within } from '../base/time.js';
import { INTERRUPT_MS } from '../jobs/attempt.js';
import type { Policy } from '../jobs/job.js';
import { RELEASED, type Outcome } from '../jobs/outcome.js';
import type { Description } from '../protocol/compat.js';
import { objectWith } from '../protocol/http/shapes.js';
import { Tokens } from '../protocol/http/tokens.js';
import { Transport } from '../protocol/http/transport.js';
import type { StepRequest, StepResponse } from '../protocol/steps.js';
import { Channel } from './common/channel.js';
import { MAX_PREFETCH } from './common/limits.js';
import { WorkerState } from './common/state.js';
import { Cancellations } from './fetch/cancellations.js';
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

/** How long a stopping worker tries to send its last acks. With the default grace period, this stays within 30 s. */
const FLUSH_MS = 5000;
// These are guesses.
const TICK_MS = 50;
const LAST_REPORT_MS = 1000;
/** Parsing a shorter pop costs less than a message with its summary. */
const LONG_POP = 16_384;
/** A host that is blocked for this long, and not by a job within its timeout, is unhealthy. */
const UNRESPONSIVE_MS = 30_000;

const hasMessages = objectWith('messages');

const unposted: object[] = [];

/** Each message wakes the host, so those of one tick travel together. */
function post(envelope: object): void {
  if (unposted.push(envelope) === 1) process.nextTick(() => parentPort!.postMessage(unposted.splice(0)));
}

function keyOf({ queue, group }: Pick<PopRequest, 'queue' | 'group'>): string {
  return JSON.stringify([queue, group]);
}

const isLongPop = (text: string) =>
  text.length > LONG_POP && text.startsWith('{"success":true,"queue":') && text.endsWith('}');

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
  gathers = true;
  readonly #options: KeeperOptions;
  /** The leases of the handlers that are left behind, by `leaseId/index`. Their steps may still finish. */
  readonly #leftBehind = new Map<string, Lease>();
  readonly #leases = new Map<string, Lease>();
  readonly #heartbeat: Heartbeat = new Heartbeat(this, this.#leases);
  readonly #cancellations = new Cancellations();
  readonly #acks = new Map<string, Acks>();
  /** The open pop of each subscription. */
  readonly #pops = new Map<string, { open: AbortController; waits: boolean }>();
  /** The pops that wait for their summary, by ticket. */
  readonly #unparsed = new Map<number, Pop>();
  #nextTicket = 0;
  #ticker?: NodeJS.Timeout;
  /** When the host got the ping that it has not responded to, or last had a reason not to respond. */
  #pingedAt?: number;
  /** When the keeper abandoned a job, if the host has not responded since. */
  #abandonedAt?: number;
  readonly #health: Health = { isStarting: true, takesJobs: false, hasFailed: false };
  /** As the host knows it. */
  #isCutOff = false;
  #endHealth?: () => void;

  constructor(options: KeeperOptions) {
    const forward = (level: keyof Logger) => (message: string) => this.host.notify('log', level, message);
    const log = { info: forward('info'), warn: forward('warn'), error: forward('error') };
    const tokens = new Tokens((rejected) => this.host.call('token', rejected));
    this.state = new WorkerState(log);
    const warnOnce = (message: string) => this.host.notify('warnOnce', message);
    // Every subscription has a pop in flight, so the number of connections must not be limited.
    this.transport = new Transport(options.transport, tokens, log, Infinity, warnOnce);
    this.holdMs = options.holdMs;
    this.consumerId = options.consumerId;
    this.consumerLabels = options.consumerLabels;
    this.#options = options;
  }

  async start(): Promise<void> {
    const isReady = () => this.#health.takesJobs && !this.transport.isFailing;
    this.#endHealth = await reportHealth(this.#options, () => this.#isHealthy(), isReady, this.state.log);
  }

  async pop(request: PopRequest): Promise<PopResult | undefined> {
    this.state.stopping.signal.throwIfAborted();
    const open = new AbortController();
    this.#pops.set(keyOf(request), { open, waits: request.waitMs > 0 });
    try {
      return await this.#pop(request, open.signal);
    } catch (error) {
      if (open.signal.aborted && !this.state.stopped) return undefined;
      throw error;
    } finally {
      this.#pops.delete(keyOf(request));
    }
  }

  async #pop(request: PopRequest, signal: AbortSignal): Promise<PopResult | undefined> {
    const { queue, group, batch, partitions, leaseSeconds, waitMs, gatherMs } = request;
    const { state } = this;
    const acks = this.#acksOf(request);
    await state.until(() => state.stopped || acks.pending <= MAX_PREFETCH);
    const query = new URLSearchParams({
      batch: `${batch}`,
      partitions: `${partitions}`,
      leaseSeconds: `${leaseSeconds}`,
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

  #receive(request: PopRequest, text: string, sentAt: number, grantedAt: number, body?: PopBody): PopResult {
    const transferMs = now() - grantedAt;
    const count = body?.messages.length ?? request.batch;
    const bytesPerJob = 2 * Float64Array.BYTES_PER_ELEMENT + Int32Array.BYTES_PER_ELEMENT;
    const memory = new SharedArrayBuffer(count * bytesPerJob);
    const times = new Float64Array(memory, 0, 2 * count);
    const cells = new Int32Array(memory, times.byteLength, count);
    const result = { text, times, cells, transferMs };
    const pop = { ...result, request, sentAt, grantedAt };
    this.#ticker ??= setInterval(() => this.#tick(), TICK_MS);
    if (transferMs > TICK_MS) {
      this.#keep(pop).tick(now()); // the lease may have expired on the way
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
    // The acks that wait long from now on belong to later jobs.
    await this.state.until(() => chosen.every((acks) => !acks.isSending));
  }

  cancelPop(of: Pick<PopRequest, 'queue' | 'group'>): void {
    const pop = this.#pops.get(keyOf(of));
    if (pop?.waits) pop.open.abort(); // any other ends by itself, and may have a group to create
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
    await within(TICK_MS, this.flush()); // the acks that are given up log it
    this.#endHealth?.();
  }

  get hasOverdueSteps(): boolean {
    return this.steps.overdue;
  }

  hasStepsToSave(queue: string): boolean {
    return this.steps.overdue || [...this.#leases.values()].some((each) => each.queue === queue && each.endangersSteps);
  }

  abandoned(lease: Lease, index: number): void {
    this.#leftBehind.set(`${lease.id}/${index}`, lease);
    this.#abandonedAt ??= now();
    void this.host.call('abandoned', lease.id, index).finally(() => (this.#abandonedAt = undefined));
  }

  #keep(pop: Pop, summary = summarize(JSON.parse(pop.text) as PopBody, pop.request)): Lease {
    const lease = new Lease(this, this.#acksOf(pop.request), pop, summary);
    if (lease.isOrdered) for (const older of this.#leases.values()) older.yieldTo(lease);
    this.#leases.set(lease.id, lease);
    return lease;
  }

  #acksOf({ queue, group }: Pick<PopRequest, 'queue' | 'group'>): Acks {
    const key = keyOf({ queue, group });
    if (!this.#acks.has(key)) this.#acks.set(key, new Acks(this, this));
    return this.#acks.get(key)!;
  }

  get #working(): boolean {
    return [...this.#leases.values()].some((lease) => lease.working);
  }

  #tick(): void {
    const time = now();
    const { isFailing } = this.transport;
    if (isFailing !== this.#isCutOff) this.host.notify('setCutOff', (this.#isCutOff = isFailing));
    // A blocked host sends no summary.
    for (const [ticket, { grantedAt }] of this.#unparsed) if (time > grantedAt + TICK_MS) this.adopt(ticket);
    for (const lease of this.#leases.values()) {
      if (lease.unacknowledged === 0) this.#leases.delete(lease.id);
      else lease.tick(time);
    }
    void this.#cancellations.check(this, this.#leases, time);
    if (this.#abandonedAt === undefined) {
      if (this.#leases.size + this.#unparsed.size > 0) return;
      clearInterval(this.#ticker);
      this.#ticker = undefined;
    } else if (time > this.#abandonedAt + INTERRUPT_MS && !this.#working) {
      clearInterval(this.#ticker);
      void this.#killProcess();
    }
  }

  #isHealthy(): boolean {
    if (this.#pingedAt === undefined) {
      this.#pingedAt = now();
      void this.host.call('ping').finally(() => (this.#pingedAt = undefined));
    }
    if (this.#health.isStarting || this.#working) this.#pingedAt = now();
    return !this.#health.hasFailed && now() < this.#pingedAt + UNRESPONSIVE_MS;
  }

  /** The blocked host can neither log nor exit. */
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
      // A listener of the program could block the exit.
      session.post('Runtime.evaluate', { expression: "process.removeAllListeners('exit').exit(137)" });
    }
  }
}

const keeper = new Keeper(workerData as KeeperOptions);
parentPort!.on('message', (message) => keeper.host.receive(message));
