import { ApiError, send } from '../lib/api';
import { NONE, recurrence, time, toIso, type Recurrence } from '../lib/format';
import { parseExact, validHeaders, validPayload, withVerbatim } from '../lib/json';
import { usePoll } from '../lib/poll';
import { href, useParams } from '../lib/router';
import { STATES } from '../lib/states';
import { query, v1 } from '../lib/url';
import { Action } from '../ui/dialog';
import {
  Check,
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
import { Badge, Card, Empty, Facts, Headers, JobLink, Json, Loaded, Page, Preview } from '../ui/layout';
import { SearchTable } from '../ui/search-table';
import { numeric, PAGE_SIZE, Table, useCursor, type Column } from '../ui/table';
import { argumentsOf, taskCall } from './job-model';
import { WordBadge } from './job-state';
import { checkQueue, MayCreateQueue } from './queue-actions';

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

/** A new timer replaces the one with its key, whose payload and times the form does not show. */
async function checkKey({ queue = '', timerKey = '' }: Values) {
  const { found } = await send<TimerContent>('GET', v1`timers/${queue}/${timerKey}`);
  if (found) throw new ApiError(409, 'A timer has this key. Change the key, or choose to replace it.', ['timerKey']);
}

async function schedule(values: Values) {
  const { at, delay, every, cron, timezone, headers, payload = '', queue, timerKey, partition } = values;
  if (!at && !delay && !every && !cron) throw new Error('Give a delay, a time or a way to repeat.');
  const txn = `console-${crypto.getRandomValues(new BigUint64Array(1)).join()}`;
  const operation = {
    op: 'schedule',
    queue,
    timerKey,
    partition,
    ...jobValues(values),
    txn,
    at: toIso(at) || undefined,
    delayMs: milliseconds(delay),
    everyMs: milliseconds(every),
    ...(cron ? { cron, timezone } : {}),
    payload: toBase64(validPayload(payload)),
  };
  const body = `[${withVerbatim(operation, { headers: validHeaders(headers) })}]`;
  await checkQueue(values);
  if (!values.replace) await checkKey(values);
  const { results } = await send<{ results: [Result] }>('POST', v1`timers`, body);
  check(results[0]);
  return `The timer is ${results[0].status} for ${time(results[0].deliverAt)}.`;
}

function Schedule({ queue }: { queue?: string }) {
  return (
    <Action label="Schedule timer" run={schedule}>
      <p>For a timer that repeats, the delay or time is an optional start.</p>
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
      <Check name="replace">Replace an existing timer</Check>
      <MayCreateQueue />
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

const isReadable = (timer: TimerContent) => 'data' in timer || !(timer.encrypted || timer.payloadZstd);
const dataOf = (timer: TimerContent) => ('data' in timer ? timer.data : parseExact(fromBase64(timer.payload)));

/** `show` selects the part of the payload to show. */
export function TimerPayload({ timer, show }: { timer: TimerContent; show?: (data: unknown) => unknown }) {
  if (!isReadable(timer)) return <Empty>The payload is {timer.encrypted ? 'encrypted' : 'compressed'}.</Empty>;
  const data = dataOf(timer);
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

/** Returns undefined for a payload that is gone, unreadable or not JSON. */
function parseData(text: string) {
  const timer = parseExact(text) as TimerContent;
  try {
    return timer.found && isReadable(timer) ? dataOf(timer) : undefined;
  } catch {
    return undefined;
  }
}

/** Only its payload tells one untracked job from another, and the list of timers has no payloads. */
function UntrackedJob({ queue, timer }: { queue: string; timer: Timer }) {
  const { data } = usePoll<unknown>(v1`timers/${queue}/${timer.timerKey}`, { parse: parseData, atLeast: Infinity });
  const task = timer.taskName ?? taskCall(data)?.task;
  if (data === undefined) return <>{task ?? NONE}</>;
  return (
    <div class="lines">
      {task && <span>{task}</span>}
      <Preview value={argumentsOf(data)} />
    </div>
  );
}

function JobOf({ queue, timer }: { queue: string; timer: Timer }) {
  if (repeats(timer)) return <>{timer.taskName ?? NONE}</>;
  if (timer.jobId) return <JobLink queue={queue} jobId={timer.jobId} />;
  return <UntrackedJob queue={queue} timer={timer} />;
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
      kind: 'fill',
      cell: (row) => <JobOf queue={queue} timer={row} />,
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
