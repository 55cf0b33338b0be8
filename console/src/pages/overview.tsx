import { count, QUEUE_MODE, seconds } from '../lib/format';
import { usePoll } from '../lib/poll';
import { href } from '../lib/router';
import { STATUSES } from '../lib/states';
import { v1 } from '../lib/url';
import { Badge, Card, Empty, Loaded, Page, Tiles } from '../ui/layout';
import { describeAge, type SearchResult } from '../ui/search-table';
import { Table } from '../ui/table';
import { useUrgentConditions } from './conditions';
import { groupColumns, type GroupRow } from './groups';
import { Health } from './health';
import { NeedsAction } from './needs-action';
import { CreateQueue, PushMessage } from './queue-actions';
import type { QueueRow } from './queues';
import { SuspendedJobs } from './suspended';
import { useReport } from './tasks';
import { Traffic } from './traffic';
import { useWorkers } from './workers';

interface Totals {
  queues: number;
  messages: { pending: number; processing: number; deadLetter: number };
  statsAge: number;
}

function WorkerCount() {
  const counts = useWorkers({ limit: 1 }).data?.counts;
  return (
    <a href={href('workers')}>
      {count(counts?.live)} {!!counts?.lost && <Badge tone="bad">{count(counts.lost)} lost</Badge>}
    </a>
  );
}

const FirstStep = () => (
  <Card title="Get started" actions={<CreateQueue />}>
    <Empty>
      There are no queues yet. Start a worker that connects to <code>{location.href.replace(/\/?#.*|\/$/, '')}</code>,
      or create a queue and push a message to it.
    </Empty>
  </Card>
);

const backlogColumns = groupColumns.map((column) =>
  column.title === 'Group' ? { ...column, neededFor: ({ name }: GroupRow) => name !== QUEUE_MODE } : column,
);

export function Overview() {
  const totals = usePoll<Totals>(v1`resources/overview?stats=cached`);
  const urgent = useUrgentConditions();
  const oldest = usePoll<SearchResult<QueueRow>>(v1`resources/search/queues?sort=oldestSeconds&limit=1`);
  const groups = usePoll<SearchResult<GroupRow>>(v1`resources/search/groups?sort=lag&limit=5`);
  const suspended = useReport(1).data?.suspended;
  return (
    <Page title="Overview" note={describeAge(totals.data?.statsAge)} actions={<PushMessage />}>
      <Loaded from={totals}>
        {({ queues, messages }) => (
          <Tiles
            items={{
              Workers: <WorkerCount />,
              Queues: <a href={href('queues')}>{count(queues)}</a>,
              [STATUSES.pending.label]: (
                <a href={href('queues', { 'queues.sort': 'pending' })}>{count(messages.pending)}</a>
              ),
              [STATUSES.processing.label]: count(messages.processing),
              'Oldest waiting': seconds(oldest.data && (oldest.data.rows[0]?.oldestSeconds ?? 0)),
              'Dead letters': <a href={href('dead-letters')}>{count(messages.deadLetter)}</a>,
            }}
          />
        )}
      </Loaded>
      {totals.data?.queues === 0 && <FirstStep />}
      <NeedsAction report={urgent} />
      <SuspendedJobs waits={suspended} limit={8} />
      <Traffic />
      <div class="columns wide-first">
        <Card title="Largest backlogs">
          <Loaded from={groups}>
            {({ rows }) => (
              <Table rows={rows} columns={backlogColumns} empty="Nothing has consumed from a queue yet." />
            )}
          </Loaded>
        </Card>
        <Health snapshotSeconds={urgent.data?.oldestSnapshotSeconds} />
      </div>
    </Page>
  );
}
