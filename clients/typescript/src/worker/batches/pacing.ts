// Puts off the pops of an ordered queue, so that a batch can fill in the broker. It cannot fill in the worker, because
// a leased ordered partition delivers no more jobs. `Batches` uses this in the application's thread.
//
// After a batch that was not full, the next pop waits, provided that all jobs of the batch complete. It does not wait
// while jobs are *expected* that have waited already: the rest of a backlog, or a retry.
import { now } from '../../base/time.js';
import type { Outcome } from '../../jobs/outcome.js';
import type { Delivery, Sequence } from '../common/delivery.js';

/** How long a pop may take to bring jobs that are ready in the broker. A guess. */
const SLACK_MS = 1000;
/** The assumed delay of a retry that follows the queue's own back-off, which the outcome does not show. A guess. */
const QUEUE_RETRY_DELAY_MS = 60_000;

/** Times the pops of one consumer. `waitMs` is its batch's longest wait. */
export class Pacing {
  /** When the next pop is planned, unless jobs are expected. */
  nextPop = -Infinity;
  /** When the last batch arrived that was not full, and had therefore emptied the queue. */
  #emptiedAt = -Infinity;
  /** How many batches' worth of jobs have arrived since `#emptiedAt`. The two give the recent rate. */
  #batches = 0;
  /** The ids of the leased partitions that may have more jobs waiting in the broker. */
  readonly #backlogs = new Set<string>();
  /** The partitions that should deliver soon, by id, each with the time until which it is expected. */
  readonly #expected = new Map<string, number>();

  constructor(readonly waitMs: number) {}

  /** When the next pop may be made. That is at once while a partition is expected. */
  get popsAt(): number {
    const time = now();
    for (const until of this.#expected.values()) if (time < until) return -Infinity;
    return this.nextPop;
  }

  /** Whether the pop that arrived at this time is the one that was put off, so that its jobs have had their wait. */
  hasWaited(arrivedAt: number): boolean {
    return arrivedAt >= this.nextPop && arrivedAt <= this.nextPop + SLACK_MS;
  }

  /** Records which partitions have delivered. A full pop may have left jobs behind in its last partition. */
  notePop(sequences: readonly Sequence[], isFull: boolean): void {
    const time = now();
    for (const [first] of sequences) this.#expected.delete(first!.message.partitionId);
    for (const [partitionId, until] of this.#expected) if (until <= time) this.#expected.delete(partitionId);
    if (isFull) this.#backlogs.add(sequences.at(-1)![0]!.message.partitionId); // the partition of the last sequence
  }

  /**
   * Plans the next pop after a batch has been cut. `fill` says how full the batch is, up to 1. The pop waits for
   * `waitMs`, but at most for half of a job's lifetime, or until a batch will have filled at the recent rate.
   */
  noteBatch(deliveries: readonly Delivery[], fill: number, lifetimeMs: number): void {
    const arrivedAt = Math.min(...deliveries.map(({ arrival }) => arrival!.at));
    this.#batches += fill;
    // If these jobs have waited in the worker, others may have piled up behind their lease.
    if (now() - arrivedAt > SLACK_MS) for (const { message } of deliveries) this.#backlogs.add(message.partitionId);
    // After a full batch, or with a backlog, more jobs are ready, so the next pop does not wait.
    if (fill >= 1 || deliveries.some(({ message }) => this.#backlogs.has(message.partitionId))) {
      this.nextPop = Math.min(this.nextPop, now());
      return;
    }
    // The last term is the time in which one batch fills. If half a batch has arrived in 200 ms, that is 400 ms.
    this.nextPop = arrivedAt + Math.min(this.waitMs, lifetimeMs / 2, (arrivedAt - this.#emptiedAt) / this.#batches);
    this.#emptiedAt = arrivedAt;
    this.#batches = 0;
  }

  /** Expects a partition's jobs after `delayMs`. No pop is put off until it has delivered, or should have. */
  expect(partitionId: string, delayMs = 0): void {
    this.#expected.set(partitionId, Math.max(this.#expected.get(partitionId) ?? 0, now() + delayMs + SLACK_MS));
  }

  /** Records a job's outcome, and expects its partition if the job will return or may have a backlog behind it. */
  noteEnd({ message: { partitionId, deliveryAttempt } }: Delivery, { status, delayMs }: Outcome): void {
    // A redelivered job may have a backlog too, because the broker can deliver it without the jobs behind it.
    const mayHaveMore = this.#backlogs.delete(partitionId) || status !== 'completed' || deliveryAttempt > 1;
    if (mayHaveMore) this.expect(partitionId, delayMs ?? (status === 'failed' ? QUEUE_RETRY_DELAY_MS : 0));
  }
}
