// Implements `job.race`, for `Steps`. It runs each given function as a branch, and the first to return or throw wins.
// The losers are withdrawn, so their waits never settle, and their owned children are stopped (see owned.ts). The
// winner's name is saved as a step, so that every attempt has the same winner.
//
// A branch is *late* if, when another ends first, it holds something that would be lost: the result of an owned child,
// or a signal or message that it has not used. For example, the branch `paid` invokes a payment, records it in a step
// and sleeps, while `stopped` waits for a signal. The signal ends `stopped`, but the payment completes before it can be
// stopped, so `paid` is late. The race saves that, and the handler runs again, with one *turn* for each of the two:
//
// 1. In its turn, a late branch runs steps, but starts no wait or child. `paid` records the payment, and loses at its
//    sleep. Had it returned or thrown instead, it would have won, and the signal would have been released.
// 2. The branch that had ended first has the last turn, so `stopped` wins now. With an earlier turn it would end and
//    win at once, and the payment would never be recorded.
//
// late.ts finds the late branches, and gives the turns.
//
// A replay runs the losers too, as far as their steps are saved, because they may have changed the handler's variables.
//
// An entry is the stored outcome of a step, and the journal has those of earlier attempts. A halt ends the attempt
// whatever its handler does, as when the job begins to wait.
import { isPostpone, StepError } from '../../base/errors.js';
import { members } from '../../protocol/steps.js';
import { areBranches } from './all.js';
import type { RaceBranches, Winner } from './api.js';
import type { Functions } from './functions.js';
import type { Journal } from './journal.js';
import { findLate, Turns, type Late } from './late.js';
import type { Misuses } from './misuse.js';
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
  readonly misuses: Misuses;
  /** Saves a value as a step of this name. */
  readonly save: (step: string, value: unknown) => Promise<unknown>;
  /** Marks a saved step as reached, without waiting for its place in the order in which a replay delivers entries. */
  readonly reach: (step: string) => void;
}

/** How a branch has ended. The decision of the winner is that of the race. */
interface Decision {
  readonly winner: Branch;
  /** The race's result, or a rejection with the winner's error. */
  readonly ending: Promise<Winner>;
  /** Whether the handler can continue after the race in this attempt. It cannot after a halt or a `Postpone`. */
  readonly goesOn: boolean;
}

/** Runs the race named `race`, and returns the winner's name and value, or throws its error. */
export async function runRace(around: Surroundings, race: string, given: RaceBranches): Promise<Winner> {
  const { functions, replay, journal, owned, misuses } = around;
  const names = Object.keys(given ?? {});
  if (names.length === 0 || !areBranches(given)) {
    return misuses.reject(new StepError(`the race ${race} needs an object of functions`));
  }
  const saved = journal.entries.get(race)?.value;
  if (saved !== undefined && !names.includes(saved as string)) {
    const text = `the race ${race} no longer has its saved winner ${JSON.stringify(saved)}; restore that branch`;
    return misuses.fail(new StepError(text));
  }
  // A race is late if a loser holds a message or a child's result that would be lost. A second step, named `record`,
  // then lists those branches. `late` is its value, if an earlier attempt has saved it.
  const record = lateRecord(String(race), journal.forgotten.get(race) ?? 0);
  const late = journal.entries.get(record)?.value as Late | undefined;
  const { scope } = functions;
  // A branch that has taken a message can be late until it begins a step, which is assumed to handle the message. The
  // steps `race` and `record` only store this race's result, so in the branches around it they must not count as such.
  for (const outer of scope?.branch?.withOuter ?? []) outer.innerRecords.add(race).add(record);
  if (late) around.reach(record);
  const branches = Branch.create(names, race, scope?.branch);
  // A branch is known to lose if an earlier attempt has saved another as the winner. Without a saved winner, none is.
  for (const branch of branches) branch.isKnownLoser = (saved ?? branch.name) !== branch.name;
  const { winner, ending, goesOn } = await runBranches(around, branches, given, saved, late);
  if (saved === undefined && goesOn) {
    const losers = branches.filter((each) => each !== winner);
    const stopped = await owned.stopLosers(losers, scope);
    owned.endedRaces.push(race);
    const found = !late && findLate(winner, losers, stopped);
    if (late) {
      // The branch that had ended first has the last turn. If it loses after all, it releases the signals and messages
      // that it has taken.
      const firstHasWon = winner.name === late.turns.at(-1);
      for (const name of firstHasWon ? [] : late.waits) await replay.send('write', members({ op: 'release', name }));
    } else if (found) {
      // Some branches are late. They get their turns in the next attempt, which finds this record.
      await around.save(record, found);
      return replay.runAgain(record, scope);
    }
  }
  // If the winner has thrown, this await throws before the winner is saved. That save is a step, so it would also save
  // the failure behind the error, and a retry would then get that failure instead of running its step again.
  await ending;
  await around.save(race, winner.name);
  return ending;
}

/**
 * Starts all branches, and resolves when one has won and the others are withdrawn. `saved` is the name of the winner of
 * an earlier attempt, and `late` the saved record of late branches.
 */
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
    // `Turns` lets the branches of a late race go on one after another, unless a deploy has removed those branches.
    const turns = late && Turns.apply(late, branches, saved) ? new Turns(late, branches, saved, decide) : undefined;
    for (const branch of branches) {
      const { name } = branch;
      const ending = functions.callBranch(branch, given[name]!).then((value) => ({ name, value }));
      const end = (goesOn: boolean) => {
        if (branch.isWithdrawn) return;
        endings.set(branch, { winner: branch, ending, goesOn });
        // In a replay, a loser may end before the saved winner does. That decides nothing.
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
