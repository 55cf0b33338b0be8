import { bytes, count, time } from '../lib/format';
import { usePoll } from '../lib/poll';
import { href, useParams } from '../lib/router';
import { v1 } from '../lib/url';
import { Card, Facts, Loaded, Page, Tiles } from '../ui/layout';
import { BacklogChart } from './backlog';
import { GroupTable } from './groups';
import { Partitions } from './partitions';
import { DeleteQueue, EditOptions, OPTION_LABELS, PushMessage, type QueueOptions } from './queue-actions';
import { Traffic } from './traffic';

interface Detail {
  createdAt: string;
  partitionCount: number;
  retainedBytes: number;
  totals: Record<'pending' | 'processing' | 'completed' | 'dropped' | 'deadLetter', number>;
  options: QueueOptions;
  unsetOptions: string[];
}

/** Blanks the options whose reported default has no effect. */
function OptionsCard({ queue, detail }: { queue: string; detail: Detail }) {
  const options: QueueOptions = {
    ...detail.options,
    ...Object.fromEntries(detail.unsetOptions.map((name) => [name, ''])),
    deadLetterQueue: Boolean(detail.options.deadLetterQueue || detail.options.dlqAfterMaxRetries),
  };
  return (
    <Card title="Options" actions={<EditOptions queue={queue} options={options} />}>
      <div class="dense">
        <Facts items={Object.fromEntries(OPTION_LABELS.map(([name, label]) => [label, showOption(options, name)]))} />
      </div>
    </Card>
  );
}

function showOption(options: QueueOptions, name: string) {
  const value = options[name];
  if (typeof value !== 'number') return value ? 'On' : 'Off';
  const needsRetention = name === 'retentionSeconds' || name === 'completedRetentionSeconds';
  return needsRetention && value && !options.retentionEnabled ? `${count(value)} (retention is off)` : count(value);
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
      <PushMessage queue={queue} />
      <DeleteQueue queue={queue} />
    </>
  );
  return (
    <Page
      title={queue}
      note={detail.data && `Queue, created ${time(detail.data.createdAt)}`}
      actions={detail.data && actions}
    >
      <Loaded from={detail}>
        {({ partitionCount, retainedBytes, totals }) => (
          <>
            <Tiles
              items={{
                Partitions: count(partitionCount),
                Pending: messages('pending', totals.pending),
                Processing: messages('processing', totals.processing),
                Completed: messages('completed', totals.completed),
                Dropped: messages('dropped', totals.dropped),
                'Dead letters': <a href={href('dead-letters', { queue })}>{count(totals.deadLetter)}</a>,
                Size: bytes(retainedBytes),
              }}
            />
            <Traffic queue={queue}>
              <BacklogChart counts={totals} />
            </Traffic>
            <GroupTable queue={queue} />
            <Partitions queue={queue} />
            {detail.data && <OptionsCard queue={queue} detail={detail.data} />}
          </>
        )}
      </Loaded>
    </Page>
  );
}
