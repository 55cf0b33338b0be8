import { useState } from 'preact/hooks';
import { send } from '../lib/api';
import { count, groupName, plural, QUEUE_MODE, time } from '../lib/format';
import { usePoll } from '../lib/poll';
import { href, useParams } from '../lib/router';
import { bounded, runBulk, select, selectionQuery, type Selection } from '../lib/selection';
import { query, v1 } from '../lib/url';
import { Action, type Progress } from '../ui/dialog';
import { ErrorSummary, ErrorText, FailureFields, HookWarning } from '../ui/failure';
import { Choice, Field, Filters, type Values } from '../ui/form';
import {
  Card,
  Facts,
  Headers,
  JobLink,
  Json,
  Loaded,
  MessageLink,
  Page,
  Preview,
  TaskLink,
  type MessageAddress,
} from '../ui/layout';
import { PAGE_SIZE, Table, useCursor, type Column } from '../ui/table';
import { argumentsOf } from './job-model';
import { BROWSING } from './messages';

interface DeadLetter extends MessageAddress {
  id: string;
  queue: string;
  partition: string;
  consumerGroup: string;
  errorMessage: string | null;
  offset: number;
  retryCount: number;
  failedAt: string;
  data: unknown;
  headers?: object;
  payloadAvailable: boolean;
  jobId?: string;
  taskName?: string;
  errorType?: string;
}

interface Listing {
  messages: DeadLetter[];
  total: number;
  atLeast?: boolean;
  pagination: { next: string | null };
}

function replay(selection: Selection | { ids: string[] }, { toGroup }: Values, progress: Progress) {
  const body = { ...selection, toGroup: toGroup === 'true' };
  return runBulk([{ url: v1`dlq/replay`, body }], (n) => `Replayed ${plural(n, 'dead letter')}`, progress);
}

const deleted = (letters: number) => `Deleted ${plural(letters, 'dead letter')}`;

async function remove(url: string) {
  return `${deleted((await send<{ deleted: number }>('DELETE', url)).deleted)}.`;
}

const RECIPIENTS = Object.entries({ true: 'Only the group that failed', false: 'Every consumer group' });

function BulkActions({ filter, total, selected }: { filter: Selection; total: string; selected: DeadLetter[] }) {
  const ids = selected.map(({ id }) => id);
  const needsQueue = filter.queue ? undefined : 'Filter by a queue first';
  const effect = (
    <>
      <p>The messages return to the end of their partitions, oldest first.</p>
      <Choice label="Deliver to" name="toGroup" options={RECIPIENTS} initial="true" />
    </>
  );
  return (
    <>
      <Action
        label="Replay selected"
        title={`Replay ${plural(ids.length, 'dead letter')}`}
        unavailable={ids.length > 0 ? undefined : 'Select dead letters first'}
        run={(values, progress) => replay({ ids }, values, progress)}
      >
        {effect}
        {[...new Set(selected.map(({ queue }) => queue))].map((queue) => (
          <HookWarning queue={queue} />
        ))}
      </Action>
      <Action
        label="Replay all"
        title={`Replay ${total} of ${filter.queue}`}
        unavailable={needsQueue}
        run={(values, progress) => replay(filter, values, progress)}
      >
        {effect}
        {filter.queue && <HookWarning queue={filter.queue} />}
      </Action>
      <Action
        label="Delete all"
        danger
        confirm={filter.queue}
        unavailable={needsQueue}
        run={(_, progress) => runBulk([{ url: v1`dlq/delete`, body: filter }], deleted, progress)}
      >
        <p>This permanently deletes every dead letter that matches the filter: {total} when the list was loaded.</p>
        <p>Their jobs cannot be retried afterwards.</p>
      </Action>
    </>
  );
}

function RowActions({ letter }: { letter: DeadLetter }) {
  return (
    <>
      <Action label="View" title="Dead letter" wide>
        <Facts
          items={{
            ...(letter.taskName && { Task: <TaskLink queue={letter.queue} taskName={letter.taskName} /> }),
            ...(letter.jobId && { Job: <JobLink queue={letter.queue} jobId={letter.jobId} /> }),
            ...(letter.errorType && { 'Error type': letter.errorType }),
            Message: <MessageLink to={letter} />,
            Queue: letter.queue,
            Partition: letter.partition,
            Offset: count(letter.offset < 0 ? null : letter.offset),
            Group: groupName(letter.consumerGroup),
            Retries: letter.retryCount,
          }}
        />
        <ErrorText error={letter.errorMessage} open />
        <Headers value={letter.headers} />
        <p class="muted">Payload</p>
        {letter.payloadAvailable ? <Json value={letter.data} /> : <p>Open the message to see its payload.</p>}
      </Action>
      <Action
        label="Delete"
        danger
        run={() =>
          remove(v1`messages/${letter.partitionId}/${letter.transactionId}` + query({ offset: letter.offset }))
        }
      >
        <p>
          This permanently deletes the dead letters of <b>{letter.transactionId}</b> in all consumer groups.
        </p>
        {letter.jobId && (
          <p class="warning">
            The job <b>{letter.jobId}</b> stays dead, and cannot be retried afterwards.
          </p>
        )}
      </Action>
    </>
  );
}

function Source({ letter: { queue, partition, consumerGroup }, oneQueue }: { letter: DeadLetter; oneQueue: boolean }) {
  return (
    <div class="lines">
      {!oneQueue && <a href={href('dead-letters', { queue })}>{queue}</a>}
      <small>
        Partition <a href={href('dead-letters', { queue, partition })}>{partition}</a>
      </small>
      {consumerGroup !== QUEUE_MODE && (
        <small>
          Group <a href={href('dead-letters', { queue, consumerGroup })}>{groupName(consumerGroup)}</a>
        </small>
      )}
    </div>
  );
}

const previewOf = ({ taskName, data }: DeadLetter) => (taskName ? argumentsOf(data) : data);

const columns = (oneQueue: boolean): Column<DeadLetter>[] => [
  {
    title: 'Message',
    kind: 'id',
    cell: (row) => (
      <div class="lines">
        {row.taskName && <TaskLink queue={row.queue} taskName={row.taskName} />}
        {row.jobId ? <JobLink queue={row.queue} jobId={row.jobId} /> : <MessageLink to={row} />}
        {row.payloadAvailable ? <Preview value={previewOf(row)} /> : <small>Payload not loaded</small>}
        <small>Failed {time(row.failedAt)}</small>
      </div>
    ),
  },
  { title: 'Error', kind: 'fill', cell: (row) => <ErrorSummary error={row.errorMessage} /> },
  { title: 'Source', cell: (row) => <Source letter={row} oneQueue={oneQueue} /> },
  { title: '', kind: 'controls', cell: (row) => <RowActions letter={row} /> },
];

/** Returns the selected ones among `letters`, and the column of checkboxes that selects them. */
function useSelection(letters: DeadLetter[]): [DeadLetter[], Column<DeadLetter>] {
  const [checked, setChecked] = useState<string[]>([]);
  const all = letters.map(({ id }) => id);
  const selected = all.filter((id) => checked.includes(id));
  const checkbox = (label: string, ids: string[]) => (
    <input
      type="checkbox"
      aria-label={label}
      checked={ids.every((id) => selected.includes(id))}
      onChange={({ currentTarget }) =>
        setChecked(currentTarget.checked ? [...selected, ...ids] : selected.filter((id) => !ids.includes(id)))
      }
    />
  );
  return [
    letters.filter(({ id }) => selected.includes(id)),
    { title: checkbox('Select this page', all), cell: (row) => checkbox(`Select ${row.transactionId}`, [row.id]) },
  ];
}

export function DeadLetters() {
  const { queue, consumerGroup, partition, taskName, errorType, errorPlace, error } = useParams();
  const filter = select({ queue, consumerGroup, partition, ...(queue && { taskName, errorType, errorPlace, error }) });
  const { after, pager } = useCursor(selectionQuery(filter));
  const page = usePoll<Listing>(v1`dlq` + selectionQuery(filter, { after, limit: PAGE_SIZE }), BROWSING);
  const total = page.data?.total ?? 0;
  // With a filter by task or error, the broker does not count the earlier pages.
  const atLeast = page.data?.atLeast || !!(after && (taskName || errorType || errorPlace || error));
  const amount = bounded(plural(total, 'dead letter'), atLeast);
  const [selected, checkboxes] = useSelection(page.data?.messages ?? []);
  return (
    <Page
      title="Dead letters"
      note="Filter by a queue to search its dead letters by task and error, or to replay or delete them all."
    >
      <Filters>
        <Field label="Queue" name="queue" defaultValue={queue} />
        <Field label="Partition" name="partition" defaultValue={partition} />
        <Field label="Consumer group" name="consumerGroup" defaultValue={consumerGroup} />
        {queue && (
          <>
            <Field label="Task" name="taskName" defaultValue={taskName} />
            <FailureFields />
          </>
        )}
      </Filters>
      <Card
        title="Newest first"
        note={page.data && amount}
        actions={(total > 0 || atLeast) && <BulkActions filter={filter} total={amount} selected={selected} />}
      >
        <Loaded from={page}>
          {({ messages, pagination }) => (
            <>
              <Table
                rows={messages}
                columns={[checkboxes, ...columns(!!queue)]}
                empty={
                  pagination.next ? 'No match so far. The next page continues the search.' : 'No dead letters match.'
                }
              />
              {pager(pagination.next)}
            </>
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
