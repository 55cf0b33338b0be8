import { useRole } from '../lib/api';
import { bytes, count, mebibytes, percent, perSecond, plural, seconds, time } from '../lib/format';
import { bucketTimes, bucketValues, useHistory, type History } from '../lib/history';
import { usePoll } from '../lib/poll';
import { Chart } from '../ui/chart';
import { Badge, Card, Empty, Loaded, Page, Tiles } from '../ui/layout';
import { numeric, Table, type Column } from '../ui/table';
import { Switches } from './switches';

interface Process {
  uptime: number;
  requests: { rate: number };
  database: { poolSize: number; idleConnections: number; waitingRequests: number };
  memory: { rss: number };
}

type Point = { timestamp: string } & Record<'queenCpuUserPct' | 'queenCpuSysPct' | 'queenRssMb' | 'dbErrors', number>;

interface Replica {
  hostname: string;
  timeSeries: Point[];
}

const replicaColumns: Column<Replica>[] = [
  { title: 'Broker', cell: (row) => row.hostname },
  {
    title: 'Database errors',
    kind: 'number',
    cell: (row) => count(row.timeSeries.reduce((sum, point) => sum + point.dbErrors, 0)),
  },
  {
    title: 'Last reported minute',
    kind: 'number',
    cell: (row) =>
      time(
        row.timeSeries
          .map((point) => point.timestamp)
          .sort()
          .at(-1),
      ),
  },
];

function Cluster() {
  return (
    <Card title="Brokers on this database" note="Last hour">
      <Loaded
        from={useHistory<History & { replicas: Replica[] }>('system-metrics', 1)}
        forbidden="Your token cannot read the metrics of the brokers."
      >
        {(history) => {
          const times = bucketTimes(history);
          const lines = (value: (point: Point) => number) =>
            Object.fromEntries(
              history.replicas.map(({ hostname, timeSeries }) => [hostname, bucketValues(times, timeSeries, value)]),
            );
          return (
            <>
              {history.replicas.length > 0 && (
                <div class="charts">
                  <Chart
                    title="CPU"
                    times={times}
                    format={percent}
                    series={lines((point) => point.queenCpuUserPct + point.queenCpuSysPct)}
                  />
                  <Chart title="Memory" times={times} format={mebibytes} series={lines((point) => point.queenRssMb)} />
                </div>
              )}
              <Table rows={history.replicas} columns={replicaColumns} empty="No broker has recorded its metrics yet." />
            </>
          );
        }}
      </Loaded>
    </Card>
  );
}

interface Peer extends Record<'sent' | 'received' | 'dropped' | 'queued', number> {
  mesh: string;
  address: string;
  server_id: string;
  connected: boolean;
  alive: boolean;
  this_broker?: true;
  silent_ms: number | null;
}

function peerState({ connected, alive, this_broker }: Peer) {
  if (this_broker) return <Badge>This broker</Badge>;
  if (!connected) return <Badge tone="bad">Disconnected</Badge>;
  return alive ? <Badge tone="good">Connected</Badge> : <Badge tone="warn">Silent</Badge>;
}

const peerColumns: Column<Peer>[] = [
  { title: 'Peer', cell: (row) => row.server_id },
  { title: 'Address', cell: (row) => row.address },
  { title: 'Plugin', cell: (row) => row.mesh },
  { title: 'State', cell: peerState },
  numeric('Silent for', 'silent_ms', (ms) => seconds(ms && ms / 1000)),
  numeric('Sent', 'sent'),
  numeric('Received', 'received'),
  numeric('Queued', 'queued'),
  numeric('Dropped', 'dropped'),
];

function Mesh() {
  const mesh = usePoll<{ peers: Peer[]; meshes: unknown[]; handshake_failures: number }>(
    'internal/api/inter-instance/stats',
  );
  const failures = mesh.data?.handshake_failures ?? 0;
  return (
    <Card title="Mesh" note={failures > 0 && <Badge tone="warn">{plural(failures, 'failed handshake')}</Badge>}>
      <Loaded from={mesh}>
        {({ peers, meshes }) => (
          <Table
            rows={peers}
            columns={peerColumns}
            empty={
              meshes.length > 0
                ? 'The mesh has no peers.'
                : 'No mesh plugin is configured. Brokers detect changes by polling the database.'
            }
          />
        )}
      </Loaded>
    </Card>
  );
}

export function Brokers() {
  const admin = useRole('admin');
  return (
    <Page title="Brokers" note={`Connected to ${location.host}`}>
      <Loaded from={usePoll<Process>('metrics')} forbidden="The proxy or your token withholds this broker's metrics.">
        {({ uptime, requests, database, memory }) => (
          <Tiles
            items={{
              Uptime: seconds(uptime),
              Requests: perSecond(requests.rate),
              Memory: bytes(memory.rss),
              'Database pool in use': `${database.poolSize - database.idleConnections} of ${database.poolSize}`,
              'Waiting for the database': count(database.waitingRequests),
            }}
          />
        )}
      </Loaded>
      <Cluster />
      {admin ? (
        <>
          <Mesh />
          <Switches />
        </>
      ) : (
        <Empty>The mesh and the maintenance switches require the admin role.</Empty>
      )}
    </Page>
  );
}
