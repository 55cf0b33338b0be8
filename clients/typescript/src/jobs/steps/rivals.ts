// Lets a signal or a message that is already stored win a race before another branch starts work. For example, a job
// that was told to stop while it was waiting must not send one more mail when it wakes.
//
// A branch's rivals are the other branches of the same `job.race`. An operation is one call in a branch: a step, a wait
// or the start of children. `Replay` keeps a step or a child in the state `queued`, in which it has not started, while
// it yields to a rival. It first polls the rival's waits, which asks the broker whether one of them has finished.
import type { Branch, Operation } from './states.js';

/** Whether a queued step or child must let one of `others` go first, because that belongs to a rival. */
export function yieldsTo(operation: Operation, others: readonly Operation[]): boolean {
  if (operation.isWait || operation.state !== 'queued') return false;
  const hasRival = (branch: Branch) =>
    others.some((other) =>
      other.branches.some((rival) => rival.isSiblingOf(branch) && precedes(other, rival, operation)),
    );
  // Races can be nested, so an operation is in several branches, and yields to the rivals of each.
  return operation.branches.some(
    (branch) => branch.race !== undefined && !mustGoOn(branch, operation) && hasRival(branch),
  );
}

/**
 * Whether a step handles a signal or a message that came before a rival's event. `overdue` are the waits whose events
 * were stored before the attempt began. A worker that had been there in time would have run the step first.
 */
export function holdsBack(operations: Iterable<Operation>, overdue: readonly Operation[]): boolean {
  const rivals = overdue.flatMap(({ branches }) => branches);
  const isAhead = (branch: Branch) =>
    branch.isHandling && branch.race !== undefined && rivals.some((rival) => rival.isSiblingOf(branch));
  return (
    rivals.length > 0 &&
    [...operations].some(({ sort, isPaused, branches }) => sort === 'step' && !isPaused && branches.some(isAhead))
  );
}

/** Whether a branch starts this step or child without regard to its rivals. */
function mustGoOn(branch: Branch, { name, sort, owns }: Operation): boolean {
  const { hasTaken, hasCompletedChild, hasRunStep, innerRecords } = branch;
  if (innerRecords.has(name)) return true; // it only saves the result of an inner race
  // The branch has taken a signal or a message, or its owned child has completed. If a rival won before the next step,
  // that message would go unhandled, or that child's payment unrecorded.
  const mustHandleResult = hasTaken || hasCompletedChild;
  // A child can handle a taken message too. An owned child always yields, because a rival that wins must stop it, and a
  // stop cannot take back a request that the child has sent.
  const childHandlesMessage = hasTaken && !owns;
  // With `hasRunStep`, the branch is past its first step of this attempt, which is the one that checks for what has
  // arrived while the job was not running. Two mails without a wait between them are therefore both sent.
  return sort === 'step' ? mustHandleResult || hasRunStep : childHandlesMessage;
}

/** Whether the first argument, an operation of the branch `rival`, goes before the queued `operation`. */
function precedes({ sort, state, isWait, wait }: Operation, rival: Branch, operation: Operation): boolean {
  // A step in these states is not about to finish: it waits for its own retry, has thrown `Postpone`, or cannot go on
  // in this attempt.
  const isStalled = ['resting', 'postponed', 'blocked'].includes(state);
  // A step that handles the rival's signal goes first. For example, "confirm the unsubscription" precedes a new mail.
  if (sort === 'step') return rival.hasTaken && !isStalled;
  // Apart from steps, only a wait that has no outcome yet can go first.
  if (!isWait || (state !== 'queued' && state !== 'waiting')) return false;
  // A sleep that is over is not a request to stop, so a step that races a deadline still starts. Only an owned child
  // yields to a sleep, because the race would have to stop that child at once.
  const holdsBack = operation.owns || !wait?.sleep;
  // `hasCheckedRivals` is set when a poll has found that no rival's wait has finished.
  return !operation.hasCheckedRivals && holdsBack;
}
