// Asks the broker whether any job that the worker holds has been cancelled. A lease's renewal reports that too, but
// only after each third of its length.
//
// Unlike the rest of `fetch`, this runs in the keeper, the worker's thread for leases and acks, which calls it on each
// tick. The lease then keeps a cancelled job from starting, or has it interrupted.
import { describe } from '../../base/errors.js';
import { now } from '../../base/time.js';
import { objectWith } from '../../protocol/http/shapes.js';
import type { Context, Lease, Position } from '../keeper/lease.js';

const MAX_CHECKED_LEASES = 1000; // the broker's limit
/** The time between two checks. With it, a worker learns of a cancellation within a second. */
const CHECK_MS = 400;
/** The pause after a failed check. It is long, so that a lasting error does not fill the log. A guess. */
const ERROR_PAUSE_MS = 100 * CHECK_MS;

/** Polls for the cancelled jobs of all leases, with one request at a time. */
export class Cancellations {
  /** When the next check is due. It is infinite during a check. */
  #checkAt = 0;

  /** Makes a check if one is due. It leaves out new leases, so short jobs cause no request. */
  async check({ transport, state }: Context, held: ReadonlyMap<string, Lease>, time: number): Promise<void> {
    if (time < this.#checkAt) return;
    const leases = [...held.values()].filter((each) => time >= each.receivedAt + CHECK_MS && each.cancellable);
    if (leases.length === 0) return;
    this.#checkAt = Infinity;
    try {
      while (leases.length > 0) {
        const leaseIds = leases.splice(0, MAX_CHECKED_LEASES).map((lease) => lease.id);
        type Response = { cancelled: (Position & { leaseId: string })[] };
        const { cancelled } = await transport.request<Response>('lease/check', {
          body: JSON.stringify({ leaseIds }),
          expect: objectWith('cancelled'),
          urgent: true,
          signal: state.closed.signal,
        });
        for (const job of cancelled) held.get(job.leaseId)?.cancel(job);
      }
      this.#checkAt = time + CHECK_MS;
    } catch (error) {
      if (state.closed.signal.aborted) return;
      state.log.warn(`cannot check for cancelled jobs: ${describe(error)}`);
      this.#checkAt = now() + ERROR_PAUSE_MS;
    }
  }
}
