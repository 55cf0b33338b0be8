import { send, useRole } from '../lib/api';
import { count } from '../lib/format';
import { usePoll } from '../lib/poll';
import { v1 } from '../lib/url';
import { Action } from '../ui/dialog';
import { Badge, Card, Empty, Facts, Loaded, Page } from '../ui/layout';
import { Table, type Column } from '../ui/table';
import { Experiment, type Results } from './experiment';
import { violations, type Plugin, type Status } from './health';
import { armLabel, Canary, costColumns, type Arm, type Cost } from './split';
import type { Stop } from './stop';

interface Route {
  queue: string;
  tenant?: string | null;
  source?: string;
  split?: Arm[];
  stopped?: Stop | null;
  experiment?: Results;
}

interface Candidates {
  default: string;
  keyed: string;
  routes: Route[];
  sources: Source[];
  differences: { route: string; message: string }[];
}

interface Source {
  name: string;
  starved: number;
  cost: Cost & { reseedPages: number };
  stats?: Record<string, number>;
}

function target({ source, split = [], stopped, experiment }: Route) {
  if (stopped) return `${split[0]?.source} (the guard has stopped ${split[1]?.source})`;
  if (experiment) return `Experiment: ${split.map((arm) => arm.source).join(' against ')}`;
  return source ?? `Canary: ${split.map(armLabel).join(', ')}`;
}

function Split({ route: { queue, split, stopped, experiment } }: { route: Route }) {
  if (!split) return null;
  return experiment ? (
    <Experiment queue={queue} arms={split} results={experiment} />
  ) : (
    <Canary queue={queue} arms={split} stop={stopped} />
  );
}

const routeColumns: Column<Route>[] = [
  { title: 'Queues', cell: (row) => row.queue },
  { title: 'Tenant', cell: (row) => row.tenant ?? 'Any' },
  { title: 'Candidate source', kind: 'fill', cell: target },
];

const sourceColumns: Column<Source>[] = [
  { title: 'Source', cell: (row) => row.name },
  ...costColumns,
  { title: 'Reseed pages', kind: 'number', cell: (row) => count(row.cost.reseedPages) },
  { title: 'Starved partitions', kind: 'number', cell: (row) => count(row.starved) },
  {
    title: '',
    kind: 'controls',
    cell: ({ name, stats }) => (
      <Action
        label="Metrics"
        title={`Metrics of ${name}`}
        unavailable={Object.keys(stats ?? {}).length > 0 ? undefined : 'The plugin reports no metrics'}
      >
        <Facts items={stats ?? {}} />
      </Action>
    ),
  },
];

/** What serves the queues that no route matches. */
function implicitRoutes(keyed: string, fallback: string): Route[] {
  const rest = { queue: '* (default)', source: fallback };
  return keyed === fallback ? [rest] : [{ queue: '* (keyed)', source: keyed }, rest];
}

function Routing() {
  return (
    <Loaded from={usePoll<Candidates>(v1`system/candidates`)}>
      {({ default: fallback, keyed, routes, sources, differences }) => (
        <>
          {differences.length > 0 && (
            <Card title="Brokers differ">
              <div class="explanation">
                {differences.map(({ route, message }) => (
                  <p key={route}>
                    <Badge tone="warn">Warning</Badge> The {message}.
                  </p>
                ))}
              </div>
            </Card>
          )}
          {routes.map((route) => (
            <Split key={[route.queue, route.tenant, target(route)].join()} route={route} />
          ))}
          <Card title="Routes" note="The first match wins">
            <Table rows={[...routes, ...implicitRoutes(keyed, fallback)]} columns={routeColumns} empty="" />
            {!routes.some((route) => route.split) && (
              <Empty>
                To compare two sources live, add a <code>split</code> with a <code>period</code> to{' '}
                <code>candidates.routes</code> and reload the configuration.
              </Empty>
            )}
          </Card>
          <Card title="Candidate sources" note="Totals since each was loaded">
            <Table rows={sources} columns={sourceColumns} empty="No candidate source is loaded." />
          </Card>
        </>
      )}
    </Loaded>
  );
}

function pluginState({ loaded, paused, verdict, process }: Plugin) {
  if (!loaded) return <Badge tone="bad">{verdict}</Badge>;
  if (process === 'dead') return <Badge tone="bad">Restarting</Badge>;
  if (process === 'late') return <Badge tone="warn">Late</Badge>;
  return paused ? <Badge tone="warn">Paused</Badge> : <Badge tone="good">Running</Badge>;
}

function processOf({ process, lastFailure }: Plugin) {
  if (!process) return 'The broker';
  return lastFailure ? `Its own, which ${lastFailure}` : 'Its own';
}

const pluginColumns: Column<Plugin>[] = [
  { title: 'Name', cell: (row) => row.name },
  { title: 'State', cell: pluginState },
  { title: 'Process', cell: processOf },
  { title: 'Provides', cell: (row) => row.kinds.join(', ') },
  { title: 'Plugin', cell: (row) => `${row.id} ${row.version}` },
  { title: 'Library', kind: 'fill', cell: (row) => <code>{row.path}</code> },
  {
    title: 'Violations',
    cell: (row) =>
      violations(row)
        .map(([kind, times]) => `${kind}: ${count(times)}`)
        .join(', ') || 'None',
  },
];

async function reload() {
  type Changes = { option: string }[];
  interface Report {
    applied: Changes;
    restartRequired: Changes;
    warnings: string[];
    otherBrokers: { differing: string[] } | null;
  }
  const result = await send<Report>('POST', v1`system/reload`);
  const differing = result.otherBrokers?.differing ?? [];
  const line = (label: string, changes: Changes) =>
    changes.length > 0 ? [`${label}: ${changes.map(({ option }) => option).join(', ')}.`] : [];
  const lines = [
    ...line('Applied', result.applied),
    ...line('Needs a restart', result.restartRequired),
    ...result.warnings,
    ...(differing.length > 0 ? [`These brokers still have different routes or sources: ${differing.join(', ')}.`] : []),
  ];
  return lines.join('\n') || 'The configuration has not changed.';
}

export function Strategies() {
  const admin = useRole('admin');
  return (
    <Page
      title="Strategies"
      note="The plugins of this broker, and the queues that each one serves."
      actions={
        <Action label="Reload configuration" needs="admin" run={reload}>
          <p>
            This broker reads its configuration file again and applies the changes. An invalid file changes nothing.
          </p>
        </Action>
      }
    >
      {admin ? <Routing /> : <Empty>Routes and splits require the admin role.</Empty>}
      <Card title="Plugins">
        <Loaded from={usePoll<Status>('status')}>
          {({ plugins }) => <Table rows={plugins} columns={pluginColumns} empty="No plugin is loaded." />}
        </Loaded>
      </Card>
    </Page>
  );
}
