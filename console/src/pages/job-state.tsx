import { Badge, type Tone } from '../ui/layout';
import { stateOf, STATES, type HasState } from './job-model';

export function StateBadge({ job }: { job: HasState }) {
  const { label, tone }: { label: string; tone?: Tone } = STATES[stateOf(job)];
  return <Badge tone={tone}>{label}</Badge>;
}
