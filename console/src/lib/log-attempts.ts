// Derives a job's attempts and running steps from the lines of its log.
import type { LogLine } from './log-line';

/** One run of the handler. A workflow has another, with the same number, after each wait. */
export interface Attempt {
  number: number;
  worker: string | null;
  resumed: boolean;
  /** Missing if its first line was deleted and it has not ended. */
  startedAt?: string;
  /** Missing while it runs, and if its worker crashed. */
  end?: { outcome: string; durationMs?: number };
  openSteps: { name: string; startedAt?: string }[];
}

export const MAX_ATTEMPTS = 100;

function begin({ attempt, worker, event, at }: LogLine, previous?: Attempt): Attempt {
  const resumed = previous?.number === attempt && previous.end?.outcome === 'began to wait';
  return { number: attempt, worker, resumed, startedAt: event === 'attemptStarted' ? at : undefined, openSteps: [] };
}

function advance(attempt: Attempt, { event, step, at, text, durationMs }: LogLine): Attempt {
  if (event === 'attemptEnded') {
    const outcome = /^attempt ([a-z ]+) after \d/.exec(text)?.[1] ?? 'ended';
    const startedAt = attempt.startedAt ?? new Date(Date.parse(at) - (durationMs ?? 0)).toJSON();
    return { ...attempt, startedAt, end: { outcome, durationMs }, openSteps: [] };
  }
  if (step === null) return attempt;
  const others = attempt.openSteps.filter(({ name }) => name !== step);
  if (event === 'stepEnded') return { ...attempt, openSteps: others };
  if (event === 'stepStarted') return { ...attempt, openSteps: [...others, { name: step, startedAt: at }] };
  const startWasDeleted = !attempt.startedAt && others.length === attempt.openSteps.length;
  return startWasDeleted ? { ...attempt, openSteps: [...others, { name: step }] } : attempt;
}

/** Returns the latest attempts, oldest first, after `lines` have followed those of `earlier`. */
export function extendAttempts(earlier: Attempt[], lines: LogLine[]): Attempt[] {
  const attempts = [...earlier];
  for (const line of lines) {
    const last = attempts.at(-1);
    if (line.event !== 'attemptStarted' && last?.number === line.attempt && last.worker === line.worker)
      attempts[attempts.length - 1] = advance(last, line);
    else attempts.push(advance(begin(line, last), line));
  }
  return attempts.slice(-MAX_ATTEMPTS);
}
