// Which captured jobs a compensation, a parent or a cancellation has stopped, and whether they may run again.
import type { CapturedJob } from './job.js';
import { isFinished, type CapturedSteps } from './steps.js';

/** A parent, and the step at which it has stopped a job. */
export type Stopper = readonly [parent: CapturedJob, step: string];

/** What the stops need from the rest of the test mode. */
export interface StopAccess {
  stepsOf(job: CapturedJob): CapturedSteps;
  parentOf(job: CapturedJob): CapturedJob | undefined;
  cancel(job: CapturedJob): void;
  /** Whether the job's own hook has begun to compensate it. */
  hasOwnCompensation(job: CapturedJob): boolean;
}

export class CapturedStops {
  /** Each stopped job, and whether a hook has stopped it or an ancestor. */
  readonly #undone = new WeakMap<CapturedJob, boolean>();
  readonly #stoppers = new WeakMap<CapturedJob, Stopper>();
  readonly #keptDead = new WeakSet<CapturedJob>();
  readonly #access: StopAccess;

  constructor(access: StopAccess) {
    this.#access = access;
  }

  /** Cancels a job and its descendants. */
  stop(job: CapturedJob, by?: Stopper, compensates = by === undefined): void {
    this.#access.cancel(job);
    this.#undone.set(job, compensates || this.isCompensated(job));
    if (by) this.#stoppers.set(job, by);
    for (const [name, children] of this.#access.stepsOf(job).children) {
      for (const child of children) this.stop(child, [job, name], this.isCompensated(job));
    }
  }

  /** Follows a retry. Its parent's stop holds again if it dies again. */
  release(job: CapturedJob): void {
    this.#undone.delete(job);
    this.#keptDead.delete(job);
  }

  /** Follows the cancellation of a dead job. */
  keepDead(job: CapturedJob): void {
    this.#keptDead.add(job);
  }

  /** Whether the job was cancelled while dead. */
  isKeptDead(job: CapturedJob): boolean {
    return this.#keptDead.has(job);
  }

  /** The same for the job or an ancestor, so that bulk retries skip it. */
  staysDead(job: CapturedJob | undefined): boolean {
    return job !== undefined && (this.isKeptDead(job) || this.staysDead(this.#access.parentOf(job)));
  }

  isCompensated(job: CapturedJob): boolean {
    return this.#undone.get(job) ?? false;
  }

  /** Returns the parent that has stopped a job, unless that may yet use its result. */
  givenUpBy(job: CapturedJob): CapturedJob | undefined {
    const [parent, name] = this.#stoppers.get(job) ?? [];
    if (!parent || !isFinished(job) || job.state === 'completed') return undefined;
    const steps = this.#access.stepsOf(parent);
    const isParentStopped = this.#undone.has(parent) && (parent.state !== 'dead' || this.needsForce(parent));
    return steps.wants(name!, job) && !isParentStopped ? undefined : parent;
  }

  /** Whether only `force` or `restart` runs a dead job again. */
  needsForce(job: CapturedJob): boolean {
    return this.#access.hasOwnCompensation(job) || this.givenUpBy(job) !== undefined;
  }
}
