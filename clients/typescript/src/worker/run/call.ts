// The record that a pool keeps of a handler's call, from its start to its outcome.
import type { Attempt } from '../../jobs/attempt.js';
import type { Policy } from '../../jobs/job.js';
import type { BatchCall } from '../batches/plan.js';
import type { Delivery, Sequence } from '../common/delivery.js';

/** One call of a handler, with a single job or with a batch. It takes one slot. */
export interface Call {
  /** The job's message or, for a batch, that of its first job. The thread that renews leases names the call by it. */
  readonly delivery: Delivery;
  /** The later jobs of the same ordered partition, which wait for this one to complete. */
  readonly rest: Sequence;
  readonly job: Attempt;
  readonly policy: Policy;
  readonly startedAt: number;
  /** The jobs that a batch handler is called with. It is removed once they have an outcome. */
  batch?: BatchCall;
  /** Whether the handler has ignored its timeout for so long that nothing waits for it. It still takes its slot. */
  isStuck: boolean;
  /** Set if another job has throttled the whole queue during this call. The jobs behind the call are then released. */
  held?: true;
  /** After a cancellation or a lost lease, a workflow may finish its running steps. This timer ends that time. */
  grace?: NodeJS.Timeout;
}
