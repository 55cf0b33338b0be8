// The row of counts on the page of a queue. No other part of that page shows these totals.
import { bytes, count } from '../lib/format';
import { href } from '../lib/router';
import { STATUSES } from '../lib/states';
import { Tiles } from '../ui/layout';
import type { Snapshot } from './queue-snapshot';

export function QueueFigures({ queue, snapshot }: { queue: string; snapshot: Snapshot }) {
  const { partitionCount, retainedBytes, totals } = snapshot.detail;
  const held = snapshot.depth.data;
  const pushes = snapshot.delayedPushes.data;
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
