import { time } from '../lib/format';
import { useStrategies } from '../lib/queue-facts';
import { href, useParams } from '../lib/router';
import { Badge, Loaded, Page } from '../ui/layout';
import { CountedAt, InStep } from '../ui/moment';
import { Tabs } from '../ui/tabs';
import { Conditions } from './conditions';
import { Consumers } from './consumers';
import { FailureGroups } from './failures';
import { GroupTable } from './groups';
import { FindJob } from './job-actions';
import { Limits } from './limits';
import { Partitions } from './partitions';
import { DeleteQueue, PauseQueue, PurgeQueue, PushMessage } from './queue-actions';
import { QueueFigures } from './queue-figures';
import { Options } from './queue-options';
import { useSnapshot, type Detail, type Snapshot } from './queue-snapshot';
import { Retrying } from './retrying';
import { SuspendedJobs } from './suspended';
import { TopKeys } from './top-keys';
import { Traffic } from './traffic';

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

function Sections({ queue, snapshot }: { queue: string; snapshot: Snapshot }) {
  const { totals, options, optionSources } = snapshot.detail;
  const report = snapshot.conditions;
  const waits = report.data?.suspended;
  const failures = (
    <>
      <FailureGroups queue={queue} report={snapshot.failures} />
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
      <QueueFigures queue={queue} snapshot={snapshot} />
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
  const snapshot = useSnapshot(queue);
  const detail = snapshot.data?.detail;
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
      <PauseQueue queue={queue} paused={!!detail?.paused} />
      <PurgeQueue queue={queue} />
      <DeleteQueue queue={queue} />
    </>
  );
  return (
    <Page
      title={queue}
      status={<CountedAt at={snapshot.at} />}
      note={detail && <Description queue={queue} detail={detail} />}
      actions={detail && actions}
    >
      <InStep at={snapshot.at}>
        <Loaded from={snapshot}>{(loaded) => <Sections key={queue} queue={queue} snapshot={loaded} />}</Loaded>
      </InStep>
    </Page>
  );
}
