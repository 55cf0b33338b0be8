// Pops the jobs of one subscription whenever its pool has room, and hands them to the scheduler.
//
// The keeper's thread makes the requests. A pop normally waits in the broker until a job arrives. With shared slots and
// a known backlog, it does not wait, because a slot is kept free for it meanwhile.
import { BrokerError, describe } from '../../base/errors.js';
import { pause } from '../../base/time.js';
import { MAX_BATCH_SIZE, type Subscription } from '../../jobs/job.js';
import type { Outcome } from '../../jobs/outcome.js';
import type { Sequence } from '../common/delivery.js';
import { MAX_POP } from '../common/limits.js';
import { retryLimitOf } from '../common/queue.js';
import type { Popped, Refill } from '../keeper/client.js';
import type { PopRequest } from '../keeper/protocol.js';
import type { Call } from '../run/call.js';
import type { Isolation } from '../schedule/isolation.js';
import type { Pool } from '../schedule/pool.js';
import type { Shared } from '../schedule/shared.js';
import { demand } from './demand.js';
import type { Drain } from './drain.js';
import { byPartition, byPriority, popLimitOf } from './sequences.js';

const MAX_PARTITIONS = 64; // in one pop; the broker's own choice is never higher
const MAX_LEASE_SECONDS = 604_800; // the broker's limit
// These are guesses.
const WAIT_MS = 10_000; // for a job to arrive
const DRAIN_WAIT_MS = 1000; // the same, in a drain
const ERROR_PAUSE_MS = 2000; // after the broker has rejected a pop

export class Fetcher {
  readonly #shared: Shared;
  readonly #pool: Pool;
  readonly #isolation?: Isolation;
  readonly #drain?: Drain;
  /** The most jobs of a pop. A slow network lowers it. */
  #maxBatch = MAX_BATCH_SIZE;

  constructor(shared: Shared, pool: Pool, isolation?: Isolation, drain?: Drain) {
    this.#shared = shared;
    this.#pool = pool;
    this.#isolation = isolation;
    this.#drain = drain;
    pool.refillAfter = (call, outcome) => (this.#mayPopWithAck(call, outcome) ? () => this.#refill() : undefined);
  }

  /**
   * Pops until the worker stops, or has drained.
   *
   * `firstStart` has the parameters of a first pop that creates a consumer group for only new messages. That pop is
   * sent at once, even without a free slot or during a pause, because the group skips every message that arrives before
   * it.
   */
  async run(firstStart?: Subscription['start']): Promise<void> {
    const { state, turns } = this.#shared;
    const pool = this.#pool;
    const drain = this.#drain;
    for (;;) {
      await state.until(() => this.#hasEnded || firstStart !== undefined || demand(pool, turns) > 0);
      if (this.#hasEnded) break;
      const batch = Math.min(Math.max(demand(pool, turns), 1), this.#maxBatch);
      const pop = () => this.#pop({ ...this.#request(batch), ...(firstStart && { start: firstStart, waitMs: 0 }) });
      let sequences;
      try {
        const mayWait = !firstStart;
        // If the pop takes long, `during` leaves the slots that all queues share to the other queues.
        sequences = await pool.scheduler.during(drain ? drain.observe(pool, pop, mayWait) : pop());
        firstStart = undefined;
      } catch (error) {
        if (state.stopped) break;
        // A drain must end, so it fails instead of repeating a rejected pop for ever.
        if (drain && error instanceof BrokerError) throw error;
        state.log.error(`cannot pop from queue ${pool.subscription.queue}: ${describe(error)}`);
        pool.scheduler.noteBacklog(false);
        await pause(ERROR_PAUSE_MS, state.stopping.signal);
      }
      const jobs = sequences?.reduce((sum, { length }) => sum + length, 0) ?? 0;
      if (sequences) await this.#dispatch(sequences, batch);
      else if (drain) pool.batches.flush(); // no more jobs will come to fill a batch
      pool.scheduler.noteBacklog(jobs >= batch);
    }
    state.notify(); // the fetcher of a paused pool learns that the worker has drained
    await state.until(() => pool.slots.refilling === 0); // the pops that were sent with acks
  }

  get #hasEnded(): boolean {
    return this.#shared.state.stopped || this.#drain?.finished === true;
  }

  async #pop(request: PopRequest): Promise<Sequence[] | undefined> {
    const popped = await this.#shared.keeper.pop(request);
    return popped && this.#receive(request, popped);
  }

  /**
   * Whether the request with a call's ack also pops a job for the slot that the call frees. A limited queue has no
   * prefetched jobs, so that slot would otherwise idle for a round trip.
   */
  #mayPopWithAck({ rest }: Call, outcome: Outcome): boolean {
    const { queue, subscription, scheduler, slots } = this.#pool;
    const { state, turns } = this.#shared;
    if (!queue.limited || subscription.hasBatches || turns.isShared) return false;
    // The slot is needed neither by a later job of the call's ordered partition, nor by a waiting job.
    const freesSlot = rest.length === 0 && slots.free > scheduler.waiting.jobs;
    const isHeld = !scheduler.acceptsJobs || outcome.hold === 'queue'; // this job throttles the whole queue
    return freesSlot && !isHeld && !state.stopped;
  }

  /** Prepares a pop that is sent with an ack, and keeps the ack's slot until the response has arrived. */
  #refill(): Refill {
    const { state, keeper } = this.#shared;
    const { scheduler, slots } = this.#pool;
    const request = this.#request(1);
    const receive = (popped?: Popped) => {
      const sequences = popped ? this.#receive(request, popped) : [];
      // A job that must run alone is released, so that the loop in `run` pops it again and isolates it.
      const isSuspect = this.#isolation && sequences.some(([first]) => first!.message.lastDelivery);
      slots.refilling--;
      if (state.stopped || scheduler.isIsolating || isSuspect) keeper.release(sequences.flat());
      else scheduler.add(sequences);
      state.notify();
    };
    slots.refilling++;
    return { request, receive };
  }

  #request(batch: number): PopRequest {
    const { subscription, settings, limited } = this.#pool.queue;
    // With keys, limits or batches, a partition may deliver only one job, so a pop needs many partitions.
    const needsMany = settings.keyed || limited || subscription.hasBatches;
    // `workerLeaseTime` is the lease that the broker recommends to a consumer which renews it.
    const leaseSeconds = Math.min(settings.workerLeaseTime ?? settings.leaseTime, MAX_LEASE_SECONDS);
    return {
      queue: subscription.queue,
      group: subscription.group,
      start: subscription.start,
      hasBatches: subscription.hasBatches,
      ordered: settings.ordering !== 'none',
      reportsTasks: subscription.taskOf !== undefined,
      aliases: subscription.aliases,
      batch,
      partitions: Math.min(batch, needsMany ? MAX_POP : MAX_PARTITIONS),
      leaseSeconds,
      maxDeliveries: popLimitOf(this.#pool.queue),
      retryLimit: retryLimitOf(subscription, settings),
      gatherMs: Math.ceil(this.#shared.gatherMs),
      // The acks of a queue with keys or a limit for each key, and those of failure hooks, do not wait for `gatherMs`.
      needsPromptAcks: Boolean(settings.keyed || settings.maxInFlight || subscription.noticesOf),
      waitMs: this.#waitMs(leaseSeconds),
    };
  }

  /**
   * Returns how long a pop waits for a job. With workflows, that is at most a quarter of the lease. A pop that is still
   * open when a lease expires in an outage would receive that lease's job again, before this worker has saved its step.
   */
  #waitMs(leaseSeconds: number): number {
    if (this.#pool.scheduler.hasBacklog) return 0;
    const waitMs = this.#drain ? DRAIN_WAIT_MS : WAIT_MS;
    return this.#pool.subscription.hasWorkflows ? Math.min(waitMs, (leaseSeconds * 1000) / 4) : waitMs;
  }

  #receive(request: PopRequest, { deliveries, transferMs, limited }: Popped): Sequence[] {
    const { queue } = this.#pool;
    queue.limited = limited;
    // A lease cannot be renewed while its jobs are arriving, so a pop must arrive within a third of its lease. This is
    // the number of jobs that would, at this pop's speed. The 0.001 avoids a division by zero.
    const affordable = (deliveries.length * request.leaseSeconds * 1000) / 3 / Math.max(transferMs, 0.001);
    this.#maxBatch = Math.min(Math.max(Math.floor(affordable), 1), MAX_BATCH_SIZE);

    if (request.ordered) return byPartition(deliveries, queue);
    if (queue.settings.ordering === 'none') return byPriority(deliveries);
    this.#shared.keeper.release(deliveries); // the queue has become ordered during the pop
    return [];
  }

  async #dispatch(sequences: Sequence[], requested: number): Promise<void> {
    const pool = this.#pool;
    // These jobs are failure notices. Admission must know which unknown tasks have no hook in any worker.
    if (pool.subscription.noticesOf) await pool.hookless.updateFor(sequences);
    if (this.#hasEnded) return this.#shared.keeper.release(sequences.flat());
    if (pool.subscription.hasBatches) pool.batches.notePop(sequences, requested);
    // If the pop has a job that may crash the worker, `screen` runs it alone, and the next pop waits for that.
    return this.#isolation?.screen(pool, sequences) ?? pool.scheduler.add(sequences);
  }
}
