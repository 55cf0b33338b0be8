// Finds the signals and messages that a wait has taken in the broker, but that the handler has never seen. That happens
// to the loser of a race, and to a wait that new code no longer reaches. `Steps` releases them when the job completes
// or continues, so that they are not lost.
import type { Entry, Pending } from '../../protocol/steps.js';

/** The kinds of entry in which a wait has taken something. */
export const TAKEN: readonly Entry['kind'][] = ['signal', 'message'];
/** The kinds of record that belong to waits. All others, such as steps and children, are called work here. */
const WAITS: readonly (Entry | Pending)['kind'][] = [...TAKEN, 'timeout', 'wait', 'receive'];

/** The taken signals and messages of one attempt's job. */
export class Takes {
  /**
   * The entries with a signal or a message that this attempt has not given to the handler, by the name of their wait.
   */
  readonly #undelivered = new Map<string, Entry>();
  /** The highest `seq` of the work that earlier attempts have finished. */
  #workedUntil = 0;
  /** The names of the work that earlier attempts have begun and not finished. */
  #unfinishedWork: string[] = [];

  /** Starts from the records of earlier attempts. */
  load(entries: readonly Entry[], pending: readonly Pending[]): void {
    const isWork = ({ kind }: Entry | Pending) => !WAITS.includes(kind);
    this.add(entries);
    this.#workedUntil = Math.max(0, ...entries.filter(isWork).map(({ seq }) => seq ?? 0));
    this.#unfinishedWork = pending.filter(isWork).map(({ name }) => name);
  }

  /** Adds the entries of waits that have finished. */
  add(entries: readonly Entry[]): void {
    for (const entry of entries) if (TAKEN.includes(entry.kind)) this.#undelivered.set(entry.name, entry);
  }

  /** Records that the handler has seen the outcome of this operation. */
  deliver(name: string): void {
    this.#undelivered.delete(name);
  }

  /**
   * Returns the entries that no attempt has given to the handler. An undelivered wait that this attempt has reached
   * counts as unseen. For any other, an earlier attempt may have seen it, which is assumed if work was saved after it,
   * or if there is unfinished work that this attempt has not reached.
   */
  unseen(reached: ReadonlyMap<string, unknown>): Entry[] {
    const hasLeftWork = this.#unfinishedWork.some((name) => !reached.has(name));
    return [...this.#undelivered.values()].filter(
      ({ name, seq }) => reached.has(name) || (!hasLeftWork && (seq ?? 0) > this.#workedUntil),
    );
  }
}
