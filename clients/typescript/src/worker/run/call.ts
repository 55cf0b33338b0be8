// The record that a pool keeps of a handler's call, from its start to its outcome.
import type { Attempt } from '../../jobs/attempt.js';
import type { Policy } from '../../jobs/job.js';
import type { BatchCall } from '../batches/plan.js';
import type { Delivery, Sequence } from '../common/delivery.js';

/** One call of a handler, with a single job or with a batch. It takes one slot. */
export interface Call {
  /** The job's message or, for a batch, that of its first job. The keeper names the call by it. */
  readonly delivery: Delivery;
  /** The later jobs of the same ordered partition, which wait for this one to complete. */
  readonly rest: Sequence;
  readonly job: Attempt;
  readonly policy: Policy;
  readonly startedAt: number;
  /** The jobs that a batch handler is called with. It is removed once they have an outcome. */
  batch?: BatchCall;
  /** Whether the worker has given up waiting for the handler, which still takes its slot. */
  isStuck: boolean;
  /** Whether another job has throttled the queue, so that `rest` must not start. */
  held?: true;
  /** The timer that interrupts a workflow which was asked to stop after its running steps. */
  grace?: NodeJS.Timeout;
}
