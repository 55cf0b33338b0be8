import { useRole } from '../lib/api';
import { bytes, count, mebibytes, percent, perSecond, plural, seconds, time } from '../lib/format';
import { bucketTimes, bucketValues, useHistory, type History } from '../lib/history';
import { usePoll, type Resource } from '../lib/poll';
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
  lastSeen: string;
  timeSeries: Point[];
}

/** Three of the default intervals between the reports of a broker. */
const SILENCE_MS = 45_000;

type Listed = Replica & { isRunning: boolean; isThis: boolean };

/**
 * Sorts the running brokers first. A broker without a fixed server_id has a new name after each restart, so those that
 * have not reported since this one started, at `startedAt`, are mostly its earlier runs.
 */
function withStates(replicas: Replica[], thisBroker?: string, startedAt = -Infinity): Listed[] {
  const seen = ({ lastSeen }: Replica) => Date.parse(lastSeen);
  const from = Math.max(startedAt, ...replicas.map((replica) => seen(replica) - SILENCE_MS));
  const running = replicas.filter((replica) => seen(replica) >= from);
  const others = replicas.filter((replica) => seen(replica) < from).sort((a, b) => seen(b) - seen(a));
  return [
    ...running.map((replica) => ({ ...replica, isRunning: true, isThis: replica.hostname === thisBroker })),
    ...others.map((replica) => ({ ...replica, isRunning: false, isThis: false })),
  ];
}

function replicaState({ isRunning, isThis }: Listed) {
  if (!isRunning) return <Badge>No longer reporting</Badge>;
  return <Badge tone="good">{isThis ? 'This broker' : 'Running'}</Badge>;
}

const replicaColumns: Column<Listed>[] = [
  { title: 'Broker', cell: (row) => row.hostname },
  { title: 'State', cell: replicaState },
  {
    title: 'Database errors',
    kind: 'number',
    cell: (row) => count(row.timeSeries.reduce((sum, point) => sum + point.dbErrors, 0)),
  },
  { title: 'Last report', kind: 'number', cell: (row) => time(row.lastSeen) },
];

function Cluster({ process }: { process: Resource<Process> }) {
  const report = useHistory<History & { replicas: Replica[] }>('system-metrics', 1);
  const status = usePoll<{ serverId: string }>('status');
  // The browser's clock may differ from the broker's, which ends the range of the report.
  const skew = Date.parse(report.data?.timeRange.to ?? '') - (report.at ?? 0);
  const startedAt = process.data && (process.at ?? 0) + skew - process.data.uptime * 1000;
  return (
    <Card title="Brokers on this database" note="Last hour">
      <Loaded from={report} forbidden="Your token cannot read the metrics of the brokers.">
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
              <Table
                rows={withStates(history.replicas, status.data?.serverId, startedAt)}
                columns={replicaColumns}
                empty="No broker has recorded its metrics yet."
              />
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
  const process = usePoll<Process>('metrics');
  return (
    <Page title="Brokers" note={`Connected to ${location.host}`}>
      <Loaded from={process} forbidden="The proxy or your token withholds this broker's metrics.">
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
      <Cluster process={process} />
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
