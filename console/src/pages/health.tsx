import { useRole } from '../lib/api';
import { plural, seconds } from '../lib/format';
import { usePoll } from '../lib/poll';
import { v1 } from '../lib/url';
import { Badge, Card, Facts, Loaded } from '../ui/layout';

export interface Plugin {
  name: string;
  path: string;
  id: string;
  version: string;
  kinds: string[];
  loaded: boolean;
  paused: boolean;
  verdict: string;
  /** The state of an isolated source's process. */
  process?: 'running' | 'late' | 'dead' | null;
  lastFailure?: string | null;
  /** Contract violations by kind. */
  faults: Record<string, number>;
}

export const violations = ({ faults }: Plugin) => Object.entries(faults).filter(([, times]) => times > 0);

export interface Status {
  version: string;
  plugins: Plugin[];
  timers: { firing: boolean };
}

interface Spool {
  pending: number;
  failed: number;
  damagedFiles: number;
  maintenanceMode: boolean;
  bufferHealthy: boolean;
}

function spoolState(spool: Spool) {
  if (!spool.bufferHealthy) return <Badge tone="bad">Cannot write</Badge>;
  if (spool.damagedFiles > 0) return <Badge tone="bad">{plural(spool.damagedFiles, 'damaged file')}</Badge>;
  if (spool.failed > 0) return <Badge tone="bad">{plural(spool.failed, 'rejected message')}</Badge>;
  if (spool.pending > 0) return <Badge tone="warn">{plural(spool.pending, 'message')} waiting</Badge>;
  return spool.maintenanceMode ? <Badge tone="warn">Taking all pushes</Badge> : <Badge tone="good">Empty</Badge>;
}

function pluginsState(plugins: Plugin[]) {
  const troubled = plugins.filter((plugin) => !plugin.loaded || plugin.paused || violations(plugin).length > 0);
  if (troubled.length > 0) return <Badge tone="warn">Check {troubled.map(({ name }) => name).join(', ')}</Badge>;
  return <Badge tone="good">{plugins.length} running</Badge>;
}

function Delivery() {
  const { data } = usePoll<{ popMaintenanceMode: boolean }>(v1`system/maintenance/pop`);
  return data && (data.popMaintenanceMode ? <Badge tone="warn">Paused</Badge> : <Badge tone="good">Running</Badge>);
}

/** The threshold of the alert QueenOldSnapshot. */
const OLD_SNAPSHOT_SECONDS = 300;

export function Health({ snapshotSeconds = 0 }: { snapshotSeconds?: number }) {
  const admin = useRole('admin');
  const ready = usePoll<object>('health/ready');
  const spool = usePoll<Spool>(v1`status/buffers`).data;
  return (
    <Card title="Health" note="This broker">
      <Loaded from={usePoll<Status>('status')}>
        {({ version, plugins, timers }) => (
          <Facts
            items={{
              Database: ready.error ? (
                <Badge tone="bad">{ready.error.message}</Badge>
              ) : (
                ready.data && <Badge tone="good">Connected</Badge>
              ),
              Vacuum:
                snapshotSeconds > OLD_SNAPSHOT_SECONDS ? (
                  <Badge tone="warn">Held back for {seconds(snapshotSeconds)}</Badge>
                ) : (
                  <Badge tone="good">Not held back</Badge>
                ),
              ...(admin && { Delivery: <Delivery /> }),
              Plugins: pluginsState(plugins),
              Timers: timers.firing ? <Badge tone="good">Firing</Badge> : <Badge tone="warn">Not firing</Badge>,
              'Disk spool': spool && spoolState(spool),
              Version: version,
            }}
          />
        )}
      </Loaded>
    </Card>
  );
}
