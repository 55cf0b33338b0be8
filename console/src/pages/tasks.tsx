// What each task has done lately, according to the acks of its workers.
import { count, percent, perSecond, seconds } from '../lib/format';
import { usePoll } from '../lib/poll';
import { href, setParams, useParams } from '../lib/router';
import { query, v1 } from '../lib/url';
import { Chart } from '../ui/chart';
import { ErrorSummary } from '../ui/failure';
import { Field, Filters } from '../ui/form';
import { Badge, Card, Empty, Loaded, Page, QueueLink, TaskLink, Tiles } from '../ui/layout';
import { numeric, Table, type Column } from '../ui/table';
import { Failures } from './failures';

type Metrics = Record<'completed' | 'failed' | 'deadLettered', number> &
  Record<'durationMs' | 'longestMs' | 'waitMs', number | null>;

interface TaskRow extends Metrics {
  queue: string;
  taskName: string;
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
}

export const useReport = (minutes: number, queue?: string) =>
  usePoll<Report>(v1`tasks` + query({ queue, minutes }), { atLeast: 10_000 });

const duration = (ms?: number | null) => seconds(ms && ms / 1000);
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

const columns: Column<TaskRow>[] = [
  { title: 'Task', cell: (row) => <TaskLink {...row} /> },
  { title: 'Queue', kind: 'name', cell: (row) => <QueueLink queue={row.queue} /> },
  { title: 'Usual error', kind: 'fill', cell: (row) => <ErrorSummary error={row.errorTypes[0]?.errorType} /> },
  {
    title: 'Failure rate',
    kind: 'number',
    cell: (row) => <Badge tone={keepsFailing(row) ? 'bad' : undefined}>{percent(failureRate(row))}</Badge>,
  },
  numeric('Failed', 'failed'),
  numeric('Completed', 'completed'),
  numeric('Duration', 'durationMs', duration),
  numeric('Wait', 'waitMs', duration),
];

export function Tasks() {
  const { queue } = useParams();
  const report = useReport(useMinutes(), queue);
  const { tasks = [], truncated } = report.data ?? {};
  return (
    <Page title="Tasks" note="Attempts on all brokers, with their mean times." actions={<Ranges />}>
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
          {() => <Table rows={tasks} columns={columns} empty="No worker has reported a task in this period." />}
        </Loaded>
      </Card>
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
      <Loaded from={recent}>
        {(report) => {
          const task = report.tasks.find((each) => each.taskName === taskName);
          if (!task) return <Empty>No worker has reported this task in this period.</Empty>;
          return (
            <>
              <Tiles
                items={{
                  'Failure rate': percent(failureRate(task)),
                  Failed: count(task.failed),
                  'Dead-lettered': <a href={href('dead-letters', { queue, taskName })}>{count(task.deadLettered)}</a>,
                  Completed: count(task.completed),
                  'Mean duration': duration(task.durationMs),
                  Longest: duration(task.longestMs),
                  'Mean wait': duration(task.waitMs),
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
