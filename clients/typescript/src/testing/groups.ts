// What has become of each captured job in each consumer group. Queue mode is the group without a name.
import { BrokerError } from '../base/errors.js';
import type { GroupBackend } from '../client/group.js';
import type { Outcome } from '../jobs/outcome.js';
import type { CapturedJob } from './job.js';

export interface Standing {
  /** Missing until the job has finished in the group. */
  state?: 'completed' | 'dead';
  failure?: Outcome;
  /** The retries that the job has used in batches. */
  failures: number;
  /** The size of its next call, after a larger one has failed. */
  maxBatch?: number;
  /** The state in which the batch of an earlier job has left it. */
  afterBatch?: CapturedJob['state'];
}

const keyOf = ({ queue, partition = 'Default' }: Pick<CapturedJob, 'queue' | 'partition'>) => `${queue}\n${partition}`;

export class CapturedGroups {
  readonly #jobs = new WeakMap<CapturedJob, { at: Date; offset?: number; groups: Map<string, Standing> }>();
  /** By queue and partition. */
  readonly #nextOffsets = new Map<string, number>();

  add(job: CapturedJob): void {
    this.#jobs.set(job, { at: new Date(), groups: new Map() });
    if (job.delayMs === 0 && job.debounceKey === undefined) this.offsetOf(job);
  }

  clear(): void {
    this.#nextOffsets.clear();
  }

  /** A job that is delayed or debounced enters its partition with the first call. */
  offsetOf(job: CapturedJob): number {
    const stored = this.#jobs.get(job)!;
    if (stored.offset === undefined) {
      const key = keyOf(job);
      stored.offset = this.#nextOffsets.get(key) ?? 0;
      this.#nextOffsets.set(key, stored.offset + 1);
    }
    return stored.offset;
  }

  of(job: CapturedJob, group = ''): Standing {
    const { groups } = this.#jobs.get(job)!;
    if (!groups.has(group)) groups.set(group, { failures: 0 });
    return groups.get(group)!;
  }

  /** Returns the job to the groups in which it has died. */
  revive(job: CapturedJob): void {
    const { groups } = this.#jobs.get(job)!;
    for (const [name, { state }] of groups) if (state === 'dead') groups.delete(name);
  }

  backend(queue: string, group: string, jobs: CapturedJob[]): GroupBackend {
    const inState = (state: Standing['state']) => jobs.filter((job) => this.of(job, group).state === state);
    const move = (moved: CapturedJob[], state?: 'completed', to = group) => {
      for (const job of moved) {
        this.#jobs.get(job)!.groups.set(to, { state, failures: 0 });
        if (!state) job.state = 'waiting';
      }
      return moved.length;
    };
    const toDeadLetter = (job: CapturedJob) => {
      const { id, partition = 'Default', payload, headers } = job;
      const { error, errorType } = this.of(job, group).failure!;
      return { id, partition, payload, headers, error, errorType, failedAt: this.#jobs.get(job)!.at };
    };
    const [dead, unfinished] = [inState('dead'), inState(undefined)];
    const lag = unfinished.length;
    return {
      counts: () => ({ waiting: lag, running: 0, ready: lag, dead: dead.length, lag, lagSeconds: 0 }),
      deadLetters: (limit) => dead.slice(-limit).reverse().map(toDeadLetter),
      retryFailed: (to) => {
        move(dead, 'completed');
        return move(dead, undefined, to);
      },
      clearFailed: () => move(dead, 'completed'),
      seek: (time) => {
        move(unfinished, 'completed');
        move(jobs.filter((job) => time && this.#jobs.get(job)!.at >= time));
      },
      seekPartition: (partition, offset) => {
        const key = keyOf({ queue, partition });
        const end = this.#nextOffsets.get(key);
        if (end === undefined) throw new BrokerError('Partition not found (status 404)', 404, 'not_found');
        if (offset > end) {
          const reason = `offset must be at most ${end}, the end of the partition`;
          throw new BrokerError(`${reason} (status 400)`, 400, 'bad_request');
        }
        const isStored = (job: CapturedJob) => keyOf(job) === key && this.#jobs.get(job)!.offset !== undefined;
        move(unfinished.filter(isStored), 'completed');
        move(jobs.filter((job) => isStored(job) && this.offsetOf(job) >= offset));
        return offset;
      },
    };
  }
}
