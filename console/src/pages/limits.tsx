// The limits of a queue and of its keys, and the keys whose jobs they hold.
import { useState } from 'preact/hooks';
import { send } from '../lib/api';
import { configure } from '../lib/existing-queue';
import { count, NONE, plural, time } from '../lib/format';
import { usePoll } from '../lib/poll';
import { href } from '../lib/router';
import { STATES } from '../lib/states';
import { query, v1 } from '../lib/url';
import { Action } from '../ui/dialog';
import { Field, type Values } from '../ui/form';
import { Badge, Card, Facts, Loaded } from '../ui/layout';
import { numeric, PAGE_SIZE, Table, type Column } from '../ui/table';

/** 0 or '' means no limit. In an override, null keeps the queue's value. */
interface Limit {
  running?: number | null;
  rate?: string | null;
  burst?: number | null;
}

const REASONS = {
  running: 'Running limit',
  rate: 'Rate limit',
  throttled: 'Throttled by a job',
  operator: 'Held by an operator',
};

type Override = Limit & { key: string };
/** For a running limit, the broker reports when a lease expires, and workers renew those. */
const holdEnd = (reason: keyof typeof REASONS, until: string | null) =>
  reason === 'running' ? 'a job ends' : time(until);

type HeldKey = { key: string; reason: keyof typeof REASONS; until: string | null; running: number; waiting: number };

interface Report {
  queue: string;
  limit: Limit;
  limitPerKey: Limit;
  heldBy: HeldKey['reason'] | null;
  heldUntil: string | null;
  overrides: Override[];
  heldKeyCount: number;
  heldKeys: HeldKey[];
}

function describe({ running, rate, burst }: Limit) {
  const parts = [running && `${count(running)} running`, rate, rate && burst && `bursts of ${count(burst)}`];
  return parts.filter(Boolean).join(', ') || 'No limit';
}

const RATE_HELP = 'Such as 100/m or 5/10s. The units are s, m, h and d.';

/** The queue options that hold the limits, each with its label and its value. */
const options = ({ limit, limitPerKey }: Report) =>
  [
    ['maxRunning', 'Running in the queue', limit.running],
    ['maxInFlight', 'Running for each key', limitPerKey.running],
    ['rate', 'Rate of the queue', limit.rate],
    ['partitionRate', 'Rate for each key', limitPerKey.rate],
    ['rateBurst', 'Burst of the queue', limit.burst],
    ['partitionRateBurst', 'Burst for each key', limitPerKey.burst],
  ] as const;

function ChangeLimits({ report }: { report: Report }) {
  const fields = options(report).map(([name, label, value]) => ({ name, label, defaultValue: String(value || '') }));
  const isRate = (name: string) => /rate$/i.test(name);
  async function run(values: Values) {
    // Send only the changes: someone else may be editing the other limits.
    const changed = fields
      .filter(({ name, defaultValue }) => values[name] !== defaultValue)
      .map(({ name }) => [name, isRate(name) ? values[name] : Number(values[name])] as const);
    await configure(report.queue, Object.fromEntries(changed));
    return `Saved the limits of ${report.queue}.`;
  }
  return (
    <Action label="Change limits" run={run}>
      <p>An empty field means no limit, or the default burst. A key is a partition of the queue.</p>
      <div class="pairs">
        {fields.map((field) => (
          <Field {...field} {...(isRate(field.name) ? { help: RATE_HELP } : { type: 'number', min: 0 })} />
        ))}
      </div>
    </Action>
  );
}

const overrideUrl = (queue: string, key: string) => v1`resources/queues/${queue}/limits/${key}`;

/** The text of each field for the present override of a key. */
function overrideTexts({ overrides }: Report, key: string) {
  const { running, rate, burst } = overrides.find((each) => each.key === key) ?? {};
  return { running: String(running ?? ''), rate: rate === '' ? '0' : (rate ?? ''), burst: String(burst ?? '') };
}

type OverrideField = keyof ReturnType<typeof overrideTexts>;

/** A field shows the present value for the typed key, until the user edits it. */
function OverrideFields({ report, name }: { report: Report; name: string }) {
  const [key, setKey] = useState(name);
  const [edits, setEdits] = useState<Values>({});
  const present = overrideTexts(report, key);
  const bound = (field: OverrideField) => ({
    name: field,
    value: edits[field] ?? present[field],
    onInput: ({ currentTarget }: { currentTarget: HTMLInputElement }) =>
      setEdits({ ...edits, [field]: currentTarget.value }),
  });
  return (
    <>
      <div class="pairs">
        <Field
          label="Key"
          help="End it with * to match a prefix."
          name="key"
          value={key}
          onInput={(event) => setKey(event.currentTarget.value)}
          required
        />
        <Field label="Running" type="number" min={0} {...bound('running')} />
        <Field label="Rate" help={RATE_HELP} {...bound('rate')} />
        <Field label="Burst" type="number" min={0} {...bound('burst')} />
      </div>
      {key !== name && report.overrides.some((each) => each.key === key) && (
        <p class="warning">This key already has an override. The fields that you have not edited show its values.</p>
      )}
    </>
  );
}

function SetOverride({ label, report, name = '' }: { label: string; report: Report; name?: string }) {
  const { queue } = report;
  async function run({ key = '', ...values }: Values) {
    // The request replaces the whole override, so an unchanged field takes the value that it has by now.
    const shown = overrideTexts(report, key);
    const latest = overrideTexts(await send<Report>('GET', v1`resources/queues/${queue}/limits?limit=1`), key);
    const text = (field: OverrideField) => (values[field] === shown[field] ? latest : values)[field];
    const number = (field: OverrideField) => (text(field) ? Number(text(field)) : null);
    const rate = text('rate') === '0' ? '' : text('rate') || null;
    await send('PUT', overrideUrl(queue, key), { running: number('running'), rate, burst: number('burst') });
    return `Saved the limits of ${key}.`;
  }
  return (
    <Action label={label} title="Override the limits of a key" run={run}>
      <p>An empty field keeps the value that the queue has for each key, and 0 lifts that limit.</p>
      <OverrideFields report={report} name={name} />
    </Action>
  );
}

function RemoveOverride({ queue, override: { key } }: { queue: string; override: Override }) {
  const run = () => send('DELETE', overrideUrl(queue, key)).then(() => `Removed the override of ${key}.`);
  return (
    <Action label="Remove" danger run={run}>
      <p>
        This removes the override of <b>{key}</b>. The queue’s other limits then apply to it.
      </p>
    </Action>
  );
}

/** Without `name`, it ends the holds of the queue and of all its keys. */
function EndHold({ queue, name }: { queue: string; name?: string }) {
  const run = () => send('POST', v1`resources/queues/${queue}/unthrottle`, { key: name }).then(() => 'Ended the hold.');
  return (
    <Action label="End hold" run={run}>
      <p>
        The jobs of <b>{name ?? `${queue} and all its keys`}</b> can start again, within their limits. A job has asked
        for this hold, usually because another service rejected its requests.
      </p>
    </Action>
  );
}

const heldColumns = (report: Report): Column<HeldKey>[] => [
  {
    title: 'Held key',
    cell: ({ key }) => <a href={href('messages', { queue: report.queue, partition: key })}>{key}</a>,
  },
  { title: 'Held by', cell: ({ reason }) => <Badge>{REASONS[reason]}</Badge> },
  { title: 'Until', cell: ({ reason, until }) => holdEnd(reason, until) },
  numeric(STATES.running.label, 'running'),
  numeric(STATES.waiting.label, 'waiting'),
  {
    title: '',
    kind: 'controls',
    cell: ({ key, reason }) => (
      <>
        {reason === 'throttled' && <EndHold queue={report.queue} name={key} />}
        <SetOverride label="Override" report={report} name={key} />
      </>
    ),
  },
];

const overridden = (value?: number | string | null) => (value == null ? NONE : value || 'No limit');

const overrideColumns = (report: Report): Column<Override>[] => [
  { title: 'Overridden key', cell: ({ key }) => key },
  { title: STATES.running.label, kind: 'number', cell: ({ running }) => overridden(running) },
  { title: 'Rate', kind: 'number', cell: ({ rate }) => overridden(rate) },
  { title: 'Burst', kind: 'number', cell: ({ burst }) => count(burst || null) },
  {
    title: '',
    kind: 'controls',
    cell: (row) => (
      <>
        <SetOverride label="Change" report={report} name={row.key} />
        <RemoveOverride queue={report.queue} override={row} />
      </>
    ),
  },
];

export function Limits({ queue }: { queue: string }) {
  const url = v1`resources/queues/${queue}/limits` + query({ limit: PAGE_SIZE });
  const limits = usePoll<Report>(url, { atLeast: 10_000 });
  const actions = limits.data && (
    <>
      {limits.data.heldBy === 'throttled' && <EndHold queue={queue} />}
      <SetOverride label="Add override" report={limits.data} />
      <ChangeLimits report={limits.data} />
    </>
  );
  return (
    <Card title="Limits" actions={actions}>
      <Loaded from={limits}>
        {(report) => {
          const { heldBy, heldUntil, heldKeys, heldKeyCount, overrides } = report;
          return (
            <>
              <div class="dense">
                <Facts
                  items={{
                    'Whole queue': describe(report.limit),
                    'Each key': describe(report.limitPerKey),
                    ...(heldBy && {
                      'Queue held by': REASONS[heldBy] + (heldUntil ? `, until ${holdEnd(heldBy, heldUntil)}` : ''),
                    }),
                  }}
                />
              </div>
              {heldKeys.length > 0 && <Table rows={heldKeys} columns={heldColumns(report)} empty="" />}
              {heldKeyCount > heldKeys.length && (
                <footer class="muted">Of {plural(heldKeyCount, 'held key')}, these have the most waiting jobs.</footer>
              )}
              {overrides.length > 0 && <Table rows={overrides} columns={overrideColumns(report)} empty="" />}
            </>
          );
        }}
      </Loaded>
    </Card>
  );
}
