// Lets a signal or a message that is already stored win a race before another branch starts work.
import type { Branch, Operation } from './states.js';

/** Whether a queued step or child must let one of the others go first. */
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

/** A branch uses what it has received, and nothing comes between its consecutive steps. */
function mustGoOn({ hasTaken, hasCompletedChild, hasRunStep }: Branch, { sort, owns }: Operation): boolean {
  return sort === 'step' ? hasTaken || hasCompletedChild || hasRunStep : hasTaken && !owns;
}

/** A rival's wait may have finished. The steps with which it then ends go first too. */
function precedes({ sort, state, isWait, wait }: Operation, rival: Branch, operation: Operation): boolean {
  if (sort === 'step') return rival.hasTaken && !['resting', 'postponed', 'blocked'].includes(state);
  if (!isWait || (state !== 'queued' && state !== 'waiting')) return false;
  return !operation.hasCheckedRivals && (operation.owns || !wait?.sleep);
}
