// The state machine of an attempt and its operations.
// docs/internals/worker-contract.md has the diagrams. The Python library has the same states.
import type { Hold } from '../../base/errors.js';
import type { Entry, Wait } from '../../protocol/steps.js';
import type { SavedError } from './saved-error.js';

/** An attempt only moves down this list. */
export const PHASES = [
  'open', // anything may start
  'stopping', // the workflow has been asked to stop, so only steps inside running steps start
  'draining', // the handler has ended, and its running steps finish
  'halted', // the attempt ends whatever its handler does
  'closed', // the paused operations have been given up
] as const;
export type Phase = (typeof PHASES)[number];

export type State =
  | 'active' // the library is working on it
  | 'deferred' // its branch of a late race may not go on with it, or not yet
  | 'queued' // it waits for its turn to start
  | 'running' // its function has been called
  | 'saving' // its value is on its way to the broker
  | 'resting' // it is between two of its own attempts
  | 'waiting' // it needs a signal, a message, a deadline or its children
  | 'continuing' // it starts the job's next run, once all others are waiting
  | 'postponed' // its function has asked for a later attempt of the job
  | 'blocked' // it cannot go on in this attempt
  | 'ready' // it has an outcome, which waits for its turn
  | 'delivered' // the handler has its outcome
  | 'stopped'; // the attempt has ended at it

export type Sort = 'step' | 'wait' | 'receive' | 'list of children' | 'request';

const PAUSED: readonly State[] = [
  'deferred',
  'queued',
  'resting',
  'waiting',
  'continuing',
  'postponed',
  'blocked',
  'ready',
];
const MOVES: Record<State, readonly State[]> = {
  active: [...PAUSED, 'running', 'saving', 'delivered', 'stopped'],
  deferred: ['active', 'stopped'],
  queued: ['active', 'stopped'],
  running: ['active'],
  saving: ['active', 'stopped'],
  resting: ['active', 'stopped'],
  waiting: ['active', 'stopped'],
  continuing: ['stopped'],
  postponed: ['stopped'],
  blocked: ['stopped'],
  ready: ['delivered', 'stopped'],
  delivered: [],
  stopped: [],
};

/** One side of `job.race`. */
export class Branch {
  isWithdrawn = false;
  /** A child that it owns has completed, and it has reached no wait since. */
  hasCompletedChild = false;
  /** The waits that it has reached since its last step or child. */
  lastWaits: string[] = [];
  /** Its last finished wait has taken a signal or a message, and no child has ended since. */
  hasTaken = false;
  /** It has neither begun a step nor reached a wait or a child since it took that. */
  hasUnusedTake = false;
  /** The steps in which its inner races are saved. They use no signal or message. */
  readonly innerRecords = new Set<string>();
  /** In this attempt. */
  hasRunStep = false;
  /** In a late race, its other new operations are deferred. */
  mayStart: 'anything' | 'steps' | 'nothing' = 'anything';
  /** The finished operations that are deferred too. */
  withheld: readonly string[] = [];
  /** Is called when all of its operations are deferred. */
  onStuck?: () => void;

  constructor(
    readonly race: string,
    readonly name: string,
    /** An earlier attempt has saved that it cannot win. */
    public isKnownLoser: boolean,
    readonly outer?: Branch,
  ) {}

  reach({ name, sort, isWait }: Operation, isNew: boolean): void {
    this.hasCompletedChild &&= sort === 'step';
    if (sort !== 'step' || !isNew) this.#useTake(name);
    this.lastWaits = isWait ? [...this.lastWaits, name] : [];
  }

  startStep(name: string): void {
    this.hasRunStep = true;
    this.#useTake(name);
  }

  #useTake(name: string): void {
    this.hasUnusedTake &&= this.innerRecords.has(name);
  }

  defers({ name, sort, hasEntry }: Operation): boolean {
    if (hasEntry) return this.withheld.includes(name);
    return this.mayStart === 'nothing' || (this.mayStart === 'steps' && sort !== 'step');
  }

  free(): void {
    this.mayStart = 'anything';
    this.withheld = [];
    this.onStuck = undefined;
  }

  /** Its race and those around it, the outermost first. */
  get races(): string[] {
    return this.withOuter.map(({ race }) => race).reverse();
  }

  get withOuter(): Branch[] {
    return [this, ...(this.outer?.withOuter ?? [])];
  }

  get hasLost(): boolean {
    return this.isWithdrawn || (this.outer?.hasLost ?? false);
  }

  get willLose(): boolean {
    return this.isKnownLoser || (this.outer?.willLose ?? false);
  }
}

/** Where a call comes from. The function of a branch's step has no branch, because that step finishes whoever wins. */
export interface Scope {
  readonly step?: Operation;
  readonly branch?: Branch;
}

export interface Failure {
  readonly operation: Operation;
  readonly value: SavedError;
  /** What the handler got. */
  readonly error: unknown;
  /** The failures of nested steps that have led to this one. */
  readonly origins: readonly Failure[];
  /** A `stored` one comes from an earlier attempt, and a `dropped` one needs no saving. */
  state: 'unsaved' | 'saved' | 'stored' | 'dropped';
}

/** A call that the handler can await. */
export class Operation {
  /** What the last call of its function has reached. */
  inner?: Operation[];
  /** When its back-off ends, or its wait is next checked. */
  dueAt = 0;
  /** Its place among the completions. */
  order = 0;
  durationMs = 0;
  wait?: Wait;
  /** Set if its function has thrown `Throttled`. */
  hold?: Hold;
  /** Stands in for the job's signal, in the function of a step with a timeout. */
  controller?: AbortController;
  /** Set when that timeout has passed. */
  timeoutError?: Error;
  /** The stored failures whose branch the handler had yet to follow when it reached this operation. */
  follows: readonly Failure[] = [];
  /** It had finished when the handler reached it. */
  hasEntry = false;
  /** It is a join that owns its child. */
  owns = false;
  /** No wait has finished in a poll since it was queued. */
  hasCheckedRivals = false;
  /** Are called when it has ended or is withdrawn. */
  readonly onGone: (() => void)[] = [];
  resolve!: (entry?: Entry) => void;
  reject!: (error: unknown) => void;
  #state: State = 'active';

  constructor(
    readonly name: string,
    readonly sort: Sort,
    /** How many completions the handler had received when it reached this operation. */
    readonly turn: number,
    /** The step in whose function it was reached. */
    readonly parent?: Operation,
    readonly branch?: Branch,
  ) {}

  get state(): State {
    return this.#state;
  }

  get branches(): Branch[] {
    return this.branch?.withOuter ?? [];
  }

  get isWait(): boolean {
    return this.sort === 'wait' || this.sort === 'receive';
  }

  get isDeferred(): boolean {
    return this.branches.some((each) => each.defers(this));
  }

  /** Only the replay moves an operation out of these states. */
  get isPaused(): boolean {
    return PAUSED.includes(this.#state);
  }

  get hasEnded(): boolean {
    return this.#state === 'delivered' || this.#state === 'stopped';
  }

  /** Whether it belongs to a step that has not ended. */
  get isInStep(): boolean {
    return this.parent?.hasEnded === false;
  }

  /** Whether its step's function has nothing else open, with which it could race. */
  get isAloneInStep(): boolean {
    return this.isInStep && !this.parent!.inner?.some((each) => each !== this && !each.hasEnded);
  }

  /** Whether the attempt has ended at it or in its function. Its outcome is then not its own, and is not saved. */
  get containsStop(): boolean {
    return this.#state === 'stopped' || (this.inner?.some((each) => each.containsStop) ?? false);
  }

  /** The error of an enclosing step whose timeout has passed. */
  get overrun(): Error | undefined {
    return this.parent?.timeoutError ?? this.parent?.overrun;
  }

  isWithin(other: Operation): boolean {
    return this.parent !== undefined && (this.parent === other || this.parent.isWithin(other));
  }

  move(state: State): void {
    if (!MOVES[this.#state].includes(state)) throw new Error(`${this.name} is ${this.#state}, and cannot be ${state}`);
    this.#state = state;
  }
}
