// The attempts of a job on its timeline. The log has their starts and ends; without it, only some of those are stored.
import { count, time } from '../lib/format';
import type { Attempt } from '../lib/log-attempts';
import { printable } from '../lib/log-line';
import { STATES } from '../lib/states';
import { ErrorSummary, ErrorText } from '../ui/failure';
import type { Tone } from '../ui/layout';
import type { Span } from '../ui/timeline';
import { stateOf, type Failure, type JobDetail } from './job-model';

const TONES = new Map<string, Tone>([
  ['completed', 'good'],
  ['failed', 'bad'],
]);

const nameOf = (attempt: number | null) => (attempt ? `Attempt ${count(attempt)}` : 'Attempt');
const parse = (at?: string | null) => (at ? Date.parse(at) : undefined);

const describe = ({ error }: Failure) => ({
  summary: <ErrorSummary error={error} />,
  details: <ErrorText error={error} open />,
});

/** Removes the error of a logged attempt from `errors`. Numbers repeat after a retry, so the nearest one matches. */
function takeError(errors: Set<Failure>, { number, end }: Attempt, endedAt: number) {
  if (end?.outcome === 'completed' || end?.outcome === 'began to wait') return undefined;
  const distance = ({ at }: Failure) => Math.abs(Date.parse(at) - endedAt);
  const [error] = [...errors].filter(({ attempt }) => attempt === number).sort((a, b) => distance(a) - distance(b));
  if (error) errors.delete(error);
  return error;
}

/** The logged attempts, each followed by the steps that it has not finished. */
function loggedSpans(job: JobDetail, attempts: Attempt[], errors: Set<Failure>, now: number): Span[] {
  return attempts.flatMap((attempt, index) => {
    const { number, worker, resumed, startedAt, end, openSteps } = attempt;
    const next = attempts[index + 1];
    const running = !next && !end && job.held && (!worker || !job.worker || worker === job.worker.id);
    const start = parse(startedAt);
    const endedAt = end && start !== undefined ? start + (end.durationMs ?? 0) : (parse(next?.startedAt) ?? now);
    const error = running ? undefined : takeError(errors, attempt, endedAt);
    const unended = running ? STATES.running : ({ label: 'No end logged', tone: 'warn' } as const);
    const extent = { end: (!end && parse(error?.at)) || endedAt, open: !end, cutOff: !end && !running };
    return [
      {
        name: nameOf(number) + (resumed ? ', resumed' : ''),
        note: worker ? printable(worker) : undefined,
        depth: 0,
        label: end ? end.outcome.replace(/^./, (first) => first.toUpperCase()) : unended.label,
        tone: end ? TONES.get(end.outcome) : unended.tone,
        start,
        ...extent,
        ...(error && describe(error)),
      },
      ...openSteps.map((step) => ({
        name: printable(step.name),
        depth: 1,
        label: running ? unended.label : 'Unfinished',
        tone: unended.tone,
        start: parse(step.startedAt),
        ...extent,
      })),
    ];
  });
}

/** The attempts that only the job's record shows: the failed ones, and the latest. It has the start of the first. */
function recordedSpans(job: JobDetail, errors: Failure[], hasLog: boolean, now: number): Span[] {
  const { errors: all, startedAt } = job;
  const spans = errors.map((failure, index): Span => {
    const start = failure === all?.[0] && failure.attempt === 1 && !hasLog ? parse(startedAt) : undefined;
    const [after, end] = [hasLog ? undefined : parse(errors[index - 1]?.at), Date.parse(failure.at)];
    return {
      name: nameOf(failure.attempt),
      depth: 0,
      label: 'Failed',
      tone: 'bad',
      start,
      after,
      end,
      ...describe(failure),
    };
  });
  const state = stateOf(job);
  const endedWithError = !!all?.length && !['running', 'suspended', 'completed'].includes(state);
  if (hasLog || !startedAt || endedWithError) return spans;
  const { label, tone } = STATES[state];
  const start = !all?.length && (job.attempts ?? 1) <= 1 ? parse(startedAt) : undefined;
  const extent = { start, after: parse(all?.at(-1)?.at), end: now, open: !job.finishedAt };
  return [...spans, { name: nameOf(job.attempts), depth: 0, label, tone, ...extent }];
}

/** The wait for the first attempt, and the one for the next. */
function waits({ state, createdAt, startedAt, finishedAt, runAt, errors, waitsFor }: JobDetail, now: number): Span[] {
  const wait = { depth: 0, idle: true };
  const open = !startedAt && !finishedAt;
  const label = open ? STATES[state].label : 'Waited';
  const due = `Due at ${time(runAt)}`;
  const summary = state === 'scheduled' && open ? due : undefined;
  const first = { ...wait, name: 'In the queue', label, start: parse(createdAt), end: parse(startedAt) ?? now, open };
  const spans: Span[] = createdAt ? [{ ...first, summary }] : [];
  if (state !== 'retrying' || waitsFor) return spans;
  const start = parse(errors?.at(-1)?.at);
  return [...spans, { ...wait, ...STATES.retrying, name: 'Back-off', start, end: now, open: true, summary: due }];
}

/** `now` is the end of a finished job. */
export function attemptSpans(job: JobDetail, logged: Attempt[], now: number): Span[] {
  const errors = new Set(job.errors);
  const fromLog = loggedSpans(job, logged, errors, now);
  const [first, ...backOff] = waits(job, now);
  return [first ?? [], recordedSpans(job, [...errors], logged.length > 0, now), fromLog, backOff].flat();
}
