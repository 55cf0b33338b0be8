// Ends a run of a workflow, so that the broker starts the next one.
import { describe, StepError, Suspended } from '../../base/errors.js';
import { tooOldFor } from '../../protocol/compat.js';
import { toStored } from '../../protocol/message.js';
import { CONTINUE, MAX_STEP_BYTES } from '../../protocol/steps.js';
import type { Workflow } from '../job.js';
import type { Journal } from './journal.js';
import type { Replay } from './replay.js';
import type { Scope } from './states.js';
import type { StepJob } from './step-job.js';

/** The parts of an attempt that a continuation uses. */
export interface Run {
  readonly job: StepJob;
  readonly workflow?: Workflow;
  readonly replay: Replay;
  readonly journal: Journal;
  readonly reached: ReadonlyMap<string, unknown>;
  /** Of the caller. */
  readonly scope?: Scope;
}

export async function continueWith(
  { job, workflow, replay, journal, reached, scope }: Run,
  args: object,
): Promise<never> {
  if (!workflow) throw new StepError('only a workflow can continue; declare its task with app.workflow');
  // The handler may not await the call, and must not complete then.
  const fail = (text: string) =>
    replay.halt(new StepError(text), { status: 'dlq', error: text, errorType: 'StepError' });
  const operation = replay.open(CONTINUE, 'wait');
  let value: unknown;
  try {
    if (scope?.step ?? scope?.branch) fail('a workflow cannot continue inside a step or a race');
    if (!job.features.includes('entities')) fail(tooOldFor('continueWith'));
    value = JSON.parse(toStored({ ...(job.payload as object), args: await workflow.toArgs(args) }, MAX_STEP_BYTES));
  } catch (error) {
    fail(`the arguments of the next run are invalid: ${describe(error)}`);
  }
  if (replay.halted) {
    replay.close(operation);
    return replay.blockAt(CONTINUE, scope);
  }
  return replay.endRun(operation, () => {
    // The arguments cannot include what the job has made of a message that it has not replayed.
    const unseen = replay.takes.unseen(reached);
    const missed = [...journal.entries.values()].find(
      (each) => each.kind === 'message' && !reached.has(each.name) && !unseen.includes(each),
    );
    if (missed) {
      const advice = 'restore the code that reaches it, and retry the job';
      return fail(
        `the job would continue without the message that ${missed.name} has received in an earlier attempt; ${advice}`,
      );
    }
    replay.halt(new Suspended(`${job.toString()} continues`), { status: 'postponed', wait: { op: 'continue', value } });
  });
}
