// Finds the signals and messages that a wait has taken in the broker, but that the handler has never seen. That happens
// to the loser of a race, and to a wait that new code no longer reaches. `Steps` makes them unread again when the job
// completes or continues, so that they are not lost.
//
// The broker has an entry for each finished step or wait, and numbers them in `seq` in the order of their writes. It
// has a pending record for each that has only begun.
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
   * Returns the entries that no attempt has given to the handler. `reached` has the names of the steps and waits that
   * the handler has called in this attempt.
   */
  unseen(reached: ReadonlyMap<string, unknown>): Entry[] {
    // A wait that this attempt has reached, but not delivered, counts as unseen. One that it has not reached may have
    // been seen by an earlier attempt, and its message must not be handled twice. It therefore counts as unseen only if
    // no work can have followed it: none was saved after it, and this attempt has reached all unfinished work.
    const hasLeftWork = this.#unfinishedWork.some((name) => !reached.has(name));
    return [...this.#undelivered.values()].filter(
      ({ name, seq }) => reached.has(name) || (!hasLeftWork && (seq ?? 0) > this.#workedUntil),
    );
  }
}
