// Runs the branches of `job.race`.
//
// A replay runs the losers too, as far as their steps are saved, because they may have changed the handler's variables.
// That is also how a branch wins after it was withdrawn: its name is saved, and the handler runs again.
import { isPostpone, StepError } from '../../base/errors.js';
import type { RaceBranches, Winner } from './api.js';
import type { Functions } from './functions.js';
import type { OwnedChildren } from './owned.js';
import type { Replay } from './replay.js';
import { Branch } from './states.js';

interface Decision {
  /** Of the first branch to end. */
  readonly ending: Promise<Winner>;
  /** Another branch that must win, because its child has completed, and the waits with which the first has ended. */
  readonly late?: { readonly name: string; readonly unusedWaits: readonly string[] };
}

/**
 * Resolves when a branch has ended, and the children that the others own have stopped. `saved` is the winner of an
 * earlier attempt.
 */
export async function runRace(
  { functions, replay }: { functions: Functions; replay: Replay },
  owned: OwnedChildren,
  race: string,
  given: RaceBranches,
  saved: unknown,
): Promise<Decision> {
  const names = Object.keys(given ?? {});
  if (names.length === 0 || Array.isArray(given) || !names.every((name) => typeof given[name] === 'function')) {
    throw new StepError(`the race ${race} needs an object of functions`);
  }
  if (saved !== undefined && !names.includes(saved as string)) {
    throw new StepError(`the race ${race} no longer has its saved winner ${JSON.stringify(saved)}`);
  }
  const { scope } = functions;
  const branches = names.map((name) => new Branch(name, (saved ?? name) !== name, scope?.branch));
  const { ending, goesOn } = await new Promise<Decision & { goesOn: boolean }>((resolve) => {
    for (const branch of branches) {
      const { name } = branch;
      const ending = functions.callBranch(branch, given[name]!).then((value) => ({ name, value }));
      const decide = (goesOn: boolean) => {
        if (branch.isKnownLoser || branch.isWithdrawn) return;
        for (const other of branches) other.isWithdrawn = other !== branch;
        replay.withdrawLosers();
        resolve({ ending, goesOn });
      };
      ending.then(
        () => decide(true),
        (error: unknown) => decide(!replay.halted && !isPostpone(error)),
      );
    }
  });
  if (saved !== undefined || !goesOn) return { ending };
  const losers = branches.filter(({ isWithdrawn }) => isWithdrawn);
  await owned.stopLosers(losers, scope);
  const completed = branches.filter(({ hasCompletedChild }) => hasCompletedChild);
  const first = branches.find((each) => !losers.includes(each))!;
  if (completed.length === 0 || completed.includes(first)) return { ending };
  return { ending, late: { name: completed[0]!.name, unusedWaits: first.lastWaits } };
}
