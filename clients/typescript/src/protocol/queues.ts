// Creates queues, applies their declared options, and reads the settings that a worker depends on.
import { isDeepStrictEqual } from 'node:util';
import type { Duration } from '../base/durations.js';
import { checkInteger, describe, hasStatus, QueenError } from '../base/errors.js';
import type { Logger } from '../base/logger.js';
import type { Checked, Table } from '../base/options.js';
import { BROKER_OPTIONS } from './broker-options.js';
import { objectWith } from './http/shapes.js';
import type { RequestOptions, Transport } from './http/transport.js';

/** From a key, or a prefix such as `gold-*`, to an integer from 1 to 1000. */
type Weights = Readonly<Record<string, number>>;

/** The broker's queue options, with its names and units. */
interface KnownOptions {
  /** With `partition`, the jobs of each key run one at a time and in order. */
  ordering?: 'none' | 'partition';
  /** Whether an ack covers the partition's earlier messages too, or only its own. */
  ackMode?: 'cumulative' | 'individual';
  /** The seconds after which the jobs of a crashed worker are delivered again. */
  leaseTime?: Duration;
  /** How often a failed job is retried. */
  retryLimit?: number;
  /** The milliseconds before the first retry. */
  retryDelay?: Duration;
  /** The factor by which the delay grows with each retry. */
  retryBackoff?: number;
  /** The longest delay before a retry, in milliseconds. */
  retryDelayMax?: Duration;
  /** The most deliveries of a job, including those that end in a crash. */
  maxDeliveries?: number;
  /** The most jobs of a partition that run at once, over all workers. */
  maxInFlight?: number;
  /** The backlog at which the broker rejects further jobs. */
  maxPending?: number;
  /** How long a due job may wait before the queue needs action. By default, the broker estimates it. */
  toleratedWaitSeconds?: number;
  /** The queue is stalled and critical whenever an unfinished job is older than this. At least 60; 0 is off. */
  alertAfterSeconds?: number;
  /** Makes it a warning, and not critical, when messages expire or die. */
  lossExpected?: boolean;
  /** Each key's share of the workers' time. The default weight is 1. */
  weights?: Weights;
}

export interface BrokerQueueOptions extends Checked<KnownOptions> {
  [option: string]: string | number | boolean | Weights | undefined;
}

/** A limit over all workers. */
export interface Limit {
  /** The most jobs that run at once. */
  running?: number;
  /** How many jobs start in a period, such as `100/m` or `5/10s`. The units are `ms`, `s`, `m`, `h` and `d`. */
  rate?: string;
  /** How many jobs may start together under `rate`. The default is a fifth of a second's worth, and at least 1. */
  burst?: number;
  /** With `sliding`, no period has more than the count of `rate`, and all may start together. */
  window?: 'bucket' | 'sliding';
}

/** The options of `App.queue`. Any other queue option of the broker can be given too. */
export interface QueueOptions extends KnownOptions {
  /** How many jobs of this queue each worker runs at a time. It overrides the worker's `concurrency`. */
  concurrency?: number;
  /** The limit of the whole queue. */
  limit?: Limit;
  /** The limit of each `key`. Jobs without a key share one. */
  limitPerKey?: Limit;
  [option: string]: string | number | boolean | Duration | Limit | Weights | undefined;
}

const LIMITS = {
  limit: { running: 'maxRunning', rate: 'rate', burst: 'rateBurst', window: 'rateWindow' },
  limitPerKey: {
    running: 'maxInFlight',
    rate: 'partitionRate',
    burst: 'partitionRateBurst',
    window: 'partitionRateWindow',
  },
};
const DEFAULT_WINDOW = 'bucket';
const MAX_WEIGHT = 1000; // the broker's limit

export function checkWeights(weights: Weights): void {
  // A Map would be sent as an empty object.
  if (typeof weights !== 'object' || weights === null || Symbol.iterator in weights) {
    throw new TypeError('weights must be an object that maps keys to integers');
  }
  for (const [key, weight] of Object.entries(weights)) {
    if (key === '') throw new RangeError('a key of weights must not be empty');
    checkInteger(`the weight of ${key}`, weight, 1, MAX_WEIGHT);
  }
}

/** Returns the broker's options for the limits of a declaration. */
export function limitsOf(options: QueueOptions): BrokerQueueOptions {
  const result: BrokerQueueOptions = {};
  for (const level of ['limit', 'limitPerKey'] as const) {
    const limit = options[level] ?? {};
    const { running, rate, burst, window = DEFAULT_WINDOW, ...rest } = limit;
    if (typeof limit !== 'object' || Object.keys(rest).length > 0 || (burst !== undefined && rate === undefined)) {
      throw new TypeError(`${level} must be an object with running or rate; burst needs rate`);
    }
    if (running !== undefined) checkInteger(`${level}.running`, running, 1);
    if (burst !== undefined) checkInteger(`${level}.burst`, burst, 1);
    if (rate !== undefined && !/^[1-9]\d*\/([1-9]\d*)?(ms|[smhd])$/.test(rate)) {
      throw new RangeError(`${level}.rate must have a form such as 100/m or 5/10s, not ${rate}`);
    }
    if (window !== 'bucket' && window !== 'sliding') {
      throw new RangeError(`${level}.window must be bucket or sliding, not ${String(window)}`);
    }
    if (window === 'sliding' && (rate === undefined || burst !== undefined)) {
      throw new TypeError(`${level}: a sliding window needs a rate, and has no burst`);
    }
    for (const [member, name] of Object.entries(LIMITS[level])) {
      const value = limit[member as keyof Limit];
      if (value === undefined || value === DEFAULT_WINDOW) continue;
      if (options[name] !== undefined) throw new TypeError(`${level}.${member} and ${name} are the same option`);
      result[name] = value;
    }
  }
  return result;
}

/** What an application says about a queue. */
export interface Declaration {
  readonly queue: string;
  readonly defaults: BrokerQueueOptions;
  /** The options of `app.queue`, which a worker also applies to an existing queue. */
  readonly options?: BrokerQueueOptions;
  /** The options without which a worker must not start. */
  readonly required?: readonly string[];
}

/** The queue options that a worker depends on. */
export interface QueueSettings {
  readonly ordering: 'none' | 'partition';
  readonly ackMode?: 'cumulative' | 'individual';
  /** Seconds. */
  readonly leaseTime: number;
  /** The seconds for which a worker asks in place of `leaseTime`, if the broker names them. */
  readonly workerLeaseTime?: number;
  readonly retryLimit: number;
  readonly maxDeliveries: number;
  readonly redriveQueue?: string;
  /** The limits that the broker recommends to a consumer, where the queue's own do not apply. */
  readonly consumerLimits?: { readonly retryLimit?: number; readonly maxDeliveries?: number };
  readonly keyed?: boolean;
  readonly encryptionEnabled?: boolean;
  readonly maxRunning?: number;
  readonly maxInFlight?: number;
  /** After this, the broker may remove a message that has not been consumed. */
  readonly maxAgeMs?: number;
  readonly hasRetryDelay?: boolean;
  readonly retryDelay?: number;
  readonly retryBackoff?: number;
  readonly retryDelayMax?: number;
  readonly failureHooks?: boolean;
  /** The first few named groups. */
  readonly consumerGroups?: readonly string[];
}

/** Ten attempts over about 40 minutes. The Python library has the same values. */
export const TASK_QUEUE = {
  ordering: 'none',
  leaseTime: 30,
  retryLimit: 9,
  maxDeliveries: 10,
  retryDelay: 5000,
  retryBackoff: 2,
  retryDelayMax: 3_600_000,
  retentionEnabled: true,
  completedRetentionSeconds: 86_400,
} as const;

/** The settings of a queue that a push or pop creates. */
export const IMPLICIT_QUEUE: QueueSettings = {
  ordering: 'partition',
  leaseTime: 60,
  retryLimit: 3,
  maxDeliveries: 0,
  consumerLimits: { retryLimit: 9, maxDeliveries: 10 },
};

export function isCumulative({ ordering, ackMode }: QueueSettings): boolean {
  return ordering !== 'none' && ackMode !== 'individual';
}

/** The longest delay that the broker would give a message that has failed this often before. */
export function retryDelayOf(settings: QueueSettings, failures: number): number {
  const { hasRetryDelay, retryDelay = 0, retryBackoff = 1, retryDelayMax } = settings;
  return hasRetryDelay && retryDelay ? Math.min(retryDelay * retryBackoff ** failures, retryDelayMax || Infinity) : 0;
}

/** The response of the route that reads a queue's options. Its other members are settings too. */
interface StoredQueue {
  options: QueueSettings & {
    ttl: number;
    maxWaitTimeSeconds: number;
    retentionSeconds: number;
    retentionEnabled: boolean;
  };
  unsetOptions: string[];
}

function toSettings({ options, unsetOptions, ...rest }: StoredQueue): QueueSettings {
  const hasRetryDelay = !unsetOptions.includes('retryDelay') || (options.retryBackoff ?? 1) !== 1;
  const ages = [options.ttl, options.maxWaitTimeSeconds, options.retentionEnabled && options.retentionSeconds];
  const maxAgeMs = 1000 * Math.min(...ages.map((seconds) => seconds || Infinity));
  return { ...rest, ...options, hasRetryDelay, maxAgeMs };
}

const expect = objectWith('options');

export function queuePath(queue: string): string {
  return `resources/queues/${encodeURIComponent(queue)}`;
}

const LIMIT: Table<Limit> = { running: 'number', rate: 'string', burst: 'number', window: 'string' };

/** The library's own options, and the broker's. */
export const QUEUE = { concurrency: 'number', limit: LIMIT, limitPerKey: LIMIT, ...BROKER_OPTIONS } as const;

export class Queues {
  readonly #transport: Transport;
  readonly #log: Logger;

  constructor(transport: Transport, log: Logger) {
    this.#transport = transport;
    this.#log = log;
  }

  /** Has the broker record a notice for each job of the queue that fails, for the next 30 days. */
  async subscribe(queue: string, options: RequestOptions): Promise<void> {
    const request = { ...options, method: 'POST', expect: objectWith('queue') } as const;
    await this.#transport.request(`${queuePath(queue)}/notices`, request);
  }

  /** Applies the declaration of a worker whose token's role is too low to record a version. */
  async applyOnce(declaration: Declaration, request: RequestOptions): Promise<void> {
    const { queue, defaults, options } = declaration;
    if (defaults.ackMode && (await this.read(queue, request))?.ackMode === 'cumulative') {
      await this.#merge(queue, { ackMode: defaults.ackMode }, request);
    }
    await this.declare(declaration, request);
    if (defaults.keyed && !options && (await this.read(queue, request))?.keyed === false) {
      await this.#merge(queue, { keyed: true }, request);
    }
  }

  /** This is no declaration, which would erase the options that another program has declared. */
  async #merge(queue: string, options: BrokerQueueOptions, request: RequestOptions): Promise<void> {
    const body = JSON.stringify({ queue, mode: 'merge', options });
    await this.#transport.request('configure', { ...request, body, expect }).catch((error: unknown) => {
      if (!hasStatus(error, 400, 403)) throw error;
      this.#log.warn(
        `cannot apply the option ${Object.keys(options).join(', ')} to queue ${queue}: ${describe(error)}`,
      );
    });
  }

  /** Returns `undefined` if the queue does not exist. */
  async read(queue: string, request: RequestOptions): Promise<QueueSettings | undefined> {
    try {
      return toSettings(await this.#transport.request(`${queuePath(queue)}/options`, { ...request, expect }));
    } catch (error) {
      if (hasStatus(error, 404)) return undefined;
      throw error;
    }
  }

  /** Any token that may push can ask this. */
  async isEncrypted(queue: string, options: RequestOptions): Promise<boolean> {
    const request = { ...options, expect: objectWith('encrypted') };
    return (await this.#transport.request<{ encrypted: boolean }>(`${queuePath(queue)}/encryption`, request)).encrypted;
  }

  /** For those in the response to a declaration, such as the end of an operator's value. */
  logWarnings(queue: string, warnings: readonly string[] = []): void {
    for (const warning of warnings) this.#log.warn(`queue ${queue}: ${warning}`);
  }

  /**
   * Creates the queue if it is missing, and returns its options. The broker remembers the declaration, and applies what
   * has changed in it.
   */
  async declare(declaration: Declaration, request: RequestOptions): Promise<QueueSettings> {
    const { queue, defaults, options, required = [] } = declaration;
    type Response = { options: QueueSettings; applied?: string[]; warnings?: string[] };
    const configure = (body: object) =>
      this.#transport.request<Response>('configure', { ...request, body: JSON.stringify(body), expect });
    try {
      const { applied, warnings, options: settings } = await configure({ queue, mode: 'declare', defaults, options });
      if (applied?.length) this.#log.info(`applied the options ${applied.join(', ')} to queue ${queue}`);
      this.logWarnings(queue, warnings);
      return settings;
    } catch (error) {
      // A token whose role is too low for a declaration may still create the queue.
      if (!hasStatus(error, 403)) throw error;
      const cause = describe(error);
      const actual = await this.read(queue, request);
      if (!actual) return (await configure({ queue, mode: 'create', options: { ...defaults, ...options } })).options;
      const stored = (name: string): unknown => Reflect.get(actual, name);
      const different = Object.keys(options ?? {}).filter((name) => !isDeepStrictEqual(stored(name), options![name]));
      if (different.length === 0) return actual;
      // Any other value may be an operator's.
      const isUnset = (name: string) => !stored(name) || stored(name) === DEFAULT_WINDOW;
      const missing = different.filter((name) => required.includes(name) && isUnset(name)).join(', ');
      if (missing)
        throw new QueenError(`cannot store the limit or encryption of queue ${queue} (${missing}): ${cause}`);
      this.#log.warn(`cannot apply the options ${different.join(', ')} to queue ${queue}: ${cause}`);
      return actual;
    }
  }
}
