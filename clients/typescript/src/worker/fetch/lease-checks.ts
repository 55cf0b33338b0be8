// Asks the broker which of the worker's jobs are cancelled, and which must no longer start. A purge or a seek ends the
// lease of a partition, and a pause stops it. While the checks fail, as in an outage, the jobs run.
//
// Unlike the rest of `fetch`, this runs in the keeper, the worker's thread for leases and acks, which calls it on each
// tick. The lease then keeps a job from starting, or has a cancelled one interrupted.
import { describe } from '../../base/errors.js';
import { objectWith } from '../../protocol/http/shapes.js';
import type { Context, Lease, Position } from '../keeper/lease.js';

const MAX_CHECKED = 1000; // the broker's limit of leases in one request
/** The time between two checks. With it, a worker learns of a change within a second. */
const CHECK_MS = 400;

/** A lease with one of its partitions, or without one to ask only for its cancelled jobs. */
type Question = { leaseId: string; partitionId?: string };
type Response = { cancelled: (Position & Question)[] } & Partial<Record<'ended' | 'paused', Required<Question>[]>>;

/** Checks all leases, with one request at a time. */
export class LeaseChecks {
  /** When the next check is due. It is infinite during a check. */
  #checkAt = 0;
  /** Whether the last check has failed, so that a lasting error is logged once. */
  #hasFailed = false;

  /** Makes a check if one is due. It leaves out new leases, so short jobs cause no request. */
  async check({ transport, state }: Context, held: ReadonlyMap<string, Lease>, time: number): Promise<void> {
    if (time < this.#checkAt) return;
    const questions = [...held.values()].filter((each) => time >= each.receivedAt + CHECK_MS).flatMap(questionsOf);
    this.#checkAt = Infinity;
    try {
      while (questions.length > 0) {
        const asked = questions.splice(0, MAX_CHECKED);
        const leaseIds = [...new Set(asked.map(({ leaseId }) => leaseId))];
        const body = JSON.stringify({ leaseIds, partitions: asked.filter(({ partitionId }) => partitionId) });
        const request = { body, expect: objectWith('cancelled'), urgent: true, signal: state.closed.signal };
        const { cancelled, ended = [], paused = [] } = await transport.request<Response>('lease/check', request);
        for (const job of cancelled) held.get(job.leaseId)?.cancel(job);
        for (const { leaseId, partitionId } of [...ended, ...paused]) held.get(leaseId)?.stopPartition(partitionId);
        this.#hasFailed = false;
      }
    } catch (error) {
      if (state.closed.signal.aborted) return;
      if (!this.#hasFailed) state.log.warn(`cannot check for cancellations, purges and pauses: ${describe(error)}`);
      this.#hasFailed = true;
    }
    this.#checkAt = time + CHECK_MS;
  }
}

function questionsOf(lease: Lease): Question[] {
  const questions = [...lease.waitingPartitions].map((partitionId) => ({ leaseId: lease.id, partitionId }));
  return questions.length === 0 && lease.cancellable ? [{ leaseId: lease.id }] : questions;
}
