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

export const StateBadge = ({ job }: { job: HasState }) => <WordBadge word={STATES[stateOf(job)]} />;
