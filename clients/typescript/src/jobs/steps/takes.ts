// Finds the signals and messages that a wait has taken, but the handler has never seen. That happens to the loser of a
// race, and to a wait that new code no longer reaches.
import type { Entry, Pending } from '../../protocol/steps.js';

export const TAKEN: readonly Entry['kind'][] = ['signal', 'message'];
const WAITS: readonly (Entry | Pending)['kind'][] = [...TAKEN, 'timeout', 'wait', 'receive'];

export class Takes {
  readonly #undelivered = new Map<string, Entry>();
  #workedUntil = 0;
  #unfinishedWork: string[] = [];

  load(entries: readonly Entry[], pending: readonly Pending[]): void {
    const isWork = ({ kind }: Entry | Pending) => !WAITS.includes(kind);
    this.add(entries);
    this.#workedUntil = Math.max(0, ...entries.filter(isWork).map(({ seq }) => seq ?? 0));
    this.#unfinishedWork = pending.filter(isWork).map(({ name }) => name);
  }

  add(entries: readonly Entry[]): void {
    for (const entry of entries) if (TAKEN.includes(entry.kind)) this.#undelivered.set(entry.name, entry);
  }

  deliver(name: string): void {
    this.#undelivered.delete(name);
  }

  /**
   * If this attempt has not reached a wait, only the steps and children that follow it show that an earlier attempt has
   * seen its outcome.
   */
  unseen(reached: ReadonlyMap<string, unknown>): Entry[] {
    const hasLeftWork = this.#unfinishedWork.some((name) => !reached.has(name));
    return [...this.#undelivered.values()].filter(
      ({ name, seq }) => reached.has(name) || (!hasLeftWork && (seq ?? 0) > this.#workedUntil),
    );
  }
}
