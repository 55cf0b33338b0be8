// Finds out what an older broker lacks, and adapts requests and responses to it.
// Other modules pass the features on, and may require one. Only this module branches on them.
import { checkRange, describe, hasStatus, QueenError } from '../base/errors.js';
import type { Logger } from '../base/logger.js';
import { pause } from '../base/time.js';
import { objectWith } from './http/shapes.js';
import type { RequestOptions, Transport } from './http/transport.js';
import type { QueueSettings } from './queues.js';
import type { Declarer, Ownership, Timer } from './schedules.js';
import type { JobReport, QueueCounts, RetryOptions, UnreadMessage } from './status.js';
import { LONGEST_WAIT_MS, MAX_WAIT_MS, type StepResponse, type Suspension, type Wait } from './steps.js';

/** The features that this library uses, each with the queue options that need it. */
const FEATURES = {
  allJobs: [],
  declarations: [],
  entities: [],
  gather: [],
  groups: [],
  interruptions: [],
  jobCounts: [],
  jobData: [],
  jobSearch: [],
  limits: ['keyed', 'maxRunning', 'rate', 'rateBurst', 'partitionRate', 'partitionRateBurst'],
  liveWorkers: [],
  notices: [],
  output: [],
  ownedChildren: [],
  refunds: [],
  removeUnfinished: [],
  replayToGroup: [],
  reschedule: [],
  sagas: [],
  seekToOffset: [],
  slidingWindows: ['rateWindow', 'partitionRateWindow'],
  stoppedChildren: [],
  weights: ['weights'],
  workerDetails: [],
  workerHealth: [],
  workerLabels: [],
  workers: [],
  workflows: [],
};
const warnedOfChildren = new WeakSet<Logger>();
/** How often a worker asks whether an old broker has been upgraded. A guess. */
const UPGRADE_CHECK_MS = 30_000;

export type Feature = keyof typeof FEATURES;
export type Features = readonly Feature[];

export const ALL_FEATURES = Object.keys(FEATURES) as Features;
export const DEFAULT_TENANT = '00000000-0000-0000-0000-000000000001';
export const TOO_OLD = 'the broker is too old';

/** A broker that cannot be asked has no features. */
export async function featuresOf(transport: Transport, options: RequestOptions): Promise<Features> {
  try {
    const request = { ...options, expect: objectWith('features') };
    return (await transport.request<{ features: Features }>('capabilities', request)).features;
  } catch (error) {
    if (lacksRoute(error)) return [];
    throw error;
  }
}

/** Reports each change of a broker's features, until it has them all. It never rejects. */
export async function watchUpgrade(
  transport: Transport,
  known: Features,
  signal: AbortSignal,
  onChange: (features: Features) => void,
): Promise<void> {
  while (!signal.aborted && !ALL_FEATURES.every((feature) => known.includes(feature))) {
    await pause(UPGRADE_CHECK_MS, signal);
    const features = await featuresOf(transport, { signal }).catch(() => known);
    if (features.length !== known.length) onChange(features);
    known = features;
  }
}

export function requireFeature(known: Features, feature: Feature, purpose: string): void {
  if (!known.includes(feature)) throw new QueenError(tooOldFor(purpose));
}

export function tooOldFor(purpose: string): string {
  return `${TOO_OLD} for ${purpose}`;
}

/** Returns the queue options that a broker with these features would reject. */
export function unknownOptions(known: Features): string[] {
  return ALL_FEATURES.flatMap((feature) => (known.includes(feature) ? [] : FEATURES[feature]));
}

/** Whether the broker is older than the route that was called. */
export function isUnknownRoute(error: unknown): boolean {
  return hasStatus(error, 405) || (hasStatus(error, 404) && error.code === 'no_such_route');
}

/** A token that is limited to some queues gets 403 for a route that the broker does not have. */
export function lacksRoute(error: unknown): boolean {
  return isUnknownRoute(error) || hasStatus(error, 403);
}

/** Whether a 404 is about the queue or job, and not about the route. */
export function isNotFound(error: unknown): boolean {
  return hasStatus(error, 404) && !isUnknownRoute(error);
}

/** Before 0.3.0, the rejection of a queue's options has no code. */
export function errorCode(status: number, { code, invalid }: Record<string, unknown>): unknown {
  return code ?? (status === 400 && invalid !== undefined ? 'bad_request' : undefined);
}

export function flagsOf(job: JobReport): { held: boolean; suspended: boolean } {
  return { held: job.held ?? job.state === 'running', suspended: job.suspended ?? job.waitsFor != null };
}

export function messagesOf({ messages }: { messages?: readonly UnreadMessage[] }): readonly UnreadMessage[] {
  if (!messages) throw new QueenError(tooOldFor('messages'));
  return messages;
}

/** An older broker would ignore these options, and retry the job as it is. */
export function requireRepair(known: Features, { restart, force }: RetryOptions): void {
  requireFeature(known, restart || force ? 'sagas' : 'workflows', 'the options of retry');
}

/** A broker whose notices have no `id` would reject the report that their hooks have started. */
export function recordsHooks(notice: { id?: string | null }): boolean {
  return Boolean(notice.id);
}

/** The `gather` of a waiting pop, or 0 if it must have none. */
export function supportedGather(known: Features, gatherMs: number): number {
  return known.includes('gather') ? Math.ceil(gatherMs) : 0;
}

/** What an ack may say about its job's run. */
export function ackFields(known: Features, { oldBroker }: QueueSettings, hasTasks: boolean) {
  return {
    reportsTasks: hasTasks && !oldBroker,
    reportsDurations: !oldBroker,
    refunds: known.includes('refunds'),
    reportsInterruptions: known.includes('interruptions'),
  };
}

/** Returns `undefined` if the broker has no list of workers. */
export function supportedDescription(known: Features, description: Description): Description | undefined {
  if (!known.includes('workers')) return undefined;
  if (known.includes('workerHealth')) {
    return known.includes('workerLabels') ? description : { ...description, labels: undefined };
  }
  const hasSlots = known.includes('workerDetails');
  const queues = description.queues.map(({ name, tasks, slots }) => ({ name, tasks, ...(hasSlots && { slots }) }));
  return { app: description.app, slots: description.slots, queues };
}

/** A broker that does not take a queue's slots takes neither its running jobs nor their timeouts. */
export function supportedActivity(queues: { slots?: number }[], jobs: object[]): object {
  if (queues.some(({ slots }) => slots !== undefined)) return { queues, jobs };
  return {
    queues: queues.map((queue) => ({ ...queue, running: undefined })),
    jobs: jobs.map((job) => ({ ...job, timeoutMs: undefined })),
  };
}

/** Whether a pop reports the failures of its messages. */
export function countsFailures(known: Features, { oldBroker, ordering, ackMode }: QueueSettings): boolean {
  return !oldBroker && (ordering === 'none' || ackMode === 'individual' || known.includes('groups'));
}

/** An older broker reads every partition for them, and an ordered queue may have many. */
export function mayPollSettings({ oldBroker, ordering }: QueueSettings): boolean {
  return !oldBroker || ordering === 'none';
}

/** Returns why the mode `declare` is not available: the broker's age, or the token's role. It throws any other error. */
export function obstacleToDeclaring(error: unknown): string {
  if (lacksDeclarations(error)) return TOO_OLD;
  if (hasStatus(error, 403)) return describe(error);
  throw error;
}

/** Whether the broker is older than the mode `declare` of the route `configure`. */
function lacksDeclarations(error: unknown): boolean {
  return hasStatus(error, 400) && error.message.startsWith('unknown key "defaults"');
}

/**
 * Returns `undefined` if the queue does not exist. An old broker reports the options only with the statistics.
 * `rejection` is an earlier error, which may have shown that the broker is one.
 */
export async function readQueue(
  transport: Transport,
  path: string,
  options: RequestOptions,
  rejection?: unknown,
): Promise<QueueSettings | undefined> {
  const oldBroker = lacksDeclarations(rejection) || isUnknownRoute(rejection);
  const request = { ...options, expect: objectWith('options') };
  try {
    const suffix = oldBroker ? '?limit=1' : '/options';
    type Numbers = Partial<Record<'ttl' | 'maxWaitTimeSeconds' | 'retentionSeconds', number>>;
    type Stored = QueueSettings & Numbers & { retentionEnabled?: boolean };
    type Response = QueueSettings & { options: Stored; unsetOptions?: string[] };
    const response = await transport.request<Response>(path + suffix, request);
    const { options: stored, unsetOptions = [], failureHooks, consumerGroups, workerLeaseTime } = response;
    const hasRetryDelay = !unsetOptions.includes('retryDelay') || (stored.retryBackoff ?? 1) !== 1;
    const ttl = !unsetOptions.includes('ttl') && stored.ttl;
    const ages = [ttl, stored.maxWaitTimeSeconds, stored.retentionEnabled && stored.retentionSeconds];
    const maxAgeMs = 1000 * Math.min(...ages.map((seconds) => seconds || Infinity));
    return { ...stored, hasRetryDelay, maxAgeMs, failureHooks, consumerGroups, workerLeaseTime, oldBroker };
  } catch (error) {
    if (isUnknownRoute(error) && !oldBroker) return readQueue(transport, path, options, error);
    if (hasStatus(error, 404)) return undefined;
    throw error;
  }
}

/** The response of `/auth/me`. */
export interface Identity {
  tenant?: string;
  clusters: { tenant_id?: string }[];
}

/** An older broker names only the token's tenant, which a header replaces if it is the default. */
export function tenantOf({ tenant, clusters: [ofToken] }: Identity): string | undefined {
  return tenant ?? (ofToken?.tenant_id === DEFAULT_TENANT ? undefined : ofToken?.tenant_id);
}

/** Returns `undefined` if the broker has no versions. During an upgrade, only some brokers do. */
export async function declareVersion(
  transport: Transport,
  known: Features,
  fields: object,
  options: RequestOptions,
): Promise<{ status: string; applied: string[]; detail?: string; warnings?: string[] } | undefined> {
  if (!known.includes('declarations')) return undefined;
  const body = JSON.stringify(knowsLiveWorkers(known) ? fields : { ...fields, worker: undefined });
  try {
    return await transport.request('declarations', { ...options, body, expect: objectWith('status') });
  } catch (error) {
    if (knowsLiveWorkers(known) && String(error).includes('unknown field worker')) {
      return declareVersion(transport, ['declarations'], fields, options);
    }
    if (lacksRoute(error)) return undefined;
    throw error;
  }
}

export function knowsLiveWorkers(known: Features): boolean {
  return known.includes('liveWorkers');
}

export function supportedTimer(known: Features, timer: Timer): object {
  return known.includes('workflows') ? timer : { ...timer, track: undefined };
}

/** A broker without versions has no use for the declarations of an App without a name. */
export function repeatsTimers(known: Features, { owner }: Ownership, timers: Timer[]): boolean {
  return Boolean(owner) || (timers.length > 0 && known.includes('declarations'));
}

/** A broker without versions takes only the names of timers, and only from an owner. */
export function timerDeclaration(known: Features, { owner, retentionMs, worker }: Declarer, timers: Timer[]): object {
  if (knowsLiveWorkers(known)) return { owner, retentionMs, worker, timers };
  if (known.includes('declarations')) return { owner, retentionMs, timers };
  return { owner, timers: owner === undefined ? [] : timers.map(({ queue, timerKey }) => ({ queue, timerKey })) };
}

/** An older broker counts only the jobs that are in the queue. */
export async function readCounts(read: <Body>(suffix: string, field: string) => Promise<Body>): Promise<QueueCounts> {
  type Depth = { pending: number; processing: number; ready: number; limited?: number };
  try {
    return await read('/counts', 'waiting');
  } catch (error) {
    if (!lacksRoute(error)) throw error;
  }
  const depth = await read<Depth>('/depth?group=&limit=1', 'pending');
  return { running: depth.processing, waiting: depth.pending, ready: depth.ready, limited: depth.limited ?? 0 };
}

/**
 * What a broker understands of steps. Without `workflows`, it saves only values, and a job has one wait at a time.
 * Without `sagas`, it has no messages, no steps without a value, and no waits of over 90 days.
 */
export class StepDialect {
  #hasWorkflows: boolean;
  readonly #hasSagas: boolean;
  /** Whether it can stop children, list them for a hook, and raise the priority of a job that waits. */
  readonly stopsChildren: boolean;
  readonly #ownsChildren: boolean;

  constructor(known: Features) {
    this.#hasWorkflows = known.includes('workflows');
    this.#hasSagas = known.includes('sagas');
    this.stopsChildren = known.includes('stoppedChildren');
    this.#ownsChildren = known.includes('ownedChildren');
  }

  get listingPath(): string {
    return this.#hasWorkflows ? '/steps?version=2&sagas=true' : '/steps';
  }

  /** Whether a wait can give back the signal or message that it has taken. */
  get releasesWaits(): boolean {
    return this.#ownsChildren;
  }

  /** Why no workflow can run, if that is so. */
  get workflowError(): Error | undefined {
    return this.#hasWorkflows ? undefined : new QueenError(tooOldFor('workflows'));
  }

  /** The brokers may have changed since the worker asked. */
  learn(listing: StepResponse): void {
    this.#hasWorkflows = listing.pending !== undefined;
  }

  /** Whether the broker has records of this kind, or the `parent` of a record. */
  stores(kind: 'failure' | 'attempt' | 'join' | 'parent' | 'unstorable' | 'interrupted'): boolean {
    return kind === 'unstorable' || kind === 'interrupted' ? this.#hasSagas : this.#hasWorkflows;
  }

  /** Returns `undefined` if the broker does not tell steps from signals. */
  kindOf(record?: { kind?: string }): string | undefined {
    return this.#hasWorkflows ? record?.kind : undefined;
  }

  /** Returns the fields that the broker accepts for a save or a list of children. */
  head<Fields extends { name: string }>(fields: Fields): { name: string } {
    return this.#hasWorkflows ? fields : { name: fields.name };
  }

  /** Checks a wait, and returns it as the broker takes it. */
  wait(name: string, wait: Partial<Wait>): Partial<Wait> {
    const { signals, topics, until, timeoutMs } = wait;
    if (topics && !this.#hasSagas) throw new Error(tooOldFor('receive'));
    if (!this.#hasWorkflows) {
      if (signals?.some((each) => each !== name)) throw new Error(tooOldFor('waitForAny'));
      if (until) return { timeoutMs: this.#toLength(Math.max(Date.parse(until) - Date.now(), 0)) };
    }
    return 'timeoutMs' in wait ? { ...wait, timeoutMs: this.#toLength(timeoutMs!) } : wait;
  }

  ownsChildren(log: Logger): boolean {
    if (this.stopsChildren && !this.#ownsChildren && !warnedOfChildren.has(log)) {
      warnedOfChildren.add(log);
      log.warn(
        tooOldFor('stopping a child with cancelOnTimeout that has lost a race, or whose error its parent has caught'),
      );
    }
    return this.#ownsChildren;
  }

  joinTimeout(timeoutMs?: number, cancels = false): { timeoutMs?: number; cancelOnTimeout?: true } {
    if (cancels && !this.stopsChildren) throw new Error(tooOldFor('cancelOnTimeout'));
    const cancelOnTimeout = cancels || undefined;
    if (timeoutMs === undefined) return { cancelOnTimeout };
    if (!this.#hasSagas) throw new Error(tooOldFor('the timeout of children'));
    return { timeoutMs: this.#toLength(timeoutMs), cancelOnTimeout };
  }

  /** Returns the waits that the broker can check without suspending their job. */
  pollable<Each>(waits: Each[]): Each[] {
    return this.#hasWorkflows ? waits : [];
  }

  /** Returns the write that suspends a job, for at most `timeoutMs`. */
  suspension(waits: Wait[], timeoutMs?: number, resumePriority?: number): Suspension {
    const priority = this.stopsChildren ? resumePriority : undefined;
    if (this.#hasWorkflows) return { op: 'await', waits, suspend: true, timeoutMs, priority };
    return { op: 'wait', name: waits[0]!.name, timeoutMs: waits[0]!.timeoutMs };
  }

  #toLength(ms: number): number {
    checkRange('the milliseconds of a wait', ms, 0, this.#hasSagas ? LONGEST_WAIT_MS : MAX_WAIT_MS);
    return Math.ceil(ms);
  }
}

/** Whether a worker lists the tasks for which it has only hooks, as it does from 0.5.0 on. */
export function reportsHooks(library?: string | null): boolean {
  return !/\/0\.[0-4]\./.test(library ?? '');
}

/** The part of a worker's report that only the host knows. */
export interface Description {
  readonly app?: string;
  readonly slots: number;
  readonly labels?: string;
  readonly sharesSlots?: boolean;
  readonly queues: readonly {
    readonly name: string;
    readonly tasks: readonly string[];
    readonly slots?: number;
    readonly failedInARow?: number;
  }[];
}

export function ignoreUnknownJob(error: unknown): undefined {
  if (isNotFound(error)) return undefined;
  throw error;
}
