// The public types of steps: the methods that a tracked job offers its handler, with their options and results.
// `Attempt` implements the methods, and the manual's reference is generated from the comments. For how steps work,
// start with steps.ts.
import type { StepValue } from '../../base/arguments.js';
import type { Duration, Time } from '../../base/durations.js';
import type { Table } from '../../base/options.js';
import type { Message } from '../../protocol/message.js';
import type { ChildCounts, ChildOutcome } from '../../protocol/status.js';

/** A task with its arguments, for `job.children`, `job.invoke` and `JobHandle.send`. */
export interface Call<Result = unknown> {
  /**
   * Returns the call for a child that also stores its error.
   * @internal
   */
  invoked?(): Call<Result>;
  /**
   * Is never set. It only lets `invoke` infer the type of the result.
   * @internal
   */
  readonly '~result'?: Result;
  /**
   * Applies the task's schema and the enqueue middleware, and returns the child's message. The child gets at least the
   * priority `leastPriority`. `isEncrypted` says whether the parent is encrypted, and is called only if the child's
   * queue may have to be created. `source` is the parent's queue, if the worker knows it to be encrypted.
   * @internal
   */
  encode(isEncrypted?: () => Promise<boolean>, leastPriority?: number, source?: string): Promise<Message>;
  /**
   * Rejects if the task does not accept the arguments or the options.
   * @internal
   */
  check(): Promise<void>;
}

/** The children of `job.children`: a list of calls, or a function that returns one. */
export type Calls<Child extends Call = Call> = Iterable<Child> | (() => Iterable<Child> | PromiseLike<Iterable<Child>>);

/** The result of a call, or of any in a union of calls. */
export type ResultOf<Child> = Child extends Call<infer Result> ? Result : never;

/** The options of `job.progress`. */
export interface ProgressOptions {
  /** Resolves only when the broker has stored the value, and rejects if the write fails. */
  wait?: boolean;
}

/** The number of children that have finished in each way. */
export interface Children<Result = unknown> extends ChildCounts {
  /** The number of children that have not completed. */
  readonly failed: number;
  /** Yields the outcomes in the order of the calls, and reads them page by page. */
  outcomes(): AsyncIterable<ChildOutcome<Result>>;
}

/** The options of `Job.step`. */
export interface StepOptions {
  /** How often the step alone is retried before the handler sees its failure. The default is 0. */
  retries?: number;
  /** The delay before the first retry, which then doubles, and the longest delay. The default is 1 s and a minute. */
  backoffMs?: readonly [first: Duration, longest: Duration];
  /**
   * Limits each call of the step's function. After this time, `job.signal` aborts inside that function. If the function
   * has read that signal, or throws, the step fails with a `StepOverrunError`.
   */
  timeoutMs?: Duration;
}

/** The options of a workflow's waits. */
export interface WaitOptions {
  /** After this time, the wait rejects with a `StepTimeoutError`. The default is 90 days, and the limit ten years. */
  timeoutMs?: Duration;
}

/** The options of `Job.invoke` and `Job.children`. */
export interface JoinOptions extends WaitOptions {
  /**
   * The timeout cancels the unfinished children, and the wait rejects only when they have stopped. If they all complete
   * instead, it resolves as usual. The default is true for `invoke`, and false for `children`.
   *
   * With `invoke`, the child is also stopped whenever its parent gives it up in another way: before the parent gets the
   * child's error, when the `invoke` loses a `race`, and when the parent is retried with `forget` for this step.
   */
  cancelOnTimeout?: boolean;
}

/** The options of `Job.children`. */
export interface ChildrenOptions extends JoinOptions {
  /** Resolves even if a child has not completed. Otherwise, that rejects with a `ChildFailedError`. */
  allowFailures?: boolean;
}

/** The functions of `RunningJob.race` or `RunningJob.all`, by name. */
export type RaceBranches = Readonly<Record<string, () => unknown>>;

/** The result of `RunningJob.race`. */
export type Winner<Branches extends RaceBranches = RaceBranches> = {
  [Name in keyof Branches & string]: { readonly name: Name; readonly value: Awaited<ReturnType<Branches[Name]>> };
}[keyof Branches & string];

/** The result of `RunningJob.all`. */
export type Values<Branches extends RaceBranches = RaceBranches> = {
  -readonly [Name in keyof Branches]: Awaited<ReturnType<Branches[Name]>>;
};

/** The result of `Job.waitForAny`. */
export interface Signal<Name extends string = string, Value = unknown> {
  readonly name: Name;
  readonly value: Value;
}

/** The result of `Job.receive`. */
export interface ReceivedMessage<Topic extends string = string, Value = unknown> {
  readonly topic: Topic;
  readonly value: Value;
}

/** The methods of a tracked job. `name` identifies a step or a wait in all attempts, and may be used once in each. */
export interface JobSteps {
  /**
   * Calls `run` unless an earlier attempt has saved its result. Returns the result as it is after a trip through JSON,
   * except that sets and maps survive.
   */
  step<Value>(name: string, run: () => Value | PromiseLike<Value>, options?: StepOptions): Promise<StepValue<Value>>;
  /**
   * Creates the children, and waits until all have finished. Once they are stored, later attempts neither
   * create them again nor call a function that was given as `calls`.
   */
  children<Child extends Call>(
    name: string,
    calls: Calls<Child>,
    options?: ChildrenOptions,
  ): Promise<Children<ResultOf<Child>>>;
  /**
   * Runs a task as a child, and returns its result or rejects with a copy of its error.
   * Rejects with a `ChildFailedError` if the child has ended in another way, such as a cancellation.
   */
  invoke<Result>(name: string, call: Call<Result>, options?: JoinOptions): Promise<Result>;
  /** Waits for the oldest unread message of `handle.send`, of one topic or several. */
  receive<Value = unknown, Topic extends string = string>(
    name: string,
    topics: Topic | readonly Topic[],
    options?: WaitOptions,
  ): Promise<ReceivedMessage<Topic, Value>>;
  /** Overwrites the `progress` in the job's status. The worker writes it in the background. */
  progress(value: unknown, options?: ProgressOptions): Promise<void>;
  /** Waits for the value of `handle.signal(name, value)`. */
  waitFor<Value = unknown>(name: string, options?: WaitOptions): Promise<Value>;
  /** Waits for the first of several signals. */
  waitForAny<Value = unknown, Name extends string = string>(
    name: string,
    signals: readonly Name[],
    options?: WaitOptions,
  ): Promise<Signal<Name, Value>>;
  /** Waits for up to ten years. */
  sleep(name: string, durationMs: Duration): Promise<void>;
  /** Waits until a time that is at most ten years ahead. A time in the past means now. */
  sleepUntil(name: string, time: Time): Promise<void>;
}

// These tables give `checkOptions` the type of each option.
export const STEP: Table<StepOptions> = { retries: 'number', backoffMs: 'msPair', timeoutMs: 'ms' };

export const WAIT: Table<WaitOptions> = { timeoutMs: 'ms' };

export const JOIN: Table<JoinOptions> = { ...WAIT, cancelOnTimeout: 'boolean' };

export const CHILDREN: Table<ChildrenOptions> = { ...JOIN, allowFailures: 'boolean' };

export const PROGRESS: Table<ProgressOptions> = { wait: 'boolean' };
