import { send } from '../lib/api';
import { count, groupName, plural, QUEUE_MODE, seconds } from '../lib/format';
import { usePoll, type Resource } from '../lib/poll';
import { navigate, useParams } from '../lib/router';
import { STATUSES } from '../lib/states';
import { v1 } from '../lib/url';
import { Action } from '../ui/dialog';
import { GroupLink, Loaded, Page, QueueLink, Tiles } from '../ui/layout';
import { CountedAt, InStep } from '../ui/moment';
import { SearchTable } from '../ui/search-table';
import { numeric, type Column } from '../ui/table';
import { BacklogHistory } from './backlog';
import { Consumers } from './consumers';
import { Partitions } from './partitions';
import { Seek } from './seek';

export interface GroupRow {
  name: string;
  queue: string;
  lag: number;
  oldestSeconds: number;
}

export const groupColumns: Column<GroupRow>[] = [
  { title: 'Group', sort: 'name', cell: (row) => <GroupLink group={row.name} queue={row.queue} /> },
  { title: 'Queue', cell: (row) => <QueueLink queue={row.queue} /> },
  numeric('Unconsumed', 'lag'),
  numeric('Oldest waiting', 'oldestSeconds', seconds),
];

export function GroupTable({ queue }: { queue?: string }) {
  return (
    <SearchTable
      title={queue ? 'Consumer groups' : 'All groups'}
      list="groups"
      filter={{ queue }}
      columns={groupColumns.filter(({ title }) => !queue || title !== 'Queue')}
      empty="A group appears here shortly after its first pop."
    />
  );
}

export function Groups() {
  return (
    <Page title="Consumer groups">
      <GroupTable />
      <Consumers />
    </Page>
  );
}

function DeleteGroup({ group, queue }: { group: string; queue: string }) {
  async function run() {
    type Deleted = Record<'unfinishedMessages' | 'unfinishedReplays', number>;
    const left = await send<Deleted>('DELETE', v1`consumer-groups/${group}/queues/${queue}`);
    // The list of groups is cached. If this refresh fails, the next periodic one removes the group.
    await send('POST', v1`stats/refresh`).catch(() => undefined);
    navigate('groups');
    const messages = ` It had not finished ${plural(left.unfinishedMessages, 'message')}.`;
    const replays = ` No other group receives the ${plural(left.unfinishedReplays, 'replayed dead letter')} among them.`;
    const dropped = (left.unfinishedMessages ? messages : '') + (left.unfinishedReplays ? replays : '');
    return `Deleted ${groupName(group)} from ${queue}.${dropped}`;
  }
  return (
    <Action label="Delete group" needs="admin" danger confirm={group === QUEUE_MODE ? queue : undefined} run={run}>
      <p>
        This deletes the position of <b>{groupName(group)}</b> in <b>{queue}</b>, and with it any dead letters that were
        replayed for this group and not yet read. A consumer that is still running recreates the group, and may receive
        every stored message again.
      </p>
      {group === QUEUE_MODE && (
        <p class="warning">
          Workers use this group. If you delete it, the finished jobs that are still stored will run again.
        </p>
      )}
    </Action>
  );
}

type Depth = Record<
  'pending' | 'processing' | 'ready' | 'delayed' | 'partitionsPending' | 'partitionsReady',
  number
> & {
  conflation: boolean;
};

export function Group() {
  const { group = '', queue = '' } = useParams();
  // The depth is reported for any name, so another route must say whether the group exists.
  const known = usePoll<object>(v1`consumer-groups/${group}?queue=${queue}`, { atLeast: 60_000 });
  const counted = usePoll<Depth>(v1`resources/queues/${queue}/depth?limit=1&group=${group}`);
  const depth: Resource<Depth> = known.data ? counted : { error: known.error };
  return (
    <Page
      title={groupName(group)}
      status={<CountedAt at={depth.at} />}
      note={
        <>
          Consumer group of <QueueLink queue={queue} />
        </>
      }
      actions={
        depth.data && (
          <>
            <Seek group={group} queue={queue} />
            <DeleteGroup group={group} queue={queue} />
          </>
        )
      }
    >
      <Loaded from={depth}>
        {(counts) => (
          <InStep at={depth.at}>
            <Tiles
              items={{
                [STATUSES.pending.label]: count(counts.pending),
                Deliverable: count(counts.ready),
                Delayed: count(counts.delayed),
                [STATUSES.processing.label]: count(counts.processing),
                'Partitions behind': count(counts.partitionsPending),
                'Partitions ready': count(counts.partitionsReady),
                Conflation: counts.conflation ? 'On' : 'Off',
              }}
            />
            <div class="card charts">
              <BacklogHistory queue={queue} group={group} hours={1} current={counts.pending + counts.processing} />
            </div>
            <Consumers queue={queue} group={group} />
            <Partitions queue={queue} group={group} />
          </InStep>
        )}
      </Loaded>
    </Page>
  );
}
