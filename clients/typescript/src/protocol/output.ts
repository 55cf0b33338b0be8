// The broker's routes for the log and the values of a job.

/**
 * An entry of `JobHandle.output`. A `start` discards the earlier values of its generation and step. A `gap` stands
 * for the oldest values of earlier generations, which have been deleted.
 */
export type OutputEntry<Value = unknown> = {
  /** Pass it as `after` to continue behind this entry. */
  readonly offset: number;
  /** Null for the handler. */
  readonly step: string | null;
  readonly attempt: number;
  readonly run: number;
} & ({ readonly kind: 'value'; readonly value: Value } | { readonly kind: 'start' | 'gap'; readonly value: null });

/** A line of `JobHandle.logs`. */
export interface LogLine {
  readonly at: Date;
  readonly level: 'debug' | 'info' | 'warning' | 'error';
  readonly step: string | null;
  readonly attempt: number;
  /** The message, with its stack if it has one. */
  readonly text: string;
  readonly worker: string | null;
  /** Set in the lines that the worker adds, such as `attemptStarted`. */
  readonly event?: string;
}

export type StoredLine = Omit<LogLine, 'at'> & { readonly at: string | number };

export interface OutputPage {
  readonly entries: OutputEntry[];
  readonly ended: boolean;
}

export interface OutputPosition {
  readonly queue: string;
  readonly jobId: string;
  readonly after: number;
}

/** The brokers, or the test mode. */
export interface OutputSource {
  /** Returns whether the job is known. It precedes `next`. */
  open(position: OutputPosition, signal: AbortSignal): Promise<boolean>;
  /** Waits until the job has entries behind the position, or has ended. */
  next(position: OutputPosition, signal: AbortSignal): Promise<OutputPage>;
  /** Returns `undefined` for an unknown job. */
  lines(queue: string, jobId: string): Promise<StoredLine[] | undefined>;
}

export function toLine({ at, level, step = null, attempt, text, worker, event }: StoredLine): LogLine {
  return { at: new Date(at), level, step, attempt, text, worker, ...(event && { event }) };
}
