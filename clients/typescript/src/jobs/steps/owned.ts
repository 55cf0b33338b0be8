// Stops the children that `invoke` owns before the handler goes on without them.
//
// The broker does that by itself for a child that fails or times out, and when the job ends. Only the library knows
// that an `invoke` has lost a race.
import type { ChildCounts } from '../../protocol/status.js';
import type { Entry } from '../../protocol/steps.js';
import type { Journal } from './journal.js';
import type { Replay } from './replay.js';
import type { Branch, Operation, Scope } from './states.js';

export class OwnedChildren {
  /** The joins whose child the broker may have, until the handler has its outcome. */
  readonly joins = new Set<Operation>();
  readonly #journal: Journal;
  readonly #replay: Replay;

  constructor(journal: Journal, replay: Replay) {
    this.#journal = journal;
    this.#replay = replay;
  }

  /** Follows the end of a child. */
  finish(join: Operation, entry?: Entry): void {
    this.joins.delete(join);
    if (entry?.kind !== 'children' || (entry.value as ChildCounts).completed === 0) return;
    for (const branch of join.branches) branch.hasCompletedChild = true;
  }

  async stopLosers(losers: Branch[], scope?: Scope): Promise<void> {
    const lost = [...this.joins].filter(
      ({ branch, branches }) => !branch?.willLose && branches.some((each) => losers.includes(each)),
    );
    await Promise.all(lost.map(async (join) => this.finish(join, await this.#stop(join, scope))));
  }

  /** Returns the join's entry in its turn. */
  async #stop(join: Operation, scope?: Scope): Promise<Entry | undefined> {
    const replay = this.#replay;
    const { name, parent } = join;
    const stop = replay.open(name, 'list of children', scope);
    try {
      // It may still be storing the child.
      if (replay.operations.has(join)) await new Promise<void>((resolve) => join.onGone.push(resolve));
      let entry = this.#journal.entries.get(name);
      if (!entry) {
        await replay.pause(stop, 'queued');
        stop.wait = { name, parent: parent?.name, join: true, stop: true };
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
