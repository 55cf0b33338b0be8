import { bytes, seconds, time } from '../lib/format';
import { href } from '../lib/router';
import { STATUSES } from '../lib/states';
import { SearchTable } from '../ui/search-table';
import { numeric, type Column } from '../ui/table';
import { Seek } from './seek';

interface Partition extends Record<'pending' | 'processing' | 'total' | 'retainedBytes' | 'lagSeconds', number> {
  name: string;
  newestMessage: string | null;
}

/** The partitions of a queue, with the backlog of one group or of the slowest. */
export function Partitions({ queue, group }: { queue: string; group?: string }) {
  const columns: Column<Partition>[] = [
    {
      title: 'Name',
      sort: 'name',
      cell: ({ name }) => <a href={href('messages', { queue, partition: name })}>{name}</a>,
    },
    numeric(STATUSES.pending.label, 'pending'),
    numeric(STATUSES.processing.label, 'processing'),
    { ...numeric('Oldest waiting', 'lagSeconds', seconds), sort: undefined },
    numeric('Stored', 'total'),
    numeric('Size', 'retainedBytes', bytes),
    { title: 'Last push', kind: 'number', cell: (row) => time(row.newestMessage) },
  ];
  if (group)
    columns.push({
      title: '',
      kind: 'controls',
      cell: ({ name }) => <Seek group={group} queue={queue} partition={name} />,
    });
  return (
    <SearchTable
      title="Partitions"
      list="partitions"
      filter={{ queue, consumerGroup: group }}
      columns={columns}
      empty="The first push creates a partition."
    />
  );
}
