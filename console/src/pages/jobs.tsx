// One list of tracked and untracked jobs, for a queue or for all task queues.
import { useCallback } from 'preact/hooks';
import { read } from '../lib/api';
import { count, NONE, plural, since, toIso } from '../lib/format';
import { fillPage, MAX_MATCHES, newestFirst, useJobSearch, type JobPage, type ListedJob } from '../lib/job-search';
import { refreshes, usePoll } from '../lib/poll';
import { href, useParams } from '../lib/router';
import { select, selectionQuery, type Selection } from '../lib/selection';
import { STATES, STATUSES, type State } from '../lib/states';
import { useStore } from '../lib/store';
import { v1 } from '../lib/url';
import { ErrorSummary, FailureFields } from '../ui/failure';
import { Field, Filters } from '../ui/form';
import {
  Badge,
  Card,
  DayAndTime,
  JobLink,
  Loaded,
  MessageLink,
  Page,
  Preview,
  QueueLink,
  TaskLink,
} from '../ui/layout';
import { CountedAt } from '../ui/moment';
import { SearchTable } from '../ui/search-table';
import { numeric, PAGE_SIZE, Table, useCursor, type Column } from '../ui/table';
import { argumentsOf, taskCall, UNFINISHED } from './job-model';
import { SendSignal } from './job-signal';
import { StateBadge } from './job-state';
import { BulkActions, type Counts } from './jobs-bulk';
import { JobsByTask } from './jobs-by-task';
import { RemoveUnfinished } from './jobs-removal';
import { loadEach, useScope, type Scope } from './task-queues';

/** Listing and counting take two requests for each queue, so the page stops at this many, and says so. A guess. */
const MAX_QUEUES = 500;

/** Requests the jobs of each queue with the same query. */
function useEachQueue<T>(queues: string[], search: string, loadOne: (url: string, init: RequestInit) => Promise<T>) {
  const load = useCallback(
    (urls: string, init: RequestInit) => loadEach(JSON.parse(urls) as string[], (url) => loadOne(url, init)),
    [loadOne],
  );
  const urls = queues.slice(0, MAX_QUEUES).map((queue) => v1`jobs/${queue}` + search);
  return usePoll<T[]>(JSON.stringify(urls), { load, atLeast: Infinity });
}

interface View extends Scope {
  selection: Selection;
  /** Some filters need what only a tracked job has. */
  onlyTracked: boolean;
}

/** The broker cannot count untracked jobs by task or argument, so the tabs then have no numbers. */
function StateTabs({ queues, selection, onlyTracked }: View) {
  const params = useParams();
  const isCounted = onlyTracked || !(params.taskName || params.args);
  const search = selectionQuery(onlyTracked ? selection : { finished: 'true' }, { count: 'true' });
  const { data } = useEachQueue(isCounted ? queues : [], search, read<Counts>);
  const tab = (state: string, label: string, meaning?: string) => {
    const states = (state ? [state] : Object.keys(STATES)) as State[];
    const total = data?.flatMap((each) => states.map((name) => each.states[name] ?? 0)).reduce((a, b) => a + b, 0);
    return (
      <a href={href('jobs', { ...params, state })} title={meaning} aria-current={state === (params.state ?? '')}>
        {label} {isCounted && <b class={total ? undefined : 'muted'}>{count(total)}</b>}
      </a>
    );
  };
  return (
    <div class="tabs" role="group" aria-label="States">
      {tab('', 'All')}
      {Object.entries(STATES).map(([state, { label, meaning }]) => tab(state, label, meaning))}
    </div>
  );
}

/** An untracked job has no page, so its message or timer stands for it. */
function JobName({ queue, jobId, partitionId, transactionId, offset }: ListedJob) {
  if (jobId) return <JobLink queue={queue} jobId={jobId} />;
  if (!partitionId || !transactionId) return <a href={href('timers', { queue })}>Timer</a>;
  return <MessageLink to={{ partitionId, transactionId, offset: offset ?? undefined }} />;
}

/** The time from the job's first start to its end, or to now. */
function durationOf({ state, startedAt, finishedAt }: ListedJob) {
  if (finishedAt) return since(startedAt, finishedAt);
  return UNFINISHED.includes(state) ? since(startedAt) : NONE;
}

function JobTable({ jobs, isStream, empty }: { jobs: ListedJob[]; isStream: boolean; empty: string }) {
  const namesQueue = !useParams().queue;
  const columns: Column<ListedJob>[] = [
    { title: 'Job', kind: 'id', cell: (row) => <JobName {...row} /> },
    {
      title: 'State',
      kind: 'name',
      cell: (row) => (
        <>
          {isStream && row.state === 'waiting' ? <Badge>Stored</Badge> : <StateBadge job={row} />}
          <div class="lines">{row.waitsFor && <small>for {row.waitsFor}</small>}</div>
        </>
      ),
    },
    {
      title: 'Task',
      kind: 'name',
      cell: ({ queue, taskName, data }) => {
        const name = taskName ?? taskCall(data)?.task;
        return (
          <div class="lines">
            {name ? <TaskLink queue={queue} taskName={name} /> : NONE}
            {namesQueue && (
              <small>
                Queue <a href={href('jobs', { queue })}>{queue}</a>
              </small>
            )}
          </div>
        );
      },
    },
    {
      title: 'Arguments and last error',
      kind: 'fill',
      cell: ({ data, lastError }) => (
        <div class="lines">
          {data !== undefined && <Preview value={argumentsOf(data)} />}
          {lastError && <ErrorSummary error={lastError} />}
        </div>
      ),
    },
    { title: 'Attempts', kind: 'number', cell: (row) => count(row.stepFailures ?? row.attempts) },
    { title: 'Duration', kind: 'number', cell: durationOf, neededFor: (row) => durationOf(row) !== NONE },
    { title: 'Created', cell: (row) => <DayAndTime at={row.createdAt} /> },
    {
      title: '',
      kind: 'controls',
      cell: ({ jobId, ...row }) => jobId && row.suspended && <SendSignal job={{ ...row, jobId }} />,
    },
  ];
  return <Table rows={jobs} columns={columns} empty={empty} />;
}

function JobList({ queues, isStream, selection, onlyTracked }: View) {
  const { queue } = useParams();
  const { after, pager } = useCursor(queues.join() + selectionQuery(selection));
  const pages = useEachQueue<JobPage>(
    queues,
    selectionQuery(selection, { after, finished: onlyTracked ? null : 'true' }),
    fillPage,
  );
  const actions = queue && !isStream && pages.data && (
    <>
      <BulkActions queue={queue} selection={selection} />
      <RemoveUnfinished queue={queue} selection={selection} />
    </>
  );
  const largest = queues.length > MAX_QUEUES ? `the ${MAX_QUEUES} largest of ` : '';
  const order = queue ? 'Newest first' : `The newest of ${largest}${plural(queues.length, 'task queue')}`;
  const note = (
    <>
      {order} {pages.data && ['· ', <CountedAt at={pages.at} />]}
    </>
  );
  return (
    <Card title={onlyTracked ? 'Tracked jobs' : 'Jobs'} note={note} actions={actions}>
      <Loaded from={pages}>
        {(lists) => {
          const jobs = lists.flatMap((list) => list.jobs);
          const next = lists.find((list) => list.next)?.next ?? null;
          const more = queue ? 'The next page continues the search.' : 'Choose a queue to search further.';
          return (
            <>
              <JobTable
                isStream={isStream}
                jobs={queue ? jobs : newestFirst(jobs).slice(0, PAGE_SIZE)}
                empty={next ? `No match so far. ${more}` : 'No jobs match.'}
              />
              {queue && pager(next)}
              {!queue && jobs.length > 0 && (next || jobs.length > PAGE_SIZE) && (
                <footer class="muted">
                  Only the newest jobs are listed. Choose a queue below to page through all of its jobs.
                </footer>
              )}
            </>
          );
        }}
      </Loaded>
    </Card>
  );
}

function SearchResults({ queues, isStream, selection, args }: View & { args: string }) {
  const { queue } = useParams();
  const { jobs, examined, unreadable, done, error } = useJobSearch(queues, selection, args, useStore(refreshes));
  const note = [
    `Searched ${plural(examined, 'job')}${done ? '' : ' so far'}`,
    unreadable > 0 && `${count(unreadable)} could not be read`,
    jobs.length >= MAX_MATCHES && `stopped at ${count(jobs.length)} matches`,
  ];
  const actions = queue && !isStream && <RemoveUnfinished queue={queue} selection={selection} args={args} />;
  return (
    <Card title="Jobs" note={note.filter(Boolean).join('; ')} actions={actions}>
      <Loaded from={{ data: jobs, error }}>
        {() => <JobTable isStream={isStream} jobs={jobs} empty={done ? 'No stored job matches.' : 'Searching…'} />}
      </Loaded>
    </Card>
  );
}

const queueColumns: Column<{ name: string } & Record<'pending' | 'processing' | 'deadLetter', number>>[] = [
  { title: 'Name', sort: 'name', cell: ({ name }) => <a href={href('jobs', { queue: name })}>{name}</a> },
  numeric(STATUSES.pending.label, 'pending'),
  numeric(STATUSES.processing.label, 'processing'),
  numeric('Dead letters', 'deadLetter'),
];

function RareFields() {
  const { partition, idPrefix, parent, waitsFor, minDurationMs, from, to } = useParams();
  return (
    <>
      <FailureFields />
      <Field label="Partition" name="partition" defaultValue={partition} />
      <Field label="Id starts with" name="idPrefix" defaultValue={idPrefix} />
      <Field label="Parent" name="parent" defaultValue={parent} placeholder="queue/job id" />
      <Field label="Waits for" name="waitsFor" defaultValue={waitsFor} />
      <Field label="Minimum duration (ms)" name="minDurationMs" type="number" min={0} defaultValue={minDurationMs} />
      <Field label="Created from" name="from" type="datetime-local" defaultValue={from} />
      <Field label="Created before" name="to" type="datetime-local" defaultValue={to} />
    </>
  );
}

export function Jobs() {
  const { queue, state, taskName, args, ...params } = useParams();
  const { errorType, errorPlace, error, partition, idPrefix, parent, waitsFor, minDurationMs, from, to } = params;
  const fields = { errorType, errorPlace, error, partition, idPrefix, parent, waitsFor, minDurationMs };
  const rare = select({ ...fields, from: toIso(from), to: toIso(to) });
  const view = { selection: { ...select({ state, taskName }), ...rare }, onlyTracked: Object.keys(rare).length > 0 };
  const scope = useScope(queue);
  const conflicts = !!args && view.onlyTracked;
  return (
    <Page title="Jobs" note="An untracked job is listed for as long as its message is kept.">
      <Filters more={<RareFields />} usesMore={view.onlyTracked}>
        <Field label="Arguments" name="args" defaultValue={args} placeholder="order=4711" />
        <Field label="Task" name="taskName" defaultValue={taskName} />
        <Field label="Queue" name="queue" defaultValue={queue} />
      </Filters>
      <Loaded from={scope}>
        {(found) =>
          conflicts ? (
            <p class="warning" role="alert">
              A search by arguments cannot use the fields under More filters. Clear either Arguments or those fields.
            </p>
          ) : (
            <>
              {queue && found.isStream ? (
                <p class="muted">
                  <QueueLink queue={queue} /> is a stream. Its page shows how far each consumer group has read.
                </p>
              ) : (
                <StateTabs {...found} {...view} />
              )}
              {args ? <SearchResults {...found} {...view} args={args} /> : <JobList {...found} {...view} />}
            </>
          )
        }
      </Loaded>
      {queue ? (
        scope.data?.isStream === false && <JobsByTask queue={queue} />
      ) : (
        <SearchTable title="Choose a queue" list="queues" columns={queueColumns} empty="There are no queues yet." />
      )}
    </Page>
  );
}
