// A job as the API describes it.
import type { State } from '../lib/states';
import type { WorkerName } from './workers';

export const UNFINISHED = ['scheduled', 'suspended', 'waiting', 'running', 'retrying'];

export interface Failure {
  at: string;
  attempt: number | null;
  error: string | null;
}

export type JobName = Record<'queue' | 'jobId', string>;

export interface JobStatus extends JobName, Record<'createdAt' | 'runAt' | 'startedAt' | 'finishedAt', string | null> {
  state: State;
  priority: number | null;
  transactionId: string | null;
  partition: string | null;
  partitionId: string | null;
  offset: number | null;
  attempts: number | null;
  taskName: string | null;
  lastError: string | null;
  /** The step for which the job is suspended until `runAt`. */
  waitsFor?: string | null;
  suspended?: boolean;
  /** How often the step has failed whose retry the job waits for. */
  stepFailures?: number | null;
  /** Oldest first. Lists omit them. */
  errors?: Failure[] | null;
}

export type ChildCounts = Partial<Record<string, number>>;

export interface JobDetail extends JobStatus {
  /** Whether a worker has its lease. */
  held: boolean;
  /** From 0. */
  run?: number;
  entity?: boolean;
  unreadMessages?: number | null;
  hasOutput?: boolean;
  hasSteps?: boolean;
  hookRan?: boolean;
  compensation?: 'compensating' | 'compensated' | null;
  waitsForPredecessor?: boolean;
  staysDead?: boolean;
  hasDeadLetter?: boolean;
  hookState?: State | null;
  timerKey?: string | null;
  progress?: unknown;
  /** `jobId` is null once another job has taken the parent's id. */
  parent?: { queue: string; jobId: string | null } | null;
  givenUpBy?: { queue: string | null; jobId: string | null } | null;
  children?: ChildCounts | null;
  worker?: WorkerName | null;
  result?: unknown;
}

export type HasState = Pick<JobStatus, 'state' | 'suspended'>;

/** The `state` of a suspended job is `scheduled`. */
export const stateOf = ({ state, suspended }: HasState) => (suspended ? 'suspended' : state);

/** Returns the payload if it is the call of a task, as the libraries write it. */
export function taskCall(data: unknown) {
  const { task, args } = (data ?? {}) as { task?: unknown; args?: unknown };
  return typeof task === 'string' && args !== undefined ? { task, args } : undefined;
}

export const argumentsOf = (data: unknown) => taskCall(data)?.args ?? data;
