// The interface between the two threads of a worker.
//
// The *host* is the application's thread, which schedules the jobs and normally runs their handlers. The *keeper* makes
// the pops, renews leases, sends acks and measures timeouts, so that none of this depends on the host's event loop. The
// threads call each other through a `Channel`, and name a job by its lease id and its index in the pop. A
// *subscription* is a queue with a consumer group.
import type { Logger } from '../../base/logger.js';
import type { PoppedMessage } from '../../jobs/attempt.js';
import type { Interruption, Policy, Subscription } from '../../jobs/job.js';
import type { Outcome } from '../../jobs/outcome.js';
import type { TransportSettings } from '../../protocol/http/settings.js';
import type { StepRequest, StepResponse } from '../../protocol/steps.js';
import type { Description, GroupReport } from '../../protocol/workers.js';
import type { HealthOptions } from '../common/options.js';

// Each job of a pop has a *cell*: an integer in shared memory, which the threads change by compare-and-exchange.
// Starting and completing a job therefore need no message of their own. A positive value means that the job is running,
// and is the id of its *policy*: the options of its handler, such as the timeout. The other values follow.

/** The job has not started. The host may start it, or the keeper may withdraw it. */
export const WAITING = 0;
/** The job has completed with nothing else to report, so the keeper acknowledges it when it sees this value. */
export const DONE = -1;
/** The job has ended or will not run, and the host sends its outcome in a message. */
export const ENDED = -2;
/** The keeper has taken the job from the host: it must not start, or its handler has been abandoned. */
export const WITHDRAWN = -3;
/**
 * The job belongs to a batch, and only the host ends it. During a call of the batch's handler, the call's first job has
 * the id of the policy instead, so that the keeper can time the call.
 */
export const HELD = -4;
/** A job that was `HELD` must not start, as after a cancellation, a pause or the end of its lease. */
export const REVOKED = -5;

/** The worker's condition, which the host reports to the keeper for the health and readiness probes. */
export interface Health {
  /** Whether the start hooks have yet to end. They may block the host without making it unhealthy. */
  isStarting: boolean;
  takesJobs: boolean;
  hasFailed: boolean;
}

/** What the keeper's thread receives at its start. */
export interface KeeperOptions extends HealthOptions {
  readonly transport: TransportSettings;
  /** The certificates that the main thread trusts, if a broker has TLS. Each thread has its own. */
  readonly certificates?: string[];
  /**
   * How long a job keeps its lease after its timeout. The keeper then *abandons* it: the job fails, although its
   * handler is still running. This is infinite with child processes, which are killed instead.
   */
  readonly holdMs: number;
  /** Names the worker in its pops and its reports. */
  readonly consumerId: string;
  readonly consumerLabels?: string;
}

/** The parameters of a pop, and what the keeper must know to acknowledge its jobs. */
export interface PopRequest {
  readonly queue: string;
  readonly group?: string;
  /** The parameters that say where a new consumer group begins. */
  readonly start?: Subscription['start'];
  readonly ordered: boolean;
  readonly hasBatches?: boolean;
  /** Whether an ack names its job's task, and says how long the job has waited in the queue. */
  readonly reportsTasks: boolean;
  /** Maps each alias of a task to the current name, which acks report. */
  readonly aliases?: ReadonlyMap<string, string>;
  /** The most jobs to pop. */
  readonly batch: number;
  /** The most partitions to take them from. */
  readonly partitions: number;
  readonly leaseSeconds: number;
  /** How many leases of a message may expire, if the queue has no limit. */
  readonly maxDeliveries?: number;
  /** The limit of a failed ack whose handler has none. */
  readonly retryLimit?: number;
  /** How long the broker waits for a job if there is none. */
  readonly waitMs: number;
  /** How long the broker may hold the pop of a busy queue to collect more jobs. Its acks may wait as long. */
  readonly gatherMs: number;
  /**
   * Whether the acks must not wait for `gatherMs`, even without ordering. For example, with a limit for each key, the
   * next job of a key starts only after the ack of the previous one.
   */
  readonly needsPromptAcks: boolean;
}

/** The broker's response to a pop. */
export interface PopBody {
  leaseId: string;
  messages: PoppedMessage[];
  /** Whether the queue has a limit on its running jobs or its rate. */
  limited?: boolean;
  /** Whether the consumer group is busy and has caught up, so that acks may wait for `gatherMs`. */
  gather?: boolean;
  errors?: { detail: string }[];
}

/** A pop as the keeper passes it to the host. */
export interface PopResult {
  /** The JSON of a `PopBody`. Parsing it is cheaper than copying objects between threads. */
  readonly text: string;
  /**
   * Set if the keeper has not parsed the text, because it is long. The host must parse it
   * anyway, and passes this number and a `Summary` to `adopt` before it starts a job.
   */
  readonly ticket?: number;
  /** The cell of each job. */
  readonly cells: Int32Array;
  /** Two numbers in shared memory for each job: `Date.now()` at its start, or 0 before that, and its duration. */
  readonly times: Float64Array;
  /** How long the response took to arrive, from its headers to its end. */
  readonly transferMs: number;
}

/**
 * What the keeper needs to acknowledge the jobs of a pop, in a form that threads copy cheaply. Each typed array has one
 * entry for each job.
 */
export interface Summary {
  readonly leaseId: string;
  /**
   * JSON members for acks, such as `"partitionId":"…","leaseId":"…","taskName":"resize"`. Consecutive jobs with the
   * same members share one string.
   */
  readonly labels: string[];
  /** The position of the job's string in `labels`. */
  readonly labelIndexes: Uint32Array;
  readonly offsets: Float64Array;
  /** 1 if the job must run after the one before it, because both are in the same ordered partition. */
  readonly continues: Uint8Array;
  /** When the job entered its queue, or 0 if this is not its first start. */
  readonly queuedAt: Float64Array;
  /** 1 if the job's ack may wait for `gatherMs`. Missing if none may. */
  readonly gathers?: Uint8Array;
}

/** What the host can ask of the keeper. */
export interface KeeperApi {
  /** Starts the health file and the health port. */
  start(): Promise<void>;
  /** Pops jobs and keeps their lease. Returns `undefined` for an empty response, or if the pop was cancelled. */
  pop(request: PopRequest): Promise<PopResult | undefined>;
  /** Begins to keep the lease of a pop that had a `ticket`. Without a summary, the keeper parses the pop itself. */
  adopt(ticket: number, summary?: Summary): void;
  /** Registers a handler's policy, such as its timeout, under the id that the cells of its running jobs hold. */
  define(id: number, policy: Policy): void;
  /** Acknowledges the jobs that are `DONE`. */
  collect(): void;
  /** Reports that the handler of an abandoned job has returned, so that the keeper can forget the job. */
  returnedLate(leaseId: string, index: number): void;
  /** Acknowledges the job `index`, and releases the jobs `rest`. */
  finish(leaseId: string, index: number, outcome: Outcome, rest: number[]): void;
  /**
   * Acknowledges a job, and pops another for its slot in the same request. If several such acks share a request, the
   * call of the last one returns the jobs for all of them.
   */
  finishAndPop(leaseId: string, index: number, outcome: Outcome, request: PopRequest): Promise<PopResult | undefined>;
  /** Sets what the heartbeat says about the worker. The first call starts the heartbeat. */
  describe(description: Description): void;
  /** Makes a job's request for its steps or its progress. */
  step(leaseId: string, index: number, ...request: StepRequest): Promise<StepResponse>;
  /**
   * Takes a log line or a value of a job, to be stored in the background. The policy gives the job's retry if a value
   * cannot be stored.
   */
  addOutput(leaseId: string, index: number, policyId: number, ...request: StepRequest): void;
  /** Resolves when the acks so far, or those of one subscription, have been confirmed or given up. */
  flush(only?: Pick<PopRequest, 'queue' | 'group'>): Promise<void>;
  /** Makes the open pop of one subscription return no jobs. */
  cancelPop(of: Pick<PopRequest, 'queue' | 'group'>): void;
  /** Sends the acks that are waiting for `gatherMs`, and lets no later ack wait that long. */
  stopGathering(): void;
  /** Aborts the open pops, and allows no more. */
  abortPops(): void;
  setHealth(change: Partial<Health>): void;
  /** Sends the last acks and the last heartbeat, for a limited time, and then aborts all requests. */
  close(): Promise<void>;
}

/** What the keeper can ask of the host, which is the thread of the application. */
export interface HostApi {
  log(level: keyof Logger, message: string): void;
  warnOnce(message: string): void;
  /** Returns the token for requests or, if the broker has `rejected` one, its replacement. */
  token(rejected?: string): Promise<string | undefined>;
  /** Asks the host to stop a running job. */
  interrupt(leaseId: string, index: number, interruption: Interruption): void;
  /**
   * Reports a handler that has not returned within `holdMs` of its timeout. The keeper has already failed a single job.
   * The host must end the jobs of a batch itself.
   */
  abandoned(leaseId: string, index: number): void;
  /**
   * Reports that a lease has ended whose jobs may be in batches. The keeper sees only the first job of a batch's call,
   * so the host must find the calls to interrupt.
   */
  lost(leaseId: string): void;
  /** Returns the consumer groups of each queue, for the next heartbeat. */
  groups(): Map<string, GroupReport[]>;
  /** Does nothing. The response shows that the host's event loop is running. */
  ping(): void;
}

/** All that the keeper can call in the host: `HostApi`, and one method that `KeeperClient` serves itself. */
export interface ClientApi extends HostApi {
  /** Reports that the keeper's requests to the broker have begun to fail, or get through again. */
  setCutOff(isCutOff: boolean): void;
}
