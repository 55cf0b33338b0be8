// Implements `job.all`, for `Steps`. It runs each given function as a branch, and waits for all of them or for the first
// error. After an error, the other branches are withdrawn like the losers of a race.
//
// It saves nothing, because a replay delivers the outcomes in their first order, and so has the same first error. A
// child that a withdrawn branch owns is stopped only if the handler goes on (owned.ts). If the handler fails instead,
// its retry continues to wait for that child.
import { isPostpone } from '../../base/errors.js';
import { isRecord } from '../../base/options.js';
import { members } from '../../protocol/steps.js';
import type { RaceBranches } from './api.js';
import type { Functions } from './functions.js';
import type { Replay } from './replay.js';
import { Branch } from './states.js';

export function areBranches(given: RaceBranches): boolean {
  return isRecord(given) && Object.values(given).every((each) => typeof each === 'function');
}

/** Returns the values of the branches by name, or throws the first error. */
export async function runAll(functions: Functions, replay: Replay, given: RaceBranches): Promise<object> {
  const running = new Set(Branch.create(Object.keys(given), undefined, functions.scope?.branch));
  const run = async (branch: Branch) => {
    try {
      return [branch.name, await functions.callBranch(branch, given[branch.name]!)] as const;
    } finally {
      running.delete(branch);
    }
  };
  try {
    return Object.fromEntries(await Promise.all([...running].map(run)));
  } catch (error) {
    for (const branch of running) branch.isWithdrawn = true;
    replay.withdrawLosers();
    // A branch may have been withdrawn between its message and the step that handles it.
    for (const { unusedTake: name } of replay.halted || isPostpone(error) ? [] : running) {
      if (name !== undefined) await replay.send('write', members({ op: 'release', name }));
    }
    throw error;
  }
}
