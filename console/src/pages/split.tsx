import { compact, count, perSecond, seconds } from '../lib/format';
import { rates, useSamples } from '../lib/poll';
import { Chart } from '../ui/chart';
import { Card } from '../ui/layout';
import { Table, type Column } from '../ui/table';

/** Counters since the source or the split was loaded. */
export type Cost = Record<
  'polls' | 'probes' | 'claims' | 'emptyClaims' | 'messages' | 'claimSeconds' | 'lagSeconds',
  number
>;

export interface Arm {
  arm: string;
  source: string;
  percent: number;
  cost: Cost;
}

/** The arms get different shares of the traffic, so only values per message are comparable. */
const PER_MESSAGE = [
  { title: 'Mean delivery lag', format: seconds, total: (cost: Cost) => cost.lagSeconds },
  { title: 'Claim time per message', format: seconds, total: (cost: Cost) => cost.claimSeconds },
  { title: 'Claims and probes per message', format: compact, total: (cost: Cost) => cost.claims + cost.probes },
];

export const costColumns: Column<{ cost: Cost }>[] = [
  { title: 'Messages', kind: 'number', cell: ({ cost }) => count(cost.messages) },
  { title: 'Empty claims', kind: 'number', cell: ({ cost }) => count(cost.emptyClaims) },
  ...PER_MESSAGE.map(({ title, format, total }): Column<{ cost: Cost }> => ({
    title,
    kind: 'number',
    cell: ({ cost }) => format(cost.messages > 0 ? total(cost) / cost.messages : null),
  })),
];

export const armLabel = ({ arm, source, percent }: Arm) => `${arm.toUpperCase()}: ${source} (${percent}%)`;

/** Shows the arms of a random split on shared axes. */
export function Canary({ queue, arms }: { queue: string; arms: Arm[] }) {
  const samples = useSamples(arms);
  const times = samples.map(({ time }) => time);
  const messages = (cost: Cost) => cost.messages;
  const lines = (counter: typeof messages, per?: typeof messages) =>
    Object.fromEntries(
      arms.map((arm, index) => {
        const costs = samples.map(({ time, value }) => ({ time, value: (value[index] ?? arm).cost }));
        return [armLabel(arm), rates(costs, counter, per)];
      }),
    );
  return (
    <Card title={`Canary on ${queue}`} note="Live, with totals since the split began">
      <p class="explanation muted">
        A canary shows whether a source works, not which one is better: the arms drain each other’s candidates and mix
        all groups. To compare them, replace the split’s percent with a period.
      </p>
      <div class="charts two">
        <Chart title="Messages delivered" times={times} format={perSecond} series={lines(messages)} />
        {PER_MESSAGE.map(({ title, format, total }) => (
          <Chart title={title} times={times} format={format} series={lines(total, messages)} />
        ))}
      </div>
      <Table rows={arms} columns={[{ title: 'Arm', cell: armLabel }, ...costColumns]} empty="" />
    </Card>
  );
}
