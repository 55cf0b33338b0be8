// The options of each call, for `checkOptions`.
import type { AppOptions } from './app.js';
import type { HookOptions } from './failures.js';
import type { ResultOptions, RetryOptions, SendOptions } from './handle.js';
import type { Batch, EmitOptions, HandlerOptions } from './job.js';
import type { Debounce, PushOptions } from './message.js';
import type { Table } from './options.js';
import type { FindOptions, JobQuery, JobSearch, RemoveOptions } from './queue.js';
import type { Limit } from './queues.js';
import type { ScheduleOptions } from './schedules.js';
import type { JoinOptions, ProgressOptions, StepOptions, WaitOptions } from './steps/api.js';
import type { EnqueueOptions, TaskDefaults, TaskOptionsWithSchema, WorkflowDeclaration } from './task.js';
import type { CaptureOptions, RunOptions } from './testing.js';
import type { WorkOptions } from './worker/worker.js';

export const HANDLER: Table<HandlerOptions> = {
  timeoutMs: 'ms',
  retries: 'number',
  backoffMs: 'msPair',
  expiresMs: 'ms',
};

const BATCH: Table<Batch> = { size: 'number', waitMs: 'ms', maxBytes: 'number' };

export const CONSUMER = { ...HANDLER, group: 'string', start: 'other', batch: BATCH } as const;

export const EMIT: Table<EmitOptions> = { partition: 'other', headers: 'object' };

export const TASK_DEFAULTS: Table<TaskDefaults> = { ...HANDLER, queue: 'string', retryOn: 'list', noRetryOn: 'list' };

const ANY_TASK = {
  ...TASK_DEFAULTS,
  key: 'function',
  delayMs: 'ms',
  aliases: 'list',
  formerQueues: 'list',
  otherQueues: 'list',
  schema: 'other',
} as const;

export const TASK: Table<TaskOptionsWithSchema> = {
  ...ANY_TASK,
  track: 'boolean',
  saveFailures: 'boolean',
  atMostOnce: 'boolean',
  batch: BATCH,
};

export const WORKFLOW: Table<WorkflowDeclaration> = {
  ...ANY_TASK,
  errors: 'other',
  interruptible: 'boolean',
  resumePriority: 'number',
};

export const APP: Table<AppOptions> = {
  token: 'token',
  tenant: 'string',
  tls: 'object',
  headers: 'object',
  pushTimeoutMs: 'ms',
  maxBufferBytes: 'number',
  track: 'boolean',
  name: 'string',
  scheduleRetentionMs: 'ms',
  logger: 'other',
  strict: 'boolean',
  guessRaces: 'boolean',
  taskDefaults: 'object',
};

const DEBOUNCE: Table<Debounce> = { key: 'other', delayMs: 'ms', maxWaitMs: 'ms' };

export const PUSH: Table<PushOptions> = {
  id: 'other',
  jobId: 'string',
  priority: 'number',
  partition: 'other',
  delayMs: 'ms',
  at: 'other',
  debounce: DEBOUNCE,
  headers: 'object',
  connection: 'other',
};

export const ENQUEUE: Table<EnqueueOptions> = {
  ...PUSH,
  queue: 'string',
  expiresAt: 'other',
  expiresInMs: 'ms',
  reuse: 'boolean',
};

export const SCHEDULE: Table<ScheduleOptions> = {
  name: 'string',
  priority: 'number',
  headers: 'object',
  partition: 'other',
  queue: 'string',
  jobId: 'string',
  cron: 'string',
  timezone: 'string',
  everyMs: 'ms',
  expiresInMs: 'ms',
};

export const WORK: Table<WorkOptions> = {
  concurrency: 'number',
  slots: 'number',
  queueOrder: 'list',
  queues: 'list',
  graceMs: 'ms',
  drain: 'boolean',
  signal: 'object',
  processes: 'number',
  maxMemoryMb: 'number',
  healthFile: 'string',
  healthPort: 'number',
  healthHost: 'string',
  logJobs: 'boolean',
  labels: 'object',
};

export const RESULT: Table<ResultOptions> = { timeoutMs: 'ms', signal: 'object' };

export const RETRY: Table<RetryOptions> = { forget: 'list', children: 'boolean', restart: 'boolean', force: 'boolean' };
export const SEND: Table<SendOptions> = { id: 'string' };
export const HOOK: Table<HookOptions> = { compensates: 'boolean' };

export const FAILED_FILTER: Table<Pick<JobQuery, 'task'>> = { task: 'string' };

export const JOB_FILTER: Table<JobQuery> = { ...FAILED_FILTER, state: 'string', limit: 'number', withArgs: 'boolean' };

const SEARCH: Table<JobSearch> = { args: 'object', task: 'string', progress: 'function' };
export const FIND: Table<FindOptions> = { ...SEARCH, state: 'string', limit: 'number' };
export const REMOVE: Table<RemoveOptions> = { ...SEARCH, dryRun: 'boolean' };

export const STEP: Table<StepOptions> = { retries: 'number', backoffMs: 'msPair', timeoutMs: 'ms' };

export const WAIT: Table<WaitOptions> = { timeoutMs: 'ms' };

export const JOIN: Table<JoinOptions> = { ...WAIT, cancelOnTimeout: 'boolean' };

export const PROGRESS: Table<ProgressOptions> = { wait: 'boolean' };

export const CAPTURE: Table<CaptureOptions> = { eager: 'boolean' };

export const RUN: Table<RunOptions> = { throwOnFailure: 'boolean' };

const LIMIT: Table<Limit> = { running: 'number', rate: 'string', burst: 'number', window: 'string' };

/** The library's own, and then the broker's. A test compares those with the broker's list. */
export const QUEUE = {
  concurrency: 'number',
  limit: LIMIT,
  limitPerKey: LIMIT,

  ackMode: 'string',
  completedRetentionSeconds: 'seconds',
  deadLetterQueue: 'boolean',
  deadLetterRetentionSeconds: 'seconds',
  dedupWindowSeconds: 'seconds',
  delayedProcessing: 'seconds',
  dlqAfterMaxRetries: 'boolean',
  encryptionEnabled: 'boolean',
  jobRetentionSeconds: 'seconds',
  keyed: 'boolean',
  leaseTime: 'seconds',
  maxDeliveries: 'number',
  maxInFlight: 'number',
  maxPending: 'number',
  maxQueueSize: 'number',
  maxRunning: 'number',
  maxSize: 'number',
  maxWaitTimeSeconds: 'seconds',
  minPopWaitTime: 'ms',
  namespace: 'string',
  ordering: 'string',
  partitionRate: 'string',
  partitionRateBurst: 'number',
  partitionRateWindow: 'string',
  priority: 'number',
  rate: 'string',
  rateBurst: 'number',
  rateWindow: 'string',
  redriveQueue: 'string',
  retentionEnabled: 'boolean',
  retentionSeconds: 'seconds',
  retentionSinkHold: 'string',
  retentionSinkHoldMaxSeconds: 'seconds',
  retryBackoff: 'number',
  retryDelay: 'ms',
  retryDelayMax: 'ms',
  retryLimit: 'number',
  task: 'string',
  toleratedWaitSeconds: 'seconds',
  ttl: 'seconds',
  weights: 'object',
  windowBuffer: 'seconds',
} as const;
