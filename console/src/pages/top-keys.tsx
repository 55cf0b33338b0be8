// The keys, usually customers, that have the most jobs in a queue and that wait longest.
import { seconds, since } from '../lib/format';
import { usePoll } from '../lib/poll';
import { href } from '../lib/router';
import { STATES } from '../lib/states';
import { v1 } from '../lib/url';
import { Card, Loaded } from '../ui/layout';
import { numeric, Table, type Column } from '../ui/table';

interface Key extends Record<'backlog' | 'running' | 'weight', number> {
  key: string;
  waitSeconds: number | null;
}

interface Report extends Record<'busiest' | 'longestWaiting', Key[]> {
  rankedAt: string | null;
  partial: boolean;
}

const columns = (queue: string): Column<Key>[] => [
  { title: 'Key', kind: 'fill', cell: ({ key }) => <a href={href('messages', { queue, partition: key })}>{key}</a> },
  numeric('Backlog', 'backlog'),
  numeric('Wait', 'waitSeconds', seconds),
  numeric('Weight', 'weight'),
  numeric(STATES.running.label, 'running'),
];

export function TopKeys({ queue }: { queue: string }) {
  return (
    <Loaded from={usePoll<Report>(v1`resources/queues/${queue}/top-keys`, { atLeast: 10_000 })}>
      {({ busiest, longestWaiting, rankedAt, partial }) => {
        if (busiest.length === 0 && longestWaiting.length === 0) return null;
        const note = partial ? 'Among the first 2,000' : rankedAt && `Chosen ${since(rankedAt)} ago`;
        return (
          <div class="columns">
            <Card title="Busiest keys" note={note}>
              <Table rows={busiest} columns={columns(queue)} empty="No key has a backlog." />
            </Card>
            <Card title="Longest-waiting keys" note={note}>
              <Table rows={longestWaiting} columns={columns(queue)} empty="No due job is waiting." />
            </Card>
          </div>
        );
      }}
    </Loaded>
  );
}
