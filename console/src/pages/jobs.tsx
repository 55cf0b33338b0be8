// The tracked jobs of a queue, and commands on all that match a filter.
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { request } from '../lib/api';
import { count, NONE, plural, time, toIso } from '../lib/format';
import { usePoll } from '../lib/poll';
import { href, useParams } from '../lib/router';
import { runBulk, select, selectionQuery, type Selection } from '../lib/selection';
import { v1 } from '../lib/url';
import { Action, type Progress } from '../ui/dialog';
import { ErrorSummary, FailureFields, HookWarning } from '../ui/failure';
import { Check, Choice, Field, Filters, type Values } from '../ui/form';
import { Card, JobLink, Loaded, Page, TaskLink } from '../ui/layout';
import { SearchTable } from '../ui/search-table';
import { numeric, PAGE_SIZE, Table, useCursor, type Column } from '../ui/table';
import { StateBadge, STATES, type JobStatus, type State } from './job';
import { SendSignal } from './job-actions';
import { JobsByTask } from './jobs-by-task';
import { RecentJobs } from './recent-jobs';

interface JobPage {
  jobs: JobStatus[];
  next: string | null;
}

/** One request examines up to 10,000 jobs, so a page of a rare filter takes several, for at most this long. */
const MAX_SEARCH_MS = 5000;

async function fillPage(url: string, init: RequestInit): Promise<JobPage> {
  const [path, search] = url.split('?');
  const params = new URLSearchParams(search);
  const deadline = performance.now() + MAX_SEARCH_MS;
  const jobs: JobStatus[] = [];
  for (;;) {
    params.set('limit', String(PAGE_SIZE - jobs.length));
    const page = JSON.parse(await request(`${path}?${params.toString()}`, init)) as JobPage;
    jobs.push(...page.jobs);
    if (!page.next || jobs.length === PAGE_SIZE || performance.now() > deadline) return { jobs, next: page.next };
    params.set('after', page.next);
  }
}

interface Selected {
  queue: string;
  selection: Selection;
}

/** `states` covers the jobs that match the other filters. */
interface Counts {
  count: number;
  states: Partial<Record<State, number>>;
}

function Counted({ queue, selection, children }: Selected & { children: (counts: Counts) => ComponentChildren }) {
  const url = v1`jobs/${queue}` + selectionQuery(selection, { count: 'true' });
  return <Loaded from={usePoll<Counts>(url, { atLeast: Infinity })}>{children}</Loaded>;
}

/** A count reads every job of the queue, so it waits until the user asks for it. */
function StateCounts(selected: Selected) {
  const [asked, setAsked] = useState(false);
  const params = useParams();
  if (!asked) return <button onClick={() => setAsked(true)}>Count by state</button>;
  return (
    <Counted {...selected}>
      {({ states }) =>
        Object.entries(STATES).map(([state, { label }]) => (
          <a class="button" href={href('jobs', { ...params, state })}>
            {label} <b>{count(states[state as State] ?? 0)}</b>
          </a>
        ))
      }
    </Counted>
  );
}

/** Retrying jobs come first, so that a dead job that fails again is not retried twice. */
const RETRIABLE = Object.entries({
  retrying: 'Retrying jobs',
  dead: 'Dead jobs',
  scheduled: 'Scheduled jobs, which then run before their time',
});

function RetryAll({ queue, selection }: Selected) {
  const offered = RETRIABLE.filter(([state]) => state === (selection.state ?? state));
  function run(chosen: Values, progress: Progress) {
    const bodies = Object.keys(chosen).map((state) => ({ ...selection, state, action: 'retry' }));
    if (bodies.length === 0) throw new Error('Choose at least one state.');
    const commands = bodies.map((body) => ({ url: v1`jobs/${queue}`, body }));
    return runBulk(commands, (n) => `Retried ${plural(n, 'job')}`, progress);
  }
  return (
    <Action label="Retry all" unavailable={offered[0] ? undefined : `These jobs are ${selection.state}`} run={run}>
      <p>The chosen jobs that match the filter become due now, under the same ids. Suspended jobs go on waiting.</p>
      <Counted queue={queue} selection={selection}>
        {({ states }) => (
          <>
            {offered.map(([state, label]) => (
              <Check name={state} defaultChecked={state !== 'scheduled' || !!selection.state}>
                {label} ({count(states[state as State] ?? 0)})
              </Check>
            ))}
            {!!states.dead && (selection.state ?? 'dead') === 'dead' && <HookWarning queue={queue} />}
          </>
        )}
      </Counted>
    </Action>
  );
}

function BulkActions({ queue, selection }: Selected) {
  const url = v1`jobs/${queue}`;
  const matches = (
    <Counted queue={queue} selection={selection}>
      {(found) => (
        <p>
          The filter matches <b>{plural(found.count, 'job')}</b>.
        </p>
      )}
    </Counted>
  );
  const command = (action: string, verb: string) => (_: unknown, progress: Progress) =>
    runBulk([{ url, body: { ...selection, action } }], (n) => `${verb} ${plural(n, 'job')}`, progress);
  return (
    <>
      <RetryAll queue={queue} selection={selection} />
      <Action label="Cancel all" danger confirm={queue} run={command('cancel', 'Cancelled')}>
        {matches}
        <p>Those that have not finished will not start again. A worker may still complete one that it is running.</p>
      </Action>
      <Action label="Delete all" danger confirm={queue} run={command('delete', 'Deleted')}>
        {matches}
        <p>Those that have finished are permanently deleted, with their results and dead letters.</p>
      </Action>
    </>
  );
}

const columns: Column<JobStatus>[] = [
  { title: 'Job', kind: 'id', cell: (row) => <JobLink {...row} /> },
  {
    title: 'State',
    kind: 'name',
    cell: (row) => (
      <>
        <StateBadge job={row} />
        <div class="lines">{row.waitsFor && <small>for {row.waitsFor}</small>}</div>
      </>
    ),
  },
  {
    title: 'Task',
    kind: 'name',
    cell: ({ queue, taskName }) => (taskName ? <TaskLink queue={queue} taskName={taskName} /> : NONE),
  },
  { title: 'Last error', kind: 'fill', cell: (row) => <ErrorSummary error={row.lastError} /> },
  { title: 'Attempts', kind: 'number', cell: (row) => count(row.attempts) },
  { title: 'Created', cell: (row) => time(row.createdAt) },
  { title: '', kind: 'controls', cell: (row) => row.suspended && <SendSignal job={row} /> },
];

function JobList({ queue, selection }: Selected) {
  const url = v1`jobs/${queue}`;
  const { after, pager } = useCursor(url + selectionQuery(selection));
  const page = usePoll<JobPage>(url + selectionQuery(selection, { after }), { load: fillPage, atLeast: Infinity });
  return (
    <Card
      title="Tracked jobs"
      note="Newest first"
      actions={page.data && <BulkActions queue={queue} selection={selection} />}
    >
      <Loaded from={page}>
        {({ jobs, next }) => (
          <>
            <Table
              rows={jobs}
              columns={columns}
              empty={next ? 'No match so far. The next page continues the search.' : 'No tracked jobs match.'}
            />
            {pager(next)}
          </>
        )}
      </Loaded>
    </Card>
  );
}

const STATE_OPTIONS = [['', 'Any'], ...Object.entries(STATES).map(([value, { label }]) => [value, label])];

const queueColumns: Column<{ name: string } & Record<'pending' | 'processing' | 'deadLetter', number>>[] = [
  { title: 'Name', sort: 'name', cell: ({ name }) => <a href={href('jobs', { queue: name })}>{name}</a> },
  numeric('Pending', 'pending'),
  numeric('Processing', 'processing'),
  numeric('Dead letters', 'deadLetter'),
];

function RareFields() {
  const { partition, idPrefix, parent, waitsFor, from, to } = useParams();
  return (
    <>
      <FailureFields />
      <Field label="Partition" name="partition" defaultValue={partition} />
      <Field label="Id starts with" name="idPrefix" defaultValue={idPrefix} />
      <Field label="Parent" name="parent" defaultValue={parent} placeholder="queue/job id" />
      <Field label="Waits for" name="waitsFor" defaultValue={waitsFor} />
      <Field label="Created from" name="from" type="datetime-local" defaultValue={from} />
      <Field label="Created before" name="to" type="datetime-local" defaultValue={to} />
    </>
  );
}

export function Jobs() {
  const { queue, state = '', taskName, ...params } = useParams();
  const { errorType, errorPlace, error, partition, idPrefix, parent, waitsFor, from, to } = params;
  const rare = select({
    errorType,
    errorPlace,
    error,
    partition,
    idPrefix,
    parent,
    waitsFor,
    from: toIso(from),
    to: toIso(to),
  });
  const selection = { ...select({ state, taskName }), ...rare };
  return (
    <Page title="Jobs" note="A tracked job has an id, and a page of its own.">
      {queue ? (
        <>
          <Filters more={<RareFields />} usesMore={Object.keys(rare).length > 0}>
            <Field label="Queue" name="queue" defaultValue={queue} />
            <Choice label="State" name="state" options={STATE_OPTIONS} initial={state} />
            <Field label="Task" name="taskName" defaultValue={taskName} />
          </Filters>
          <div class="actions">
            <StateCounts key={queue} queue={queue} selection={selection} />
          </div>
          <JobList queue={queue} selection={selection} />
          <JobsByTask queue={queue} />
        </>
      ) : (
        <>
          <RecentJobs />
          <SearchTable title="Choose a queue" list="queues" columns={queueColumns} empty="There are no queues yet." />
        </>
      )}
    </Page>
  );
}
