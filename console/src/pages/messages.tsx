import { clip, count, time, toIso } from '../lib/format';
import { parseExact } from '../lib/json';
import { usePoll } from '../lib/poll';
import { href, useParams } from '../lib/router';
import { STATES, STATUSES, type Status } from '../lib/states';
import { query, v1 } from '../lib/url';
import { ErrorText } from '../ui/failure';
import { Choice, Field, Filters } from '../ui/form';
import { Card, Facts, Json, Loaded, MessageLink, Page, Preview, QueueLink } from '../ui/layout';
import { PAGE_SIZE, Table, useCursor, type Column } from '../ui/table';
import { Deliveries, type Delivery, type Tracked } from './deliveries';
import { FindMessage } from './find-message';
import { WordBadge } from './job-state';
import { PushMessage } from './queue-actions';
import { TraceEvents } from './traces';

const STATUS_OPTIONS = [['', 'Any'], ...Object.entries(STATUSES).map(([value, { label }]) => [value, label])];

function StatusBadge({ message: { status, deliveries } }: { message: StoredMessage }) {
  const retrying = status === 'pending' && deliveries?.some(({ leased }) => !leased);
  return <WordBadge word={retrying ? STATES.retrying : STATUSES[status]} />;
}

export interface StoredMessage extends Tracked {
  id: string;
  partition: string;
  status: Status;
  createdAt: string;
  data: unknown;
  headers?: object;
  payloadAvailable: boolean;
}

export interface MessageList {
  messages: StoredMessage[];
  complete: boolean;
  pagination: { next: string | null };
}

/** The deliveries of the group that has received the message most often without finishing it. */
function mostDeliveries(deliveries: Delivery[] = []) {
  const [most] = [...deliveries].sort((a, b) => b.attempts - a.attempts);
  return count(most?.attempts) + (most?.leaseExpiries ? ` (${count(most.leaseExpiries)} expired)` : '');
}

const queueColumn: Column<StoredMessage> = {
  title: 'Queue',
  kind: 'name',
  cell: (row) => <QueueLink queue={row.queue} />,
};

/** In a list of one queue, the id gets the room of the queue's column. */
const columns = (oneQueue: boolean): Column<StoredMessage>[] => [
  { title: 'Stored', cell: (row) => time(row.createdAt) },
  { title: 'Transaction id', kind: oneQueue ? undefined : 'name', cell: (row) => <MessageLink to={row} /> },
  ...(oneQueue ? [] : [queueColumn]),
  { title: 'Partition', kind: 'name', cell: (row) => row.partition },
  { title: 'Offset', kind: 'number', cell: (row) => count(row.offset) },
  { title: 'State', cell: (row) => <StatusBadge message={row} /> },
  { title: 'Deliveries', kind: 'number', cell: (row) => mostDeliveries(row.deliveries) },
  {
    title: 'Payload',
    kind: 'fill',
    cell: (row) => (row.payloadAvailable ? <Preview value={row.data} /> : 'Not loaded'),
  },
];

/** Lists of messages refresh only on request, so that rows do not move while the user reads them. */
export const BROWSING = { parse: parseExact, atLeast: Infinity };

export function Messages() {
  const { queue, partition, status = '', from, to } = useParams();
  const filter = { queue, partition, status, from: toIso(from) ?? new Date(0).toISOString(), to: toIso(to) };
  const { after, pager } = useCursor(query(filter));
  const page = usePoll<MessageList>(v1`messages` + query({ ...filter, after, limit: PAGE_SIZE }), BROWSING);
  return (
    <Page
      title="Messages"
      note="Browsing does not consume messages."
      actions={
        <>
          <FindMessage queue={queue} partition={partition} />
          <PushMessage queue={queue} />
        </>
      }
    >
      <Filters>
        <Field label="Queue" name="queue" defaultValue={queue} />
        <Field label="Partition" name="partition" defaultValue={partition} />
        <Choice label="State" name="status" options={STATUS_OPTIONS} initial={status} />
        <Field label="From" name="from" type="datetime-local" defaultValue={from} />
        <Field label="To" name="to" type="datetime-local" defaultValue={to} />
      </Filters>
      <Card
        title="Newest first"
        note={
          page.data?.complete === false && 'The search reached its work limit. Narrow the filter to see every match.'
        }
      >
        <Loaded from={page}>
          {({ messages, pagination }) => (
            <>
              <Table rows={messages} columns={columns(!!queue)} empty="No messages match." />
              {pager(pagination.next)}
            </>
          )}
        </Loaded>
      </Card>
    </Page>
  );
}

interface Detail extends StoredMessage {
  traceId: string | null;
  producerSub: string | null;
  errorMessage?: string | null;
}

function Properties({ message }: { message: Detail }) {
  const { queue, partition } = message;
  return (
    <Card title="Properties">
      <Facts
        items={{
          State: <StatusBadge message={message} />,
          Queue: <QueueLink queue={queue} />,
          Partition: <a href={href('messages', { queue, partition })}>{partition}</a>,
          Offset: count(message.offset),
          Stored: time(message.createdAt),
          'Message id': message.id,
          'Trace id': message.traceId,
          Producer: message.producerSub,
          ...(message.errorMessage && { Error: <ErrorText error={message.errorMessage} /> }),
        }}
      />
    </Card>
  );
}

export function Message() {
  const { partitionId = '', transactionId = '', offset } = useParams();
  const detail = usePoll<Detail>(v1`messages/${partitionId}/${transactionId}` + query({ offset }), BROWSING);
  const traces = v1`traces/${partitionId}/${transactionId}`;
  return (
    <Page title={clip(transactionId, 200)} note="Message">
      <Loaded from={detail}>
        {(message) => (
          <>
            <div class="columns">
              <Properties message={message} />
              <Card title="Payload">
                <Json value={message.data} />
              </Card>
            </div>
            {message.headers && (
              <Card title="Headers">
                <Json value={message.headers} />
              </Card>
            )}
            <Deliveries message={message} />
          </>
        )}
      </Loaded>
      <TraceEvents key={traces} url={traces} />
    </Page>
  );
}
