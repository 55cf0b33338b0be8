// The messages of a queue that have failed and wait for their next delivery.
import { useState } from 'preact/hooks';
import { count, plural, QUEUE_MODE, time } from '../lib/format';
import { usePoll } from '../lib/poll';
import { runBulk } from '../lib/selection';
import { query, v1 } from '../lib/url';
import { Action, type Progress } from '../ui/dialog';
import { ErrorSummary, ErrorText } from '../ui/failure';
import { Card, Facts, GroupLink, JobLink, Loaded, TaskLink } from '../ui/layout';
import { Table, type Column } from '../ui/table';

interface Retry {
  partition: string;
  offset: number;
  consumerGroup: string;
  attempts: number;
  priority: number | null;
  retryAt: string;
  lastError: string | null;
  jobId: string | null;
  taskName: string | null;
  errorType: string | null;
}

/** The list by due time has a limit but no cursor, so it grows instead of paging. */
const FIRST_LIMIT = 10;
const MAX_LIMIT = 1000;

/** A long list with its tracebacks can have megabytes. */
const LONG_LIST_INTERVAL_MS = 15_000;

function View({ queue, retry }: { queue: string; retry: Retry }) {
  return (
    <Action label="View" title="Retrying message" wide>
      <Facts
        items={{
          ...(retry.jobId && { Job: <JobLink queue={queue} jobId={retry.jobId} /> }),
          ...(retry.taskName && { Task: <TaskLink queue={queue} taskName={retry.taskName} /> }),
          ...(retry.errorType && { 'Error type': retry.errorType }),
          Partition: retry.partition,
          Offset: count(retry.offset),
          Group: <GroupLink group={retry.consumerGroup} queue={queue} />,
          Priority: count(retry.priority),
          Attempts: count(retry.attempts),
          Due: time(retry.retryAt),
        }}
      />
      <ErrorText error={retry.lastError} open />
    </Action>
  );
}

const columns = (queue: string): Column<Retry>[] => [
  { title: 'Due', cell: (row) => time(row.retryAt) },
  {
    title: 'Message',
    cell: ({ jobId, taskName, offset, partition }) => (
      <div class="lines">
        {taskName && <TaskLink queue={queue} taskName={taskName} />}
        {jobId && <JobLink queue={queue} jobId={jobId} />}
        {!taskName && !jobId && <span>Offset {count(offset)}</span>}
        <small>Partition {partition}</small>
      </div>
    ),
  },
  { title: 'Last error', kind: 'fill', cell: (row) => <ErrorSummary error={row.lastError} /> },
  {
    title: 'Group',
    neededFor: (row) => row.consumerGroup !== QUEUE_MODE,
    kind: 'name',
    cell: (row) => <GroupLink group={row.consumerGroup} queue={queue} />,
  },
  { title: 'Attempts', kind: 'number', cell: (row) => count(row.attempts) },
  { title: 'Priority', kind: 'number', cell: (row) => count(row.priority) },
  { title: '', kind: 'controls', cell: (row) => <View queue={queue} retry={row} /> },
];

function RunRetries({ queue }: { queue: string }) {
  const describe = (messages: number) => `Retried ${plural(messages, 'message')}`;
  const run = (_: unknown, progress: Progress) =>
    runBulk([{ url: v1`resources/queues/${queue}/retrying/run`, body: {} }], describe, progress);
  return (
    <Action label="Retry all now" run={run}>
      <p>
        Every waiting retry of <b>{queue}</b> becomes due now, in all groups, including those that are not listed. A
        message that fails again uses up one of its retries.
      </p>
    </Action>
  );
}

export function Retrying({ queue }: { queue: string }) {
  const [limit, setLimit] = useState(FIRST_LIMIT);
  const list = usePoll<{ messages: Retry[]; truncated: boolean }>(
    v1`resources/queues/${queue}/retrying` + query({ limit }),
    {
      atLeast: limit > FIRST_LIMIT ? LONG_LIST_INTERVAL_MS : 0,
    },
  );
  const any = !!list.data?.messages.length;
  const isGrowing = limit > FIRST_LIMIT && !list.data;
  if (!any && !isGrowing && !list.error) return null;
  return (
    <Card title="Retrying" note={any && 'Next due first'} actions={any && <RunRetries queue={queue} />}>
      <Loaded from={list}>
        {({ messages, truncated }) => (
          <>
            <Table rows={messages} columns={columns(queue)} empty="No message is waiting for a retry." />
            {truncated && (
              <footer>
                <span class="muted">Only the first {count(messages.length)} are listed.</span>
                {limit < MAX_LIMIT && <button onClick={() => setLimit(limit * 10)}>Show more</button>}
              </footer>
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}
