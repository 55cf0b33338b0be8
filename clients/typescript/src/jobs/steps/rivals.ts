// Lets a signal or a message that is already stored win a race before another branch starts work. For example, a job
// that was told to stop while it was waiting must not send one more mail when it wakes.
//
// A branch's rivals are the other branches of the same `job.race`. `Replay` keeps a step or a child queued while it
// yields to a rival, and polls that rival's waits first.
import type { Branch, Operation } from './states.js';

/** Whether a queued step or child must let one of `others` go first, because that belongs to a rival. */
export function yieldsTo(operation: Operation, others: readonly Operation[]): boolean {
  if (operation.isWait || operation.state !== 'queued') return false;
  const hasRival = (branch: Branch) =>
    others.some((other) =>
      other.branches.some(
        (rival) => rival !== branch && rival.race === branch.race && precedes(other, rival, operation),
      ),
    );
  return operation.branches.some((branch) => !mustGoOn(branch, operation) && hasRival(branch));
}

/**
 * Whether a branch starts this operation without regard to its rivals. A step does if the branch has received a signal,
 * a message or a child's result, which it must be able to use, or if the branch has already run a step in this attempt.
 * A child does only after a signal or a message, and only if it is not owned.
 */
function mustGoOn({ hasTaken, hasCompletedChild, hasRunStep }: Branch, { sort, owns }: Operation): boolean {
  return sort === 'step' ? hasTaken || hasCompletedChild || hasRunStep : hasTaken && !owns;
}

/**
 * Whether a rival's operation, the first argument, goes before `operation`. A step does if the rival has taken a signal
 * or a message, which that step handles. A wait does until a poll has shown that it is unfinished. A sleep goes only
 * before an owned child.
 */
function precedes({ sort, state, isWait, wait }: Operation, rival: Branch, operation: Operation): boolean {
  if (sort === 'step') return rival.hasTaken && !['resting', 'postponed', 'blocked'].includes(state);
  if (!isWait || (state !== 'queued' && state !== 'waiting')) return false;
  return !operation.hasCheckedRivals && (operation.owns || !wait?.sleep);
}
