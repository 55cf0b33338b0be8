/** A job that the application has enqueued, as a broker would have received it. */
export interface CapturedJob {
  readonly queue: string;
  /** The task's name, unless the message is a plain push. */
  readonly task?: string;
  /** The task's arguments, as JSON values. */
  readonly args?: Record<string, unknown>;
  readonly payload: unknown;
  readonly id: string;
  readonly jobId?: string;
  readonly partition?: string;
  readonly priority: number;
  readonly delayMs: number;
  readonly headers: Record<string, unknown>;
  /** The job was enqueued with a `connection`. It is captured even if that transaction rolls back. */
  readonly inTransaction: boolean;
  readonly debounceKey?: string;
  /** A `scheduled` job is suspended, and `waitsFor` is the first of its waits. */
  state: 'waiting' | 'running' | 'scheduled' | 'completed' | 'dead' | 'cancelled' | 'removed';
  waitsFor?: string;
  progress?: unknown;
  attempts: number;
  /** The return value of a tracked task. */
  result?: unknown;
  /** The errors of the failed attempts, oldest first. */
  readonly errors: string[];
}
