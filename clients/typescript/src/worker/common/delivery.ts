// The types for a leased message in the *host*, which is the application's thread. The message's lease and its ack are
// in the *keeper*, a second thread. All stages of the worker pass these objects on.
import { now } from '../../base/time.js';
import type { Attempt, PoppedMessage } from '../../jobs/attempt.js';
import type { Handler } from '../../jobs/job.js';
import type { Outcome } from '../../jobs/outcome.js';

/** A popped message, with what the host needs to start and end its job. */
export interface Delivery {
  readonly message: PoppedMessage;
  readonly leaseId: string;
  /** The *cell* of each job of the pop: its state, in memory that the keeper shares. See keeper/protocol.ts. */
  readonly cells: Int32Array;
  /** Also shared: each job's start time at `2 * index`, or 0 before its start, and its duration right after that. */
  readonly times: Float64Array;
  /** The position of the message in its pop. */
  readonly index: number;
  readonly receivedAt: number;
  /** The pop that has brought the message. It is set only in a subscription with batch handlers. */
  readonly arrival?: Arrival;
  /**
   * Set once the job has sent log lines or values to the keeper. Its outcome must then travel as a message too. The
   * keeper could see a changed cell before those messages, and acknowledge the job without its output.
   */
  hasOutput?: true;
  /** Replaces the usual result of `lossesOf`, in a cumulative queue. */
  losses?: number;
}

/** Returns how many earlier deliveries of a message have ended without an ack. */
export function lossesOf({ losses, message: { deliveryAttempt, failures = 0 } }: Delivery): number {
  return losses ?? Math.max(deliveryAttempt - 1 - failures, 0);
}

/** Jobs that must run in order: those that a pop took from an ordered partition or, without ordering, a single job. */
export type Sequence = Delivery[];

/** What batches need to know about one pop: its time, the size of its messages, and their original contents. */
export class Arrival {
  readonly at = now();
  /** The mean length of a message in the pop's response. */
  readonly meanBytes: number;
  /** The pop's response or, after the first call of `original`, the JSON of each message. */
  #text: string | string[];

  constructor(text: string, messages: number) {
    this.meanBytes = text.length / messages;
    this.#text = text;
  }

  /** Returns a fresh copy of a message, for a repeated call. The failed call may have changed its payload. */
  original(index: number): PoppedMessage {
    if (typeof this.#text === 'string') {
      this.#text = (JSON.parse(this.#text) as { messages: PoppedMessage[] }).messages.map((each) =>
        JSON.stringify(each),
      );
    }
    return JSON.parse(this.#text[index]!) as PoppedMessage;
  }
}

/** A job with its handler, or with the outcome that it gets without running. */
export type Admission = { job: Attempt } & (
  { handler: Handler; outcome?: undefined } | { handler?: undefined; outcome: Outcome }
);

/** The `errorType` of a job that is postponed because a newer worker may know its task. */
export const UNKNOWN_TASK = 'UnknownTask';
