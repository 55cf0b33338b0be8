import { useState } from 'preact/hooks';
import { groupName, time } from '../lib/format';
import { parseExact } from '../lib/json';
import { usePoll } from '../lib/poll';
import { href, useParams } from '../lib/router';
import { query, v1 } from '../lib/url';
import { Action } from '../ui/dialog';
import { Field, Filters } from '../ui/form';
import { Badge, Card, Facts, Json, Loaded, MessageLink, Page, Preview, type MessageAddress } from '../ui/layout';
import { numeric, OffsetPager, PAGE_SIZE, Table, type Column } from '../ui/table';

interface TraceEvent extends MessageAddress {
  createdAt: string;
  eventType: string;
  queue: string | null;
  consumerGroup: string;
  worker: string | null;
  names: string[];
  data: unknown;
}

const traceLink = (name: string) => <a href={href('traces', { name })}>{name}</a>;

const eventColumns: Column<TraceEvent>[] = [
  { title: 'Time', cell: (row) => time(row.createdAt) },
  {
    title: 'Event',
    kind: 'name',
    cell: (row) => <Badge tone={row.eventType === 'error' ? 'bad' : 'info'}>{row.eventType}</Badge>,
  },
  { title: 'Message', kind: 'name', cell: (row) => <MessageLink to={row} /> },
  { title: 'Group', kind: 'name', cell: (row) => groupName(row.consumerGroup) },
  {
    title: 'Traces',
    kind: 'name',
    cell: (row) => row.names.map((name, index) => [index > 0 && ', ', traceLink(name)]),
  },
  { title: 'Data', kind: 'fill', cell: (row) => <Preview value={row.data} /> },
  {
    title: '',
    kind: 'controls',
    cell: (row) => (
      <Action label="View" title="Trace event">
        <Facts items={{ Time: row.createdAt, Queue: row.queue, Worker: row.worker }} />
        <Json value={row.data} />
      </Action>
    ),
  },
];

export function TraceEvents({ url }: { url: string }) {
  const [offset, setOffset] = useState(0);
  const page = usePoll<{ traces: TraceEvent[]; total: number }>(url + query({ offset, limit: PAGE_SIZE }), {
    parse: parseExact,
  });
  return (
    <Card title="Trace events" note="Oldest first">
      <Loaded from={page}>
        {({ traces, total }) => (
          <>
            <Table rows={traces} columns={eventColumns} empty="No consumer has recorded an event here." />
            <OffsetPager offset={offset} total={total} onChange={setOffset} />
          </>
        )}
      </Loaded>
    </Card>
  );
}

interface TraceName {
  name: string;
  count: number;
  messageCount: number;
  lastSeen: string;
}

const nameColumns: Column<TraceName>[] = [
  { title: 'Name', cell: (row) => traceLink(row.name) },
  numeric('Events', 'count'),
  numeric('Messages', 'messageCount'),
  { title: 'Last event', kind: 'number', cell: (row) => time(row.lastSeen) },
];

function TraceNames() {
  const [offset, setOffset] = useState(0);
  const page = usePoll<{ names: TraceName[]; total: number }>(v1`traces/names` + query({ offset, limit: PAGE_SIZE }));
  return (
    <Card title="All traces">
      <Loaded from={page}>
        {({ names, total }) => (
          <>
            <Table rows={names} columns={nameColumns} empty="No consumer has recorded a named trace." />
            <OffsetPager offset={offset} total={total} onChange={setOffset} />
          </>
        )}
      </Loaded>
    </Card>
  );
}

export function Traces() {
  const { name } = useParams();
  return (
    <Page title="Traces" note="A trace name links the events that consumers record, across messages and queues.">
      <Filters>
        <Field label="Trace name" name="name" defaultValue={name} />
      </Filters>
      {name ? <TraceEvents key={name} url={v1`traces/by-name/${name}`} /> : <TraceNames />}
    </Page>
  );
}
