import { compact, count, duration, groupName, NONE, percent, plural, seconds, time } from '../lib/format';
import { Badge, Card, Empty, type Tone } from '../ui/layout';
import { Table, type Column } from '../ui/table';
import type { Arm } from './split';
import { LiftStop, StopNotice, type Stop } from './stop';

type Side = 'a' | 'b';

interface Verdict {
  outcome: Side | 'mixed' | 'no_difference' | 'not_enough_data';
  verdict: string;
}

interface Metric extends Record<Side, number | null> {
  name: string;
  unit: string;
  ratio: Record<'value' | 'low' | 'high', number> | null;
  better: Side | null;
}

interface Counts {
  jobs: number;
  late: number;
}

/** A customer's target that an arm has missed. */
interface Missed extends Record<Side, Counts> {
  customer: string;
  target: string;
  arm: Side;
  missedByBoth: boolean;
}

/** The results of one customer under each arm. */
interface Prefix extends Record<Side, Record<'share' | 'waitP95Ms', number | null>> {
  prefix: string;
}

interface Group extends Verdict {
  tenant: string;
  queue: string;
  group: string;
  pairs: number;
  metrics: Record<string, Metric>;
  worseFor: Missed[];
  undecided: Missed[];
  undecidedCount: number;
  prefixes: Prefix[];
}

export interface Results extends Verdict {
  startedAt: string;
  periodSeconds: number;
  discardedSeconds: number;
  serving: Side;
  targets: string[];
  guard: boolean;
  stopped: Stop | null;
  truncated: boolean;
  customersTruncated: boolean;
  leftOutPairs: number;
  groups: Group[];
}

const OUTCOMES: Record<Verdict['outcome'], [label: string, tone?: Tone]> = {
  a: ['A wins', 'good'],
  b: ['B wins', 'good'],
  mixed: ['Mixed', 'warn'],
  no_difference: ['Tie', 'info'],
  not_enough_data: ['Measuring'],
};

/** With more groups than this, their tables start collapsed. */
const MAX_OPEN = 3;
const MAX_OPEN_CUSTOMERS = 10;

function Outcome({ of: { outcome, verdict } }: { of: Verdict }) {
  const [label, tone] = OUTCOMES[outcome];
  return (
    <>
      <Badge tone={tone}>{label}</Badge> {verdict}
    </>
  );
}

const interval = ({ ratio }: Metric) =>
  ratio ? `${compact(ratio.value)} [${compact(ratio.low)} to ${compact(ratio.high)}]` : NONE;

const late = (counts: Counts) => `${count(counts.late)} of ${count(counts.jobs)}`;

const prefixColumns: Column<Prefix>[] = [
  { title: 'Customer', cell: ({ prefix }) => prefix },
  { title: 'Share with A', kind: 'number', cell: ({ a }) => percent(a.share && 100 * a.share) },
  { title: 'Share with B', kind: 'number', cell: ({ b }) => percent(b.share && 100 * b.share) },
  { title: 'p95 wait with A', kind: 'number', cell: ({ a }) => duration(a.waitP95Ms) },
  { title: 'p95 wait with B', kind: 'number', cell: ({ b }) => duration(b.waitP95Ms) },
];

function Schedule({ results, serving }: { results: Results; serving?: string }) {
  const { stopped, targets, guard, periodSeconds, discardedSeconds } = results;
  return (
    <p class="muted">
      {!stopped &&
        `The arms alternate in periods of ${seconds(periodSeconds)} in random order, and the first ` +
          `${seconds(discardedSeconds)} of each period are discarded. Now serving: ${serving}.`}
      {targets.length > 0 && ` Targets: ${targets.join(', ')}.`}
      {guard && !stopped && ' The guard stops B if it is clearly worse.'}
      {results.truncated && ' Some groups are not measured, because the experiment has too many.'}
      {results.customersTruncated && ' Some customers are not judged, because the experiment has too many.'}
      {results.leftOutPairs > 0 &&
        ` Pairs of periods that are left out because an arm was dead: ${results.leftOutPairs}.`}
    </p>
  );
}

/** The results of a split in which the arms take turns. */
export function Experiment({ queue, arms, results }: { queue: string; arms: Arm[]; results: Results }) {
  const { groups, stopped } = results;
  const source = (side: Side) => arms.find(({ arm }) => arm === side)?.source;
  const label = (side: Side) => `${side.toUpperCase()}: ${source(side)}`;
  const severalTenants = groups.some(({ tenant }) => tenant !== groups[0]?.tenant);
  const columns: Column<Metric>[] = [
    { title: 'Metric', cell: ({ name, unit }) => (unit ? `${name} (${unit})` : name) },
    { title: label('a'), kind: 'number', cell: ({ a }) => compact(a) },
    { title: label('b'), kind: 'number', cell: ({ b }) => compact(b) },
    { title: 'B / A [95% interval]', kind: 'number', cell: interval },
    { title: 'Better', cell: ({ better }) => (better ? label(better) : NONE) },
  ];
  const missedColumns = (title: string): Column<Missed>[] => [
    { title, cell: ({ customer }) => customer },
    { title: 'Target', cell: ({ target }) => target },
    { title: 'Missed by', cell: ({ arm, missedByBoth }) => label(arm) + (missedByBoth ? ' and the other' : '') },
    { title: 'Late jobs of A', kind: 'number', cell: ({ a }) => late(a) },
    { title: 'Late jobs of B', kind: 'number', cell: ({ b }) => late(b) },
  ];
  return (
    <Card
      title={`Experiment on ${queue}`}
      note={`Since ${time(results.startedAt)}, on all brokers`}
      actions={stopped && <LiftStop stop={stopped} source={source('b')} />}
    >
      <div class="explanation">
        {stopped ? (
          <StopNotice stop={stopped} source={source('b')} serving={source('a')} />
        ) : (
          <p>
            <strong>
              <Outcome of={results} />
            </strong>
          </p>
        )}
        <Schedule results={results} serving={source(results.serving)} />
      </div>
      {groups.map((group) => (
        <details
          class="result"
          key={JSON.stringify([group.tenant, group.queue, group.group])}
          open={groups.length <= MAX_OPEN}
        >
          <summary>
            <b>{groupName(group.group)}</b> on {group.queue}
            {severalTenants && `, tenant ${group.tenant}`}{' '}
            <span class="muted">({plural(group.pairs, 'pair')} of periods)</span>{' '}
            {groups.length > 1 && <Outcome of={group} />}
          </summary>
          {group.worseFor.length > 0 && (
            <Table rows={group.worseFor} columns={missedColumns('Clearly worse for')} empty="" />
          )}
          {group.undecided.length > 0 && (
            <details class="result" open={group.undecided.length <= MAX_OPEN_CUSTOMERS}>
              <summary>
                {plural(group.undecidedCount, 'missed target')} with too little evidence
                {group.undecidedCount > group.undecided.length &&
                  `, of which the worst ${group.undecided.length} follow`}
              </summary>
              <Table rows={group.undecided} columns={missedColumns('Customer')} empty="" />
            </details>
          )}
          <Table
            rows={Object.values(group.metrics).filter(({ a, b }) => a !== null || b !== null)}
            columns={columns}
            empty="Nothing has been measured yet."
          />
          {group.prefixes.length > 1 && (
            <details class="result" open={group.prefixes.length <= MAX_OPEN_CUSTOMERS}>
              <summary>By customer</summary>
              <Table rows={group.prefixes} columns={prefixColumns} empty="" />
            </details>
          )}
        </details>
      ))}
      {groups.length === 0 && !stopped && (
        <Empty>A group appears here two pairs of periods after its first message.</Empty>
      )}
    </Card>
  );
}
