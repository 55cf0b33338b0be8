// The batches that wait for their next call, which an open breaker may put off for long.
import { now } from '../base/time.js';
import type { Handler, Subscription } from '../jobs/job.js';
import type { Outcome } from '../jobs/outcome.js';
import { ackFields } from '../protocol/compat.js';
import { Breaker, byRecency, hasFailed, newestOf, type Slots } from './batch-breaker.js';
import type { Plan } from './batch-plan.js';
import type { Queue } from './batch-suspects.js';
import type { Delivery } from './keeper/client.js';
import { MAX_WAIT_MS } from './prefetch.js';

// All constants are guesses.
/** Of a batch, because the sink may work for another worker. */
const MAX_HOLD_MS = 30_000;
/** For the jobs that go back to the broker. */
const DELAY_MS = { min: 1000, max: 10_000 };
// They return one batch after another, so that pops also reach the jobs behind them.
const MS_PER_BATCH = 50;
const MS_PER_JOB = 10;
/** For a pop to bring them. */
const SLACK_MS = 2000;

export interface Owner extends Queue, Slots {
  readonly subscription: Subscription;
}

type OnPostponed = (plan: Plan, delivery: Delivery, outcome: Outcome) => void;

export class PlanQueue {
  waiting: Plan[] = [];
  readonly #owner: Owner;
  readonly #onPostponed: OnPostponed;
  readonly #breakers = new Map<Handler, Breaker>();
  /** Of the last postponed job, if its ack has taken no time. */
  #returnsAt = 0;
  /** Since the last call of `expectsJobs`. */
  #longestDelayMs = 0;
  #expectedUntil = 0;

  constructor(owner: Owner, onPostponed: OnPostponed) {
    this.#owner = owner;
    this.#onPostponed = onPostponed;
  }

  get dueAt(): number {
    return Math.min(...this.waiting.map((plan) => this.#callsAt(plan)));
  }

  breakerOf(handler: Handler): Breaker {
    if (!this.#breakers.has(handler)) this.#breakers.set(handler, new Breaker(this.#owner));
    return this.#breakers.get(handler)!;
  }

  /** Returns a batch whose next call may start. */
  take(): Plan | undefined {
    const time = now();
    const first = this.waiting.find((each) => this.#callsAt(each) <= time);
    if (!first) return undefined;
    first.probe = undefined;
    const plan = (!first.isIsolated && this.#withProbe(first.handler)) || first;
    this.waiting = this.waiting.filter((each) => each !== plan);
    return plan;
  }

  /** Postpones the batches that must not wait here any longer. */
  trim(): void {
    const time = now();
    for (const [handler, breaker] of this.#breakers) {
      if (breaker.callsAt <= time) continue;
      const own = this.#plansOf(handler);
      for (const plan of own) plan.suspendExpiry(this.#owner.subscription);
      const staying = this.#blocksLimit(breaker) ? [] : own.filter((each) => !this.#mustLeave(each));
      const leaving = [...own.filter((each) => !staying.includes(each)), ...this.#surplus(staying, breaker)];
      this.waiting = this.waiting.filter((each) => !leaving.includes(each));
      for (const plan of leaving) this.#postpone(plan);
    }
  }

  release(partition?: string): void {
    for (const plan of this.waiting) plan.release(partition === undefined ? undefined : new Set([partition]));
    this.waiting = this.waiting.filter(({ parts, tails }) => parts.length + tails.length > 0);
  }

  /** A job that has probably failed through an outage must not be left behind by a drain. */
  noteRetry({ handler }: Plan, delivery: Delivery, { delayMs = Infinity }: Outcome): void {
    if (hasFailed(delivery) || !this.breakerOf(handler).rationsRetries) return;
    this.#expectedUntil = Math.max(this.#expectedUntil, now() + Math.min(delayMs, DELAY_MS.max));
  }

  /**
   * Whether a drain must still wait for jobs to return.
   * Call it only when the broker has every ack, because a delay begins with its ack.
   */
  expectsJobs(): boolean {
    const time = now();
    this.#expectedUntil = Math.max(this.#expectedUntil, time + this.#longestDelayMs);
    this.#longestDelayMs = 0;
    return time < this.#expectedUntil;
  }

  #callsAt({ isIsolated, handler }: Plan): number {
    return isIsolated ? 0 : this.breakerOf(handler).callsAt;
  }

  #plansOf(handler: Handler): Plan[] {
    return this.waiting.filter((each) => each.handler === handler && !each.isIsolated);
  }

  /** If the handler's next call must be a probe, returns the batch that has it. */
  #withProbe(handler: Handler): Plan | undefined {
    const breaker = this.breakerOf(handler);
    if (!breaker.needsProbe) return undefined;
    const plans = this.#plansOf(handler);
    const heads = new Map(plans.flatMap((plan) => plan.heads.map((each) => [each, plan] as const)));
    if (heads.size === 0) return undefined;
    const jobs = plans.reduce((sum, { deliveries }) => sum + deliveries.length, 0);
    if (this.#owner.drains) breaker.noteDrain(jobs / handler.policy.batch!.size);
    const probe = breaker.choose([...heads.keys()]);
    const plan = heads.get(probe.delivery)!;
    plan.singleOut(probe);
    if (this.#blocksLimit(breaker)) this.#postpone(plan, probe.delivery);
    return plan;
  }

  /**
   * One batch may wait for each slot, to bound memory. Those that promise a success stay.
   * They are the last to arrive, the half with the newest untried jobs, and then those with the most jobs that
   * have not failed.
   */
  #surplus(plans: readonly Plan[], breaker: Breaker): Plan[] {
    const room = Math.max(this.#owner.concurrency, 2);
    if (plans.length <= room) return [];
    const rated = plans.slice(0, -1).map((plan) => {
      const unfailed = plan.heads.filter((each) => !hasFailed(each));
      return { plan, newest: newestOf(unfailed.filter((each) => breaker.isUntried(each))), count: unfailed.length };
    });
    rated.sort((a, b) => byRecency(a.newest, b.newest) || a.count - b.count);
    const older = rated.slice(0, -Math.floor(room / 2)).sort((a, b) => a.count - b.count);
    return older.slice(0, plans.length - room).map(({ plan }) => plan);
  }

  /** A queue with a maximum age could remove the jobs, and a cancellation needs their acks. */
  #mustLeave({ createdAt, hasRevokedHead }: Plan): boolean {
    const { maxAgeMs = Infinity } = this.#owner.settings;
    return hasRevokedHead || (now() - createdAt > MAX_HOLD_MS && maxAgeMs === Infinity);
  }

  /** Waiting jobs count against the queue's limits, so they keep all others from running. */
  #blocksLimit({ isOpen, failingSince }: Breaker): boolean {
    return this.#owner.limited && isOpen && now() - failingSince > MAX_WAIT_MS;
  }

  #postpone(plan: Plan, kept?: Delivery): void {
    const [time, heads] = [now(), plan.heads.filter((each) => each !== kept)];
    const spacingMs = MS_PER_BATCH + heads.length * MS_PER_JOB;
    const delayMs = Math.round(Math.min(Math.max(this.#returnsAt - time, DELAY_MS.min) + spacingMs, DELAY_MS.max));
    this.#returnsAt = time + delayMs;
    this.#longestDelayMs = Math.max(this.#longestDelayMs, delayMs);
    this.breakerOf(plan.handler).notePostponed(heads, time + delayMs + SLACK_MS);
    const { reportsInterruptions } = ackFields(this.#owner.features, this.#owner.settings, false);
    const outcomes = new Map<Delivery, Outcome>();
    for (const delivery of heads) {
      // A job that has started must not expire afterwards.
      const { message, times, index } = delivery;
      const hasStarted = reportsInterruptions && (message.interrupted || times[2 * index]! > 0);
      const outcome: Outcome = { status: 'postponed', delayMs, ...(hasStarted && { interrupted: true }) };
      outcomes.set(delivery, outcome);
      this.#onPostponed(plan, delivery, outcome);
    }
    plan.giveUp(outcomes, kept);
  }
}
