import { compact, count, perSecond, seconds } from '../lib/format';
import { bucketValues } from '../lib/history';
import { Chart } from '../ui/chart';
import { Card } from '../ui/layout';
import { Table, type Column } from '../ui/table';
import { LiftStop, StopNotice, type Stop } from './stop';

/** Counters since the source or the split was loaded. */
export type Cost = Record<
  'polls' | 'probes' | 'claims' | 'emptyClaims' | 'messages' | 'claimSeconds' | 'lagSeconds',
  number
>;

type Work = Record<'calls' | 'messages' | 'claimSeconds' | 'lagSeconds', number>;
type Minute = Work & { timestamp: string; seconds: number };

export interface Arm {
  arm: string;
  source: string;
  percent: number;
  cost: Cost;
  /** Only in a canary. */
  history?: Minute[];
}

/** The arms get different shares of the traffic, so only values per message are comparable. */
const PER_MESSAGE = [
  { title: 'Mean delivery lag', format: seconds, total: 'lagSeconds' },
  { title: 'Claim time per message', format: seconds, total: 'claimSeconds' },
  { title: 'Claims and probes per message', format: compact, total: 'calls' },
] as const;

const perMessage = (work: Work, total: keyof Work) => (work.messages > 0 ? work[total] / work.messages : null);

export const costColumns: Column<{ cost: Cost }>[] = [
  { title: 'Messages', kind: 'number', cell: ({ cost }) => count(cost.messages) },
  { title: 'Empty claims', kind: 'number', cell: ({ cost }) => count(cost.emptyClaims) },
  ...PER_MESSAGE.map(({ title, format, total }): Column<{ cost: Cost }> => ({
    title,
    kind: 'number',
    cell: ({ cost }) => format(perMessage({ ...cost, calls: cost.claims + cost.probes }, total)),
  })),
];

export const armLabel = ({ arm, source, percent }: Arm) => `${arm.toUpperCase()}: ${source} (${percent}%)`;

/** Shows the arms of a random split on shared axes. */
export function Canary({ queue, arms, stop }: { queue: string; arms: Arm[]; stop?: Stop | null }) {
  const times = (arms[0]?.history ?? []).map(({ timestamp }) => Date.parse(timestamp) / 1000);
  const lines = (value: (minute: Minute) => number | null) =>
    Object.fromEntries(arms.map((arm) => [armLabel(arm), bucketValues(times, arm.history ?? [], value)]));
  const delivered = lines((minute) => minute.messages / minute.seconds);
  return (
    <Card
      title={`Canary on ${queue}`}
      note="The last hour, with totals since the split began"
      actions={stop && <LiftStop stop={stop} source={arms[1]?.source} />}
    >
      {stop && (
        <div class="explanation">
          <StopNotice stop={stop} source={arms[1]?.source} serving={arms[0]?.source} />
        </div>
      )}
      <p class="explanation muted">
        A canary shows whether a source works, not which one is better: the arms drain each other’s candidates and mix
        all groups. To compare them, replace the split’s percent with a period.
      </p>
      <div class="charts two">
        <Chart title="Messages delivered" times={times} format={perSecond} series={delivered} />
        {PER_MESSAGE.map(({ title, format, total }) => (
          <Chart title={title} times={times} format={format} series={lines((minute) => perMessage(minute, total))} />
        ))}
      </div>
      <Table rows={arms} columns={[{ title: 'Arm', cell: armLabel }, ...costColumns]} empty="" />
    </Card>
  );
}
