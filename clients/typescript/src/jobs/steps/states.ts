// The data of the state machine for steps: the phases of an attempt, the states of an operation, and the branches of a
// race. An operation is one call that the handler can await, such as a step or a wait. replay.ts makes the decisions,
// and the other files of this folder read and update these objects.
//
// docs/internals/worker-contract.md has the diagrams. The Python library has the same states.
//
// In a late race (late.ts), one branch has ended first while another holds a message or a child's result that would be
// lost. The branches then go on one after another. A halt ends the attempt whatever its handler does.
import type { Hold } from '../../base/errors.js';
import type { Entry, Wait } from '../../protocol/steps.js';
import { Awareness } from '../awareness.js';
import type { SavedError } from './saved-error.js';

/** The phases of an attempt. It only moves down this list, and may skip phases. */
export const PHASES = [
  'open', // anything may start
  'stopping', // the workflow has been asked to stop, so only steps inside running steps start
  'draining', // the handler has ended, and its running steps finish
  'halted', // the attempt ends whatever its handler does
  'closed', // the paused operations have been given up
] as const;
export type Phase = (typeof PHASES)[number];

/** The state of an operation. In the comments, "it" is that operation. */
export type State =
  | 'active' // the library is working on it
  | 'deferred' // its branch of a late race may not go on with it, or not yet
  | 'queued' // it waits for its turn to start
  | 'running' // its function has been called
  | 'saving' // its value is on its way to the broker
  | 'resting' // it is a step that has failed, and waits for its own retry
  | 'waiting' // it needs a signal, a message, a deadline or its children
  | 'continuing' // it is a `continueWith`, which ends the run once all other operations are waiting
  | 'postponed' // its function has thrown `Postpone`
  | 'blocked' // it cannot go on, because the attempt has halted or the job is cancelled
  | 'ready' // it has an outcome, which waits for its turn
  | 'delivered' // the handler has its outcome
  | 'stopped'; // a task's handler has got the error of a halt from it

/**
 * The type of an operation. A `wait` is for a signal or a time, and a `receive` for a message. A `request` is not
 * stored: it reports progress, or reads the outcomes of children. Error messages use these words.
 */
export type Sort = 'step' | 'wait' | 'receive' | 'list of children' | 'request';

/** The states in which an operation waits for a decision of `Replay`. */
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
/** The states that may follow each state. */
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

/** One of the functions of `job.race` or `job.all`, with the facts that rivals.ts and late.ts need to decide a race. */
export class Branch {
  /** Whether another branch has won the race, or has failed in `job.all`. Its paused operations then never settle. */
  isWithdrawn = false;
  /** Whether the records of an earlier attempt show that the branch cannot win. */
  isKnownLoser = false;
  /** Whether an owned child of the branch has completed, and the branch has reached no wait or child since. */
  hasCompletedChild = false;
  /**
   * The names of the waits that the branch has reached since its last step or child. If the branch loses a late race,
   * their signals and messages become unread again.
   */
  lastWaits: string[] = [];
  /**
   * Whether the branch's last finished wait has taken a signal or a message, and no child has ended since. The steps
   * that follow handle that message, so they go before those of other branches.
   */
  hasTaken = false;
  /** Whether it has reached only new steps since it took a signal or a message. */
  isHandling = false;
  /**
   * The wait that has taken a signal or a message, if the branch has since begun no step and reached no wait or child.
   * If another branch ends now, this one is late.
   */
  unusedTake?: string;
  /**
   * The names of the steps that save the races inside this branch. They do not count as a use of a signal or message.
   */
  readonly innerRecords = new Set<string>();
  /** Whether the branch has called a step's function in this attempt. */
  hasRunStep = false;
  /** The new operations that the branch may start. A late race restricts this, and any other operation is deferred. */
  mayStart: 'anything' | 'steps' | 'nothing' = 'anything';
  /** The names of finished operations whose outcome a late race does not let the branch see yet. */
  withheld: readonly string[] = [];
  /** Is called when the branch has its turn in a late race, and all of its operations are deferred. */
  onStuck?: () => void;

  private constructor(
    /** Stands for the call of `race` or `all`. Its branches are siblings. */
    readonly call: symbol,
    /** The name of the race. It is missing in `job.all`. */
    readonly race: string | undefined,
    readonly name: string,
    /** Its place among its siblings. */
    readonly index: number,
    /** The branch that has made that call, if they are nested. */
    readonly outer?: Branch,
  ) {}

  /** Returns the branches of one call. */
  static create(names: readonly string[], race: string | undefined, outer?: Branch): Branch[] {
    const call = Symbol();
    return names.map((name, index) => new Branch(call, race, name, index, outer));
  }

  isSiblingOf(other: Branch): boolean {
    return other !== this && other.call === this.call;
  }

  /** Records that the branch has reached an operation. `isNew` says that the broker has no record of it. */
  reach({ name, sort, isWait }: Operation, isNew: boolean): void {
    this.hasCompletedChild &&= sort === 'step';
    this.isHandling &&= sort === 'step' && isNew;
    // A new step uses the message only in `startStep`, because the branch may still lose while that step is queued.
    if (sort !== 'step' || !isNew) this.#useTake(name);
    this.lastWaits = isWait ? [...this.lastWaits, name] : [];
  }

  /** Records that the branch is about to call a step's function. */
  startStep(name: string): void {
    this.hasRunStep ||= !this.innerRecords.has(name);
    this.#useTake(name);
  }

  /** Marks the taken signal or message as used by the operation `name`, unless that only saves an inner race. */
  #useTake(name: string): void {
    if (!this.innerRecords.has(name)) this.unusedTake = undefined;
  }

  /** Whether a late race keeps this operation of the branch from going on. */
  defers({ name, sort, hasEntry }: Operation): boolean {
    if (hasEntry) return this.withheld.includes(name);
    return this.mayStart === 'nothing' || (this.mayStart === 'steps' && sort !== 'step');
  }

  /** Lifts the restrictions of a late race. */
  free(): void {
    this.mayStart = 'anything';
    this.withheld = [];
    this.onStuck = undefined;
  }

  /** The names of the branch's race and of the races around it, the outermost first. */
  get races(): string[] {
    return this.withOuter.flatMap(({ race }) => race ?? []).reverse();
  }

  /** This branch and the branches around it, the innermost first. */
  get withOuter(): Branch[] {
    return [this, ...(this.outer?.withOuter ?? [])];
  }

  /** Whether this branch, or one around it, has been withdrawn. */
  get hasLost(): boolean {
    return this.isWithdrawn || (this.outer?.hasLost ?? false);
  }

  /** Whether this branch, or one around it, is known to lose from an earlier attempt. */
  get willLose(): boolean {
    return this.isKnownLoser || (this.outer?.willLose ?? false);
  }
}

/**
 * Sorts operations as the branches of `job.all` are declared. Of two receives for one topic, the broker prefers the last
 * in the list, and the order in which they were reached can depend on the worker's timing.
 */
export function byDeclaration(one: Operation, other: Operation): number {
  const [first, second] = [one, other].map(({ branches }) =>
    branches.filter(({ race }) => race === undefined).reverse(),
  );
  const parting = first!.findIndex((each, depth) => each.index !== second![depth]?.index);
  return parting < 0 ? first!.length - second!.length : first![parting]!.index - (second![parting]?.index ?? -1);
}

/**
 * The step and the branch from which a call comes. Both are missing at the top level of the handler. Code inside a step
 * has no branch even if that step has one, because a running step finishes whichever branch wins.
 */
export interface Scope {
  readonly step?: Operation;
  readonly branch?: Branch;
}

/** The failure of an operation, as the handler has seen it. branches.ts explains when one is saved. */
export interface Failure {
  readonly operation: Operation;
  readonly value: SavedError;
  /** The error that was thrown to the handler. `value` is its stored form. */
  readonly error: unknown;
  /** The failures of nested steps that have led to this one. */
  readonly origins: readonly Failure[];
  /**
   * `unsaved` becomes `saved` if the handler goes on. `stored` comes from an earlier attempt, and `dropped` is never
   * saved.
   */
  state: 'unsaved' | 'saved' | 'stored' | 'dropped';
}

/** One call that the handler can await: a step, a wait, a list of children or a request. */
export class Operation {
  /** The operations that the latest call of this step's function has reached. */
  inner?: Operation[];
  /** When the operation's back-off or postponement ends, or its wait is next polled, on the clock of `now`. */
  dueAt = 0;
  /** The place of the operation's outcome among those that are ready. The lowest is delivered first. */
  order = 0;
  /** How long the latest call of the step's function has taken. */
  durationMs = 0;
  /** The description of the wait that is sent to the broker. */
  wait?: Wait;
  /** What must pause with the job, if the step's function has thrown `Throttled`. */
  hold?: Hold;
  /** For a step with a timeout: the controller of the signal that `job.signal` returns inside its function. */
  controller?: AbortController;
  /** The error for the step's timeout, once that has passed. */
  timeoutError?: Error;
  /** What the latest call of the step's function knows. */
  awareness?: Awareness;
  /** Whether the function has ended after it was told that the job must stop. */
  hasQuit = false;
  /**
   * The saved failures whose `next` the handler had not yet reached when it reached this operation. `next` is the
   * operation to which an earlier attempt went on after the failure. If one is still unreached when this operation
   * would start, the handler has taken another path than before.
   */
  follows: readonly Failure[] = [];
  /** Whether the operation already had a stored outcome when the handler reached it. */
  hasEntry = false;
  /** Whether the operation is an `invoke` that owns its child. */
  owns = false;
  /** Whether a poll has shown, while the operation was queued, that no rival's wait has finished (see rivals.ts). */
  hasCheckedRivals = false;
  /** The functions to call when the operation is closed or withdrawn. */
  readonly onGone: (() => void)[] = [];
  /** `resolve` and `reject` settle the promise of the operation's current pause. */
  resolve!: (entry?: Entry) => void;
  reject!: (error: unknown) => void;
  #state: State = 'active';

  constructor(
    readonly name: string,
    readonly sort: Sort,
    /** The number of outcomes that the handler had received when it reached this operation. */
    readonly turn: number,
    /** The step whose function has called this operation. */
    readonly parent?: Operation,
    readonly branch?: Branch,
  ) {}

  get state(): State {
    return this.#state;
  }

  /** The branches that contain the operation, the innermost first. */
  get branches(): Branch[] {
    return this.branch?.withOuter ?? [];
  }

  get isWait(): boolean {
    return this.sort === 'wait' || this.sort === 'receive';
  }

  /** Whether a late race keeps the operation from going on. */
  get isDeferred(): boolean {
    return this.branches.some((each) => each.defers(this));
  }

  /** Whether the operation is in a state from which only `Replay` moves it. */
  get isPaused(): boolean {
    return PAUSED.includes(this.#state);
  }

  get hasEnded(): boolean {
    return this.#state === 'delivered' || this.#state === 'stopped';
  }

  /** Whether the operation was called inside a step that has not ended. */
  get isInStep(): boolean {
    return this.parent?.hasEnded === false;
  }

  /** Whether the operation is the only open one in its step, so that nothing there can race it. */
  get isAloneInStep(): boolean {
    return this.isInStep && !this.parent!.inner?.some((each) => each !== this && !each.hasEnded);
  }

  /**
   * Whether the attempt has halted at this operation or at one inside its function. The function's result may then come
   * from that halt, so it is not saved.
   */
  get containsStop(): boolean {
    return this.#state === 'stopped' || (this.inner?.some((each) => each.containsStop) ?? false);
  }

  /** The timeout error of an enclosing step, at any depth, if that step's timeout has passed. */
  get overrun(): Error | undefined {
    return this.parent?.timeoutError ?? this.parent?.overrun;
  }

  /** Whether the function, or that of an enclosing step, was told to stop. The latter may have passed that on. */
  get isTold(): boolean {
    return Boolean(this.awareness?.isTold) || Boolean(this.parent?.isTold);
  }

  /** Throws the timeout of an enclosing step to the function that has called this operation. */
  throwIfOverrun(): void {
    const { overrun, parent } = this;
    if (!overrun) return;
    (parent!.awareness ??= new Awareness()).tell();
    throw overrun;
  }

  /** Whether the operation was called inside the step `other`, at any depth. */
  isWithin(other: Operation): boolean {
    return this.parent !== undefined && (this.parent === other || this.parent.isWithin(other));
  }

  move(state: State): void {
    if (!MOVES[this.#state].includes(state)) throw new Error(`${this.name} is ${this.#state}, and cannot be ${state}`);
    this.#state = state;
  }
}
