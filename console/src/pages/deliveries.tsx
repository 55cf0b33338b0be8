// The state of one message in each consumer group, and the actions on a message that is stuck.
import { send } from '../lib/api';
import { count, groupName, time } from '../lib/format';
import { STATES } from '../lib/states';
import { query, v1 } from '../lib/url';
import { Action } from '../ui/dialog';
import { Field, milliseconds, type Values } from '../ui/form';
import { Card, GroupLink, type MessageAddress } from '../ui/layout';
import { Table, type Column } from '../ui/table';
import { WordBadge } from './job-state';

/** A message that a group has received and not finished. */
export interface Delivery {
  consumerGroup: string;
  attempts: number;
  failures: number;
  /** Null in a cumulative queue. */
  leaseExpiries: number | null;
  leased: boolean;
  visibleAt: string | null;
}

interface Position {
  name: string;
  committed: number;
  consumed: boolean;
}

export interface Tracked extends MessageAddress {
  queue: string;
  offset: number;
  deliveries?: Delivery[];
  consumerGroups?: Position[];
}

type Row = Position & { delivery?: Delivery };

function state({ consumed, delivery }: Row) {
  if (!delivery) return consumed ? STATES.finished : STATES.waiting;
  return delivery.leased ? STATES.running : STATES.retrying;
}

function check(result?: { success: boolean; error?: string | null }) {
  if (!result?.success) throw new Error(result?.error ?? 'The broker rejected the change.');
}

const MAX_SECONDS = 604_800;

function RowActions({ message, row: { name, committed, delivery } }: { message: Tracked; row: Row }) {
  const { partitionId, transactionId, offset } = message;
  const individual = delivery?.leaseExpiries != null;
  // In a cumulative queue, acting on a later message would complete the ones before it.
  const outOfTurn = individual || committed + 1 === offset ? undefined : 'The group has earlier messages to finish';
  const notLeased = delivery?.leased ? undefined : 'The message is not running';

  async function retry({ delay }: Values) {
    const nack = { partitionId, transactionId, offset, status: 'retry', delayMs: milliseconds(delay) };
    const body = { consumerGroup: name, acknowledgments: [nack] };
    check((await send<{ success: boolean }[]>('POST', v1`ack/batch`, body))[0]);
    return `The message will be delivered to ${groupName(name)} again.`;
  }
  async function changeLease({ leaseId = '', duration }: Values) {
    const body = { consumerGroup: name, messages: [{ partitionId, offset, leaseMs: milliseconds(duration) }] };
    check((await send<{ results: { success: boolean }[] }>('POST', v1`lease/${leaseId}/messages`, body)).results[0]);
    return 'Changed the lease.';
  }
  async function deadLetter({ reason }: Values) {
    const url = v1`messages/${partitionId}/${transactionId}/dead-letter` + query({ offset });
    await send('POST', url, { consumerGroup: name, error: reason || undefined });
    return `Dead-lettered the message for ${groupName(name)}.`;
  }

  const seconds = { type: 'number', min: 0, max: MAX_SECONDS, step: 'any', required: true } as const;
  return (
    <>
      <Action label="Redeliver" unavailable={notLeased ?? outOfTurn} run={retry}>
        <p>
          This ends the lease of <b>{groupName(name)}</b> without using a retry. Its consumer may still be working on
          the message. {!individual && 'The delay holds back the whole partition.'}
        </p>
        <Field label="Delay (s)" name="delay" defaultValue="0" {...seconds} />
      </Action>
      {individual && (
        <Action label="Change lease" unavailable={notLeased} run={changeLease}>
          <Field label="Lease id" help="The consumer received it with the message." name="leaseId" required />
          <Field label="Remaining time (s)" help="0 ends the lease." name="duration" {...seconds} />
        </Action>
      )}
      <Action label="Dead-letter" danger unavailable={outOfTurn} run={deadLetter}>
        <p>
          The message becomes a dead letter of <b>{groupName(name)}</b>, whoever holds its lease. Other groups are not
          affected.
        </p>
        <Field label="Reason" name="reason" />
      </Action>
    </>
  );
}

export function Deliveries({ message }: { message: Tracked }) {
  const rows = (message.consumerGroups ?? []).map((group) => ({
    ...group,
    delivery: message.deliveries?.find(({ consumerGroup }) => consumerGroup === group.name),
  }));
  const columns: Column<Row>[] = [
    { title: 'Group', kind: 'name', cell: (row) => <GroupLink group={row.name} queue={message.queue} /> },
    { title: 'State', cell: (row) => <WordBadge word={state(row)} /> },
    { title: 'Deliveries', kind: 'number', cell: (row) => count(row.delivery?.attempts) },
    { title: 'Failures', kind: 'number', cell: (row) => count(row.delivery?.failures) },
    { title: 'Expired leases', kind: 'number', cell: (row) => count(row.delivery?.leaseExpiries) },
    { title: 'Hidden until', cell: (row) => time(row.delivery?.visibleAt) },
    {
      title: '',
      kind: 'controls',
      cell: (row) => (row.delivery || !row.consumed) && <RowActions message={message} row={row} />,
    },
  ];
  return (
    <Card title="Consumer groups">
      <Table rows={rows} columns={columns} empty="No group reads this partition yet." />
    </Card>
  );
}
