// The workers that report to the brokers, with what they are running.
import { request } from '../lib/api';
import { count, NONE, since, time } from '../lib/format';
import { usePoll } from '../lib/poll';
import { replacedIds } from '../lib/replacements';
import { href, setParams, useParams } from '../lib/router';
import { query, v1, type Params } from '../lib/url';
import { Action } from '../ui/dialog';
import { Field, Filters } from '../ui/form';
import { Badge, Card, Facts, JobLink, Loaded, Page, QueueLink, TaskLink, Tiles } from '../ui/layout';
import { OffsetPager, PAGE_SIZE, Table, type Column } from '../ui/table';
import { Consumers } from './consumers';

const STATES = {
  live: { label: 'Live', tone: 'good' },
  lost: { label: 'Lost', tone: 'bad' },
  stopped: { label: 'Stopped', tone: undefined },
  replaced: { label: 'Replaced', tone: undefined },
} as const;

export interface WorkerName {
  id: string;
  app: string | null;
  host: string | null;
  pid: number | null;
  state: keyof typeof STATES;
}

interface RunningJob {
  queue: string;
  taskName: string | null;
  jobId: string | null;
  startedAt: string;
}

interface WorkerQueue {
  name: string;
  tasks?: string[];
  moreTasks?: boolean;
  /** A worker may report only its totals. */
  slots?: number | null;
  running?: number | null;
}

interface Worker extends WorkerName {
  library: string | null;
  labels?: string | null;
  startedAt: string | null;
  seenAt: string;
  slots: number;
  running: number;
  queues: WorkerQueue[];
  jobs?: RunningJob[];
}

interface WorkerList {
  total: number;
  counts: Record<WorkerName['state'], number>;
  workers: Worker[];
}

const MAX_WORKERS = 1000; // the broker's limit

/** Lists workers, and tells the replaced ones from the other lost ones. The broker reports both as lost. */
async function loadWorkers(url: string, init: RequestInit): Promise<WorkerList> {
  const list = JSON.parse(await request(url, init)) as WorkerList;
  const { lost } = list.counts;
  let all = list.workers;
  if (lost > 0 && all.length < list.total) {
    const queue = new URLSearchParams(url.split('?')[1]).get('queue');
    all = (JSON.parse(await request(v1`workers` + query({ queue, limit: MAX_WORKERS }), init)) as WorkerList).workers;
  }
  const replaced = replacedIds(all);
  return {
    total: list.total,
    counts: { ...list.counts, lost: Math.max(lost - replaced.size, 0), replaced: replaced.size },
    workers: list.workers.map((worker) => (replaced.has(worker.id) ? { ...worker, state: 'replaced' } : worker)),
  };
}

export const useWorkers = (params: Params) => usePoll<WorkerList>(v1`workers` + query(params), { load: loadWorkers });

const address = ({ id, host, pid }: WorkerName) => (host ? `${host}${pid ? `, pid ${pid}` : ''}` : id);

const State = ({ state }: WorkerName) => <Badge tone={STATES[state].tone}>{STATES[state].label}</Badge>;

export function WorkerLink({ worker, queue }: { worker: WorkerName; queue: string }) {
  return (
    <>
      <a href={href('workers', { queue })}>{[worker.app, address(worker)].filter(Boolean).join(' on ')}</a>{' '}
      <State {...worker} />
    </>
  );
}

const oldestFirst = ({ jobs = [] }: Worker) =>
  [...jobs].sort((a, b) => Date.parse(a.startedAt) - Date.parse(b.startedAt));

/** The jobs of a lost worker are as old as its last report says. */
const age = (job: RunningJob, { state, seenAt }: Worker) => since(job.startedAt, state === 'live' ? undefined : seenAt);

function JobName({ queue, taskName, jobId }: RunningJob) {
  if (jobId) return <JobLink queue={queue} jobId={jobId} />;
  return taskName ? <TaskLink queue={queue} taskName={taskName} /> : <QueueLink queue={queue} />;
}

const busySlots = ({ running, slots }: WorkerQueue | Worker) => `${count(running)} of ${count(slots)}`;
const load = ({ running, slots }: WorkerQueue) => (running && slots ? running / slots : 0);

const MAX_QUEUES_IN_ROW = 8;

/** The fullest queues come first, because the worker's total hides them. */
function QueueSlots({ queues }: Worker) {
  const shown = [...queues].sort((a, b) => load(b) - load(a)).slice(0, MAX_QUEUES_IN_ROW);
  return (
    <div class="slots">
      {shown.map((queue) => (
        <span>
          <QueueLink queue={queue.name} />{' '}
          {!!queue.slots && <Badge tone={load(queue) >= 1 ? 'warn' : undefined}>{busySlots(queue)}</Badge>}
        </span>
      ))}
      {queues.length > shown.length && <span class="muted">and {queues.length - shown.length} more</span>}
    </div>
  );
}

const queueColumns: Column<WorkerQueue>[] = [
  { title: 'Queue', cell: ({ name }) => <QueueLink queue={name} /> },
  { title: 'Busy slots', kind: 'number', neededFor: ({ slots }) => !!slots, cell: busySlots },
  {
    title: 'Tasks',
    kind: 'fill',
    cell: ({ tasks = [], moreTasks }) => <p class="wrap">{tasks.join(', ') + (moreTasks ? ' and more' : '')}</p>,
  },
];

function Detail({ worker }: { worker: Worker }) {
  const jobColumns: Column<RunningJob>[] = [
    { title: 'Longest-running jobs', kind: 'id', cell: (job) => <JobName {...job} /> },
    { title: 'Task', cell: (job) => job.taskName ?? NONE },
    { title: 'Running for', kind: 'number', cell: (job) => age(job, worker) },
  ];
  return (
    <Action label="View" title={address(worker)} wide>
      <Facts
        items={{
          App: worker.app,
          'Consumer id': worker.id,
          Library: worker.library,
          Started: time(worker.startedAt),
          'Last report': time(worker.seenAt),
        }}
      />
      <Table rows={worker.queues} columns={queueColumns} empty="It reads no queue." />
      <Table rows={oldestFirst(worker)} columns={jobColumns} empty="It was running no job." />
    </Action>
  );
}

function LongestJob({ worker }: { worker: Worker }) {
  const [job] = oldestFirst(worker);
  if (!job) return <span class="muted">None</span>;
  return (
    <div class="lines">
      <JobName {...job} />
      <small>{[job.jobId && job.taskName, age(job, worker)].filter(Boolean).join(', ')}</small>
    </div>
  );
}

const columns: Column<Worker>[] = [
  {
    title: 'Worker',
    cell: (row) => (
      <div class="lines">
        <b>{address(row)}</b>
        <small>{[row.app, row.library].filter(Boolean).join(', ')}</small>
        {row.labels && <small class="wrap">{row.labels.replaceAll(',', ', ')}</small>}
      </div>
    ),
  },
  { title: 'State', cell: (row) => <State {...row} /> },
  { title: 'Busy slots by queue', kind: 'fill', cell: (row) => <QueueSlots {...row} /> },
  { title: 'In all', kind: 'number', cell: busySlots },
  { title: 'Longest job', kind: 'name', cell: (row) => <LongestJob worker={row} /> },
  { title: 'Last report', kind: 'number', cell: (row) => `${since(row.seenAt)} ago` },
  { title: '', kind: 'controls', cell: (row) => <Detail worker={row} /> },
];

export function Workers() {
  const { queue, offset: first } = useParams();
  const offset = Number(first) || 0;
  const list = useWorkers({ queue, offset, limit: PAGE_SIZE });
  return (
    <Page
      title="Workers"
      note="A worker that has not reported for 25 seconds is lost, until a new worker of its App replaces it."
    >
      <Filters>
        <Field label="Queue" name="queue" defaultValue={queue} />
      </Filters>
      <Loaded from={list}>
        {({ total, counts, workers }) => (
          <>
            <Tiles
              items={{
                Live: count(counts.live),
                Lost: count(counts.lost),
                ...(counts.replaced > 0 && { Replaced: count(counts.replaced) }),
                Stopped: count(counts.stopped),
              }}
            />
            <Card title="Workers" note="On all brokers, lost ones first">
              <Table rows={workers} columns={columns} empty="No worker has reported. Other consumers are below." />
              <OffsetPager offset={offset} total={total} onChange={(to) => setParams({ offset: to })} />
            </Card>
          </>
        )}
      </Loaded>
      <Consumers queue={queue} />
    </Page>
  );
}
