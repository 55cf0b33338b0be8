// The job as the files of this folder see it. `Attempt` creates the steps and implements this interface, so the steps
// need not import that class.
import type { StepLink } from '../../protocol/steps.js';
import type { Awareness } from '../awareness.js';
import type { Interruption, Job } from '../job.js';
import type { JobOutput, OUTPUT } from '../output.js';

/** The members of an `Attempt` that its steps use. attempt.ts documents them. */
export interface StepJob extends Pick<Job, 'jobId' | 'queue' | 'task' | 'payload' | 'signal' | 'enqueuedAt'> {
  readonly hasSteps?: true;
  readonly isEncrypted?: boolean;
  readonly resumePriority?: number;
  readonly stopReason?: Interruption;
  readonly interruption?: Interruption;
  readonly unfinishedBy?: Interruption;
  readonly awareness?: Awareness;
  readonly attemptSignal: AbortSignal;
  readonly [OUTPUT]: JobOutput;
  readonly link: StepLink;
  interrupt(interruption: Interruption): void;
  toString(): string;
}
