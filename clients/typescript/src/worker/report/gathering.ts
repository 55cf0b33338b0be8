import { clearTimeout, setTimeout } from 'node:timers';

/** About the duration of a request. A longer wait would leave more of a queue's limit unused. */
const SHORT_WAIT_MS = 3;
/** With this many acks, the fixed cost of a request no longer matters. A guess. */
const ENOUGH = 100;

/**
 * Decides how long acks wait for the other jobs of their subscription, so that they share a request. The request is
 * sent when the first wait ends. A lone job does not wait, and long jobs cause a short wait only once.
 *
 * A long wait begins when its job ends. A short one begins after the previous request, so that the jobs which that
 * request has popped can join it.
 */
export class Gathering {
  /** The jobs that have no outcome yet. */
  #open = 0;
  /** How many of them have outlasted a short wait in which no job ended. */
  #slow = 0;
  #gathered = 0;
  /** The shortest wait of the gathered acks. */
  #waitMs = Infinity;
  #longTimer?: NodeJS.Timeout;
  #onChange?: () => void;

  /** Whether `wait` is in progress, and every ack may wait long. */
  get isWaitingLong(): boolean {
    return this.#onChange !== undefined && this.#waitMs > SHORT_WAIT_MS;
  }

  received(jobs: number): void {
    this.#open += jobs;
  }

  /** `longWaitMs` is the worker's `gatherMs`, if nothing depends on this ack. */
  ended(urgent: boolean, longWaitMs = 0): void {
    const waitMs = urgent ? 0 : Math.max(longWaitMs, SHORT_WAIT_MS);
    this.#slow = Math.min(this.#slow, --this.#open);
    this.#gathered++;
    this.#waitMs = Math.min(this.#waitMs, waitMs);
    if (this.#waitMs > SHORT_WAIT_MS) this.#longTimer ??= setTimeout(() => this.flush(), waitMs);
    this.#onChange?.();
  }

  /** Ends the wait of the acks so far. */
  flush(): void {
    if (this.#gathered > 0) this.#waitMs = 0;
    this.#onChange?.();
  }

  /** Resolves when the next request should be sent. */
  async wait(): Promise<void> {
    await this.#until(() => this.#isComplete || this.#waitMs <= SHORT_WAIT_MS);
    if (!this.#isComplete) {
      const before = this.#gathered;
      const timer = setTimeout(() => {
        if (this.#gathered === before) this.#slow = this.#open;
        this.flush();
      }, SHORT_WAIT_MS);
      await this.#until(() => this.#isComplete);
      clearTimeout(timer);
    }
    clearTimeout(this.#longTimer);
    this.#gathered = 0;
    this.#waitMs = Infinity;
    this.#longTimer = this.#onChange = undefined;
  }

  async #until(condition: () => boolean): Promise<void> {
    if (!condition()) await new Promise<void>((resolve) => (this.#onChange = () => condition() && resolve()));
  }

  get #isComplete(): boolean {
    const awaited = this.#waitMs > SHORT_WAIT_MS ? this.#open : this.#open - this.#slow;
    return this.#waitMs === 0 || awaited === 0 || this.#gathered === 0 || this.#gathered >= ENOUGH;
  }
}
