import { bytes, perSecond, seconds } from '../lib/format';
import { RATE_MINUTES, useRates, useStrategies } from '../lib/queue-facts';
import { STATUSES } from '../lib/states';
import { Badge, Page, QueueLink } from '../ui/layout';
import { SearchTable } from '../ui/search-table';
import { numeric, type Column } from '../ui/table';
import { ReasonBadge, useUrgentConditions } from './conditions';
import { CreateQueue } from './queue-actions';

type Count = 'partitions' | 'pending' | 'processing' | 'deadLetter' | 'total' | 'retainedBytes' | 'oldestSeconds';

export type QueueRow = { name: string; paused: boolean; keyed: boolean } & Record<Count, number>;

const counts: Column<QueueRow>[] = [
  numeric('Partitions', 'partitions'),
  numeric(STATUSES.pending.label, 'pending'),
  numeric(STATUSES.processing.label, 'processing'),
  numeric('Oldest waiting', 'oldestSeconds', seconds),
  numeric('Dead letters', 'deadLetter'),
  numeric('Stored', 'total'),
  numeric('Size', 'retainedBytes', bytes),
];

export function Queues() {
  const ratesOf = useRates();
  const strategyOf = useStrategies();
  const urgent = useUrgentConditions().data?.conditions;
  const columns: Column<QueueRow>[] = [
    {
      title: 'Name',
      sort: 'name',
      cell: ({ name, paused }) => {
        const worst = urgent?.find(({ queue }) => queue === name);
        return (
          <>
            {paused ? <Badge tone="warn">Paused</Badge> : worst && <ReasonBadge {...worst} />}{' '}
            <QueueLink queue={name} />
          </>
        );
      },
    },
    { title: 'Pushed', kind: 'number', cell: ({ name }) => perSecond(ratesOf(name).pushPerSecond) },
    { title: 'Delivered', kind: 'number', cell: ({ name }) => perSecond(ratesOf(name).popPerSecond) },
    ...counts,
  ];
  if (strategyOf) {
    columns.push({ title: 'Strategy', kind: 'name', cell: ({ name, keyed }) => strategyOf(name, keyed) });
  }
  return (
    <Page
      title="Queues"
      note={`Rates cover the last ${RATE_MINUTES} minutes on all brokers.`}
      actions={<CreateQueue />}
    >
      <SearchTable
        title="All queues"
        list="queues"
        columns={columns}
        empty="There are no queues yet. Create one, or push a message."
      />
    </Page>
  );
}
