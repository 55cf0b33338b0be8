// Ends a race in which the owned child of a withdrawn branch has completed.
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
  /** Those with which that branch has ended. */
  readonly waits: readonly string[];
  /** The joins whose children the race has stopped. Their timeouts are not real. */
  readonly stopped: readonly string[];
}

export class Turns {
  readonly #order: Branch[];
  readonly #waits: readonly string[];
  readonly #decide: (winner: Branch) => void;
  readonly #ended = new Set<Branch>();

  /** `decide` receives the winner, when that has ended. */
  constructor(late: Late, branches: readonly Branch[], saved: unknown, decide: (winner: Branch) => void) {
    const order = late.turns.flatMap((name) => branches.filter((each) => each.name === name));
    this.#order = saved === undefined ? order : order.slice(0, order.findIndex(({ name }) => name === saved) + 1);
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
      if (branch.isKnownLoser) return this.#pass();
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
