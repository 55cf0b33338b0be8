import { send } from '../lib/api';
import { NONE, recurrence, time, toIso, type Recurrence } from '../lib/format';
import { parseExact, validHeaders, validPayload, withVerbatim } from '../lib/json';
import { usePoll } from '../lib/poll';
import { href, useParams } from '../lib/router';
import { STATES } from '../lib/states';
import { query, v1 } from '../lib/url';
import { Action } from '../ui/dialog';
import {
  Choice,
  Field,
  Filters,
  HeadersField,
  JobFields,
  jobValues,
  milliseconds,
  PayloadField,
  type Values,
} from '../ui/form';
import { Badge, Card, Empty, Facts, Headers, JobLink, Json, Loaded, Page } from '../ui/layout';
import { SearchTable } from '../ui/search-table';
import { numeric, PAGE_SIZE, Table, useCursor, type Column } from '../ui/table';
import { WordBadge } from './job-state';

interface Timer extends Recurrence {
  timerKey: string;
  partition: string;
  deliverAt: string;
  /** The App that declares this schedule. */
  owner?: string | null;
  paused?: boolean;
  jobId?: string | null;
  taskName?: string | null;
  suspended?: boolean;
  txn: string;
  attempts: number;
  lastError: string | null;
  claimed: boolean;
}

interface Result {
  ok: boolean;
  status: string;
  deliverAt?: string;
}

const GONE = 'The timer has fired or was cancelled.';

function check({ ok, status }: Result) {
  if (status === 'duplicate') throw new Error('An unfinished job already has this job id.');
  if (!ok) throw new Error(status === 'too_late' ? 'The timer is firing now.' : GONE);
}

const toBase64 = (text: string) =>
  btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(''));
const fromBase64 = (text: string) =>
  new TextDecoder().decode(Uint8Array.from(atob(text), (char) => char.charCodeAt(0)));

async function schedule({ at, delay, every, cron, timezone, headers, payload = '', ...names }: Values) {
  if (!at && !delay && !every && !cron) throw new Error('Give a delay, a time or a way to repeat.');
  const txn = `console-${crypto.getRandomValues(new BigUint64Array(1)).join()}`;
  const operation = {
    op: 'schedule',
    ...names,
    ...jobValues(names),
    txn,
    at: toIso(at) || undefined,
    delayMs: milliseconds(delay),
    everyMs: milliseconds(every),
    ...(cron ? { cron, timezone } : {}),
    payload: toBase64(validPayload(payload)),
  };
  const body = `[${withVerbatim(operation, { headers: validHeaders(headers) })}]`;
  const { results } = await send<{ results: [Result] }>('POST', v1`timers`, body);
  check(results[0]);
  return `The timer is ${results[0].status} for ${time(results[0].deliverAt)}.`;
}

function Schedule({ queue }: { queue?: string }) {
  return (
    <Action label="Schedule timer" run={schedule}>
      <p>
        A timer replaces any timer with the same queue and key. For one that repeats, the delay or time is an optional
        start.
      </p>
      <Field label="Key" name="timerKey" required />
      <div class="pairs">
        <Field label="Queue" name="queue" defaultValue={queue} required />
        <Field label="Partition" name="partition" defaultValue="Default" required />
        <Field label="Delay (s)" name="delay" type="number" min={0} />
        <Field label="Or at local time" name="at" type="datetime-local" />
        <Field label="Repeat every (s)" name="every" type="number" min={1} />
        <Field label="Or repeat by cron" name="cron" placeholder="0 9 * * mon-fri" />
        <Field label="Time zone of cron" name="timezone" defaultValue="UTC" required />
        <HeadersField />
        <JobFields />
      </div>
      <PayloadField />
    </Action>
  );
}

export interface TimerContent {
  found: boolean;
  payload: string;
  payloadZstd: boolean;
  encrypted: boolean;
  /** The payload of an encrypted timer, if the broker has its key. */
  data?: unknown;
  headers?: object;
}

/** `show` selects the part of the payload to show. */
export function TimerPayload({ timer, show }: { timer: TimerContent; show?: (data: unknown) => unknown }) {
  if (!('data' in timer) && (timer.encrypted || timer.payloadZstd))
    return <Empty>The payload is {timer.encrypted ? 'encrypted' : 'compressed'}.</Empty>;
  const data = 'data' in timer ? timer.data : parseExact(fromBase64(timer.payload));
  return <Json value={show ? show(data) : data} />;
}

function TimerDetail({ url }: { url: string }) {
  return (
    <Loaded from={usePoll<Timer & TimerContent>(url, { atLeast: Infinity, parse: parseExact })}>
      {(timer) =>
        timer.found ? (
          <>
            <Facts
              items={{
                Due: time(timer.deliverAt),
                Repeats: recurrence(timer),
                'Transaction id': timer.txn,
                'Last error': timer.lastError,
              }}
            />
            <Headers value={timer.headers} />
            <TimerPayload timer={timer} />
          </>
        ) : (
          <p>{GONE}</p>
        )
      }
    </Loaded>
  );
}

const repeats = ({ everyMs, cron }: Timer) => !!(everyMs || cron);

function EffectOfDeleting({ queue, timer }: { queue: string; timer: Timer }) {
  const { timerKey, owner, jobId, taskName, suspended } = timer;
  if (repeats(timer) && (owner || timerKey.startsWith('schedule:')))
    return (
      <p class="warning">
        The workers of {owner ? <b>{owner}</b> : 'an App'} declare this schedule, and will create it again. To stop it,{' '}
        <a href={href('schedules', { queue })}>pause it</a> or remove it from their code.
      </p>
    );
  if (repeats(timer) || !jobId) return <p>It will not fire again.</p>;
  return (
    <p class="warning">
      This also cancels the {suspended ? 'suspended' : 'scheduled'} job <JobLink queue={queue} jobId={jobId} />
      {taskName && ` of the task ${taskName}`}, which will not run again.
    </p>
  );
}

function RowActions({ queue, timer }: { queue: string; timer: Timer }) {
  const { timerKey } = timer;
  const url = v1`timers/${queue}/${timerKey}`;
  async function run() {
    check(await send<Result>('DELETE', url));
    return `Deleted timer ${timerKey}.`;
  }
  return (
    <>
      <Action label="View" title={timerKey}>
        <TimerDetail url={url} />
      </Action>
      <Action label="Delete" danger run={run}>
        <p>
          This cancels the timer <b>{timerKey}</b>.
        </p>
        <EffectOfDeleting queue={queue} timer={timer} />
      </Action>
    </>
  );
}

function state({ claimed, attempts, paused, suspended }: Timer) {
  if (paused) return <Badge tone="warn">Paused</Badge>;
  if (claimed) return <Badge tone="info">Firing</Badge>;
  return <WordBadge word={attempts > 0 ? STATES.retrying : suspended ? STATES.suspended : STATES.scheduled} />;
}

const ORDERS = Object.entries({ due: 'Due time', key: 'Key' });

function QueueTimers({ queue, order, start }: { queue: string; order: string; start?: string }) {
  const byKey = order === 'key';
  const { after = byKey ? start : undefined, pager } = useCursor(query({ queue, order, start }));
  const page = usePoll<{ rows: Timer[]; truncated: boolean; nextAfter: string | null }>(
    v1`timers/${queue}` + query({ order, after, limit: PAGE_SIZE }),
  );
  const columns: Column<Timer>[] = [
    { title: 'Key', kind: 'name', cell: (row) => row.timerKey },
    {
      title: 'Job',
      kind: 'name',
      cell: (row) =>
        row.jobId && !repeats(row) ? <JobLink queue={queue} jobId={row.jobId} /> : (row.taskName ?? NONE),
    },
    { title: 'Partition', kind: 'name', cell: (row) => row.partition },
    { title: 'Due', cell: (row) => time(row.deliverAt) },
    { title: 'Repeats', cell: recurrence },
    { title: 'State', cell: state },
    { title: '', kind: 'controls', cell: (row) => <RowActions queue={queue} timer={row} /> },
  ];
  return (
    <>
      <Filters>
        <Field label="Queue" name="queue" defaultValue={queue} />
        <Choice label="Order" name="order" options={ORDERS} initial={order} />
        {byKey && <Field label="Keys after" name="start" defaultValue={start} />}
      </Filters>
      <Card title="Timers" note={byKey ? 'By key' : 'Next due first'}>
        <Loaded from={page}>
          {({ rows, truncated, nextAfter }) => (
            <>
              <Table rows={rows} columns={columns} empty="No timers match." />
              {pager(truncated ? nextAfter : null)}
            </>
          )}
        </Loaded>
      </Card>
    </>
  );
}

const queueColumns: Column<{ name: string; timers: number; nextDue: string }>[] = [
  { title: 'Queue', sort: 'name', cell: ({ name }) => <a href={href('timers', { queue: name })}>{name}</a> },
  numeric('Timers', 'timers'),
  { title: 'Next due', kind: 'number', sort: 'nextDue', cell: (row) => time(row.nextDue) },
];

export function Timers() {
  const { queue, start, order = start ? 'key' : 'due' } = useParams();
  return (
    <Page title="Timers" actions={<Schedule queue={queue} />}>
      {queue ? (
        <QueueTimers queue={queue} order={order} start={start} />
      ) : (
        <SearchTable
          title="Queues with timers"
          list="timers"
          defaultSort="nextDue"
          columns={queueColumns}
          empty="No timers are set."
        />
      )}
    </Page>
  );
}
