// The events that were stored when an attempt began, and that can finish its waits.
import type { Entry, StepResponse, Wait } from '../../protocol/steps.js';

export class StoredEvents {
  /** The waits whose deadline had passed, or whose children had all ended. */
  readonly #over = new Set<string>();
  readonly #signals = new Set<string>();
  /** The number of messages of each topic, without those that a poll has taken since. */
  readonly #unread = new Map<string, number>();

  load({ pending = [], children = [], signals = [], unread = {} }: StepResponse): void {
    for (const { name, remainingMs } of pending) if (remainingMs === 0) this.#over.add(name);
    for (const list of children) if ('name' in list && list.finished === list.created) this.#over.add(list.name);
    for (const { name } of signals) this.#signals.add(name);
    for (const [topic, count] of Object.entries(unread)) this.#count(topic, count);
  }

  /** Records the entries that a poll has finished. */
  take(entries: readonly Entry[]): void {
    for (const { topic } of entries) if (topic !== undefined) this.#count(topic, -1);
  }

  has({ name, signals = [], topics = [] }: Wait): boolean {
    return (
      this.#over.has(name) ||
      signals.some((each) => this.#signals.has(each)) ||
      topics.some((each) => (this.#unread.get(each) ?? 0) > 0)
    );
  }

  #count(topic: string, change: number): void {
    this.#unread.set(topic, (this.#unread.get(topic) ?? 0) + change);
  }
}
