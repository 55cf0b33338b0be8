import { bytes, seconds } from '../lib/format';
import { Page, QueueLink } from '../ui/layout';
import { SearchTable } from '../ui/search-table';
import { numeric, type Column } from '../ui/table';
import { CreateQueue } from './queue-actions';

type Count = 'partitions' | 'pending' | 'processing' | 'deadLetter' | 'total' | 'retainedBytes' | 'lagSeconds';

const columns: Column<{ name: string } & Record<Count, number>>[] = [
  { title: 'Name', sort: 'name', cell: (row) => <QueueLink queue={row.name} /> },
  numeric('Partitions', 'partitions'),
  numeric('Pending', 'pending'),
  numeric('Processing', 'processing'),
  numeric('Oldest waiting', 'lagSeconds', seconds),
  numeric('Dead letters', 'deadLetter'),
  numeric('Stored', 'total'),
  numeric('Size', 'retainedBytes', bytes),
];

export function Queues() {
  return (
    <Page title="Queues" actions={<CreateQueue />}>
      <SearchTable
        title="All queues"
        list="queues"
        columns={columns}
        empty="There are no queues yet. Create one, or push a message."
      />
    </Page>
  );
}
