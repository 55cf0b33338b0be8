// The history of a job: its attempts, steps, waits and children in the order in which they began.
import { time } from '../lib/format';
import type { Attempt } from '../lib/log-attempts';
import type { Resource } from '../lib/poll';
import { Card, Loaded } from '../ui/layout';
import { startOf, Timeline, type Span } from '../ui/timeline';
import { attemptSpans } from './attempt-spans';
import { useChildSpans } from './child-spans';
import type { JobDetail } from './job-model';
import type { Listing } from './step-listing';
import { stepSpans } from './step-spans';

const inOrder = (spans: Span[]) => spans.sort((a, b) => startOf(a) - startOf(b));

interface Props {
  job: JobDetail;
  attempts: Attempt[];
  steps: Resource<Listing>;
}

export function JobTimeline({ job, attempts, steps }: Props) {
  const now = job.finishedAt ? Date.parse(job.finishedAt) : Date.now();
  const fanOut = steps.data?.children.at(-1);
  const children = inOrder(useChildSpans(job, fanOut, now));
  const spans = inOrder([...attemptSpans(job, attempts, now), ...(steps.data ? stepSpans(steps.data, job, now) : [])]);
  const parent = spans.findIndex(({ name, depth }) => depth > 0 && name === fanOut?.name);
  spans.splice(parent < 0 ? spans.length : parent + 1, 0, ...children);
  return (
    <Card title="Timeline" note={spans[0] && `From ${time(new Date(startOf(spans[0])).toJSON())}`}>
      {steps.error && <Loaded from={steps}>{() => null}</Loaded>}
      <Timeline spans={spans} />
    </Card>
  );
}
