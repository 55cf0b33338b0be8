// A tracked job: a message that was pushed with a job id.
import { ApiError } from '../lib/api';
import { count, time } from '../lib/format';
import { parseExact } from '../lib/json';
import { useLog } from '../lib/log';
import { usePoll } from '../lib/poll';
import { href, useParams } from '../lib/router';
import { query, v1 } from '../lib/url';
import { Card, Empty, Facts, Headers, Json, Loaded, MessageLink, Page } from '../ui/layout';
import { Tabs } from '../ui/tabs';
import { Children } from './children';
import { JobActions } from './job-actions';
import { JobLog } from './job-log';
import { argumentsOf, type JobDetail } from './job-model';
import { JobSummary } from './job-summary';
import { JobTimeline } from './job-timeline';
import { BROWSING } from './messages';
import { useSteps } from './step-listing';
import { TimerPayload, type TimerContent } from './timers';

/** The payload is in the job's message, or in its timer while the job waits for a time. */
function payloadUrl({ queue, partitionId, transactionId, offset, timerKey }: JobDetail) {
  if (partitionId && transactionId) return v1`messages/${partitionId}/${transactionId}` + query({ offset });
  return timerKey ? v1`timers/${queue}/${timerKey}` : null;
}

function Arguments({ job }: { job: JobDetail }) {
  const url = payloadUrl(job);
  const stored = usePoll<TimerContent | { data: unknown; headers?: object }>(url, BROWSING);
  const { data, error } = stored;
  const gone = !url || (error instanceof ApiError && error.status === 404) || (data && 'found' in data && !data.found);
  return (
    <Card title="Arguments">
      {gone ? (
        <Empty>The job’s message is no longer stored.</Empty>
      ) : (
        <Loaded from={stored} forbidden="You may not read messages.">
          {(content) => (
            <>
              {'found' in content ? (
                <TimerPayload timer={content} show={argumentsOf} />
              ) : (
                <Json value={argumentsOf(content.data)} />
              )}
              <Headers value={content.headers} />
            </>
          )}
        </Loaded>
      )}
    </Card>
  );
}

function Properties({ job }: { job: JobDetail }) {
  const { queue, partition, partitionId, transactionId, offset } = job;
  const stored = partitionId && transactionId && offset !== null && job.state !== 'removed';
  return (
    <Card title="Properties">
      <Facts
        items={{
          Partition: partition && <a href={href('messages', { queue, partition })}>{partition}</a>,
          Message: stored ? <MessageLink to={{ partitionId, transactionId, offset }} /> : transactionId,
          Priority: count(job.priority),
          Created: time(job.createdAt),
          ...(!job.waitsFor && { Due: time(job.runAt) }),
          Started: time(job.startedAt),
          Finished: time(job.finishedAt),
        }}
      />
    </Card>
  );
}

function Sections({ job }: { job: JobDetail }) {
  const log = useLog(job.queue, job.jobId, !!job.hasOutput);
  const steps = useSteps(job.hasSteps ? job : null, 10_000);
  const children = steps.data?.children.map((fanOut) => <Children key={fanOut.name} parent={job} fanOut={fanOut} />);
  return (
    <>
      <JobSummary job={job} />
      <JobTimeline job={job} attempts={log.data?.attempts ?? []} steps={steps} />
      <Tabs
        initial={job.hasOutput ? 'log' : 'arguments'}
        tabs={[
          { name: 'log', label: 'Log', content: <JobLog log={job.hasOutput ? log : undefined} /> },
          { name: 'arguments', label: 'Arguments', content: <Arguments job={job} /> },
          { name: 'children', label: 'Children', content: children, hidden: !children?.length },
          { name: 'properties', label: 'Properties', content: <Properties job={job} /> },
        ]}
      />
    </>
  );
}

export function Job() {
  const { queue = '', jobId = '' } = useParams();
  const detail = usePoll<JobDetail>(v1`jobs/${queue}/${jobId}`, { parse: parseExact });
  return (
    <Page title={jobId} note="Job" actions={detail.data && <JobActions job={detail.data} />}>
      {/* The time of creation tells apart the jobs that have had the same id. */}
      <Loaded from={detail}>
        {(job) => <Sections key={JSON.stringify([queue, jobId, job.createdAt])} job={job} />}
      </Loaded>
    </Page>
  );
}
