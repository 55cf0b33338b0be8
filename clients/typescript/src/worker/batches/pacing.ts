// Lets a batch fill in the broker, because a leased ordered partition delivers no more.
//
// After a batch that was not full, the next pop waits, provided that all its jobs complete. It does not while jobs are
// expected that have waited already: the rest of a backlog, or a retry.
import { now } from '../../base/time.js';
import type { Outcome } from '../../jobs/outcome.js';
import type { Delivery, Sequence } from '../common/delivery.js';

/** For a pop to bring the jobs that are there. A guess. */
const SLACK_MS = 1000;
/** Stands for the queue's own, which an ack does not show. A guess. */
const QUEUE_RETRY_DELAY_MS = 60_000;

export class Pacing {
  nextPop = -Infinity;
  #emptiedAt = -Infinity;
  /** How many have filled since then. */
  #batches = 0;
  /** The leased partitions that may have older jobs. */
  readonly #backlogs = new Set<string>();
  /** Until when each partition is expected. */
  readonly #expected = new Map<string, number>();

  constructor(readonly waitMs: number) {}

  get popsAt(): number {
    const time = now();
    for (const until of this.#expected.values()) if (time < until) return -Infinity;
    return this.nextPop;
  }

  /** Whether a pop is the one that was put off. */
  hasWaited(arrivedAt: number): boolean {
    return arrivedAt >= this.nextPop && arrivedAt <= this.nextPop + SLACK_MS;
  }

  notePop(sequences: readonly Sequence[], isFull: boolean): void {
    const time = now();
    for (const [first] of sequences) this.#expected.delete(first!.message.partitionId);
    for (const [partitionId, until] of this.#expected) if (until <= time) this.#expected.delete(partitionId);
    if (isFull) this.#backlogs.add(sequences.at(-1)![0]!.message.partitionId);
  }

  /** The wait is shorter if the next batch will be full sooner, at the recent rate. */
  noteBatch(deliveries: readonly Delivery[], fill: number, lifetimeMs: number): void {
    const arrivedAt = Math.min(...deliveries.map(({ arrival }) => arrival!.at));
    this.#batches += fill;
    if (now() - arrivedAt > SLACK_MS) for (const { message } of deliveries) this.#backlogs.add(message.partitionId);
    if (fill >= 1 || deliveries.some(({ message }) => this.#backlogs.has(message.partitionId))) {
      this.nextPop = Math.min(this.nextPop, now());
      return;
    }
    this.nextPop = arrivedAt + Math.min(this.waitMs, lifetimeMs / 2, (arrivedAt - this.#emptiedAt) / this.#batches);
    this.#emptiedAt = arrivedAt;
    this.#batches = 0;
  }

  /** Puts off no pop until the partition has delivered, or should have. */
  expect(partitionId: string, delayMs = 0): void {
    this.#expected.set(partitionId, Math.max(this.#expected.get(partitionId) ?? 0, now() + delayMs + SLACK_MS));
  }

  noteEnd({ message: { partitionId, deliveryAttempt } }: Delivery, { status, delayMs }: Outcome): void {
    // A broker may deliver a repeated job without those behind it.
    const mayHaveMore = this.#backlogs.delete(partitionId) || status !== 'completed' || deliveryAttempt > 1;
    if (mayHaveMore) this.expect(partitionId, delayMs ?? (status === 'failed' ? QUEUE_RETRY_DELAY_MS : 0));
  }
}
