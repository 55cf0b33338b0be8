// The row of counts on the page of a queue. No other part of that page shows these totals.
import { bytes, count } from '../lib/format';
import { usePoll } from '../lib/poll';
import { href } from '../lib/router';
import { STATUSES } from '../lib/states';
import { v1 } from '../lib/url';
import { Tiles } from '../ui/layout';

export interface Counts {
  partitionCount: number;
  retainedBytes: number;
  totals: Record<'pending' | 'processing' | 'completed' | 'dropped' | 'deadLetter', number>;
}

export function QueueFigures({ queue, counts }: { queue: string; counts: Counts }) {
  const { partitionCount, retainedBytes, totals } = counts;
  const held = usePoll<{ delayed: number }>(v1`resources/queues/${queue}/depth?limit=1`, { atLeast: 10_000 }).data;
  const pushes = usePoll<{ count: number }>(v1`timers/${queue}?mode=count&prefix=delay:`, { atLeast: 10_000 }).data;
  const messages = (status: string, n: number) => <a href={href('messages', { queue, status })}>{count(n)}</a>;
  return (
    <Tiles
      items={{
        [STATUSES.pending.label]: messages('pending', totals.pending),
        ...(!!held?.delayed && { 'Of these, delayed': count(Math.min(held.delayed, totals.pending)) }),
        [STATUSES.processing.label]: messages('processing', totals.processing),
        ...(!!pushes?.count && {
          'Delayed pushes': (
            <a href={href('timers', { queue, order: 'key', start: 'delay:' })}>{count(pushes.count)}</a>
          ),
        }),
        [STATUSES.completed.label]: messages('completed', totals.completed),
        ...(totals.dropped > 0 && { [STATUSES.dropped.label]: messages('dropped', totals.dropped) }),
        'Dead letters': <a href={href('dead-letters', { queue })}>{count(totals.deadLetter)}</a>,
        Partitions: count(partitionCount),
        Size: bytes(retainedBytes),
      }}
    />
  );
}
