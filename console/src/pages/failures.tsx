// The retrying messages and dead letters of a queue, grouped by task, error type and place.
import { count, NONE, plural } from '../lib/format';
import { usePoll, type Resource } from '../lib/poll';
import { href } from '../lib/router';
import { bounded, runBulk, UNNAMED } from '../lib/selection';
import { STATES } from '../lib/states';
import { v1 } from '../lib/url';
import { Action, type Progress } from '../ui/dialog';
import { ErrorSummary, ErrorText, HookWarning } from '../ui/failure';
import { Card, Empty, Facts, Loaded, TaskLink } from '../ui/layout';
import { Table, type Column } from '../ui/table';

interface Group {
  taskName: string | null;
  errorType: string | null;
  errorPlace: string | null;
  retrying: number;
  deadLetters: number;
  example: string | null;
}

function RetryGroup({ queue, group, atLeast }: { queue: string; group: Group; atLeast: boolean }) {
  const body = { taskName: group.taskName ?? '', errorType: group.errorType ?? '', errorPlace: group.errorPlace ?? '' };
  const commands = [
    { url: v1`resources/queues/${queue}/retrying/run`, body },
    { url: v1`dlq/replay`, body: { ...body, queue, toGroup: true } },
  ];
  const run = (_: unknown, progress: Progress) => runBulk(commands, (n) => `Retried ${plural(n, 'job')}`, progress);
  return (
    <Action
      label="Retry all"
      title={`Retry ${bounded(plural(group.retrying + group.deadLetters, 'job'), atLeast)}`}
      wide
      run={run}
    >
      <Facts
        items={{
          Queue: queue,
          Task: group.taskName ?? UNNAMED,
          'Error type': group.errorType ?? UNNAMED,
          'Raised at': group.errorPlace,
        }}
      />
      <ErrorText error={group.example} />
      <p>
        Waiting retries with this task, error type and place become due now. Dead letters return to the consumer group
        in which they failed.
      </p>
      {group.deadLetters > 0 && <HookWarning queue={queue} />}
    </Action>
  );
}

const columns = (queue: string, oneTask: boolean, atLeast: boolean): Column<Group>[] => [
  {
    title: 'Error type',
    cell: ({ taskName, errorType }) => (
      <div class="lines">
        <b>{errorType ?? UNNAMED}</b>
        {!oneTask && taskName && <TaskLink queue={queue} taskName={taskName} />}
      </div>
    ),
  },
  { title: 'Raised at', neededFor: (row) => !!row.errorPlace, cell: (row) => <code>{row.errorPlace ?? NONE}</code> },
  {
    title: 'Example',
    kind: 'fill',
    cell: (row) =>
      row.example ? (
        <ErrorSummary error={row.example} />
      ) : (
        <span class="muted">Postponed, or no error was reported</span>
      ),
  },
  { title: STATES.retrying.label, kind: 'number', cell: (row) => bounded(count(row.retrying), atLeast) },
  {
    title: 'Dead letters',
    kind: 'number',
    cell: ({ taskName, errorType, errorPlace, deadLetters }) => (
      <a
        href={href('dead-letters', {
          queue,
          taskName: taskName ?? UNNAMED,
          errorType: errorType ?? UNNAMED,
          errorPlace: errorPlace ?? UNNAMED,
        })}
      >
        {bounded(count(deadLetters), atLeast)}
      </a>
    ),
  },
  {
    title: '',
    kind: 'controls',
    cell: (row) => (
      <>
        <Action label="View" title="Example of the error" wide>
          <ErrorText error={row.example} open />
        </Action>
        <RetryGroup queue={queue} group={row} atLeast={atLeast} />
      </>
    ),
  },
];

export interface FailureReport {
  groups: Group[];
  atLeast: boolean;
}

export const useFailures = (queue: string, atLeast = 10_000) =>
  usePoll<FailureReport>(v1`resources/queues/${queue}/failures`, { atLeast });

interface Props {
  queue: string;
  taskName?: string;
}

export const Failures = (props: Props) => <FailureGroups {...props} report={useFailures(props.queue)} />;

/** The failures of one task, or those of a whole queue. */
export function FailureGroups({ queue, taskName, report }: Props & { report: Resource<FailureReport> }) {
  if (!taskName && !report.error && report.data?.groups.length === 0)
    return <Empty>No message is retrying or dead.</Empty>;
  return (
    <Card title="Failures" note="Largest group first">
      <Loaded from={report}>
        {({ groups, atLeast }) => (
          <Table
            rows={groups.filter((group) => !taskName || group.taskName === taskName)}
            columns={columns(queue, !!taskName, atLeast)}
            empty={
              atLeast
                ? 'The queue has too many failures to count them all, and this task is not among the counted ones.'
                : 'No job of this task is retrying or dead.'
            }
          />
        )}
      </Loaded>
    </Card>
  );
}
