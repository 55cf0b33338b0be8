// Pops the jobs of one subscription as its pool has room for them.
import { BrokerError, describe } from '../base/errors.js';
import { now, pause } from '../base/time.js';
import { MAX_BATCH_SIZE, type Subscription } from '../jobs/job.js';
import { ackFields, mayPollSettings, supportedGather } from '../protocol/compat.js';
import { IMPLICIT_QUEUE, isCumulative, type Queues } from '../protocol/queues.js';
import type { Drain } from './drain.js';
import type { Isolation } from './isolation.js';
import type { Delivery, Popped, Refill, Sequence } from './keeper/client.js';
import type { PopRequest } from './keeper/protocol.js';
import type { Pool, Shared } from './pool.js';
import { MAX_POP } from './prefetch.js';

const MAX_PARTITIONS = 64; // as the broker's autopilot
const MAX_LEASE_SECONDS = 604_800; // the broker's limit
// These are guesses.
const WAIT_MS = 10_000;
const DRAIN_WAIT_MS = 1000;
const ERROR_PAUSE_MS = 2000;
const SETTINGS_INTERVAL_MS = 30_000;
const SUBSCRIBE_MS = 3_600_000;

export class Fetcher {
  readonly #shared: Shared;
  readonly #pool: Pool;
  readonly #isolation?: Isolation;
  readonly #drain?: Drain;
  #maxBatch = MAX_BATCH_SIZE;

  constructor(shared: Shared, pool: Pool, isolation?: Isolation, drain?: Drain) {
    this.#shared = shared;
    this.#pool = pool;
    this.#isolation = isolation;
    this.#drain = drain;
    pool.drains = drain !== undefined;
    pool.refill = () => this.#refill();
  }

  /**
   * Returns when the worker stops, or has drained. With `firstStart`, messages are skipped until the first pop has
   * created the group. That pop therefore waits for neither a slot nor the end of a pause.
   */
  async run(firstStart?: Subscription['start']): Promise<void> {
    const { state } = this.#shared;
    const pool = this.#pool;
    const drain = this.#drain;
    for (;;) {
      await state.until(() => state.stopped || drain?.finished || firstStart !== undefined || pool.demand > 0);
      if (state.stopped || drain?.finished) break;
      const batch = Math.min(Math.max(pool.demand, 1), this.#maxBatch);
      const pop = () => this.#pop({ ...this.#request(batch), ...(firstStart && { start: firstStart, waitMs: 0 }) });
      let sequences;
      try {
        sequences = await pool.during(drain ? drain.observe(pool, pop, !firstStart) : pop());
        firstStart = undefined;
      } catch (error) {
        if (state.stopped) break;
        if (drain && error instanceof BrokerError) throw error;
        state.log.error(`cannot pop from queue ${pool.subscription.queue}: ${describe(error)}`);
        pool.noteBacklog(false);
        await pause(ERROR_PAUSE_MS, state.stopping.signal);
      }
      const jobs = sequences?.reduce((sum, { length }) => sum + length, 0) ?? 0;
      if (sequences) await this.#dispatch(sequences, batch);
      else if (drain) pool.batches.flush();
      pool.noteBacklog(jobs >= batch);
    }
    state.notify(); // the fetcher of a paused pool learns that the worker has drained
    await state.until(() => pool.refilling === 0);
  }

  /** A pop does not report the queue's mode, and running an ordered queue in parallel is unsafe. */
  async watchSettings(queues: Queues): Promise<void> {
    const { log, stopping } = this.#shared.state;
    const { signal } = stopping;
    const pool = this.#pool;
    const { queue, noticesOf } = pool.subscription;
    for (let subscribedAt = now(); ;) {
      await pause(SETTINGS_INTERVAL_MS, signal);
      signal.throwIfAborted();
      if (!mayPollSettings(pool.settings)) return;
      const { ordering, encryptionEnabled } = pool.settings;
      try {
        pool.settings = (await queues.read(queue, { signal })) ?? IMPLICIT_QUEUE;
        if (ordering === 'none' && pool.settings.ordering !== 'none') log.warn(`queue ${queue} has become ordered`);
        if (encryptionEnabled && !pool.settings.encryptionEnabled) {
          log.warn(`queue ${queue} is no longer encrypted, so new payloads are readable`);
        }
        if (noticesOf === undefined) continue;
        // A queue that has been deleted and created again has lost its subscription.
        const source = await queues.read(noticesOf, { signal });
        if (!source || (source.failureHooks && now() < subscribedAt + SUBSCRIBE_MS)) continue;
        await queues.subscribe(noticesOf, { signal });
        subscribedAt = now();
      } catch (error) {
        if (!signal.aborted) log.warn(`cannot read the settings of queue ${queue}: ${describe(error)}`);
      }
    }
  }

  async #pop(request: PopRequest): Promise<Sequence[] | undefined> {
    const popped = await this.#shared.keeper.pop(request);
    return popped && this.#toSequences(request, popped);
  }

  /** Keeps a slot for the job that its ack pops, so that the queue's limit is not left unused between two requests. */
  #refill(): Refill {
    const { state, keeper } = this.#shared;
    const pool = this.#pool;
    const request = this.#request(1);
    const receive = (popped?: Popped) => {
      const sequences = popped ? this.#toSequences(request, popped) : [];
      // Only the main loop runs a job alone.
      const isSuspect = this.#isolation && sequences.some(([first]) => first!.message.lastDelivery);
      pool.refilling--;
      if (state.stopped || pool.isolating || isSuspect) keeper.release(sequences.flat());
      else pool.add(sequences);
      state.notify();
    };
    pool.refilling++;
    return { request, receive };
  }

  #request(batch: number): PopRequest {
    const { subscription, settings, limited, features, batches } = this.#pool;
    const partitions = settings.keyed || limited || subscription.hasBatches ? MAX_POP : MAX_PARTITIONS;
    const leaseSeconds = Math.min(settings.workerLeaseTime ?? settings.leaseTime, MAX_LEASE_SECONDS);
    return {
      queue: subscription.queue,
      group: subscription.group,
      start: subscription.start,
      hasBatches: subscription.hasBatches,
      ordered: settings.ordering !== 'none',
      ...ackFields(features, settings, subscription.taskOf !== undefined),
      aliases: subscription.aliases,
      batch,
      partitions: Math.min(batch, partitions, batches.suspects.maxPartitions),
      leaseSeconds,
      gatherMs: supportedGather(features, this.#shared.gatherMs),
      needsPromptAcks: Boolean(settings.keyed || settings.maxInFlight || subscription.noticesOf),
      // A pop that outlasts a lease in an outage would take a workflow's job before its save.
      waitMs: Math.min(
        this.#pool.hasBacklog ? 0 : this.#drain ? DRAIN_WAIT_MS : WAIT_MS,
        subscription.hasWorkflows ? 250 * leaseSeconds : Infinity,
      ),
    };
  }

  #toSequences(request: PopRequest, { deliveries, transferMs, limited }: Popped): Sequence[] {
    this.#pool.limited = limited;
    // On a slow network, a batch must arrive within a third of its lease.
    const affordable = (deliveries.length * request.leaseSeconds * 1000) / 3 / Math.max(transferMs, 0.001);
    this.#maxBatch = Math.min(Math.max(Math.floor(affordable), 1), MAX_BATCH_SIZE);

    if (request.ordered) {
      const sequences = byPartition(deliveries);
      if (isCumulative(this.#pool.settings)) for (const each of sequences) this.#correctCounts(each);
      return sequences;
    }
    if (this.#pool.settings.ordering !== 'none') {
      this.#shared.keeper.release(deliveries); // the queue has become ordered during the pop
      return [];
    }
    // A pop groups its messages by partition.
    return deliveries.sort((a, b) => (b.message.priority ?? 0) - (a.message.priority ?? 0)).map((each) => [each]);
  }

  /** A cumulative queue reports the counts of a partition's first message for all of them. */
  #correctCounts(sequence: Sequence): void {
    const { subscription, settings } = this.#pool;
    const first = sequence[0]!.message;
    const { deliveryAttempt, failures = 0 } = first;
    if (deliveryAttempt > 1 || failures > 0) for (const { message } of sequence.slice(1)) message.failures = 0;
    const isLast = settings.maxDeliveries > 0 && deliveryAttempt >= settings.maxDeliveries;
    if (subscription.hasBatches && deliveryAttempt > 1 && isLast) first.lastDelivery = true;
  }

  async #dispatch(sequences: Sequence[], requested: number): Promise<void> {
    const { state, keeper } = this.#shared;
    if (this.#pool.subscription.noticesOf) await this.#pool.hookless.updateFor(sequences);
    if (state.stopped || this.#drain?.finished) return keeper.release(sequences.flat());
    const { subscription, batches } = this.#pool;
    if (subscription.hasBatches) batches.notePop(sequences, requested);
    if (!this.#isolation) return this.#pool.add(sequences);
    const suspect = sequences.find(([first]) => first!.message.lastDelivery)?.[0];
    if (!suspect) {
      const plan = subscription.hasBatches && batches.suspects.screen(sequences, batches.isCutShort);
      return plan ? this.#isolation.runBatch(this.#pool, plan) : this.#pool.add(sequences);
    }
    keeper.release(sequences.flat().filter((each) => each !== suspect));
    await this.#isolation.run(this.#pool, suspect);
  }
}

function byPartition(deliveries: Delivery[]): Sequence[] {
  const sequences: Sequence[] = [];
  for (const delivery of deliveries) {
    const last = sequences.at(-1);
    if (last?.[0]!.message.partitionId === delivery.message.partitionId) last.push(delivery);
    else sequences.push([delivery]);
  }
  return sequences;
}
