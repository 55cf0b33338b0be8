// The steps, waits, signals and messages of a job on its timeline.
import { plural, time } from '../lib/format';
import { ErrorSummary, ErrorText } from '../ui/failure';
import { Json, Preview } from '../ui/layout';
import type { Span } from '../ui/timeline';
import { describeChildren } from './children';
import type { ChildCounts, JobStatus } from './job-model';
import { KINDS, unsaved, type Listing, type Step } from './step-listing';

/** The kinds during which no worker runs the job. */
const WAITS = ['signal', 'children', 'timeout', 'abandoned', 'wait', 'join', 'attempt', 'message', 'receive'];

function summarize(step: Step) {
  const { kind, value, deadline } = step;
  const [signal, signals] = [step.topic ?? step.signal, step.topics ?? step.signals];
  if (kind === 'wait' || kind === 'receive') {
    const names = signals?.length ? `For ${signals.join(' or ')}` : 'Sleeps';
    return <span class="wrap">{deadline ? `${names}, until ${time(deadline)}` : names}</span>;
  }
  if (kind === 'attempt') return `Next attempt at ${time(deadline)}`;
  if (kind === 'interrupted') return 'It may have had its effect.';
  if (kind === 'failure' || kind === 'unstorable')
    return <ErrorSummary error={(value as { message?: string } | null)?.message?.toString()} />;
  if (kind === 'children') return describeChildren(value as ChildCounts);
  if (['join', 'timeout', 'abandoned'].includes(kind)) return null;
  return (
    <>
      {signal && `${signal}: `}
      <Preview value={value} />
    </>
  );
}

function spanOf(step: Step, now: number): Span {
  const { name, kind, value, parent, attempts, startedAt, at } = step;
  const [label, tone] = KINDS[kind] ?? [kind];
  return {
    name,
    note: [parent && `in ${parent}`, attempts && plural(attempts, 'failed attempt')].filter(Boolean).join(', '),
    depth: parent ? 2 : 1,
    label,
    tone,
    start: startedAt ? Date.parse(startedAt) : undefined,
    end: at ? Date.parse(at) : now,
    open: !at,
    idle: WAITS.includes(kind),
    summary: summarize(step),
    details: value === undefined ? undefined : <Json value={value} />,
  };
}

/** `now` is the end of a finished job. */
export function stepSpans({ steps, pending, signals, ...listing }: Listing, job: JobStatus, now: number): Span[] {
  // The broker names the step of the last error, even if the job has passed it since.
  const failedStep = job.state === 'dead' || job.state === 'retrying' ? listing.failedStep : null;
  const failure = {
    label: 'Failed',
    tone: 'bad',
    summary: <ErrorSummary error={job.lastError} />,
    details: <ErrorText error={job.lastError} open />,
  } as const;
  const records = [...steps, ...pending.map((step) => ({ ...step, at: undefined }))];
  for (const step of unsaved(records, failedStep, listing.uncertain))
    records.push({ ...step, at: step.kind === 'failure' ? job.errors?.at(-1)?.at : undefined });
  const unread = (listing.messages ?? []).map(({ topic, value, at }) => ({ name: topic, kind: 'unread', value, at }));
  const unused = signals
    .filter(({ name }) => !steps.some(({ signal }) => signal === name))
    .map((signal) => ({ ...signal, kind: 'unused' }));
  return [
    ...records.map((step) => ({ ...spanOf(step, now), ...(step.name === failedStep && failure) })),
    ...[...unread, ...unused].map((step) => spanOf(step, now)),
  ];
}
