// The types of failure hooks, which are the functions that a program registers with `onFailure`. A worker calls them
// for each job that ends as dead or cancelled. The App and its tasks declare them, and notices.ts runs them.
import type { Table } from '../base/options.js';
import type { Job } from './job.js';

/** A job that has ended as dead or cancelled. */
export interface FailedJob<Args = Record<string, unknown>> {
  readonly id: string;
  readonly jobId?: string;
  /** The task's current name. It is missing, and `args` is empty, if the message was not a task. */
  readonly task?: string;
  readonly queue: string;
  /** The arguments as the handler would get them or, if the task's schema rejects them, as JSON. */
  readonly args: Args;
  readonly headers: Readonly<Record<string, unknown>>;
  readonly state: 'dead' | 'cancelled';
  readonly cause: 'failed' | 'expired' | 'cancelled';
  readonly error?: string;
  /** The first line of the error's message, without the class and stack of `error`. */
  readonly errorMessage?: string;
  /** The error's name, or one such as `Timeout`, `Crash` and `MaxDeliveriesReached`. */
  readonly errorType?: string;
  readonly attempts: number;
  readonly failedStep?: string;
  /** The values of its finished steps and waits, by name. */
  readonly steps: Readonly<Record<string, unknown>>;
  /** The steps that may have had their effect: they were interrupted, or their value could not be stored. */
  readonly uncertain: readonly string[];
  /** The waits that have timed out. Their value in `steps` is null. */
  readonly timedOut: readonly string[];
  /** The job's children, by the names of their steps. For a hook that compensates, all have stopped. */
  readonly children: Readonly<Record<string, InvokedChild>>;
  /** Whether the job has been retried, or a newer job with its `jobId` may have started. */
  readonly superseded: boolean;
  /** Returns what `job.idempotencyKey` has returned in the job. */
  readonly idempotencyKey: (name: string) => string;
}

/** `job` is the hook's own job, which is retried if the hook throws, and can have steps. */
export type FailureHook<Args = Record<string, unknown>> = (failed: FailedJob<Args>, job: Job) => unknown;

/** What has become of the child of `job.invoke`. */
export interface InvokedChild {
  readonly jobId: string;
  readonly state: string;
  /** Present if it has completed. */
  readonly result?: unknown;
  readonly error?: string;
}

/** The options of `onFailure`. */
export interface HookOptions {
  /**
   * The hook undoes steps of a tracked job. Once the hook has started, a retry of the job needs `restart` or `force`,
   * because it would skip the undone steps as saved. The hook of a workflow must set this, to true or false.
   */
  compensates?: boolean;
}

/** A failure hook with its options, as the registry keeps it. */
export interface DeclaredHook extends HookOptions {
  readonly call: FailureHook;
}

/** The types of the options of `onFailure`, for `checkOptions`. */
export const HOOK: Table<HookOptions> = { compensates: 'boolean' };
