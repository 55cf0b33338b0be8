import { count, QUEUE_MODE, seconds } from '../lib/format';
import { Badge, GroupLink, QueueLink } from '../ui/layout';
import { SearchTable } from '../ui/search-table';
import { numeric, type Column } from '../ui/table';

interface Consumer extends Record<'openPops' | 'pops' | 'messages' | 'held' | 'secondsSincePop', number> {
  name: string;
  queue: string;
  group: string;
  heldTasks: string[];
  secondsSinceDelivery: number | null;
}

const ago = (age: number) => (age === 0 ? 'Just now' : `${seconds(age)} ago`);

const idColumn: Column<Consumer> = {
  title: 'Consumer',
  sort: 'name',
  cell: ({ name }) => name || <span class="muted">(all without an id)</span>,
};
const groupColumn: Column<Consumer> = {
  title: 'Group',
  neededFor: ({ group }) => group !== QUEUE_MODE,
  kind: 'name',
  cell: ({ group, queue }) => <GroupLink group={group} queue={queue} />,
};
const queueColumn: Column<Consumer> = {
  title: 'Queue',
  kind: 'name',
  cell: ({ queue }) => <QueueLink queue={queue} />,
};

const activityColumns: Column<Consumer>[] = [
  {
    title: 'Holds',
    cell: ({ held, heldTasks }) => (
      <>
        {count(held)} <span class="muted">{heldTasks.join(', ')}</span>
      </>
    ),
  },
  {
    title: 'Last pop',
    kind: 'number',
    cell: (row) => (row.openPops > 0 ? <Badge tone="good">Polling</Badge> : ago(row.secondsSincePop)),
  },
  {
    title: 'Last delivery',
    kind: 'number',
    cell: ({ secondsSinceDelivery: age }) => (age === null ? <span class="muted">None</span> : ago(age)),
  },
  numeric('Open pops', 'openPops'),
  numeric('Pops', 'pops'),
  numeric('Messages', 'messages'),
];

/** The consumers of all queues, of one queue, or of one of its groups. */
export function Consumers({ queue, group }: { queue?: string; group?: string }) {
  return (
    <SearchTable
      title="Active consumers"
      note="On this broker, in the last 5 minutes"
      list="consumers"
      filter={{ queue, consumerGroup: group }}
      columns={[idColumn, ...(group ? [] : [groupColumn]), ...(queue ? [] : [queueColumn]), ...activityColumns]}
      empty="No consumer has popped recently."
    />
  );
}
