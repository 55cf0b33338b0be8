// The keeper is a thread that pops, renews leases, sends acks and enforces timeouts, so that none of this depends on
// the event loop of the handlers. This file is what the two threads agree on.
import type { Logger } from '../../base/logger.js';
import type { PoppedMessage } from '../../jobs/attempt.js';
import type { Interruption, Policy, Subscription } from '../../jobs/job.js';
import type { Outcome } from '../../jobs/outcome.js';
import type { Description } from '../../protocol/compat.js';
import type { TransportSettings } from '../../protocol/http/settings.js';
import type { StepRequest, StepResponse } from '../../protocol/steps.js';
import type { GroupReport } from '../../protocol/workers.js';
import type { HealthOptions } from '../common/options.js';

// Each job of a pop has a cell in shared memory, which the threads change by compare-and-exchange. Starting and
// completing a job therefore cost no message. A positive value means that the job is running, and names its policy.
/** The host may start the job, or the keeper may withdraw it. */
export const WAITING = 0;
/** The handler has returned without a result. */
export const DONE = -1;
/** The host sends the outcome in a message. */
export const ENDED = -2;
/** The keeper has taken the job from the host. */
export const WITHDRAWN = -3;
/** The job belongs to a batch, and only the host ends it. During a call, its first job is running instead. */
export const HELD = -4;
/** Such a job has been cancelled, or its lease has ended, so it must not start. */
export const REVOKED = -5;

/** What the host reports for the probes. */
export interface Health {
  /** The start hooks have not ended, and may block the host. */
  isStarting: boolean;
  takesJobs: boolean;
  hasFailed: boolean;
}

export interface KeeperOptions extends HealthOptions {
  readonly transport: TransportSettings;
  /** How long a job that has timed out keeps its lease. */
  readonly holdMs: number;
  /** Names the worker in its pops and its reports. */
  readonly consumerId: string;
  readonly consumerLabels?: string;
}

export interface PopRequest {
  readonly queue: string;
  readonly group?: string;
  readonly start?: Subscription['start'];
  readonly ordered: boolean;
  readonly hasBatches?: boolean;
  /** Whether the acks have the names and waiting times of tasks. */
  readonly reportsTasks: boolean;
  readonly reportsDurations: boolean;
  /** Whether an ack may say that its job has not started, which then does not count against a rate. */
  readonly refunds: boolean;
  /** Whether an ack may say that the job that it postpones had started. */
  readonly reportsInterruptions: boolean;
  readonly aliases?: ReadonlyMap<string, string>;
  readonly batch: number;
  readonly partitions: number;
  readonly leaseSeconds: number;
  readonly waitMs: number;
  /** How long the broker may hold the pop, and the longest wait of its acks. */
  readonly gatherMs: number;
  /** Whether other jobs may depend on the acks, even without ordering. */
  readonly needsPromptAcks: boolean;
}

export interface PopBody {
  leaseId: string;
  messages: PoppedMessage[];
  limited?: boolean;
  /** Whether the group is busy and has caught up. */
  gather?: boolean;
  errors?: { detail: string }[];
}

export interface PopResult {
  /** A `PopBody`. Parsing it is cheaper than copying objects between threads. */
  readonly text: string;
  /** Set if the keeper has not parsed the text. The host then calls `adopt` before it starts a job. */
  readonly ticket?: number;
  readonly cells: Int32Array;
  /** Two numbers in shared memory for each job that has started: `Date.now()` at its start, and its duration. */
  readonly times: Float64Array;
  /** How long the body took to arrive. */
  readonly transferMs: number;
}

/** The fields of a pop's acks, in a form that threads copy cheaply. A typed array has an entry per job. */
export interface Summary {
  readonly leaseId: string;
  /** Members of a JSON object that name a partition, the lease and a task. Consecutive jobs share them. */
  readonly labels: string[];
  readonly labelIndexes: Uint32Array;
  readonly offsets: Float64Array;
  /** 1 if the job runs after the one before it. A pop groups its messages by partition. */
  readonly continues: Uint8Array;
  /** The index of the first job of each ordered partition, by its id. */
  readonly firsts: Map<string, number>;
  /** When the job entered its queue, or 0 if it has started before. */
  readonly queuedAt: Float64Array;
  /** 1 if the job's ack may wait for `gatherMs`. Missing if none may. */
  readonly gathers?: Uint8Array;
}

/** What the host can ask of the keeper. */
export interface KeeperApi {
  start(): Promise<void>;
  pop(request: PopRequest): Promise<PopResult | undefined>;
  /** Begins to keep the jobs of a pop. Without a summary, the keeper parses the pop itself. */
  adopt(ticket: number, summary?: Summary): void;
  define(id: number, policy: Policy): void;
  /** Acknowledges the jobs that are `DONE`. */
  collect(): void;
  /** A handler has returned after the keeper had acknowledged its job. */
  returnedLate(leaseId: string, index: number): void;
  /** Acknowledges the job `index`, and releases the jobs `rest`. */
  finish(leaseId: string, index: number, outcome: Outcome, rest: number[]): void;
  /** Acknowledges a job and pops in the same request. If acks share a request, the last gets the jobs of all. */
  finishAndPop(leaseId: string, index: number, outcome: Outcome, request: PopRequest): Promise<PopResult | undefined>;
  /** Begins to report the worker to the broker, or changes what is reported. */
  describe(description: Description): void;
  step(leaseId: string, index: number, ...request: StepRequest): Promise<StepResponse>;
  addOutput(leaseId: string, index: number, policyId: number, ...request: StepRequest): void;
  /** Resolves when the acks so far, or those of one subscription, have been confirmed or given up. */
  flush(only?: Pick<PopRequest, 'queue' | 'group'>): Promise<void>;
  /** Makes the open pop of one subscription return no jobs. */
  cancelPop(of: Pick<PopRequest, 'queue' | 'group'>): void;
  /** Ends the long waits of acks, and allows no more. */
  stopGathering(): void;
  abortPops(): void;
  setHealth(change: Partial<Health>): void;
  /** Sends the last acks, for a limited time. */
  close(): Promise<void>;
}

/** What the keeper can ask of the host, which is the thread of the application. */
export interface HostApi {
  log(level: keyof Logger, message: string): void;
  warnOnce(message: string): void;
  token(rejected?: string): Promise<string | undefined>;
  interrupt(leaseId: string, index: number, interruption: Interruption): void;
  /**
   * The keeper has reported the failure of a job whose handler has not returned since its timeout.
   * That of a batch is left to the host.
   */
  abandoned(leaseId: string, index: number): void;
  /** A lease whose jobs may be in batches has ended. */
  lost(leaseId: string): void;
  /** The subscriptions of each queue, for the next report. */
  groups(): Map<string, GroupReport[]>;
  ping(): void;
}

/** What the keeper's client adds to that. */
export interface ClientApi extends HostApi {
  /** The keeper's requests have begun to fail, or get through again. */
  setCutOff(isCutOff: boolean): void;
}
