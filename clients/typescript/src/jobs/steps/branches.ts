// Tracks the failures of steps and waits that the handler has seen in this attempt. A branch is here the path that the
// handler takes after it has caught such a failure. It is unrelated to the class `Branch`, which is one side of a race.
//
// A failure is saved only if the handler goes on to another operation, whose name is stored as the failure's `next`. A
// later attempt then gets the same error, and must follow the same branch by reaching `next` again. A failure that ends
// the handler is not saved, so its step runs again in the retry.
//
// `Lifecycle` adds the failures, and `Replay` decides when to save them. `Steps` asks which of them have caused the
// handler's error.
import { chainOf } from '../../base/errors.js';
import type { Failure, Operation } from './states.js';

/** Whether this attempt or an earlier one has saved the failure. */
export function isSaved({ state }: Failure): boolean {
  return state === 'saved' || state === 'stored';
}

/** The failures that the handler has seen in one attempt. */
export class Branches {
  /**
   * Maps each error that an `invoke` has thrown to the name of that `invoke`. The child has finished, so a retry of the
   * parent would get the same error.
   */
  readonly childErrors = new Map<unknown, string>();
  /** For each `invoke` whose owned child has failed, by name: the handler's latest failure at that time, if any. */
  readonly #givenUp = new Map<string | undefined, Failure | undefined>();
  /** Every failure, in the order in which the handler has received them. */
  readonly #all: Failure[] = [];
  readonly #write: (failure: Failure) => Promise<unknown>;
  /** The new failures that must be saved before anything else starts. */
  #unsaved: Failure[] = [];
  /** The failures of earlier attempts whose `next` this attempt has not reached yet. */
  #unfollowed: Failure[] = [];

  /** `write` saves one failure in the broker. */
  constructor(write: (failure: Failure) => Promise<unknown>) {
    this.#write = write;
  }

  get hasUnsaved(): boolean {
    return this.#unsaved.length > 0;
  }

  get unfollowed(): readonly Failure[] {
    return this.#unfollowed;
  }

  get saved(): Failure[] {
    return this.#all.filter(isSaved);
  }

  get last(): Failure | undefined {
    return this.#all.at(-1);
  }

  /**
   * Records a failure that the handler is about to get. `isReached` says whether the attempt has reached an operation.
   */
  add(failure: Failure, isReached: (name: string) => boolean): void {
    const { state, value } = failure;
    this.#all.push(failure);
    // A failure from an earlier attempt has a `next`, which this attempt must reach too. `#unfollowed` is replaced and
    // never changed, because each operation keeps the list as it was when the handler reached that operation.
    if (state === 'unsaved') this.#unsaved.push(failure);
    else if (value.next != null && !isReached(value.next)) this.#unfollowed = [...this.#unfollowed, failure];
  }

  /**
   * Records that the handler has reached an operation. That becomes the `next` of the unsaved failures in the same
   * function, which is that of the step `parent`, or else the handler. It cannot be the `next` of a failure in another
   * function: a replay does not enter a saved step, and so would never reach it.
   */
  reach({ name, parent }: Operation): void {
    for (const { operation, value } of this.#unsaved) if (operation.parent === parent) value.next ??= name;
    if (this.#unfollowed.length > 0) this.#unfollowed = this.#unfollowed.filter(({ value }) => value.next !== name);
  }

  /** Saves the unsaved failures, and resolves when their requests have ended. */
  save(): Promise<unknown> {
    const failures = this.#unsaved.splice(0);
    for (const failure of failures) failure.state = 'saved';
    return Promise.all(failures.map(this.#write));
  }

  /**
   * Drops the unsaved failures of a function that has ended: that of `step`, or without it the handler. A step that has
   * ended also need not follow its saved failures any more. Those of the handler stay, because `Steps` checks them at
   * the end of the attempt.
   */
  leave(step?: Operation): void {
    this.#unsaved = this.#unsaved.filter(({ operation }) => operation.parent !== step);
    if (step) this.#unfollowed = this.#unfollowed.filter(({ operation }) => operation.parent !== step);
  }

  /** Drops the unsaved failures that have caused `error`, so that their steps run again in a retry. */
  dropOriginsOf(error: unknown): void {
    const origins = this.originsOf(error);
    this.#unsaved = this.#unsaved.filter((failure) => !origins.includes(failure));
  }

  /**
   * Returns the failures whose error is `error` or one of its causes, and the failures of nested steps behind them. If
   * several steps have thrown the same value, the last one counts. The default, `chainOf`, follows `cause` and
   * `errors`.
   */
  originsOf(error: unknown, causesOf: (error: unknown) => Set<unknown> = chainOf): Failure[] {
    const byError = new Map(this.#all.map((failure) => [failure.error, failure]));
    const direct = lookUp(byError, error, causesOf);
    return [...new Set(direct.flatMap((failure) => [...failure.origins, failure]))];
  }

  /** Records that the handler has got the error of an owned child. `child` is the name of the `invoke`. */
  giveUp(child: string): void {
    this.#givenUp.set(child, this.last);
  }

  /**
   * Returns the name of a step that has failed since the handler got this owned child's error, unless that failure is
   * saved. For example, the child `card` fails, and then the fallback step `wallet` fails too, but may have paid. The
   * job must be reported as failed at `wallet`, because naming `card` would let an operator retry that child.
   */
  fallbackOf(child?: string): string | undefined {
    const { last } = this;
    const follows = this.#givenUp.has(child) && this.#givenUp.get(child) !== last;
    return follows && !isSaved(last!) ? last!.operation.name : undefined;
  }

  /** Returns the name of the `invoke` that has thrown `error` or one of its causes. */
  childOf(error: unknown): string | undefined {
    return lookUp(this.childErrors, error, chainOf)[0];
  }
}

/** Returns the values that `byError` has for an error and its causes. */
function lookUp<Value>(
  byError: Map<unknown, Value>,
  error: unknown,
  causesOf: (error: unknown) => Set<unknown>,
): Value[] {
  try {
    return [...causesOf(error)].flatMap((each) => byError.get(each) ?? []);
  } catch {
    return []; // a getter of the error has thrown
  }
}
