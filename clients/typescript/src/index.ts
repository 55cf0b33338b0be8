export { App, type AppOptions, type EmbeddedWorker } from './app.js';
export type { Json, NotJson, Saved, Schema } from './arguments.js';
export type { ConsumerOptions } from './consumer.js';
export type { Duration, Time } from './durations.js';
export {
  ArgumentError,
  BrokerError,
  BufferFullError,
  ChildFailedError,
  isSuspension,
  JobFailedError,
  JobNotFoundError,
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
} from './errors.js';
export type { EndedJob, EndedJobHook, FailedJob, FailureHook, HookOptions, InvokedChild } from './failures.js';
export type { DeadLetter, Group, GroupCounts, Position } from './group.js';
export type {
  JobHandle,
  JobState,
  JobStatus,
  ResultOptions,
  RetryOptions,
  SendOptions,
  UnreadMessage,
} from './handle.js';
export {
  Interrupted,
  type Batch,
  type BatchJob,
  type EmitOptions,
  type HandlerOptions,
  type Interruption,
  type Job,
  type RunningJob,
} from './job.js';
export type { Logger } from './logger.js';
export type { Debounce, OutgoingJob, PushOptions, Receipt } from './message.js';
export type { EnqueueMiddleware, RunMiddleware } from './middleware.js';
export type {
  FindOptions,
  FoundJob,
  JobFilter,
  JobQuery,
  JobSearch,
  JobWithArgs,
  ListedJob,
  Queue,
  QueueCounts,
  Removal,
  RemoveOptions,
  WorkerInfo,
} from './queue.js';
export type { Limit, QueueOptions } from './queues.js';
export type { ScheduleOptions } from './schedules.js';
export type { SqlConnection, SqlFunction } from './sql.js';
export type {
  Call,
  ChildOutcome,
  Children,
  JobSteps,
  JoinOptions,
  ProgressOptions,
  RaceBranches,
  ReceivedMessage,
  Signal,
  StepOptions,
  WaitOptions,
  Winner,
} from './steps/api.js';
export type {
  CallOptions,
  EnqueueOptions,
  Task,
  TaskDefaults,
  TaskOptions,
  WorkflowDeclaration,
  WorkflowOptions,
} from './task.js';
export type { Schedules, StoredSchedule } from './task-schedules.js';
export type { WorkOptions } from './worker/worker.js';
