// Ends a race in which a withdrawn branch has a completed owned child, or an unused message.
//
// Such a branch is late. The race saves that, and the handler runs again. The late branches then take turns, in which
// they run steps but start no wait or child. One that ends in its turn wins. The branch that had ended first has the
// last turn, and does not see its last waits finish before that.
//
// Only the saved record enables this, so every later attempt takes the same course.
import type { Branch } from './states.js';

/** The saved record. */
export interface Late {
  /** The late branches, and then the one that has ended first. */
  readonly turns: readonly string[];
  /** The late branches that cannot win, because another has a completed child and they do not. */
  readonly losers: readonly string[];
  /** Those with which the first branch has ended. */
  readonly waits: readonly string[];
  /** The joins whose children the race has stopped. Their timeouts are not real. */
  readonly stopped: readonly string[];
}

/** Call it when the children of the branches other than `first` have stopped. */
export function findLate(first: Branch, others: readonly Branch[], stopped: readonly string[]): Late | undefined {
  const completed = others.filter((each) => each.hasCompletedChild).map(({ name }) => name);
  const takers = others.filter((each) => each.hasUnusedTake && !each.hasCompletedChild).map(({ name }) => name);
  const late = first.hasCompletedChild ? takers : [...takers, ...completed];
  if (late.length === 0) return undefined;
  const losers = first.hasCompletedChild || completed.length > 0 ? takers : [];
  return { turns: [...late, first.name], losers, waits: first.lastWaits, stopped };
}

export class Turns {
  readonly #order: Branch[];
  readonly #losers: readonly string[];
  readonly #waits: readonly string[];
  readonly #decide: (winner: Branch) => void;
  readonly #ended = new Set<Branch>();

  /** `decide` receives the winner, when that has ended. */
  constructor(late: Late, branches: readonly Branch[], saved: unknown, decide: (winner: Branch) => void) {
    const order = late.turns.flatMap((name) => branches.filter((each) => each.name === name));
    this.#order = saved === undefined ? order : order.slice(0, order.findIndex(({ name }) => name === saved) + 1);
    this.#losers = late.losers;
    this.#waits = late.waits;
    this.#decide = decide;
    for (const branch of branches) {
      branch.isKnownLoser ||= !this.#order.includes(branch);
      branch.withheld = [...late.stopped, ...late.waits];
      branch.mayStart = 'nothing';
    }
    this.#begin();
  }

  /** A deploy may have removed the branches. */
  static apply(late: Late, branches: readonly Branch[], saved: unknown): boolean {
    return branches.some(({ name }) => late.turns.includes(name) && (saved ?? name) === name);
  }

  end(branch: Branch): void {
    this.#ended.add(branch);
    if (branch === this.#order[0]) this.#begin();
  }

  #begin(): void {
    const branch = this.#order[0]!;
    if (this.#ended.has(branch)) {
      const cannotWin = branch.isKnownLoser || (this.#losers.includes(branch.name) && this.#order.length > 1);
      if (cannotWin) return this.#pass();
      branch.free();
      return this.#decide(branch);
    }
    branch.onStuck = () => this.#pass();
    branch.withheld = branch.withheld.filter((name) => !this.#waits.includes(name));
    if (this.#order.length === 1) branch.mayStart = 'anything';
    else if (!branch.isKnownLoser) branch.mayStart = 'steps';
  }

  #pass(): void {
    this.#order[0]!.onStuck = undefined;
    if (this.#order.length === 1) return this.#order[0]!.free(); // changed code awaits a child that was stopped
    this.#order.shift();
    this.#begin();
  }
}
