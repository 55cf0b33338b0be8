// Decides a late race, for races.ts. When one branch of `job.race` ends first, another may already hold something that
// would be lost if it simply stopped: the result of an owned child (see owned.ts), or a signal or message that it has
// not used. Such a branch is late.
//
// The race then saves a `Late` record, and the handler runs again. In that replay the late branches take turns, in
// which they run steps but start no wait or child. One that ends in its turn wins. The branch that had ended first has
// the last turn, and does not see its last waits finish before that.
//
// Only the saved record enables the turns, so every later attempt takes the same course.
import type { Branch } from './states.js';

/** The record of a late race, which is saved as the value of a step. The Python library uses the same format. */
export interface Late {
  /** The names of the branches in the order of their turns: the late ones, and then the one that has ended first. */
  readonly turns: readonly string[];
  /**
   * The late branches that take their turn but cannot win. They hold only a signal or a message, whereas another branch
   * has a completed child.
   */
  readonly losers: readonly string[];
  /**
   * The names of the waits with which the first branch has ended. If that branch loses, their signals and messages
   * become unread again.
   */
  readonly waits: readonly string[];
  /**
   * The names of the `invoke` calls whose children the race has stopped. The broker stores a stop as a timeout, which
   * the branch must not see.
   */
  readonly stopped: readonly string[];
}

/**
 * Returns the record for a race that `first` has ended, or `undefined` if no other branch is late. Call it only when
 * the owned children of the others have stopped, because a child may complete instead.
 */
export function findLate(first: Branch, others: readonly Branch[], stopped: readonly string[]): Late | undefined {
  const completed = others.filter((each) => each.hasCompletedChild).map(({ name }) => name);
  const takers = others
    .filter((each) => each.unusedTake !== undefined && !each.hasCompletedChild)
    .map(({ name }) => name);
  // A branch with a completed child must be able to win. Otherwise, a card that has paid could be followed by a
  // fallback that pays again. If `first` has such a child itself, it wins, and other completed children get no turn.
  const late = first.hasCompletedChild ? takers : [...takers, ...completed];
  if (late.length === 0) return undefined;
  // The takers come first in the order, so that they handle their messages before a completed child ends the race.
  const losers = first.hasCompletedChild || completed.length > 0 ? takers : [];
  return { turns: [...late, first.name], losers, waits: first.lastWaits, stopped };
}

/**
 * Gives the branches of a late race their turns, by setting what each may start. `Replay` defers everything else, and
 * calls a branch's `onStuck` when it can do nothing more, which passes the turn on.
 */
export class Turns {
  /** The branches that still have a turn. The first one has it now. */
  readonly #order: Branch[];
  readonly #losers: readonly string[];
  readonly #waits: readonly string[];
  readonly #decide: (winner: Branch) => void;
  readonly #ended = new Set<Branch>();

  /**
   * `saved` is the name of the winner, if an earlier attempt has saved one; no branch after it gets a turn. `decide` is
   * called with the winner, when that has ended.
   */
  constructor(late: Late, branches: readonly Branch[], saved: unknown, decide: (winner: Branch) => void) {
    const order = late.turns.flatMap((name) => branches.filter((each) => each.name === name));
    this.#order = saved === undefined ? order : order.slice(0, order.findIndex(({ name }) => name === saved) + 1);
    this.#losers = late.losers;
    this.#waits = late.waits;
    this.#decide = decide;
    for (const branch of branches) {
      branch.isKnownLoser ||= !this.#order.includes(branch);
      // Until its turn, a branch only replays what is saved, apart from these outcomes.
      branch.withheld = [...late.stopped, ...late.waits];
      branch.mayStart = 'nothing';
    }
    this.#begin();
  }

  /**
   * Whether the record still applies, because a deploy may have removed branches. The race must have a branch with a
   * turn, and that must be the saved winner if there is one.
   */
  static apply(late: Late, branches: readonly Branch[], saved: unknown): boolean {
    return branches.some(({ name }) => late.turns.includes(name) && (saved ?? name) === name);
  }

  /** Records that a branch has returned or thrown. That counts only once it has the turn. */
  end(branch: Branch): void {
    this.#ended.add(branch);
    if (branch === this.#order[0]) this.#begin();
  }

  /** Starts the turn of the first branch in the order, or decides the race if that branch has ended and can win. */
  #begin(): void {
    const branch = this.#order[0]!;
    if (this.#ended.has(branch)) {
      // A branch in `#losers` does win if it is the last in the order, because no other is left.
      const cannotWin = branch.isKnownLoser || (this.#losers.includes(branch.name) && this.#order.length > 1);
      if (cannotWin) return this.#pass();
      branch.free();
      return this.#decide(branch);
    }
    branch.onStuck = () => this.#pass();
    // The branch may now see `#waits` finish. The false timeouts of the stopped children stay withheld.
    branch.withheld = branch.withheld.filter((name) => !this.#waits.includes(name));
    // The last branch has no rival left, so it may also start waits and children.
    if (this.#order.length === 1) branch.mayStart = 'anything';
    else if (!branch.isKnownLoser) branch.mayStart = 'steps';
  }

  /** Passes the turn to the next branch. */
  #pass(): void {
    this.#order[0]!.onStuck = undefined;
    // The last branch is stuck only if changed code awaits a child that was stopped. It then gets that outcome.
    if (this.#order.length === 1) return this.#order[0]!.free();
    this.#order.shift();
    this.#begin();
  }
}
