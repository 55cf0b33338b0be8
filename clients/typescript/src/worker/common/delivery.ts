// A leased message, as the thread of the handlers holds it.
import { now } from '../../base/time.js';
import type { Attempt, PoppedMessage } from '../../jobs/attempt.js';
import type { Handler } from '../../jobs/job.js';
import type { Outcome } from '../../jobs/outcome.js';

/** A message that the keeper holds for this worker. */
export interface Delivery {
  readonly message: PoppedMessage;
  readonly leaseId: string;
  readonly cells: Int32Array;
  readonly times: Float64Array;
  /** The position of the message in its pop. */
  readonly index: number;
  readonly receivedAt: number;
  /** Only a subscription with batches has this. */
  readonly arrival?: Arrival;
  /** Its outcome must follow those messages to the keeper, which a cell would overtake. */
  hasOutput?: true;
}

/** The jobs that a pop took from an ordered partition, or a single job. */
export type Sequence = Delivery[];

/** What a batch needs to know of a pop. */
export class Arrival {
  readonly at = now();
  /** Of a message. */
  readonly meanBytes: number;
  /** The text of the pop or, once one is needed, of each message. */
  #text: string | string[];

  constructor(text: string, messages: number) {
    this.meanBytes = text.length / messages;
    this.#text = text;
  }

  /** Returns a message as it has arrived. A handler may have changed its payload since. */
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
