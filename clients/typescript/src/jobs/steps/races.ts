// Runs the branches of `job.race`.
//
// A replay runs the losers too, as far as their steps are saved, because they may have changed the handler's variables.
import { StepError } from '../../base/errors.js';
import type { RaceBranches, Winner } from './api.js';
import type { Functions } from './functions.js';
import type { Replay } from './replay.js';
import { Branch } from './states.js';

/** Settles like the first branch to end. `saved` is the winner of an earlier attempt. */
export function runRace(
  functions: Functions,
  replay: Replay,
  race: string,
  given: RaceBranches,
  saved: unknown,
): Promise<Winner> {
  const names = Object.keys(given ?? {});
  if (names.length === 0 || Array.isArray(given) || !names.every((name) => typeof given[name] === 'function')) {
    throw new StepError(`the race ${race} needs an object of functions`);
  }
  if (saved !== undefined && !names.includes(saved as string)) {
    throw new StepError(`the race ${race} no longer has its saved winner ${JSON.stringify(saved)}`);
  }
  const branches = names.map((name) => new Branch(name, (saved ?? name) !== name, functions.scope?.branch));
  return new Promise((resolve) => {
    for (const branch of branches) {
      const { name } = branch;
      const ending = functions.callBranch(branch, given[name]!).then((value) => ({ name, value }));
      const decide = () => {
        if (branch.isKnownLoser || branch.isWithdrawn) return;
        for (const other of branches) other.isWithdrawn = other !== branch;
        replay.withdrawLosers();
        resolve(ending);
      };
      ending.then(decide, decide);
    }
  });
}
