// Stops owned children before the handler goes on without them. An `invoke` with `cancelOnTimeout` owns its child,
// which must never run after the parent has given it up. A join is the operation that waits for children, here that
// `invoke`.
//
// The broker stops the child by itself if that fails or times out, and when the job ends. Only the library knows that
// an `invoke` has lost a race, or that a deploy has removed it from one. races.ts calls this file for the first case,
// and `Lifecycle` for the second.
import { StepError } from '../../base/errors.js';
import type { ChildCounts } from '../../protocol/status.js';
import type { Entry } from '../../protocol/steps.js';
import type { Journal } from './journal.js';
import { label } from './race-names.js';
import type { Replay } from './replay.js';
import type { Branch, Operation, Scope } from './states.js';

/** The owned children of one attempt. */
export class OwnedChildren {
  /** The joins whose owned child may exist in the broker, and whose outcome is not yet known. */
  readonly joins = new Set<Operation>();
  /** The names of the races that have got their winner in this attempt. */
  readonly endedRaces: string[] = [];
  readonly #journal: Journal;
  readonly #replay: Replay;

  constructor(journal: Journal, replay: Replay) {
    this.#journal = journal;
    this.#replay = replay;
  }

  /** Records that a join has ended. If its child has completed, the enclosing branches are marked, for late.ts. */
  finish(join: Operation, entry?: Entry): void {
    this.joins.delete(join);
    if (hasCompleted(entry)) for (const branch of join.branches) branch.hasCompletedChild = true;
  }

  /**
   * Stops the owned children of a race's losers, and waits until they have ended. Returns the names of the joins whose
   * child has not completed; a child may complete before the stop reaches it.
   */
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
   * Stops the owned children whose `invoke` a deploy has removed from a race. It is called before each operation, and
   * acts before a new one that follows the race, or that starts another owned child within it (`owns`). Returns
   * `undefined` if there is nothing to stop, so that the caller need not await.
   */
  stopBefore(name: string, owns: boolean, scope?: Scope): Promise<void> | undefined {
    const { rules, ended } = this.#replay;
    if (this.#journal.unreachedInRaces.size === 0 || this.#journal.hasStored(name)) return undefined;
    if (ended ?? (scope?.step && !rules.waitsInSteps)) return undefined;
    const races = [...this.endedRaces, ...(owns && scope?.branch ? scope.branch.races : [])];
    return this.#unreached(races).length > 0 ? this.#stopRemoved(races, scope) : undefined;
  }

  /**
   * Stops the owned children of these races whose `invoke` the handler has not reached. If one has already completed,
   * the attempt halts with an error, because no code would handle its result.
   *
   * This must not happen earlier. At a new step of an open race, the `invoke` may still follow. After a race's error, a
   * retry may reach it, unless the handler goes on.
   */
  async #stopRemoved(races: readonly string[], scope?: Scope): Promise<void> {
    const replay = this.#replay;
    const turn = replay.open(this.#unreached(races)[0]!, 'list of children', scope);
    try {
      // A queued operation resumes only when the other branches have been replayed, and they may reach the `invoke`.
      await replay.pause(turn, 'queued');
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

  /** Returns the names of the unreached joins in these races whose child may still run, or has completed. */
  #unreached(races: readonly string[]): string[] {
    const { unreachedInRaces, entries } = this.#journal;
    const labels = races.map(label);
    return [...unreachedInRaces]
      .filter(([, own]) => own.some((each) => labels.includes(each)))
      .map(([name]) => name)
      .filter((name) => !entries.has(name) || hasCompleted(entries.get(name)));
  }

  /**
   * Stops the child of one join, unless that has ended. Returns the join's entry in its turn, or `undefined` if it has
   * no child. `join` is its operation, if the handler has reached it.
   */
  async #stop(name: string, scope?: Scope, join?: Operation): Promise<Entry | undefined> {
    const replay = this.#replay;
    const stop = replay.open(name, 'list of children', scope);
    try {
      // An open join may still be storing its child, so the stop waits until that operation is gone.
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

/** Whether the entry of a join shows that its child has completed. */
function hasCompleted(entry?: Entry): boolean {
  return entry?.kind === 'children' && (entry.value as ChildCounts).completed > 0;
}
