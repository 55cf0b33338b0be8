// The recurring timers of all queues.
import { send } from '../lib/api';
import { count, NONE, recurrence, time, type Recurrence } from '../lib/format';
import { usePoll } from '../lib/poll';
import { setParams, useParams } from '../lib/router';
import type { State } from '../lib/states';
import { query, v1 } from '../lib/url';
import { Action } from '../ui/dialog';
import { Field, Filters } from '../ui/form';
import { Badge, Card, DayAndTime, Loaded, Page, QueueLink, TaskLink } from '../ui/layout';
import { OffsetPager, PAGE_SIZE, Table, type Column } from '../ui/table';
import { StateBadge } from './job-state';

interface Schedule extends Recurrence, Record<'owner' | 'nextAt' | 'lastAt' | 'lastSkippedAt', string | null> {
  queue: string;
  timerKey: string;
  taskName: string | null;
  skipped: number;
  paused: boolean;
  lastOutcome?: { state: State; at: string } | null;
}

/** The libraries put a prefix before the name of a schedule. */
const nameOf = ({ timerKey }: Schedule) => timerKey.replace(/^schedule:(?=.)/, '');

function Controls({ schedule }: { schedule: Schedule }) {
  const { queue, timerKey, paused } = schedule;
  const name = nameOf(schedule);
  const command = (action: string, result: string) => async () => {
    await send('POST', v1`schedules/${queue}/${action}/${timerKey}`);
    return result;
  };
  return (
    <>
      <Action label="Run now" run={command('run', `An occurrence of ${name} is due now.`)}>
        <p>
          This enqueues one occurrence of <b>{name}</b> now. The next regular run keeps its time.
        </p>
      </Action>
      {paused ? (
        <Action label="Resume" run={command('resume', `Resumed ${name}.`)}>
          <p>
            The schedule <b>{name}</b> fires again.
          </p>
        </Action>
      ) : (
        <Action label="Pause" run={command('pause', `Paused ${name}.`)}>
          <p>
            The schedule <b>{name}</b> does not fire until you resume it, even if its workers restart or are deployed.
          </p>
        </Action>
      )}
    </>
  );
}

const MINUTE_MS = 60_000;

function Outcome({ lastOutcome, lastAt }: Schedule) {
  if (!lastOutcome) return <span class="muted">{NONE}</span>;
  // An outcome from the statistics of the task has only its minute, which may have begun before the run.
  const at = Date.parse(lastOutcome.at);
  const isExact = at % MINUTE_MS !== 0;
  const isEarlier = (isExact ? at : at + MINUTE_MS - 1) < Date.parse(lastAt ?? '');
  return (
    <div class="lines">
      <span>
        <StateBadge job={lastOutcome} /> {isEarlier && <small>an earlier run</small>}
      </span>
      <small class="wrap">
        {isExact ? `Ended ${time(lastOutcome.at)}` : `Ended in the minute ${time(lastOutcome.at).slice(0, -3)}`}
      </small>
    </div>
  );
}

function Skipped({ skipped, lastSkippedAt }: Schedule) {
  if (!skipped) return <span class="muted">0</span>;
  return (
    <div class="lines">
      <span>{count(skipped)}</span>
      <small>Last {time(lastSkippedAt)}</small>
    </div>
  );
}

const columns: Column<Schedule>[] = [
  {
    title: 'Schedule',
    kind: 'name',
    cell: (row) => (
      <div class="lines">
        <b>{nameOf(row)}</b>
        <small class="wrap">{recurrence(row)}</small>
      </div>
    ),
  },
  {
    title: 'Task',
    kind: 'name',
    cell: ({ queue, taskName }) => (
      <div class="lines">
        {taskName && <TaskLink queue={queue} taskName={taskName} />}
        <small>
          Queue <QueueLink queue={queue} />
        </small>
      </div>
    ),
  },
  { title: 'Owner', kind: 'name', cell: (row) => row.owner ?? NONE },
  {
    title: 'Next run',
    cell: (row) => (row.paused ? <Badge tone="warn">Paused</Badge> : <DayAndTime at={row.nextAt} />),
  },
  { title: 'Last enqueued', cell: (row) => <DayAndTime at={row.lastAt} /> },
  { title: 'Last outcome', cell: (row) => <Outcome {...row} /> },
  { title: 'Skipped', kind: 'number', cell: (row) => <Skipped {...row} /> },
  { title: '', kind: 'controls', cell: (row) => <Controls schedule={row} /> },
];

export function Schedules() {
  const { queue, search, offset: first } = useParams();
  const offset = Number(first) || 0;
  type List = { total: number; schedules: Schedule[] };
  const list = usePoll<List>(v1`schedules` + query({ queue, search, offset, limit: PAGE_SIZE }));
  return (
    <Page title="Schedules" note="A schedule with a job id skips an occurrence while the previous one is unfinished.">
      <Filters>
        <Field label="Queue" name="queue" defaultValue={queue} />
        <Field label="Name or task" name="search" defaultValue={search} />
      </Filters>
      <Card title="Schedules">
        <Loaded from={list}>
          {({ total, schedules }) => (
            <>
              <Table
                rows={schedules}
                columns={columns}
                empty={
                  queue || search
                    ? 'No schedule matches. Change or clear the filter.'
                    : 'There are no schedules. Declare one in a worker’s code, or add a repeating timer.'
                }
              />
              <OffsetPager offset={offset} total={total} onChange={(to) => setParams({ offset: to })} />
            </>
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
