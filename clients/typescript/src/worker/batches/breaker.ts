// The rule for the failing calls of a batch handler. `Gate` applies it in the application's thread, and the Python
// library has the same rule.
//
// The *sink* is whatever the handler writes to, such as a database. A worker cannot distinguish an outage of the sink
// from a run of bad jobs. It therefore halves and retries as always, which finds the good jobs, and holds back only two
// things. While calls keep failing, the handler gets at most half of the slots. While many jobs are failing, a failed
// last retry only postpones its job. Such a job and its call are *spared*.
import type { Attempt } from '../../jobs/attempt.js';
import type { Outcome } from '../../jobs/outcome.js';

// All constants are guesses.
/** The threshold for a possible outage: this many failed calls in a row, or more failing jobs than this. */
const FEW = 5;
/** The time in which the count of failing jobs falls by one. */
const MEMORY_MS = 20_000;
/** The pause after a spared call has failed. Calls must also fail for this long before slots are held back. */
const PAUSE_MS = 1000;
/** The longest delay of a postponed job. */
const LONGEST_DELAY_MS = 10_000;
/** How many failing jobs are remembered. */
const MAX_SEEN = 10_000;

/** Returns the milliseconds on a monotonic clock. */
type Clock = () => number;

/** Counts the jobs that have failed alone. Time and successes lower the count. */
class FailingJobs {
  readonly #clock: Clock;
  /** When the count will be 0, unless another job fails or completes. */
  #zeroAt = 0;
  /** The jobs that have been counted, by offset and partition. */
  readonly #seen = new Set<string>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get count(): number {
    return Math.max(this.#zeroAt - this.#clock(), 0) / MEMORY_MS;
  }

  /** Counts a job that has failed. Each job counts once, however often it fails. */
  add({ offset, partition }: Attempt): void {
    const key = `${offset} ${partition}`;
    if (this.#seen.has(key)) return;
    if (this.#seen.size >= MAX_SEEN) this.#seen.clear();
    this.#seen.add(key);
    this.#zeroAt = Math.max(this.#zeroAt, this.#clock()) + MEMORY_MS;
  }

  subtract(jobs: number): void {
    this.#zeroAt -= Math.min(jobs, this.count) * MEMORY_MS;
  }
}

/** Follows the calls of one handler, and decides which must wait or are spared. Each `startCall` needs an `endCall`. */
export class Breaker {
  readonly #drains: boolean;
  readonly #clock: Clock;
  readonly #random: () => number;
  readonly #failing: FailingJobs;
  #running = 0;
  #failedInARow = 0;
  /** When the current run of failed calls began. */
  #failingSince = 0;
  /** Until when the jobs that would be spared are postponed without a call. */
  #pausedUntil = 0;
  /**
   * In an ordered queue, the one partition whose first job is not spared, as a test. A spared job blocks its partition,
   * so if all were spared, no other job could show that the sink works. If the tested job dies and the one behind it
   * completes, the failing jobs are simply bad, and their count is reset.
   */
  #testedPartition?: string;
  /** Whether a retry has completed since the test began. The failures then came from an outage, so the test is void. */
  #isTestVoid = false;

  /** `random` returns a number from 0 to 1. */
  constructor(drains: boolean, clock: Clock, random: () => number) {
    this.#drains = drains;
    this.#clock = clock;
    this.#random = random;
    this.#failing = new FailingJobs(clock);
  }

  /** Whether these jobs must be postponed without a call. `slots` is the queue's concurrency. */
  mustWait(jobs: readonly Attempt[], slots: number): boolean {
    const isPaused = this.#clock() < this.#pausedUntil;
    return this.#hasItsShare(slots) || (isPaused && heads(jobs).every((job) => this.#maySpare(job)));
  }

  /** Returns the time for which to postpone a job. It grows while calls keep failing. */
  delayMs(): number {
    const time = this.#clock();
    const longest = Math.min(Math.max(time - this.#failingSince, PAUSE_MS), LONGEST_DELAY_MS);
    // The delay is random, from half of `longest` to all of it, so that the same bad job does not always return first.
    // In a drain, all delays end at the next multiple of `longest` on the clock instead. The jobs then return together,
    // and leave the second without jobs that a drain needs in order to end.
    return Math.round(this.#drains ? longest - (time % longest) : (longest * (1 + this.#random())) / 2);
  }

  /** Records the start of a call. Returns whether the call is spared, which only that of a single job can be. */
  startCall(jobs: readonly Attempt[]): boolean {
    this.#running++;
    const job = jobs[0]!;
    if (jobs.length > 1 || !this.#maySpare(job)) return false;
    if (!job.isOrdered || this.#testedPartition !== undefined) return true;
    this.#testedPartition = job.partition; // this job is the test, so it may die
    return false;
  }

  /** Records the end of a call. A permanent error or a postponement is ignored, as it says nothing about the sink. */
  endCall(jobs: readonly Attempt[], { status }: Outcome, isSpared: boolean): void {
    this.#running--;
    if (status === 'completed') this.#noteSuccess(heads(jobs));
    else if (status === 'failed') this.#noteFailure(jobs, isSpared);
  }

  /** Whether calls keep failing, and the handler has all the slots that it then gets. */
  #hasItsShare(slots: number): boolean {
    const keepsFailing = this.#failedInARow >= FEW && this.#clock() - this.#failingSince > PAUSE_MS;
    return keepsFailing && this.#running >= Math.max(Math.floor(slots / 2), 1);
  }

  /**
   * Whether a job is on its last retry while many jobs are failing. A job without retries is on its last attempt with
   * no failures, and is never spared.
   */
  #maySpare(job: Attempt): boolean {
    return job.lastAttempt && job.failures > 0 && this.#failing.count > FEW;
  }

  /**
   * Records a successful call. `firsts` are its jobs or, in an ordered queue, the first of each partition. Only first
   * attempts lower the count of failing jobs, because retries also complete while a sink keeps going down and coming
   * back.
   */
  #noteSuccess(firsts: readonly Attempt[]): void {
    this.#failedInARow = 0;
    this.#pausedUntil = 0;
    this.#failing.subtract(firsts.filter(({ failures }) => failures === 0).length);
    if (this.#testedPartition !== undefined) {
      this.#isTestVoid ||= firsts.some(({ failures }) => failures > 0);
      const hasPassed = firsts.some(({ partition }) => partition === this.#testedPartition);
      if (hasPassed && !this.#isTestVoid) this.#failing.subtract(this.#failing.count);
    }
    if (this.#failing.count < 1) [this.#testedPartition, this.#isTestVoid] = [undefined, false];
  }

  #noteFailure(jobs: readonly Attempt[], isSpared: boolean): void {
    const time = this.#clock();
    if (this.#failedInARow === 0) this.#failingSince = time;
    this.#failedInARow++;
    // In a drain, the pause lasts until a call succeeds, so that the drain can end. It leaves the spared jobs in the
    // queue, as it does any job that waits for a retry.
    if (isSpared) this.#pausedUntil = this.#drains ? Infinity : time + PAUSE_MS;
    if (jobs.length === 1) this.#failing.add(jobs[0]!);
  }
}

/** Returns the first job of each ordered partition or, without ordering, all jobs. */
export function heads(jobs: readonly Attempt[]): readonly Attempt[] {
  if (!jobs[0]!.isOrdered) return jobs;
  // A map keeps the last value of each key, so the reversal makes it keep each partition's first job.
  return [...new Map(jobs.toReversed().map((job) => [job.partition, job])).values()];
}
