// A tracked job: a message that was pushed with a job id.
import { isNotFound } from '../lib/api';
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
import { useJobPage, type JobPage } from './job-history';
import { JobLog } from './job-log';
import { argumentsOf, type JobDetail } from './job-model';
import { JobSummary } from './job-summary';
import { JobTimeline } from './job-timeline';
import { BROWSING } from './messages';
import { TimerPayload, type TimerContent } from './timers';

/** The payload is in the job's message, or in its timer while the job waits for a time. */
function payloadUrl({ queue, partitionId, transactionId, offset, timerKey }: JobDetail) {
  if (partitionId && transactionId) return v1`messages/${partitionId}/${transactionId}` + query({ offset });
  return timerKey ? v1`timers/${queue}/${timerKey}` : null;
}

/** A job that was cancelled while it waited for a time has neither a message nor a timer, and keeps its payload. */
function KeptArguments({ job: { queue, jobId } }: { job: JobDetail }) {
  const url = v1`jobs/${queue}/${jobId}` + query({ withData: 'true' });
  const kept = usePoll<{ data?: unknown }>(url, { parse: parseExact, atLeast: Infinity });
  return (
    <Card title="Arguments">
      <Loaded from={kept}>
        {(job) =>
          'data' in job ? <Json value={argumentsOf(job.data)} /> : <Empty>The arguments are no longer stored.</Empty>
        }
      </Loaded>
    </Card>
  );
}

function Arguments({ job }: { job: JobDetail }) {
  const url = payloadUrl(job);
  const stored = usePoll<TimerContent | { data: unknown; headers?: object }>(url, BROWSING);
  const { data, error } = stored;
  const gone = !url || isNotFound(error) || (data && 'found' in data && !data.found);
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

function Sections({ job }: { job: JobPage }) {
  const log = useLog(job.queue, job.jobId, !!job.hasOutput);
  const children = job.history.rows.flatMap(({ name, children: counts }) => {
    if (!counts) return [];
    const { total = 0, unfinished = 0 } = counts;
    return <Children key={name} parent={job} fanOut={{ name, created: total, finished: total - unfinished }} />;
  });
  const payload = job.state === 'cancelled' && job.timerKey ? <KeptArguments job={job} /> : <Arguments job={job} />;
  return (
    <>
      <JobSummary job={job} />
      <JobTimeline job={job} runs={log.data?.runs ?? []} />
      <Tabs
        initial={job.hasOutput ? 'log' : 'arguments'}
        tabs={[
          { name: 'log', label: 'Log', content: <JobLog log={job.hasOutput ? log : undefined} /> },
          { name: 'arguments', label: 'Arguments', content: payload },
          { name: 'children', label: 'Children', content: children, hidden: children.length === 0 },
          { name: 'properties', label: 'Properties', content: <Properties job={job} /> },
        ]}
      />
    </>
  );
}

export function Job() {
  const { queue = '', jobId = '' } = useParams();
  const detail = useJobPage({ queue, jobId });
  return (
    <Page title={jobId} note="Job" actions={detail.data && <JobActions job={detail.data} />}>
      {/* The time of creation tells apart the jobs that have had the same id. */}
      <Loaded from={detail}>
        {(job) => <Sections key={JSON.stringify([queue, jobId, job.createdAt])} job={job} />}
      </Loaded>
    </Page>
  );
}
