// Keeps an outage of a batch handler's sink from using up retries and slots.
//
// A worker cannot tell an outage from a run of bad jobs. While every call fails, the handler therefore gets only
// probes, which are calls of one job, and most of their failures use no retry. Jobs that have not failed use theirs
// first, so that the others keep their remaining retries for longest.
import { now } from '../base/time.js';
import type { Outcome } from '../jobs/outcome.js';
import type { Delivery } from './keeper/client.js';

// All constants are guesses.
const CALLS_BEFORE_PROBE = 3;
const PROBES_BEFORE_OPENING = 2;
/** How many jobs use their first retry before there are gaps. */
const FREE_RETRIES = 5;
/** Between the further ones. The last is repeated. */
const GAPS_MS = [2000, 2000, 4000, 5000];
const SHORTEST_GAP_MS = 100;
/** A drain must end, so with more batches its gaps are shorter. */
const BATCHES_PER_GAP = 2.5;
/** Between two probes. */
const LONGEST_PAUSE_MS = 2500;
const PAUSE_GROWTH = 1.5;
/** How many have a shorter pause. */
const QUICK_PROBES = 12;
// If failures go on right after a success, the cause is probably in the jobs, so more are quick.
const RELAPSE_MS = 1000;
const ADDED_QUICK_PROBES = 20;
const MAX_QUICK_PROBES = 100;
/** How many jobs are remembered. */
const MAX_TRIED = 10_000;

export interface Probe {
  readonly delivery: Delivery;
  /** Whether its failure uses no retry. The job then stays in its batch. */
  readonly isSpared: boolean;
}

export interface Slots {
  readonly concurrency: number;
  readonly limited: boolean;
}

/** The calls that have failed since the last success. */
class Streak {
  beganAt = Infinity;
  calls = 0;
  /** How many probes have been chosen. */
  turns = 0;
  /** Of jobs without failures. */
  failedProbes = 0;
  firstRetries = 0;
  /** Of the last call. */
  durationMs = 0;
  probesAt = 0;
  /** Until then, every probe is spared. */
  countsAt = 0;
  /** Until then, a job without failures is on its way back. */
  unfailedUntil = 0;
}

/** Follows the calls of one handler. While it is open, the handler gets only probes. */
export class Breaker {
  /** How many jobs have gone back to the broker since the last call. */
  postponed = 0;
  readonly #slots: Slots;
  readonly #running = new Set<Probe>();
  readonly #tried = new Set<string>();
  #streak = new Streak();
  #quickProbes = 0;
  #closedAt = -Infinity;
  /** Divides the gaps. */
  #haste = 1;

  constructor(slots: Slots) {
    this.#slots = slots;
  }

  get isOpen(): boolean {
    return this.#streak.failedProbes >= PROBES_BEFORE_OPENING || this.rationsRetries;
  }

  get rationsRetries(): boolean {
    return this.#streak.firstRetries >= FREE_RETRIES;
  }

  get failingSince(): number {
    return this.#streak.beganAt;
  }

  /** Until the breaker opens, other calls go on beside one probe. */
  get needsProbe(): boolean {
    return this.isOpen || (this.#streak.calls >= CALLS_BEFORE_PROBE && this.#running.size === 0);
  }

  /** Probes take at most half of the slots, or one of a limited queue. */
  get callsAt(): number {
    if (!this.isOpen) return 0;
    const most = this.#slots.limited ? 1 : Math.max(Math.floor(this.#slots.concurrency / 2), 1);
    return this.#running.size < most ? this.#streak.probesAt : Infinity;
  }

  isUntried(delivery: Delivery): boolean {
    return !this.#tried.has(attemptOf(delivery));
  }

  /**
   * Three kinds of job take turns. The newest finds the end of a run of bad jobs, a random one finds good jobs
   * within the run, and a retry finds errors that pass.
   */
  choose(heads: Delivery[]): Probe {
    const counted = this.#thatMayUseRetry(heads);
    const turn = ++this.#streak.turns % 4;
    let choices = preferring(counted.length > 0 ? counted : heads, (each) => this.isUntried(each));
    choices = preferring(choices, (each) => hasFailed(each) === (turn === 0));
    const delivery = turn % 2 ? newestOf(choices) : choices[Math.floor(Math.random() * choices.length)];
    return { delivery: delivery!, isSpared: counted.length === 0 };
  }

  /** The pause also counts from here, so a job that hangs does not stop the probes. */
  noteStart(probe: Probe): void {
    this.#running.add(probe);
    this.#pause(this.#pauseAfter(probe));
  }

  notePostponed(deliveries: readonly Delivery[], until: number): void {
    this.postponed += deliveries.length;
    if (!deliveries.every(hasFailed)) this.#streak.unfailedUntil = Math.max(this.#streak.unfailedUntil, until);
  }

  /** Takes the number of batches that the waiting jobs of a drain would fill. */
  noteDrain(batches: number): void {
    this.#haste = Math.max(this.#haste, batches / BATCHES_PER_GAP);
  }

  /** Neither a permanent error nor a postponement shows whether the sink works. */
  noteCall(deliveries: readonly Delivery[], { status }: Outcome, probe: Probe | undefined, durationMs: number): void {
    this.postponed = 0;
    if (probe) this.#running.delete(probe);
    if (status === 'completed') return this.#close();
    const hasBackoff = status === 'failed' && hasFailed(deliveries[0]!) && !probe?.isSpared;
    let pauseMs = 0;
    if (probe && status !== 'dlq' && !hasBackoff) {
      pauseMs = this.#pauseAfter(probe);
      this.#quickProbes = Math.max(this.#quickProbes - 1, 0);
    }
    if (status === 'failed') this.#noteFailure(deliveries, probe, durationMs);
    // Under a limit, other jobs need time between slow probes.
    if (probe) this.#pause(Math.max(pauseMs, this.#slots.limited ? Math.min(durationMs, LONGEST_PAUSE_MS) : 0));
  }

  #thatMayUseRetry(heads: Delivery[]): Delivery[] {
    const { countsAt, unfailedUntil, durationMs } = this.#streak;
    const running = [...this.#running];
    const isCounting = running.some(({ isSpared, delivery }) => !isSpared && !hasFailed(delivery));
    if (now() + SHORTEST_GAP_MS < countsAt || isCounting) return [];
    const unfailed = heads.filter((each) => !hasFailed(each));
    if (unfailed.length > 0) return unfailed;
    // Such a job may be in the batch of a running probe, or held up by slow ones under a limit.
    return running.some(({ isSpared }) => isSpared) || now() < unfailedUntil + 2 * durationMs ? [] : heads;
  }

  #close(): void {
    if (this.isOpen) this.#closedAt = now();
    this.#streak = new Streak();
  }

  #noteFailure([first, second]: readonly Delivery[], probe: Probe | undefined, durationMs: number): void {
    const [time, streak, wasOpen] = [now(), this.#streak, this.isOpen];
    streak.beganAt = Math.min(streak.beganAt, time);
    streak.calls++;
    streak.durationMs = durationMs;
    if (second) return;
    if (this.#tried.size >= MAX_TRIED) this.#tried.clear();
    this.#tried.add(attemptOf(first!));
    if (hasFailed(first!)) return;
    if (probe) streak.failedProbes++;
    if (!probe?.isSpared) {
      const gapMs = GAPS_MS[Math.min(++streak.firstRetries - FREE_RETRIES, GAPS_MS.length - 1)] ?? 0;
      streak.countsAt = time + durationMs + gapMs / this.#haste;
    }
    if (this.isOpen && !wasOpen) {
      const added = Math.min(this.#quickProbes + ADDED_QUICK_PROBES, MAX_QUICK_PROBES);
      this.#quickProbes = streak.beganAt - this.#closedAt < RELAPSE_MS ? added : QUICK_PROBES;
    }
  }

  /** A repeat shows that every job here has been tried, so haste would find nothing. */
  #pauseAfter({ delivery }: Probe): number {
    if (!this.isOpen) return 0;
    return LONGEST_PAUSE_MS / (this.isUntried(delivery) ? PAUSE_GROWTH ** this.#quickProbes : 1);
  }

  #pause(pauseMs: number): void {
    const [time, { countsAt }] = [now(), this.#streak];
    this.#streak.probesAt = Math.min(time + pauseMs, countsAt > time + SHORTEST_GAP_MS ? countsAt : Infinity);
  }
}

/** Sorts the oldest first, and a missing job before all others. */
export function byRecency(a?: Delivery, b?: Delivery): number {
  if (!a || !b) return Number(!!a) - Number(!!b);
  const [first, second] = [a.message, b.message];
  return first.createdAt === second.createdAt
    ? first.offset - second.offset
    : first.createdAt < second.createdAt
      ? -1
      : 1;
}

export function newestOf(deliveries: readonly Delivery[]): Delivery | undefined {
  return deliveries.reduce<Delivery | undefined>((a, b) => (byRecency(a, b) < 0 ? b : a), undefined);
}

function preferring(deliveries: Delivery[], isPreferred: (delivery: Delivery) => boolean): Delivery[] {
  const preferred = deliveries.filter(isPreferred);
  return preferred.length > 0 ? preferred : deliveries;
}

export function hasFailed({ message }: Delivery): boolean {
  return !!message.failures;
}

function attemptOf({ message: { partitionId, offset, failures = 0 } }: Delivery): string {
  return `${partitionId} ${offset} ${failures}`;
}
