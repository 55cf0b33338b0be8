// Decides how long acks wait for the other jobs of their queue and consumer group, so that they share a request. `Acks`
// uses this in the keeper, which is the worker's thread for leases and acks.
//
// The ack of a failed or postponed job does not wait. Most completions have a *short* wait. On a busy queue, a
// completion that nothing depends on has a *long* wait, which is the option `gatherMs`.
import { clearTimeout, setTimeout } from 'node:timers'; // in the keeper's thread, these equal the globals

/**
 * The short wait, which is about the duration of a request. A job counts against its queue's limit on running jobs
 * until its ack, so a longer wait would leave more of that limit unused.
 */
const SHORT_WAIT_MS = 3;
/** This many acks are sent without a further wait, because the fixed cost of a request no longer matters. A guess. */
const ENOUGH = 100;

/**
 * Times the next request of one ack queue. The request is sent when the wait of any ack ends, or when no other job is
 * left to wait for, so a lone job does not wait. A job that runs for a minute delays the acks beside it by a short wait
 * only once, and then counts as *slow*.
 *
 * A long wait begins when its job ends. A short wait begins only after the previous request. That request may have
 * popped new jobs, whose acks can then join the next one.
 */
export class Gathering {
  /** How many popped jobs have no outcome yet. */
  #open = 0;
  /** How many of the open jobs have outlasted a short wait in which no job ended. Later short waits ignore them. */
  #slow = 0;
  /** How many acks have arrived for the next request. */
  #gathered = 0;
  /** The shortest wait of the gathered acks. */
  #waitMs = Infinity;
  #longTimer?: NodeJS.Timeout;
  /** Makes a `wait` in progress check its condition again. */
  #onChange?: () => void;

  /** Whether `wait` is in progress, and every ack may wait long. */
  get isWaitingLong(): boolean {
    return this.#onChange !== undefined && this.#waitMs > SHORT_WAIT_MS;
  }

  /** Counts the jobs of a pop as open. */
  received(jobs: number): void {
    this.#open += jobs;
  }

  /** Counts a job's ack. An `urgent` one does not wait. `longWaitMs` is its long wait, or 0 if it has none. */
  ended(urgent: boolean, longWaitMs = 0): void {
    const waitMs = urgent ? 0 : Math.max(longWaitMs, SHORT_WAIT_MS);
    this.#slow = Math.min(this.#slow, --this.#open); // the job that has ended may have been a slow one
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
    // While all acks may wait long, `#longTimer` limits the wait. The short wait begins with the first that may not.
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

  /** Whether the request should go out now, because an ack is due or a further wait would gain nothing. */
  get #isComplete(): boolean {
    // A long wait is for all open jobs, and a short one only for those that are not slow.
    const awaited = this.#waitMs > SHORT_WAIT_MS ? this.#open : this.#open - this.#slow;
    return this.#waitMs === 0 || awaited === 0 || this.#gathered === 0 || this.#gathered >= ENOUGH;
  }
}
