// Runs the branches of `job.race`, stores how it has ended, and stops the children that its losers own.
//
// A replay runs the losers too, as far as their steps are saved, because they may have changed the handler's variables.
import { isPostpone, StepError } from '../../base/errors.js';
import type { StepDialect } from '../../protocol/compat.js';
import { members } from '../../protocol/steps.js';
import type { RaceBranches, Winner } from './api.js';
import type { Functions } from './functions.js';
import type { Journal } from './journal.js';
import { findLate, Turns, type Late } from './late.js';
import type { OwnedChildren } from './owned.js';
import { lateRecord } from './race-names.js';
import type { Replay } from './replay.js';
import { Branch } from './states.js';

/** What a race needs from the attempt. */
interface Surroundings {
  readonly functions: Functions;
  readonly replay: Replay;
  readonly journal: Journal;
  readonly owned: OwnedChildren;
  readonly dialect: StepDialect;
  /** Runs a step with this value. */
  readonly save: (step: string, value: unknown) => Promise<unknown>;
  /** Passes a saved step without taking a turn. */
  readonly reach: (step: string) => void;
}

interface Decision {
  readonly winner: Branch;
  readonly ending: Promise<Winner>;
  /** Whether the handler can continue after the race in this attempt. */
  readonly goesOn: boolean;
}

export async function runRace(around: Surroundings, race: string, given: RaceBranches): Promise<Winner> {
  const { functions, replay, journal, owned } = around;
  const names = Object.keys(given ?? {});
  const isValid = names.length > 0 && !Array.isArray(given) && names.every((name) => typeof given[name] === 'function');
  if (!isValid) throw new StepError(`the race ${race} needs an object of functions`);
  const saved = journal.entries.get(race)?.value;
  if (saved !== undefined && !names.includes(saved as string)) {
    throw new StepError(`the race ${race} no longer has its saved winner ${JSON.stringify(saved)}`);
  }
  const record = lateRecord(String(race), journal.forgotten.get(race) ?? 0);
  const late = journal.entries.get(record)?.value as Late | undefined;
  const { scope } = functions;
  for (const outer of scope?.branch?.withOuter ?? []) outer.innerRecords.add(race).add(record);
  if (late) around.reach(record);
  const branches = names.map((name) => new Branch(race, name, (saved ?? name) !== name, scope?.branch));
  const { winner, ending, goesOn } = await runBranches(around, branches, given, saved, late);
  const firstHasWon = winner.name === late?.turns.at(-1);
  if (saved === undefined && goesOn) {
    const losers = branches.filter((each) => each !== winner);
    const stopped = await owned.stopLosers(losers, scope);
    owned.endedRaces.push(race);
    const found = !late && around.dialect.releasesWaits && findLate(winner, losers, stopped);
    if (late) {
      // The branch that has ended first gives back what it has taken, if it loses after all.
      for (const name of firstHasWon ? [] : late.waits) await replay.send('write', members({ op: 'release', name }));
    } else if (found) {
      await around.save(record, found);
      return replay.runAgain(record, scope);
    }
  }
  // An error saves no winner, so that its step can be retried. A late race that the first branch has won must save one,
  // or a library of 0.5.0 would continue the late branch.
  if (!(firstHasWon && goesOn)) await ending;
  await around.save(race, winner.name);
  return ending;
}

/** Resolves when a branch has won, and the others are withdrawn. `saved` is the winner of an earlier attempt. */
function runBranches(
  { functions, replay }: Surroundings,
  branches: readonly Branch[],
  given: RaceBranches,
  saved: unknown,
  late?: Late,
): Promise<Decision> {
  return new Promise((resolve) => {
    const endings = new Map<Branch, Decision>();
    const decide = (winner: Branch) => {
      for (const other of branches) other.isWithdrawn = other !== winner;
      replay.withdrawLosers();
      resolve(endings.get(winner)!);
    };
    const turns = late && Turns.apply(late, branches, saved) ? new Turns(late, branches, saved, decide) : undefined;
    for (const branch of branches) {
      const { name } = branch;
      const ending = functions.callBranch(branch, given[name]!).then((value) => ({ name, value }));
      const end = (goesOn: boolean) => {
        if (branch.isWithdrawn) return;
        endings.set(branch, { winner: branch, ending, goesOn });
        if (turns) turns.end(branch);
        else if (!branch.isKnownLoser) decide(branch);
      };
      ending.then(
        () => end(true),
        (error: unknown) => end(!replay.halted && !isPostpone(error)),
      );
    }
  });
}
