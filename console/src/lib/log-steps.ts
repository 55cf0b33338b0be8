// Derives from the lines of a job's log the steps that have begun and not ended. The broker stores no step before its end.
import type { LogLine } from './log-line';

export interface OpenStep {
  name: string;
  /** Missing if its first line was deleted. */
  startedAt?: string;
}

/** One run of the handler. A workflow has another, with the same number, after each wait. */
export interface Run {
  attempt: number;
  worker: string | null;
  /** Whether its first line was read. */
  hasStart: boolean;
  openSteps: OpenStep[];
}

export const MAX_RUNS = 100;

function advance(run: Run, { event, step, at }: LogLine): Run {
  if (event === 'attemptEnded') return { ...run, hasStart: true, openSteps: [] };
  if (step === null) return run;
  const others = run.openSteps.filter(({ name }) => name !== step);
  if (event === 'stepEnded') return { ...run, openSteps: others };
  if (event === 'stepStarted') return { ...run, openSteps: [...others, { name: step, startedAt: at }] };
  const startWasDeleted = !run.hasStart && others.length === run.openSteps.length;
  return startWasDeleted ? { ...run, openSteps: [...others, { name: step }] } : run;
}

/** Returns the latest runs, oldest first, after `lines` have followed those of `earlier`. */
export function extendRuns(earlier: Run[], lines: LogLine[]): Run[] {
  const runs = [...earlier];
  for (const line of lines) {
    const { attempt, worker, event } = line;
    const last = runs.at(-1);
    if (event !== 'attemptStarted' && last?.attempt === attempt && last.worker === worker)
      runs[runs.length - 1] = advance(last, line);
    else runs.push(advance({ attempt, worker, hasStart: event === 'attemptStarted', openSteps: [] }, line));
  }
  return runs.slice(-MAX_RUNS);
}
