// The key-value store. A held lock is a key in a namespace of its own.
import { send } from '../lib/api';
import { time } from '../lib/format';
import { parseExact } from '../lib/json';
import { usePoll } from '../lib/poll';
import { href, useParams } from '../lib/router';
import { query, v1 } from '../lib/url';
import { Action } from '../ui/dialog';
import { Field, Filters } from '../ui/form';
import { Card, Facts, Json, Loaded, Page, Preview } from '../ui/layout';
import { numeric, PAGE_SIZE, Table, useCursor, type Column } from '../ui/table';

const LOCKS = 'queen-locks';

interface Entry {
  key: string;
  value: unknown;
  version: number;
  expiresAt: string | null;
  updatedAt: string;
}

/** Deletes the version that the user saw, so that a lock's next holder keeps it. */
async function remove(ns: string, { key, version }: Entry) {
  const operation = { op: 'delete', ns, key, expect: version };
  const { results } = await send<{ results: [{ applied: boolean }] }>('POST', v1`kv`, [operation]);
  if (!results[0].applied) throw new Error('It has changed or expired since this dialog was opened.');
  return ns === LOCKS ? `Released ${key}.` : `Deleted ${key}.`;
}

const expires: Column<Entry> = { title: 'Expires', cell: (row) => (row.expiresAt ? time(row.expiresAt) : 'Never') };

const keyColumns = (namespace: string): Column<Entry>[] => [
  { title: 'Key', cell: (row) => row.key },
  { title: 'Value', kind: 'fill', cell: (row) => <Preview value={row.value} /> },
  { title: 'Updated', cell: (row) => time(row.updatedAt) },
  expires,
  {
    title: '',
    kind: 'controls',
    cell: (row) => (
      <>
        <Action label="View" title={row.key}>
          <Facts items={{ Version: row.version }} />
          <Json value={row.value} />
        </Action>
        <Action label="Delete" danger run={() => remove(namespace, row)}>
          <p>
            This permanently deletes <b>{row.key}</b> from <b>{namespace}</b>.
          </p>
        </Action>
      </>
    ),
  },
];

/** Any client can write a key in the namespace of locks, so the value can have any shape. */
function ownerOf({ value }: Entry) {
  const owner = (value as { owner?: unknown } | null)?.owner;
  return typeof owner === 'string' ? owner : 'Anonymous';
}

const lockColumns: Column<Entry>[] = [
  { title: 'Lock', cell: (row) => row.key.split('#')[0] },
  { title: 'Slot', kind: 'number', cell: (row) => row.key.split('#')[1] },
  { title: 'Owner', kind: 'fill', cell: ownerOf },
  { title: 'Renewed', cell: (row) => time(row.updatedAt) },
  expires,
  {
    title: '',
    kind: 'controls',
    cell: (row) => (
      <Action label="Release" danger run={() => remove(LOCKS, row)}>
        <p>
          Another client can then acquire <b>{row.key}</b>. Its holder finds out at its next renewal or guarded
          transaction.
        </p>
      </Action>
    ),
  },
];

function Entries({ namespace, prefix }: { namespace: string; prefix?: string }) {
  const { after, pager } = useCursor(query({ namespace, prefix }));
  const page = usePoll<{ rows: Entry[]; truncated: boolean; nextAfter: string | null }>(v1`resources/kv/list`, {
    body: JSON.stringify({ namespace, prefix, after, limit: PAGE_SIZE, includeExpired: false }),
    parse: parseExact,
  });
  const locks = namespace === LOCKS;
  return (
    <Card title={locks ? 'Held locks' : 'Keys'} note="By name">
      <Loaded from={page}>
        {({ rows, truncated, nextAfter }) => (
          <>
            <Table
              rows={rows}
              columns={locks ? lockColumns : keyColumns(namespace)}
              empty={prefix ? 'No name has this prefix.' : locks ? 'No lock is held.' : 'The namespace has no keys.'}
            />
            {pager(truncated ? nextAfter : null)}
          </>
        )}
      </Loaded>
    </Card>
  );
}

type Namespace = { namespace: string; keys: number };

const namespaceColumns: Column<Namespace>[] = [
  { title: 'Namespace', cell: ({ namespace }) => <a href={href('keys', { namespace })}>{namespace}</a> },
  numeric('Keys', 'keys'),
];

function Namespaces() {
  // Counting reads every key.
  const namespaces = usePoll<Namespace[]>(v1`resources/kv/namespaces`, { atLeast: 15_000 });
  return (
    <Card title="Namespaces" note="Expired keys count until they are deleted">
      <Loaded from={namespaces}>
        {(rows) => (
          <Table
            rows={rows.filter(({ namespace }) => namespace !== LOCKS)}
            columns={namespaceColumns}
            empty="No keys are stored."
          />
        )}
      </Loaded>
    </Card>
  );
}

export function Keys() {
  const { namespace, prefix } = useParams();
  return (
    <Page title="Keys and locks">
      <Filters>
        <Field label="Namespace" name="namespace" defaultValue={namespace} />
        <Field label="Prefix" name="prefix" defaultValue={prefix} />
      </Filters>
      {!namespace && <Namespaces />}
      <Entries namespace={namespace ?? LOCKS} prefix={prefix} />
    </Page>
  );
}
