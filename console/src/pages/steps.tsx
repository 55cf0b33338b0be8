// The timeline of a job's steps and waits, and the choice of steps to forget.
import { plural, since, time } from '../lib/format';
import { Action } from '../ui/dialog';
import { ErrorSummary } from '../ui/failure';
import { Check } from '../ui/form';
import { Badge, Card, Facts, Json, Loaded, Preview, type Tone } from '../ui/layout';
import { Table, type Column } from '../ui/table';
import { Children, describeChildren } from './children';
import type { ChildCounts, JobName, JobStatus } from './job-model';
import { useSteps, type Listing, type Step } from './step-listing';

const KINDS: Record<string, [label: string, tone?: Tone]> = {
  step: ['Step', 'good'],
  signal: ['Signal', 'good'],
  children: ['Children', 'good'],
  timeout: ['Time elapsed'],
  failure: ['Caught failure', 'warn'],
  abandoned: ['Abandoned'],
  wait: ['Waiting', 'info'],
  join: ['Waiting for children', 'info'],
  attempt: ['Retrying', 'warn'],
  unused: ['Signal not taken'],
  message: ['Message', 'good'],
  receive: ['Waiting', 'info'],
  unread: ['Unread message'],
  unstorable: ['Value not stored', 'warn'],
  interrupted: ['Interrupted', 'warn'],
};

interface Row extends Step {
  label: string;
  tone?: Tone;
  /** In milliseconds since the epoch. */
  start: number;
  end: number;
}

/** The failed step and the interrupted ones, unless they have a record. A failure that ends the attempt is not saved. */
function unsaved(records: Step[], failedStep: string | null, uncertain: string[] = []): Step[] {
  return [...new Set(failedStep ? [failedStep, ...uncertain] : uncertain)]
    .filter((name) => !records.some((step) => step.name === name))
    .map((name) => ({ name, kind: name === failedStep ? 'failure' : 'interrupted' }));
}

function timeline({ steps, pending, signals, ...listing }: Listing, job: JobStatus): Row[] {
  // The broker names the step of the last error, even if the job has passed it since.
  const failedStep = job.state === 'dead' || job.state === 'retrying' ? listing.failedStep : null;
  const until = job.finishedAt ?? new Date().toISOString();
  const records = [...steps, ...pending.map((step) => ({ ...step, at: undefined }))];
  const failedAt = job.errors?.at(-1)?.at;
  for (const step of unsaved(records, failedStep, listing.uncertain))
    records.push({ ...step, at: step.kind === 'failure' ? failedAt : undefined });
  for (const { topic, value, at } of listing.messages ?? []) records.push({ name: topic, kind: 'unread', value, at });
  const unused = signals.filter(({ name }) => !steps.some(({ signal }) => signal === name));
  const rows = [...records, ...unused.map((signal): Step => ({ ...signal, kind: 'unused' }))].map((step): Row => {
    const failed = step.name === failedStep && step.kind !== 'unused' && step.kind !== 'unread';
    const [label, tone] = failed ? (['Failed', 'bad'] as const) : (KINDS[step.kind] ?? [step.kind]);
    const end = step.at ?? until;
    return { ...step, label, tone, start: Date.parse(step.startedAt ?? end), end: Date.parse(end) };
  });
  return rows.sort((a, b) => a.start - b.start);
}

function Summary({ row, job }: { row: Row; job: JobStatus }) {
  const { kind, tone, value, deadline } = row;
  const [signal, signals] = [row.topic ?? row.signal, row.topics ?? row.signals];
  if (tone === 'bad') return <ErrorSummary error={job.lastError} />;
  if (kind === 'wait' || kind === 'receive')
    return <p class="wrap">{`For ${signals?.join(' or ')}, until ${time(deadline)}`}</p>;
  if (kind === 'attempt') return <>Next attempt at {time(deadline)}</>;
  if (kind === 'interrupted') return <>It may have had its effect.</>;
  if (kind === 'failure' || kind === 'unstorable')
    return <ErrorSummary error={(value as { message?: string } | null)?.message?.toString()} />;
  if (kind === 'children') return <>{describeChildren(value as ChildCounts)}</>;
  if (['join', 'timeout', 'abandoned'].includes(kind)) return null;
  return (
    <>
      {signal && `${signal}: `}
      <Preview value={value} />
    </>
  );
}

function Timeline({ rows, job }: { rows: Row[]; job: JobStatus }) {
  const first = Math.min(...rows.map(({ start }) => start));
  const length = Math.max(...rows.map(({ end }) => end - first), 1);
  const share = (ms: number) => `${(100 * Math.max(ms, 0)) / length}%`;
  const columns: Column<Row>[] = [
    {
      title: 'Name',
      kind: 'name',
      cell: ({ name, parent, attempts }) => (
        <div class="lines">
          <span>{name}</span>
          {parent && <small>In {parent}</small>}
          {!!attempts && <small>{plural(attempts, 'failed attempt')}</small>}
        </div>
      ),
    },
    { title: 'State', cell: ({ label, tone }) => <Badge tone={tone}>{label}</Badge> },
    { title: 'Duration', kind: 'number', cell: ({ startedAt, end }) => since(startedAt, end) },
    {
      title: '',
      kind: 'bar',
      cell: ({ tone, start, end }) => (
        <i class={tone} style={{ marginLeft: `min(${share(start - first)}, 100% - 3px)`, width: share(end - start) }} />
      ),
    },
    { title: 'Value', kind: 'fill', cell: (row) => <Summary row={row} job={job} /> },
    {
      title: '',
      kind: 'controls',
      cell: ({ name, startedAt, at, value }) => (
        <Action label="View" title={name} wide>
          <Facts items={{ Started: time(startedAt), Ended: time(at) }} />
          <Json value={value} />
        </Action>
      ),
    },
  ];
  return <Table rows={rows} columns={columns} empty="No step has finished yet." />;
}

export function Steps({ job }: { job: JobStatus }) {
  return (
    <Loaded from={useSteps(job, 10_000)}>
      {(listing) => (
        <>
          <Card title="Timeline" note="Steps, waits and children">
            <Timeline rows={timeline(listing, job)} job={job} />
          </Card>
          {listing.children.map((fanOut) => (
            <Children key={fanOut.name} parent={job} fanOut={fanOut} />
          ))}
        </>
      )}
    </Loaded>
  );
}

/** A checkbox for each step. Its value is the step's name, and its own name starts with "forget". */
export function StepsToForget({ job }: { job: JobName }) {
  return (
    <Loaded from={useSteps(job)}>
      {({ steps: saved, failedStep, uncertain }) => {
        const steps = [...saved, ...unsaved(saved, failedStep, uncertain)];
        return (
          steps.length > 0 && (
            <fieldset>
              <legend>
                The job keeps its saved steps, failures included. Choose any that it must forget and run again, with
                their side effects and new idempotency keys:
              </legend>
              {steps.map(({ name, kind }, index) => (
                <Check name={`forget${index}`} value={name}>
                  {name} <small>{name === failedStep ? 'Failed' : KINDS[kind]?.[0]}</small>
                </Check>
              ))}
            </fieldset>
          )
        );
      }}
    </Loaded>
  );
}
