import { clearTimeout, setTimeout } from 'node:timers';

/** About the duration of a request. A longer wait would leave more of a queue's limit unused. */
const MAX_WAIT_MS = 3;
/** With this many acks, the fixed cost of a request no longer matters. A guess. */
const ENOUGH = 100;

/**
 * Decides how long acks wait for the other jobs of their subscription, so that they share a request.
 * A lone job does not wait, and long jobs delay the acks of short ones only once.
 */
export class Gathering {
  /** The jobs that have no outcome yet. */
  #open = 0;
  /** How many of them have outlasted a wait in which no job ended. */
  #slow = 0;
  #gathered = 0;
  #urgent = false;
  #endWait?: () => void;

  received(jobs: number): void {
    this.#open += jobs;
  }

  ended(urgent: boolean): void {
    this.#slow = Math.min(this.#slow, --this.#open);
    this.#gathered++;
    this.#urgent ||= urgent;
    if (this.#isComplete) this.#endWait?.();
  }

  /** Resolves when the next request should be sent. */
  async wait(): Promise<void> {
    const before = this.#gathered;
    if (before > 0 && !this.#isComplete) {
      let timer;
      await new Promise<void>((resolve) => (timer = setTimeout((this.#endWait = resolve), MAX_WAIT_MS)));
      clearTimeout(timer);
      if (this.#gathered === before) this.#slow = this.#open;
    }
    this.#gathered = 0;
    this.#urgent = false;
    this.#endWait = undefined;
  }

  get #isComplete(): boolean {
    return this.#urgent || this.#open === this.#slow || this.#gathered >= ENOUGH;
  }
}
