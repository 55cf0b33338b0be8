// The history of a job: its attempts, steps, waits and children in the order in which they began.
import { useLayoutEffect, useRef } from 'preact/hooks';
import { plural, time } from '../lib/format';
import type { Run } from '../lib/log-steps';
import { Card, Loaded } from '../ui/layout';
import { Timeline } from '../ui/timeline';
import { historySpans } from './history-spans';
import type { JobPage } from './job-history';

export function JobTimeline({ job, runs }: { job: JobPage; runs: Run[] }) {
  const { createdAt, history, listing } = job;
  const spans = historySpans(job, runs);
  const frame = useRef<HTMLDivElement>(null);
  const followsEnd = useRef(true);
  // The last rows say what the job is doing, so they stay in view unless the reader has scrolled up.
  useLayoutEffect(() => {
    const box = frame.current?.querySelector('.scroll');
    if (box && followsEnd.current) box.scrollTop = box.scrollHeight;
  }, [spans.length]);
  function onScroll({ target }: Event) {
    const { scrollHeight, scrollTop, clientHeight } = target as HTMLElement;
    followsEnd.current = scrollHeight - scrollTop - clientHeight < 2;
  }
  const missing = history.omitted > 0 ? `. No longer stored: ${plural(history.omitted, 'earlier event')}` : '';
  return (
    <Card title="Timeline" note={`From ${time(createdAt)}${missing}`}>
      {listing.error && <Loaded from={listing}>{() => null}</Loaded>}
      <div ref={frame} onScrollCapture={onScroll}>
        <Timeline spans={spans} />
      </div>
    </Card>
  );
}
