// The newest jobs of all queues. An untracked job has no status, so its message stands for it.
import { request } from '../lib/api';
import { NONE, time } from '../lib/format';
import { usePoll } from '../lib/poll';
import { href } from '../lib/router';
import { query, v1 } from '../lib/url';
import { ErrorSummary } from '../ui/failure';
import { Card, JobLink, Loaded, MessageLink, TaskLink } from '../ui/layout';
import { Table, type Column } from '../ui/table';
import { StateBadge, taskCall, type JobStatus } from './job';
import { StatusBadge, type MessageList, type StoredMessage } from './messages';

type Row = JobStatus | StoredMessage;

const ROWS = 15;
/** The newest messages decide which queues are read. Both numbers are guesses. */
const MESSAGES = 100;
const MAX_QUEUES = 10;

const isTracked = (row: Row): row is JobStatus => 'state' in row;
const taskOf = (row: Row) => (isTracked(row) ? row.taskName : taskCall(row.data)?.task);

async function load(url: string, init: RequestInit): Promise<Row[]> {
  const { messages } = JSON.parse(await request(url, init)) as MessageList;
  async function jobsOf(queue: string) {
    const { jobs } = JSON.parse(await request(v1`jobs/${queue}` + query({ limit: MESSAGES }), init)) as {
      jobs: JobStatus[];
    };
    // A tracked job has a message for each time that it has resumed, so its task identifies them better than its id.
    const tracked = new Set(jobs.map(taskOf));
    return [...jobs, ...messages.filter((each) => each.queue === queue && taskOf(each) && !tracked.has(taskOf(each)))];
  }
  const queues = [...new Set(messages.map(({ queue }) => queue))].slice(0, MAX_QUEUES);
  const rows = (await Promise.all(queues.map(jobsOf))).flat();
  return rows.sort((a, b) => Date.parse(b.createdAt ?? '') - Date.parse(a.createdAt ?? '')).slice(0, ROWS);
}

const columns: Column<Row>[] = [
  { title: 'Job', kind: 'id', cell: (row) => (isTracked(row) ? <JobLink {...row} /> : <MessageLink to={row} />) },
  { title: 'State', cell: (row) => (isTracked(row) ? <StateBadge job={row} /> : <StatusBadge message={row} />) },
  {
    title: 'Task',
    kind: 'name',
    cell: (row) => {
      const taskName = taskOf(row);
      return taskName ? <TaskLink queue={row.queue} taskName={taskName} /> : NONE;
    },
  },
  { title: 'Queue', kind: 'name', cell: ({ queue }) => <a href={href('jobs', { queue })}>{queue}</a> },
  {
    title: 'Last error',
    kind: 'fill',
    neededFor: (row) => isTracked(row) && !!row.lastError,
    cell: (row) => isTracked(row) && <ErrorSummary error={row.lastError} />,
  },
  { title: 'Created', cell: (row) => time(row.createdAt) },
];

export function RecentJobs() {
  const url = v1`messages` + query({ from: new Date(0).toISOString(), limit: MESSAGES });
  return (
    <Card title="Recent jobs" note="Click a queue to search its jobs">
      <Loaded from={usePoll<Row[]>(url, { load, atLeast: Infinity })}>
        {(rows) => <Table rows={rows} columns={columns} empty="The most recently used queues have no jobs." />}
      </Loaded>
    </Card>
  );
}
