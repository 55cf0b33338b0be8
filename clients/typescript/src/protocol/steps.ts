// The broker's routes for steps. They are reached through a link, so steps work alike in any process and in tests.
import type { Resets } from './identity.js';
import type { ChildOutcome, UnreadMessage } from './status.js';

// The broker's limits.
export const MAX_WAIT_MS = 90 * 24 * 3600 * 1000;
export const LONGEST_WAIT_MS = 3660 * 24 * 3600 * 1000;
export const MAX_STEP_BYTES = 2 ** 20;
export const MAX_NAMES = 1000;
export const MAX_SIGNALS_OF_WAIT = 100;

/** What follows a job's path in the route that lists its steps. */
export const LISTING_PATH = '/steps';
export const REPLAY_PATH = '/steps?replay=true';

/** The name under which a job that runs at most once records its start. */
export const START_RECORD = '$start';

/** The name under which a job waits for its next run. */
export const CONTINUE = '$continue';

/** The last member of a write that gives the job its retries back. */
export const RENEW = ',"renew":true';

interface Named {
  readonly name: string;
  /** The enclosing step. */
  readonly parent?: string | null;
}

export interface Wait extends Named {
  readonly signals?: readonly string[];
  readonly topics?: readonly string[];
  readonly sleep?: true;
  readonly join?: true;
  /** Stops the children of the join now. */
  readonly stop?: true;
  readonly timeoutMs?: number;
  readonly until?: string;
}

/** The write that acknowledges a job and suspends it. */
export type Suspension =
  | { op: 'await'; waits: Wait[]; suspend: true; timeoutMs?: number; priority?: number }
  | { op: 'continue'; value: unknown };

/** The types that a step's value has lost in JSON; see jobs/steps/value-types.ts. */
export type Types = Record<string, number[]>;

/** The rules with which the children of a join were created. */
export interface JoinRules {
  readonly owned?: boolean;
  readonly requiresAll?: boolean;
}

/** A finished step or wait. `seq` numbers them in the order in which they were written. */
export interface Entry extends Named, JoinRules {
  readonly kind: 'step' | 'failure' | 'abandoned' | 'unstorable' | 'signal' | 'message' | 'timeout' | 'children';
  readonly value: unknown;
  readonly types?: Types;
  readonly seq?: number | null;
  readonly signal?: string;
  readonly topic?: string;
}

/** A wait that has begun, children that have been stored, or a step between two of its own attempts. */
export interface Pending extends Named, JoinRules {
  readonly kind: 'wait' | 'receive' | 'join' | 'attempt';
  readonly remainingMs?: number;
  readonly attempts?: number;
  readonly value?: unknown;
}

type HookStatus = 'superseded' | 'retried' | 'again';

/** The fields of the responses of all routes. */
export interface StepResponse extends Partial<Entry>, Resets {
  /** `failed` is a request that may succeed in a later attempt. */
  status?: 'saved' | 'exists' | 'suspended' | 'lost' | 'cancelled' | 'rejected' | 'failed' | HookStatus;
  error?: string;
  /** The broker's error code. */
  code?: string;
  /** The request was rejected for its size, so smaller ones may pass. */
  tooLarge?: boolean;
  results?: StepResponse[];
  created?: number;
  remainingMs?: number;
  encrypted?: boolean;
  steps?: Entry[];
  pending?: Pending[];
  signals?: { name: string }[];
  messages?: UnreadMessage[];
  /** In a listing for a replay, the number of unread messages of each topic replaces `messages`. */
  unread?: Record<string, number>;
  /** The job is cancelled, and the listing may be that of its successor. */
  holderCancelled?: boolean;
  hasLog?: boolean;
  /** The size of the values that the saved steps have written. */
  outputBytes?: number;
  uncertain?: string[];
  timedOut?: string[];
  /** The lists of children in a listing of steps, and otherwise a page of one list. */
  children?: ChildList[] | ChildRow[];
  next?: number | null;
}

export interface ChildList {
  name: string;
  created?: number;
  finished?: number;
  /** In a listing for a replay, if the list has finished with exactly one child. */
  child?: ChildRow;
}

export type ChildRow = Omit<ChildOutcome, 'state'> & { outcome: ChildOutcome['state']; state?: string | null };

/**
 * `write` and `create` have the members of a JSON object, and `read` has what follows the job's path.
 * `overrun` makes the worker time the attempt out with this error.
 * `progress` is a write whose response does not wait for the broker.
 * `line` adds a JSON object to the log, and `value` has a step and a value as two lines of JSON; without a value, the
 * step restarts. Nothing waits for those two.
 */
export type StepRequest = [kind: 'write' | 'progress' | 'create' | 'read' | 'overrun' | 'line' | 'value', text: string];
/** Makes a request for one job. A failure is a response too. */
export type StepLink = (...request: StepRequest) => Promise<StepResponse>;

/** What a link returns for output. */
export const NO_RESPONSE: Promise<StepResponse> = Promise.resolve({});

export function isOutput([kind]: StepRequest): boolean {
  return kind === 'line' || kind === 'value';
}

export function members(object: object): string {
  return JSON.stringify(object).slice(1, -1);
}
