export { App, type AppOptions, type EmbeddedWorker } from './app.js';
export type { Json, NotJson, Saved, Schema, StepValue } from './base/arguments.js';
export type { Duration, Time } from './base/durations.js';
export {
  ArgumentError,
  BrokerError,
  BufferFullError,
  ChildFailedError,
  CodeError,
  IdConflictError,
  isSuspension,
  JobFailedError,
  JobNotFoundError,
  LostResultError,
  PermanentError,
  Postpone,
  QueenError,
  Retry,
  StepError,
  StepOverrunError,
  StepTimeoutError,
  Throttled,
  UnavailableError,
  WaitTimeoutError,
} from './base/errors.js';
export type { Logger } from './base/logger.js';
export type { ConsumerOptions } from './client/consumer.js';
export type { DeadLetter, Group, GroupCounts, Position } from './client/group.js';
export type {
  JobHandle,
  OutputOptions,
  RescheduleOptions,
  ResultOptions,
  SendOptions,
  StatusOptions,
} from './client/handle.js';
export type {
  FindOptions,
  FoundJob,
  JobFilter,
  JobSearch,
  JobWithArgs,
  ListedJob,
  Removal,
  RemoveOptions,
  WorkerInfo,
} from './client/queue-state.js';
export type { Queue } from './client/queue.js';
export type { Schedules, StoredSchedule } from './client/schedules.js';
export type { CallOptions, EnqueueOptions, Task, TaskDefaults, TaskOptions, WorkflowOptions } from './client/task.js';
export {
  Interrupted,
  type Batch,
  type BatchJob,
  type EmitOptions,
  type HandlerOptions,
  type Interruption,
  type Job,
  type WorkflowJob,
  type RunningJob,
} from './jobs/job.js';
export type { EnqueueMiddleware, RunMiddleware } from './jobs/middleware.js';
export type { FailedJob, FailureHook, HookOptions, InvokedChild } from './jobs/hooks.js';
export type {
  Call,
  Children,
  ChildrenOptions,
  JobSteps,
  JoinOptions,
  ProgressOptions,
  RaceBranches,
  ReceivedMessage,
  Signal,
  StepOptions,
  Values,
  WaitOptions,
  Winner,
} from './jobs/steps/api.js';
export { storePinoLine } from './jobs/stored-log.js';
export type { Debounce, OutgoingJob, PushOptions, Receipt } from './protocol/message.js';
export type { LogLine, OutputEntry } from './protocol/output.js';
export type { Limit, QueueOptions } from './protocol/queues.js';
export type { ScheduleOptions } from './protocol/schedules.js';
export type { SqlConnection, SqlFunction } from './protocol/sql.js';
export type { ChildOutcome, JobState, JobStatus, QueueCounts, RetryOptions, UnreadMessage } from './protocol/status.js';
export type { WorkOptions } from './worker/common/options.js';
