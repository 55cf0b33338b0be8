// Implements `job.continueWith`, for `Steps`. It ends the current run of a workflow. The broker then deletes the job's
// steps, and delivers it again with new arguments as its next run.
//
// To halt is to end the attempt whatever its handler does. The worker then sends the halt's outcome to the broker.
import { describe, StepError, Suspended } from '../../base/errors.js';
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
  /** The operations that the handler has reached in this attempt, by name. */
  readonly reached: ReadonlyMap<string, unknown>;
  /** The step or the branch of a race from which the handler has called `continueWith`. */
  readonly scope?: Scope;
}

/** Validates the new arguments, lets the running steps finish, and halts the attempt. The promise never resolves. */
export async function continueWith(
  { job, workflow, replay, journal, reached, scope }: Run,
  args: object,
): Promise<never> {
  if (!workflow) throw new StepError('only a workflow can continue; declare its task with app.workflow');
  // A misuse halts the attempt with a dead letter instead of throwing. The handler may not await this call, and its job
  // must not complete then.
  const fail = (text: string) =>
    replay.halt(new StepError(text), { status: 'dlq', error: text, errorType: 'StepError' });
  // The operation is opened before the first await, so that the job neither suspends nor completes meanwhile.
  const operation = replay.open(CONTINUE, 'wait');
  let value: unknown;
  try {
    if (scope?.step ?? scope?.branch?.races.length) fail('a workflow cannot continue inside a step or a race');
    value = JSON.parse(toStored({ ...(job.payload as object), args: await workflow.toArgs(args) }, MAX_STEP_BYTES));
  } catch (error) {
    fail(`the arguments of the next generation are invalid: ${describe(error)}`);
  }
  if (replay.halted) {
    replay.close(operation);
    return replay.blockAt(CONTINUE, scope);
  }
  return replay.endRun(operation, () => {
    // A message that a wait has taken, but no handler has seen, becomes unread again. A message that an earlier attempt
    // has handled must be replayed by this one, or the new arguments would lack its effect. For example, a deploy
    // shortens a loop from 100 messages to 50, and the job has already handled 70.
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
