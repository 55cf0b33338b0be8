import { time } from '../lib/format';
import { usePoll } from '../lib/poll';
import { useStrategies } from '../lib/queue-facts';
import { href, useParams } from '../lib/router';
import { v1 } from '../lib/url';
import { Badge, Loaded, Page } from '../ui/layout';
import { Tabs } from '../ui/tabs';
import { Conditions, useConditions } from './conditions';
import { Consumers } from './consumers';
import { Failures } from './failures';
import { GroupTable } from './groups';
import { FindJob } from './job-actions';
import { Limits } from './limits';
import { Partitions } from './partitions';
import { DeleteQueue, PauseQueue, PurgeQueue, PushMessage } from './queue-actions';
import { QueueFigures, type Counts } from './queue-figures';
import { Options, type OptionSources, type QueueOptions } from './queue-options';
import { Retrying } from './retrying';
import { SuspendedJobs } from './suspended';
import { TopKeys } from './top-keys';
import { Traffic } from './traffic';

interface Detail extends Counts {
  createdAt: string;
  paused: boolean;
  options: QueueOptions;
  optionSources?: OptionSources;
}

function Description({ queue, detail: { createdAt, paused, options } }: { queue: string; detail: Detail }) {
  const strategyOf = useStrategies();
  return (
    <>
      Queue, created {time(createdAt)}
      {strategyOf && [
        ', served by ',
        <a href={href('strategies')}>{strategyOf(queue, options.keyed === true)}</a>,
      ]}{' '}
      {paused && <Badge tone="warn">Paused</Badge>}
    </>
  );
}

/** An address without a tab may still search, sort or page a list. It then opens the tab of that list. */
function tabOfList(params: Record<string, string>) {
  const uses = (list: string) => Object.keys(params).some((name) => name.startsWith(`${list}.`));
  if (uses('partitions')) return 'partitions';
  return uses('groups') || uses('consumers') ? 'consumers' : undefined;
}

function Sections({ queue, detail }: { queue: string; detail: Detail }) {
  const { totals, options, optionSources } = detail;
  const report = useConditions(queue);
  const waits = report.data?.suspended;
  const failures = (
    <>
      <Failures queue={queue} />
      <Retrying queue={queue} />
    </>
  );
  const partitions = (
    <>
      {options.keyed === true && <TopKeys queue={queue} />}
      {options.ackMode === 'individual' && <Limits queue={queue} />}
      <Partitions queue={queue} />
    </>
  );
  const consumers = (
    <>
      <GroupTable queue={queue} />
      <Consumers queue={queue} />
    </>
  );
  const settings = <Options queue={queue} reported={options} sources={optionSources} />;
  return (
    <>
      <Conditions queue={queue} report={report} />
      <QueueFigures queue={queue} counts={detail} />
      <Traffic queue={queue} backlog={totals.pending + totals.processing} />
      <Tabs
        initial={tabOfList(useParams())}
        tabs={[
          { name: 'failures', label: 'Failures', content: failures },
          {
            name: 'suspended',
            label: 'Suspended jobs',
            content: <SuspendedJobs waits={waits} />,
            hidden: !waits?.length,
          },
          { name: 'partitions', label: 'Keys and partitions', content: partitions },
          { name: 'consumers', label: 'Consumers', content: consumers },
          { name: 'settings', label: 'Settings', content: settings },
        ]}
      />
    </>
  );
}

export function Queue() {
  const { queue = '' } = useParams();
  const detail = usePoll<Detail>(v1`resources/queues/${queue}?limit=1`);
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
      note={detail.data && <Description queue={queue} detail={detail.data} />}
      actions={detail.data && actions}
    >
      <Loaded from={detail}>{(loaded) => <Sections key={queue} queue={queue} detail={loaded} />}</Loaded>
    </Page>
  );
}
