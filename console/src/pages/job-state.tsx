import { STATES, type Word } from '../lib/states';
import { Badge } from '../ui/layout';
import { stateOf, type HasState } from './job-model';

export function WordBadge({ word: { label, meaning, tone } }: { word: Word }) {
  return (
    <Badge tone={tone} title={meaning}>
      {label}
    </Badge>
  );
}

const CANCELLING: Word = {
  label: 'Cancelling',
  meaning: 'It was cancelled, but a worker still has it and may complete it.',
  tone: 'warn',
};

export function StateBadge({ job }: { job: HasState & { held?: boolean } }) {
  return <WordBadge word={job.state === 'cancelled' && job.held ? CANCELLING : STATES[stateOf(job)]} />;
}
