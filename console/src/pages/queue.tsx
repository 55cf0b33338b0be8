import { bytes, count, perSecond, time } from '../lib/format';
import { usePoll } from '../lib/poll';
import { RATE_MINUTES, useRates, useStrategies } from '../lib/queue-facts';
import { href, useParams } from '../lib/router';
import { STATUSES } from '../lib/states';
import { v1 } from '../lib/url';
import { Badge, Loaded, Page, Tiles } from '../ui/layout';
import { Conditions } from './conditions';
import { Consumers } from './consumers';
import { Failures } from './failures';
import { GroupTable } from './groups';
import { FindJob } from './job-actions';
import { Limits } from './limits';
import { Partitions } from './partitions';
import { DeleteQueue, PauseQueue, PurgeQueue, PushMessage } from './queue-actions';
import { Options, type OptionSources, type QueueOptions } from './queue-options';
import { Retrying } from './retrying';
import { TopKeys } from './top-keys';
import { Traffic } from './traffic';

interface Detail {
  createdAt: string;
  paused: boolean;
  partitionCount: number;
  retainedBytes: number;
  totals: Record<'pending' | 'processing' | 'completed' | 'dropped' | 'deadLetter', number>;
  options: QueueOptions;
  unsetOptions: string[];
  optionSources?: OptionSources;
}

function Activity({ queue, keyed }: { queue: string; keyed: boolean }) {
  const rates = useRates(queue)(queue);
  const strategyOf = useStrategies();
  const held = usePoll<{ delayed: number }>(v1`resources/queues/${queue}/depth?limit=1`, { atLeast: 10_000 });
  const pushes = usePoll<{ count: number }>(v1`timers/${queue}?mode=count&prefix=delay:`, { atLeast: 10_000 });
  return (
    <Tiles
      items={{
        [`Pushed, last ${RATE_MINUTES} min`]: perSecond(rates.pushPerSecond),
        [`Delivered, last ${RATE_MINUTES} min`]: perSecond(rates.popPerSecond),
        [`${STATUSES.pending.label} but delayed`]: count(held.data?.delayed),
        'Delayed pushes': (
          <a href={href('timers', { queue, order: 'key', start: 'delay:' })}>{count(pushes.data?.count)}</a>
        ),
        ...(strategyOf && { Strategy: <a href={href('strategies')}>{strategyOf(queue, keyed)}</a> }),
      }}
    />
  );
}

export function Queue() {
  const { queue = '' } = useParams();
  const detail = usePoll<Detail>(v1`resources/queues/${queue}?limit=1`);
  const messages = (status: string, n: number) => <a href={href('messages', { queue, status })}>{count(n)}</a>;
  const actions = (
    <>
      <a class="button" href={href('messages', { queue })}>
        Browse messages
      </a>
      <a class="button" href={href('jobs', { queue })}>
        List jobs
      </a>
      <FindJob queue={queue} />
      <PushMessage queue={queue} />
      <PauseQueue queue={queue} paused={!!detail.data?.paused} />
      <PurgeQueue queue={queue} />
      <DeleteQueue queue={queue} />
    </>
  );
  return (
    <Page
      title={queue}
      note={
        detail.data && (
          <>
            Queue, created {time(detail.data.createdAt)} {detail.data.paused && <Badge tone="warn">Paused</Badge>}
          </>
        )
      }
      actions={detail.data && actions}
    >
      <Loaded from={detail}>
        {({ partitionCount, retainedBytes, totals, options, unsetOptions, optionSources }) => (
          <>
            <Conditions queue={queue} />
            <Failures queue={queue} />
            <Tiles
              items={{
                Partitions: count(partitionCount),
                [STATUSES.pending.label]: messages('pending', totals.pending),
                [STATUSES.processing.label]: messages('processing', totals.processing),
                [STATUSES.completed.label]: messages('completed', totals.completed),
                [STATUSES.dropped.label]: messages('dropped', totals.dropped),
                'Dead letters': <a href={href('dead-letters', { queue })}>{count(totals.deadLetter)}</a>,
                Size: bytes(retainedBytes),
              }}
            />
            <Activity queue={queue} keyed={options.keyed === true} />
            {options.keyed === true && <TopKeys queue={queue} />}
            {options.ackMode === 'individual' && <Limits queue={queue} />}
            <Traffic queue={queue} backlog={totals.pending + totals.processing} />
            <Retrying key={queue} queue={queue} />
            <GroupTable queue={queue} />
            <Consumers queue={queue} />
            <Partitions queue={queue} />
            <Options queue={queue} reported={options} unset={unsetOptions} sources={optionSources} />
          </>
        )}
      </Loaded>
    </Page>
  );
}
