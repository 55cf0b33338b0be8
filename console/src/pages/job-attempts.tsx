// The attempts of a job, according to its log.
import { count, duration, NONE, since, time } from '../lib/format';
import { MAX_ATTEMPTS, type Attempt } from '../lib/log-attempts';
import { printable } from '../lib/log-line';
import { STATES } from '../lib/states';
import { Badge, Card, type Tone } from '../ui/layout';
import { Table, type Column } from '../ui/table';
import type { JobDetail } from './job-model';
import { WordBadge } from './job-state';

interface Row extends Attempt {
  running: boolean;
}

const TONES = new Map<string, Tone>([
  ['completed', 'good'],
  ['failed', 'bad'],
]);

function Outcome({ running, end }: Row) {
  if (!end) return running ? <WordBadge word={STATES.running} /> : <Badge tone="warn">No end logged</Badge>;
  return <Badge tone={TONES.get(end.outcome)}>{end.outcome.replace(/^./, (first) => first.toUpperCase())}</Badge>;
}

function OpenSteps({ running, openSteps }: Row) {
  if (openSteps.length === 0) return null;
  return (
    <div class="lines">
      {openSteps.map(({ name, startedAt }) => (
        <div>
          <span class="step">{printable(name)}</span>{' '}
          {running && <small>{startedAt ? `running for ${since(startedAt)}` : 'running'}</small>}
        </div>
      ))}
    </div>
  );
}

const columns: Column<Row>[] = [
  { title: 'Attempt', cell: ({ number, resumed }) => count(number) + (resumed ? ', resumed' : '') },
  { title: 'State', cell: (row) => <Outcome {...row} /> },
  {
    title: 'Duration',
    kind: 'number',
    cell: ({ running, startedAt, end }) => (running ? since(startedAt) : duration(end?.durationMs)),
  },
  { title: 'Started', cell: ({ startedAt }) => time(startedAt) },
  { title: 'Worker', kind: 'id', cell: ({ worker }) => printable(worker ?? NONE) },
  { title: 'Unfinished steps', cell: (row) => <OpenSteps {...row} />, neededFor: (row) => row.openSteps.length > 0 },
];

export function Attempts({ job, attempts }: { job: JobDetail; attempts: Attempt[] }) {
  const holdsJob = ({ worker }: Attempt) => job.held && (!worker || !job.worker || worker === job.worker.id);
  const rows = [...attempts]
    .reverse()
    .map((attempt, index) => ({ ...attempt, running: index === 0 && !attempt.end && holdsJob(attempt) }));
  const note = rows.length < MAX_ATTEMPTS ? 'From the log, newest first' : `The last ${MAX_ATTEMPTS}, newest first`;
  return (
    <Card title="Attempts" note={note}>
      <div class="attempts">
        <Table rows={rows} columns={columns} empty="The log names no attempt." />
      </div>
    </Card>
  );
}
