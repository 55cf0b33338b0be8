// The interface between a worker's pools and the place where handlers run. `localRunner` implements it with the
// worker's own event loop, and `Supervisor` with child processes.
import type { Attempt } from '../../jobs/attempt.js';
import type { Handler, Interruption, Subscription } from '../../jobs/job.js';
import type { Done } from './execution.js';

export interface Runner {
  /** Whether `run` may be called now. */
  readonly free: boolean;
  /** Whether an interruption ends the job even if its handler ignores it. */
  readonly kills: boolean;
  /** Runs the start hooks, in each process that will run handlers. */
  start(): Promise<void>;
  run(subscription: Subscription, job: Attempt, handler: Handler, done: Done): void;
  /** Sets `job.stopping`. A workflow then ends as soon as its running steps have ended. */
  askToStop(job: Attempt, reason: Interruption): void;
  /** Sets `job.interruption`, and aborts `job.signal`. */
  interrupt(job: Attempt, interruption: Interruption): void;
  /** Runs the stop hooks. */
  stop(): Promise<void>;
}
