// The broker's rules for entities, in memory.
import { randomUUID } from 'node:crypto';
import { BrokerError } from '../base/errors.js';
import type { UnreadMessage } from '../protocol/status.js';
import type { CapturedJob } from './job.js';
import { isFinished, type CapturedSteps, type Item } from './steps.js';

type StartCall = NonNullable<CapturedSteps['startCall']>;

/** What entities need from the rest of the test mode. */
export interface EntityAccess {
  stepsOf(job: CapturedJob): CapturedSteps;
  /** Whether the job has been cancelled, also while it ran or was dead. */
  isCancelled(job: CapturedJob): boolean;
  exists(job: CapturedJob): boolean;
  keepsOrder(queue: string): boolean;
  add(item: Item): CapturedJob;
}

export class CapturedEntities {
  readonly #access: EntityAccess;
  /** By queue and job id. */
  readonly #newest = new Map<string, CapturedJob>();

  constructor(access: EntityAccess) {
    this.#access = access;
  }

  clear(): void {
    this.#newest.clear();
  }

  /** `job` is the newest with the id of `call`. */
  send(job: CapturedJob | undefined, call: StartCall, message: UnreadMessage): boolean {
    const access = this.#access;
    if (access.keepsOrder(call.queue)) throw new BrokerError('a start call needs a queue with ordering none', 409);
    const isOpen = job !== undefined && (!isFinished(job) || job.state === 'dead') && !access.isCancelled(job);
    const earlier = job && access.stepsOf(job);
    if ((isOpen || earlier?.isEntity) && earlier!.knows(message.id)) return false;
    const receiver = isOpen ? job : this.#start(call);
    const steps = Object.assign(access.stepsOf(receiver), { isEntity: true, startCall: call });
    this.#newest.set(keyOf(receiver), receiver);
    steps.send(message, true);
    steps.wasActive = isOpen;
    return true;
  }

  /** Follows each enqueue. */
  handOverTo(job: CapturedJob): void {
    const earlier = this.#newest.get(keyOf(job));
    if (!earlier || !this.#access.exists(earlier)) return;
    this.#access.stepsOf(job).inherit(this.#access.stepsOf(earlier));
    this.#newest.set(keyOf(job), job);
  }

  /** Follows each run of a job. */
  follow(job: CapturedJob): void {
    const { startCall, hasUnread, wasActive } = this.#access.stepsOf(job);
    if (job.state === 'completed' && startCall && hasUnread && wasActive) this.#start(startCall);
  }

  #start(call: StartCall): CapturedJob {
    return this.#access.add({ ...call, transactionId: randomUUID() });
  }
}

function keyOf({ queue, jobId = '' }: CapturedJob): string {
  return `${queue}\n${jobId}`;
}
