// Stops owned children before the handler goes on without them. Unless `cancelOnTimeout` is false, an `invoke` owns its
// child, which must never run after the parent has given it up. A join is the operation that waits for children, here
// that `invoke`.
//
// The broker stops the child by itself if that fails or times out, and when the job ends. Only the library knows that
// an `invoke` has lost a race, that an error in `job.all` has withdrawn it, or that a deploy has removed it from a race.
// races.ts calls this file for the first case, and `Lifecycle` for the others.
//
// `Replay` schedules the operations of an attempt, such as steps and waits. The journal has their stored outcomes,
// which are called entries.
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
  stopLosers(losers: Branch[], scope?: Scope): Promise<string[]> {
    // `willLose` means that an earlier attempt has decided against the branch, and has stopped its children then.
    const lost = [...this.joins].filter(
      ({ branch, branches }) => !branch?.willLose && branches.some((each) => losers.includes(each)),
    );
    return this.#stopAll(lost, scope);
  }

  /**
   * Stops the owned children that the handler has left behind. It is called before each operation, with its `name`.
   * `owns` says that this operation starts an owned child. Returns `undefined` if there is nothing to stop, so that the
   * caller need not await.
   */
  stopBefore(name: string, owns: boolean, scope?: Scope): Promise<void> | undefined {
    const { rules, ended } = this.#replay;
    // Stopping a child is a wait. That is impossible once the handler has ended, and inside a workflow's step.
    if (ended ?? (scope?.step && !rules.waitsInSteps)) return undefined;
    const withdrawn = this.joins.size === 0 ? [] : [...this.joins].filter(hasLeftAll);
    if (withdrawn.length > 0) return this.#stopAll(withdrawn, scope).then(() => this.stopBefore(name, owns, scope));
    // A deploy may have removed an `invoke` from a race. For example, if `card` is renamed to `pay`, the child of `card`
    // stops before that of `pay` starts. An operation that is already stored only replays, and `card` may still follow.
    if (this.#journal.unreachedInRaces.size === 0 || this.#journal.hasStored(name)) return undefined;
    // A race that has ended no longer reaches the `invoke`. An open race counts only if it starts another owned child.
    const races = [...this.endedRaces, ...(owns && scope?.branch ? scope.branch.races : [])];
    return this.#unreached(races).length > 0 ? this.#stopRemoved(races, scope) : undefined;
  }

  /** Returns the names of the joins whose child has not completed. */
  async #stopAll(joins: readonly Operation[], scope?: Scope): Promise<string[]> {
    const stop = async (join: Operation) => {
      const entry = await this.#stop(join.name, scope, join);
      this.finish(join, entry);
      return hasCompleted(entry) ? [] : [join.name];
    };
    return (await Promise.all(joins.map(stop))).flat();
  }

  /**
   * Stops the owned children of these races whose `invoke` the handler has not reached. If one has already completed,
   * the attempt halts with an error, because no code would handle its result.
   *
   * This must not happen earlier than `stopBefore` decides. If a deploy has only inserted a step in an open race, the
   * `invoke` still follows. If a race has thrown and the handler fails, its retry may reach the `invoke`.
   */
  async #stopRemoved(races: readonly string[], scope?: Scope): Promise<void> {
    const replay = this.#replay;
    const placeholder = replay.open(this.#unreached(races)[0]!, 'list of children', scope);
    try {
      // A queued operation resumes only when the other branches have been replayed, and they may reach the `invoke`.
      await replay.pause(placeholder, 'queued');
    } finally {
      replay.close(placeholder);
    }
    const joins = this.#unreached(races);
    const entries = await Promise.all(joins.map((name) => this.#stop(name, scope)));
    const names = joins.filter((_, index) => hasCompleted(entries[index])).join(', ');
    if (names) {
      const advice = "restore that code, or undo the child's effect and retry the job with `forget`";
      replay.halt(new StepError(`a race no longer reaches the invoke ${names}, whose child has completed; ${advice}`));
      // This never returns, so the operation that was about to start does not.
      await replay.blockAt(placeholder.name, scope);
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
   * Stops the child of one join, unless that has ended. Returns the join's entry when the handler may see it, or
   * `undefined` if it has no child. `join` is its operation, if the handler has reached it.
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
        // A wait with `stop` makes the broker cancel the child, and ends when that has stopped or completed.
        stop.wait = { name, parent: join?.parent?.name, join: true, stop: true };
        entry = await replay.pause(stop, 'waiting').catch((error: unknown) => {
          if (replay.halted) throw error;
          return undefined; // the child was never stored
        });
      }
      // The kind is `timeout` if the child was cancelled. `finish` keeps the stored order, `seq`, among other outcomes.
      if (entry?.kind === 'children' || entry?.kind === 'timeout') await replay.finish(stop, entry.seq ?? 0);
      return entry;
    } finally {
      replay.close(stop);
    }
  }
}

/** Whether an error in another branch of `job.all` has withdrawn a join, whose child no earlier attempt has stopped. */
function hasLeftAll({ branch, branches }: Operation): boolean {
  return !branch?.willLose && branches.some(({ race, isWithdrawn }) => race === undefined && isWithdrawn);
}

/** Whether the entry of a join shows that its child has completed. */
function hasCompleted(entry?: Entry): boolean {
  return entry?.kind === 'children' && (entry.value as ChildCounts).completed > 0;
}
