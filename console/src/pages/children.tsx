// The children that one step of a job has started.
import { useState } from 'preact/hooks';
import { count, NONE } from '../lib/format';
import { parseExact } from '../lib/json';
import { usePoll } from '../lib/poll';
import { STATES, type State } from '../lib/states';
import { query, v1 } from '../lib/url';
import { ErrorSummary } from '../ui/failure';
import { Card, JobLink, Loaded, Preview } from '../ui/layout';
import { PAGE_SIZE, Table, useCursor, type Column } from '../ui/table';
import type { ChildCounts, JobName } from './job-model';
import { SendSignal } from './job-signal';
import { StateBadge } from './job-state';
import type { FanOut } from './step-listing';

export interface Child {
  /** Null if the queue was deleted. */
  queue: string | null;
  jobId: string;
  /** Null until the child is started. */
  state: State | null;
  result?: unknown;
  error?: string | null;
}

const columns: Column<Child>[] = [
  { title: 'Job', kind: 'id', cell: ({ queue, jobId }) => (queue ? <JobLink queue={queue} jobId={jobId} /> : jobId) },
  { title: 'State', cell: ({ state }) => (state ? <StateBadge job={{ state }} /> : 'Not started') },
  {
    title: 'Result or error',
    kind: 'fill',
    cell: (row) => ('result' in row ? <Preview value={row.result} /> : <ErrorSummary error={row.error} />),
  },
  { title: 'Queue', kind: 'name', cell: (row) => row.queue ?? NONE },
  {
    title: '',
    kind: 'controls',
    cell: ({ queue, jobId, state }) => queue && state === 'suspended' && <SendSignal job={{ queue, jobId, state }} />,
  },
];

const OUTCOMES = ['unfinished', 'completed', 'dead', 'cancelled', 'removed'] as const;
const labelOf = (outcome: (typeof OUTCOMES)[number]) =>
  outcome === 'unfinished' ? 'Unfinished' : STATES[outcome].label;

export function describeChildren(counts: ChildCounts) {
  const outcomes = OUTCOMES.filter((outcome) => counts[outcome]);
  return outcomes.map((outcome) => `${count(counts[outcome])} ${labelOf(outcome).toLowerCase()}`).join(', ') || 'None';
}

export function Children({ parent, fanOut: { name, created, finished } }: { parent: JobName; fanOut: FanOut }) {
  const [outcome, setOutcome] = useState('');
  const url = v1`jobs/${parent.queue}/${parent.jobId}/children`;
  const { after, pager } = useCursor(url + outcome);
  const page = usePoll<{ children: Child[]; next: number | null }>(
    url + query({ name, outcome, after, limit: PAGE_SIZE }),
    { parse: parseExact, atLeast: 10_000 },
  );
  const filter = (
    <select aria-label="State" value={outcome} onInput={(event) => setOutcome(event.currentTarget.value)}>
      <option value="">Any state</option>
      {OUTCOMES.map((each) => (
        <option value={each}>{labelOf(each)}</option>
      ))}
    </select>
  );
  return (
    <Card title={`Children of ${name}`} note={`${count(finished)} of ${count(created)} finished`} actions={filter}>
      <Loaded from={page}>
        {({ children, next }) => (
          <>
            <Table rows={children} columns={columns} empty="No children match." />
            {pager(next === null ? null : String(next))}
          </>
        )}
      </Loaded>
    </Card>
  );
}
