// Follows the failures of steps that the handler has seen: which are saved, and which of them an error comes from.
import { chainOf } from '../../base/errors.js';
import type { Failure, Operation } from './states.js';

export function isSaved({ state }: Failure): boolean {
  return state === 'saved' || state === 'stored';
}

export class Branches {
  /** What `invoke` has thrown, and its name. Every retry would get the same. */
  readonly childErrors = new Map<unknown, string>();
  /** For those of them whose child is owned: the last failure at that time. */
  readonly #givenUp = new Map<string | undefined, Failure | undefined>();
  readonly #all: Failure[] = [];
  readonly #write: (failure: Failure) => Promise<unknown>;
  #unsaved: Failure[] = [];
  /** The stored failures whose `next` this attempt has not reached. */
  #unfollowed: Failure[] = [];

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

  add(failure: Failure, isReached: (name: string) => boolean): void {
    const { state, value } = failure;
    this.#all.push(failure);
    if (state === 'unsaved') this.#unsaved.push(failure);
    else if (value.next != null && !isReached(value.next)) this.#unfollowed = [...this.#unfollowed, failure];
  }

  /** `next` stays within the enclosing step, because a replay does not enter a step that is saved. */
  reach({ name, parent }: Operation): void {
    for (const { operation, value } of this.#unsaved) if (operation.parent === parent) value.next ??= name;
    if (this.#unfollowed.length > 0) this.#unfollowed = this.#unfollowed.filter(({ value }) => value.next !== name);
  }

  save(): Promise<unknown> {
    const failures = this.#unsaved.splice(0);
    for (const failure of failures) failure.state = 'saved';
    return Promise.all(failures.map(this.#write));
  }

  /** Drops the failures within a function that has ended: that of a step, or else the handler. */
  leave(step?: Operation): void {
    this.#unsaved = this.#unsaved.filter(({ operation }) => operation.parent !== step);
    if (step) this.#unfollowed = this.#unfollowed.filter(({ operation }) => operation.parent !== step);
  }

  dropOriginsOf(error: unknown): void {
    const origins = this.originsOf(error);
    this.#unsaved = this.#unsaved.filter((failure) => !origins.includes(failure));
  }

  /** Returns the failures that are `error` or its causes. If several steps have thrown one value, the last counts. */
  originsOf(error: unknown, causesOf: (error: unknown) => Set<unknown> = chainOf): Failure[] {
    const byError = new Map(this.#all.map((failure) => [failure.error, failure]));
    const direct = lookUp(byError, error, causesOf);
    return [...new Set(direct.flatMap((failure) => [...failure.origins, failure]))];
  }

  giveUp(child: string): void {
    this.#givenUp.set(child, this.last);
  }

  /** Returns a step that has failed since. It may have had its effect, so the job has gone on from the child. */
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
