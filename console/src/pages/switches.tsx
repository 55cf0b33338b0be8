import { send } from '../lib/api';
import { usePoll } from '../lib/poll';
import { v1 } from '../lib/url';
import { Action } from '../ui/dialog';
import { Badge, Card, Loaded } from '../ui/layout';
import { Table, type Column } from '../ui/table';

interface Switch {
  name: string;
  effect: string;
  paused: boolean;
  setPaused: (paused: boolean) => Promise<unknown>;
}

type Maintenance = Record<'maintenanceMode' | 'popMaintenanceMode', boolean>;
type TimerSwitches = Record<'timersScheduleEnabled' | 'timersFireEnabled', boolean>;

function switches(maintenance: Maintenance, timers: TimerSwitches): Switch[] {
  return [
    {
      name: 'Delivery',
      effect: 'Pops return no messages.',
      paused: maintenance.popMaintenanceMode,
      setPaused: (enabled) => send('POST', v1`system/maintenance/pop`, { enabled }),
    },
    {
      name: 'Storing pushes',
      effect: 'Pushes wait in the disk spool.',
      paused: maintenance.maintenanceMode,
      setPaused: (enabled) => send('POST', v1`system/maintenance`, { enabled }),
    },
    {
      name: 'Scheduling timers',
      effect: 'New timers are rejected.',
      paused: !timers.timersScheduleEnabled,
      setPaused: (paused) => send('POST', v1`system/kv-timers`, { timersSchedule: !paused }),
    },
    {
      name: 'Firing timers',
      effect: 'Due timers wait.',
      paused: !timers.timersFireEnabled,
      setPaused: (paused) => send('POST', v1`system/kv-timers`, { timersFire: !paused }),
    },
  ];
}

function toggle({ name, effect, paused, setPaused }: Switch) {
  const label = paused ? 'Resume' : 'Pause';
  async function run() {
    await setPaused(!paused);
    return `${name} is ${paused ? 'running' : 'paused'}.`;
  }
  return (
    <Action label={label} title={`${label} ${name.toLowerCase()}`} needs="admin" danger={!paused} run={run}>
      <p>This applies to all brokers and tenants. {!paused && effect}</p>
    </Action>
  );
}

const columns: Column<Switch>[] = [
  { title: 'Function', cell: (row) => row.name },
  {
    title: 'State',
    cell: (row) => (row.paused ? <Badge tone="warn">Paused</Badge> : <Badge tone="good">Running</Badge>),
  },
  { title: 'While paused', cell: (row) => row.effect },
  { title: '', kind: 'controls', cell: toggle },
];

export function Switches() {
  const maintenance = usePoll<Maintenance>(v1`system/maintenance`);
  const timers = usePoll<TimerSwitches>(v1`system/kv-timers`);
  const data = maintenance.data && timers.data && switches(maintenance.data, timers.data);
  return (
    <Card title="Maintenance switches" note="All brokers">
      <Loaded from={{ data, error: maintenance.error ?? timers.error }}>
        {(rows) => <Table rows={rows} columns={columns} empty="" />}
      </Loaded>
    </Card>
  );
}
