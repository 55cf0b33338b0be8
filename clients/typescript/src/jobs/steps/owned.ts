// Stops the children that `invoke` owns before the handler goes on without them.
//
// The broker does that by itself for a child that fails or times out, and when the job ends. Only the library knows
// that an `invoke` has lost a race, or that a deploy has removed it from one.
import { StepError } from '../../base/errors.js';
import type { ChildCounts } from '../../protocol/status.js';
import type { Entry } from '../../protocol/steps.js';
import type { Journal } from './journal.js';
import { label } from './race-names.js';
import type { Replay } from './replay.js';
import type { Branch, Operation, Scope } from './states.js';

export class OwnedChildren {
  /** The joins whose child the broker may have, until the handler has its outcome. */
  readonly joins = new Set<Operation>();
  /** Those that this attempt has decided. */
  readonly endedRaces: string[] = [];
  readonly #journal: Journal;
  readonly #replay: Replay;

  constructor(journal: Journal, replay: Replay) {
    this.#journal = journal;
    this.#replay = replay;
  }

  /** Follows the end of a child. */
  finish(join: Operation, entry?: Entry): void {
    this.joins.delete(join);
    if (hasCompleted(entry)) for (const branch of join.branches) branch.hasCompletedChild = true;
  }

  /** Returns the joins whose child has not completed instead. */
  async stopLosers(losers: Branch[], scope?: Scope): Promise<string[]> {
    const lost = [...this.joins].filter(
      ({ branch, branches }) => !branch?.willLose && branches.some((each) => losers.includes(each)),
    );
    const stop = async (join: Operation) => {
      const entry = await this.#stop(join.name, scope, join);
      this.finish(join, entry);
      return hasCompleted(entry) ? [] : [join.name];
    };
    return (await Promise.all(lost.map(stop))).flat();
  }

  /**
   * Precedes each operation. `owns` says that it is an `invoke` that owns its child. Returns nothing if the operation
   * need not wait.
   */
  stopBefore(name: string, owns: boolean, scope?: Scope): Promise<void> | undefined {
    const { rules, ended } = this.#replay;
    if (this.#journal.unreachedInRaces.size === 0 || this.#journal.hasStored(name)) return undefined;
    if (ended ?? (scope?.step && !rules.waitsInSteps)) return undefined;
    const races = [...this.endedRaces, ...(owns && scope?.branch ? scope.branch.races : [])];
    return this.#unreached(races).length > 0 ? this.#stopRemoved(races, scope) : undefined;
  }

  /**
   * Stops the children that these races own, if the handler has not reached their `invoke`.
   *
   * Any new step is too early for that while the race is open, because the `invoke` may follow. So is the race's error,
   * unless the handler goes on, because a retry may reach the `invoke`.
   */
  async #stopRemoved(races: readonly string[], scope?: Scope): Promise<void> {
    const replay = this.#replay;
    const turn = replay.open(this.#unreached(races)[0]!, 'list of children', scope);
    try {
      await replay.pause(turn, 'queued'); // until the other branches have been replayed
    } finally {
      replay.close(turn);
    }
    const joins = this.#unreached(races);
    const entries = await Promise.all(joins.map((name) => this.#stop(name, scope)));
    const names = joins.filter((_, index) => hasCompleted(entries[index])).join(', ');
    if (names) {
      const advice = "restore that code, or undo the child's effect and retry the job with `forget`";
      replay.halt(new StepError(`a race no longer reaches the invoke ${names}, whose child has completed; ${advice}`));
      await replay.blockAt(turn.name, scope);
    }
    for (const name of joins) this.#journal.unreachedInRaces.delete(name);
  }

  /** Returns the joins in these races whose child may run, or has completed. */
  #unreached(races: readonly string[]): string[] {
    const { unreachedInRaces, entries } = this.#journal;
    const labels = races.map(label);
    return [...unreachedInRaces]
      .filter(([, own]) => own.some((each) => labels.includes(each)))
      .map(([name]) => name)
      .filter((name) => !entries.has(name) || hasCompleted(entries.get(name)));
  }

  /** Returns the join's entry in its turn. `join` is its operation, if the handler has reached it. */
  async #stop(name: string, scope?: Scope, join?: Operation): Promise<Entry | undefined> {
    const replay = this.#replay;
    const stop = replay.open(name, 'list of children', scope);
    try {
      // It may still be storing the child.
      if (join && replay.operations.has(join)) await new Promise<void>((resolve) => join.onGone.push(resolve));
      let entry = this.#journal.entries.get(name);
      if (!entry) {
        await replay.pause(stop, 'queued');
        stop.wait = { name, parent: join?.parent?.name, join: true, stop: true };
        entry = await replay.pause(stop, 'waiting').catch((error: unknown) => {
          if (replay.halted) throw error;
          return undefined; // the child was never stored
        });
      }
      if (entry?.kind === 'children' || entry?.kind === 'timeout') await replay.finish(stop, entry.seq ?? 0);
      return entry;
    } finally {
      replay.close(stop);
    }
  }
}

function hasCompleted(entry?: Entry): boolean {
  return entry?.kind === 'children' && (entry.value as ChildCounts).completed > 0;
}
