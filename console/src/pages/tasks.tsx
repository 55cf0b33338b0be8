// What each task has done lately, according to the acks of its workers.
import { count, duration, NONE, percent, perSecond, time } from '../lib/format';
import { usePoll } from '../lib/poll';
import { href, setParams, useParams } from '../lib/router';
import { STATES } from '../lib/states';
import { query, v1 } from '../lib/url';
import { Chart } from '../ui/chart';
import { ErrorSummary } from '../ui/failure';
import { Field, Filters } from '../ui/form';
import { Badge, Card, Empty, Loaded, Page, QueueLink, TaskLink, Tiles } from '../ui/layout';
import { numeric, Table, type Column } from '../ui/table';
import { Failures } from './failures';
import { SuspendedJobs, type Wait } from './suspended';

type Metrics = Record<'completed' | 'failed' | 'deadLettered', number> &
  Record<'durationMs' | 'longestMs' | 'waitMs', number | null>;

interface TaskRow extends Metrics, Record<`${'duration' | 'wait'}P${50 | 95}Ms`, number | null> {
  queue: string;
  taskName: string;
  /** The start of the minute. */
  lastCompletedAt?: string | null;
  /** Most common first. */
  errorTypes: { errorType: string | null }[];
  /** Steps without an attempt are left out. */
  series: (Metrics & { at: string })[];
}

interface Report {
  from: string;
  stepMinutes: number;
  truncated: boolean;
  /** Most failures first. */
  tasks: TaskRow[];
  suspended?: Wait[];
}

export const useReport = (minutes: number, queue?: string) =>
  usePoll<Report>(v1`tasks` + query({ queue, minutes }), { atLeast: 10_000 });

const failureRate = ({ completed, failed }: Metrics) => (failed && (100 * failed) / (completed + failed)) || 0;

/** The threshold of the broker's `failing` condition. */
const keepsFailing = ({ completed, failed }: Metrics) => failed >= Math.max(5, completed / 9);

const RANGES = Object.entries({ '15 min': 15, '1 h': 60, '6 h': 360, '24 h': 1440 });

function useMinutes() {
  const chosen = Number(useParams().minutes);
  return RANGES.some(([, minutes]) => minutes === chosen) ? chosen : 60;
}

function Ranges() {
  const chosen = useMinutes();
  return (
    <div class="ranges">
      {RANGES.map(([label, minutes]) => (
        <button aria-pressed={minutes === chosen} onClick={() => setParams({ minutes })}>
          {label}
        </button>
      ))}
    </div>
  );
}

/** The chart has this many colours. */
const MAX_LINES = 6;

function History({ report, tasks }: { report: Report; tasks: TaskRow[] }) {
  const [from, step] = [Date.parse(report.from) / 1000, report.stepMinutes * 60];
  const times = Array.from({ length: useMinutes() / report.stepMinutes }, (_, index) => from + index * step);
  // The last step has not ended yet.
  const elapsed = (time: number) => Math.min(Math.max(Date.now() / 1000 - time, 10), step);
  const shown = tasks.slice(0, MAX_LINES);
  const label = ({ queue, taskName }: TaskRow) =>
    shown.some((other) => other.taskName === taskName && other.queue !== queue) ? `${taskName} (${queue})` : taskName;
  function lines(value: (point: Metrics, time: number) => number | null, idle: number | null = null) {
    const line = ({ series }: TaskRow) => {
      const points = new Map(series.map((point) => [Date.parse(point.at) / 1000, point]));
      return times.map((time) => {
        const point = points.get(time);
        return point ? value(point, time) : idle;
      });
    };
    return Object.fromEntries(shown.map((task) => [label(task), line(task)]));
  }
  const throughput = lines(({ completed, failed }, time) => (completed + failed) / elapsed(time), 0);
  return (
    <Card title="History" note={tasks.length > MAX_LINES && `The first ${MAX_LINES} tasks`}>
      <div class="charts">
        <Chart title="Throughput" times={times} format={perSecond} series={throughput} />
        <Chart title="Failure rate" times={times} format={percent} series={lines(failureRate)} />
        <Chart title="Mean duration" times={times} format={duration} series={lines((point) => point.durationMs)} />
      </div>
    </Card>
  );
}

const NO_ATTEMPTS = {
  completed: 0,
  failed: 0,
  deadLettered: 0,
  durationMs: null,
  durationP50Ms: null,
  durationP95Ms: null,
  longestMs: null,
  waitMs: null,
  waitP50Ms: null,
  waitP95Ms: null,
  errorTypes: [],
  series: [],
};

/** Adds the workflows whose jobs are all suspended, and so have finished no attempt. */
function allTasks({ tasks, suspended = [], truncated }: Report): TaskRow[] {
  if (truncated) return tasks; // a missing task may have attempts
  const rows = [...tasks];
  for (const { queue, taskName } of suspended) {
    if (taskName && !rows.some((row) => row.queue === queue && row.taskName === taskName))
      rows.push({ ...NO_ATTEMPTS, queue, taskName });
  }
  return rows;
}

/** The worker times a run and the database times a job, so the filter leaves a margin. A guess. */
const NEARLY = 0.9;

function LongestRun({ queue, taskName, longestMs }: TaskRow) {
  if (longestMs === null) return <span class="muted">{NONE}</span>;
  const minDurationMs = Math.floor(NEARLY * longestMs);
  return <a href={href('jobs', { queue, taskName, minDurationMs })}>{duration(longestMs)}</a>;
}

const columns: Column<TaskRow>[] = [
  {
    title: 'Task',
    cell: (row) => (
      <div class="lines">
        <TaskLink {...row} />
        <small>
          in <QueueLink queue={row.queue} />
        </small>
      </div>
    ),
  },
  { title: 'Usual error', kind: 'fill', cell: (row) => <ErrorSummary error={row.errorTypes[0]?.errorType} /> },
  {
    title: 'Failure rate',
    kind: 'number',
    cell: (row) => <Badge tone={keepsFailing(row) ? 'bad' : undefined}>{percent(failureRate(row))}</Badge>,
  },
  numeric('Failed', 'failed'),
  numeric(STATES.completed.label, 'completed'),
  numeric('p50 run', 'durationP50Ms', duration),
  numeric('p95 run', 'durationP95Ms', duration),
  { title: 'Longest run', kind: 'number', cell: (row) => <LongestRun {...row} /> },
  numeric('p50 wait', 'waitP50Ms', duration),
  numeric('p95 wait', 'waitP95Ms', duration),
  { title: 'Last completed', cell: (row) => time(row.lastCompletedAt).replace(/^\d+-(.*):00$/, '$1') },
];

export function Tasks() {
  const { queue } = useParams();
  const report = useReport(useMinutes(), queue);
  const { tasks = [], truncated } = report.data ?? {};
  return (
    <Page title="Tasks" note="Attempts on all brokers. A wait lasts until a job's first attempt." actions={<Ranges />}>
      <Filters>
        <Field label="Queue" name="queue" defaultValue={queue} />
      </Filters>
      {report.data && tasks.length > 0 && (
        <div class="last-on-phone">
          <History report={report.data} tasks={tasks} />
        </div>
      )}
      <Card title="Most failures first" note={truncated && `Only the first ${count(tasks.length)} are listed`}>
        <Loaded from={report}>
          {(found) => (
            <Table rows={allTasks(found)} columns={columns} empty="No worker has reported a task in this period." />
          )}
        </Loaded>
      </Card>
      <SuspendedJobs waits={report.data?.suspended} />
    </Page>
  );
}

export function Task() {
  const { queue = '', taskName = '' } = useParams();
  const recent = useReport(useMinutes(), queue);
  return (
    <Page
      title={taskName}
      note={
        <>
          Task of <QueueLink queue={queue} />
        </>
      }
      actions={
        <>
          <a class="button" href={href('jobs', { queue, taskName })}>
            List jobs
          </a>
          <Ranges />
        </>
      }
    >
      <Failures queue={queue} taskName={taskName} />
      <SuspendedJobs waits={recent.data?.suspended?.filter((wait) => wait.taskName === taskName)} />
      <Loaded from={recent}>
        {(report) => {
          const task = report.tasks.find((each) => each.taskName === taskName);
          if (!task) return <Empty>No attempt of this task has finished in this period.</Empty>;
          return (
            <>
              <Tiles
                items={{
                  'Failure rate': percent(failureRate(task)),
                  Failed: count(task.failed),
                  'Dead-lettered': <a href={href('dead-letters', { queue, taskName })}>{count(task.deadLettered)}</a>,
                  [STATES.completed.label]: count(task.completed),
                }}
              />
              <Tiles
                items={{
                  'Median run': duration(task.durationP50Ms),
                  'p95 run': duration(task.durationP95Ms),
                  'Longest run': <LongestRun {...task} />,
                  'Median wait': duration(task.waitP50Ms),
                  'p95 wait': duration(task.waitP95Ms),
                }}
              />
              <History report={report} tasks={[task]} />
            </>
          );
        }}
      </Loaded>
    </Page>
  );
}
