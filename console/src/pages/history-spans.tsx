// How the rows of a job's history are drawn.
import { plural, time } from '../lib/format';
import { printable } from '../lib/log-line';
import type { Run } from '../lib/log-steps';
import { ErrorSummary, ErrorText } from '../ui/failure';
import { JobLink, Json, Preview, type Tone } from '../ui/layout';
import type { Span } from '../ui/timeline';
import { describeChildren } from './children';
import type { HistoryRow, JobPage } from './job-history';
import type { Listing } from './step-listing';

const TONES: [Tone, string[]][] = [
  ['good', ['completed', 'step', 'signal', 'message', 'children']],
  ['bad', ['failed', 'dead']],
  ['info', ['running', 'waiting_for_children', 'sleeping', 'suspended']],
  ['warn', ['retrying', 'cancelling', 'postponed', 'no_end_recorded', 'unfinished']],
  ['warn', ['caught_failure', 'value_not_stored', 'interrupted']],
];

/** The states of a step during which a worker runs the job. */
const WORKING = ['step', 'failed', 'caught_failure', 'value_not_stored', 'interrupted'];
const WITH_VALUE = ['step', 'signal', 'message', 'caught_failure', 'value_not_stored'];

const parse = (at?: string | null) => (at ? Date.parse(at) : undefined);

function valueOf({ kind, name, state, endedAt }: HistoryRow, listing?: Listing) {
  if (kind !== 'step' || !listing) return undefined;
  if (state === 'retrying') return listing.pending.find((step) => step.name === name)?.value;
  if (state === 'signal_not_taken') return listing.signals.find((signal) => signal.name === name)?.value;
  if (state === 'unread_message')
    return listing.messages?.find(({ topic, at }) => topic === name && at === endedAt)?.value;
  return WITH_VALUE.includes(state) ? listing.steps.find((step) => step.name === name)?.value : undefined;
}

function describeWait({ kind, state, signals, topics, until }: HistoryRow) {
  const names = (signals ?? topics)?.join(' or ');
  if (state === 'retrying') return until && `Next attempt at ${time(until)}`;
  if (names) return until ? `For ${names}, until ${time(until)}` : `For ${names}`;
  return until && `${kind === 'job' ? 'Due at' : 'Until'} ${time(until)}`;
}

function summarize(row: HistoryRow, value: unknown) {
  const { state, error, children, steps, took } = row;
  if (error) return <ErrorSummary error={error} />;
  if (children) return describeChildren(children);
  if (state === 'forgot') return steps?.join(', ') ?? 'All steps, signals and messages';
  if (state === 'interrupted') return 'It may have had its effect.';
  if (state === 'no_end_recorded') return 'Its lease expired, or its worker gave it back.';
  if (state === 'not_shown') return 'The tab Children lists them.';
  if (['caught_failure', 'value_not_stored', 'retrying'].includes(state) && value)
    return <ErrorSummary error={(value as { message?: string }).message?.toString()} />;
  if (value === undefined) {
    const wait = describeWait(row);
    return wait && <span class="wrap">{wait}</span>;
  }
  return (
    <>
      {took && `${took}: `}
      <Preview value={value} />
    </>
  );
}

function isIdle({ kind, state }: HistoryRow) {
  if (kind === 'step') return !WORKING.includes(state);
  if (kind === 'child') return state === 'waiting' || state === 'scheduled';
  return kind !== 'attempt';
}

function spanOf(row: HistoryRow, listing: Listing | undefined, now: number): Span {
  const { kind, name, state, startedAt, endedAt, error, worker, parent, attempts, queue } = row;
  const value = valueOf(row, listing);
  const notes = [worker && printable(worker), parent && `in ${parent}`, attempts && plural(attempts, 'failed attempt')];
  const hasNoEnd = state === 'no_end_recorded' || kind === 'more';
  return {
    name,
    link: queue && <JobLink queue={queue} jobId={name} />,
    note: notes.filter(Boolean).join(', '),
    depth: kind === 'child' || kind === 'more' || parent ? 2 : Number(kind === 'step'),
    label: state.replaceAll('_', ' ').replace(/^./, (first) => first.toUpperCase()),
    tone: TONES.find(([, states]) => states.includes(state))?.[0],
    start: hasNoEnd ? undefined : parse(startedAt),
    end: hasNoEnd ? parse(startedAt) : (parse(endedAt) ?? now),
    open: !endedAt,
    idle: isIdle(row),
    summary: summarize(row, value),
    details: error ? <ErrorText error={error} open /> : value === undefined ? undefined : <Json value={value} />,
  };
}

/** Only a stored log shows the steps that have not ended. */
function openStepSpans({ held, worker }: JobPage, runs: Run[], now: number): Span[] {
  return runs.flatMap((run) => {
    const isRunning = held && run === runs.at(-1) && (!run.worker || !worker || run.worker === worker.id);
    return run.openSteps.map(({ name, startedAt }): Span => {
      const step = { name: printable(name), depth: 1, open: true };
      return isRunning
        ? { ...step, label: 'Running', tone: 'info', start: parse(startedAt), end: now }
        : { ...step, label: 'Unfinished', tone: 'warn', end: parse(startedAt) };
    });
  });
}

export function historySpans(job: JobPage, runs: Run[]): Span[] {
  const { rows } = job.history;
  const now = parse(rows.at(-1)?.endedAt) ?? Date.now();
  const spans = rows.map((row) => spanOf(row, job.listing.data, now));
  const ownRows = new Set(spans.filter((_, index) => !['child', 'more'].includes(rows[index]?.kind ?? '')));
  for (const step of openStepSpans(job, runs, now)) {
    const at = step.start ?? step.end ?? now;
    const later = spans.findIndex((span) => ownRows.has(span) && (span.start ?? span.end ?? 0) > at);
    spans.splice(later < 0 ? -1 : later, 0, step);
  }
  return spans;
}
