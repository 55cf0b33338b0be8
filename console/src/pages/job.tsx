// A tracked job: a message that was pushed with a job id.
import { ApiError } from '../lib/api';
import { count, time } from '../lib/format';
import { parseExact } from '../lib/json';
import { usePoll } from '../lib/poll';
import { href, useParams } from '../lib/router';
import type { State } from '../lib/states';
import { query, v1 } from '../lib/url';
import { ErrorText } from '../ui/failure';
import {
  Card,
  Empty,
  Facts,
  Headers,
  JobLink,
  Json,
  Loaded,
  MessageLink,
  Page,
  Preview,
  QueueLink,
  TaskLink,
} from '../ui/layout';
import { describeChildren } from './children';
import { JobActions } from './job-actions';
import { JobLog } from './job-log';
import { argumentsOf, UNFINISHED, type Failure, type JobDetail } from './job-model';
import { StateBadge } from './job-state';
import { BROWSING } from './messages';
import { Steps } from './steps';
import { TimerPayload, type TimerContent } from './timers';
import { WorkerLink } from './workers';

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

function HookState({ queue, state }: { queue: string; state: State }) {
  const failing = state === 'retrying' || state === 'dead';
  return (
    <>
      <StateBadge job={{ state }} />{' '}
      {failing && <a href={href('queue', { queue: `${queue}$failures` })}>Show errors</a>}
    </>
  );
}

function Properties({ job }: { job: JobDetail }) {
  const { queue, partition, partitionId, transactionId, offset, taskName, waitsFor, parent, children, worker } = job;
  const stored = partitionId && transactionId && offset !== null && job.state !== 'removed';
  return (
    <Card title="Properties">
      <Facts
        items={{
          State: <StateBadge job={job} />,
          ...(waitsFor && { 'Waits for': waitsFor, 'Waits until': time(job.runAt) }),
          ...(waitsFor === '$continue' && { 'Waits for': 'Its children to stop, before its next run' }),
          ...(job.waitsForPredecessor && { 'Waits for': 'An earlier job with this id, its hook, or a child to stop' }),
          ...('progress' in job && { Progress: <Preview value={job.progress} /> }),
          ...(taskName && { Task: <TaskLink queue={queue} taskName={taskName} /> }),
          ...(worker && { Worker: <WorkerLink worker={worker} queue={queue} /> }),
          ...(parent && { Parent: parent.jobId && <JobLink queue={parent.queue} jobId={parent.jobId} /> }),
          ...(job.givenUpBy && { 'Given up by': job.givenUpBy.jobId ?? 'Its parent' }),
          ...(job.staysDead && { Cancelled: 'Only a retry of this one job runs it again' }),
          ...(children && { Children: describeChildren(children) }),
          ...(job.hookRan && { 'Failure hook': 'Has started' }),
          ...(job.hookState && { 'Failure hook': <HookState queue={queue} state={job.hookState} /> }),
          Queue: <QueueLink queue={queue} />,
          Partition: partition && <a href={href('messages', { queue, partition })}>{partition}</a>,
          Message: stored ? <MessageLink to={{ partitionId, transactionId, offset }} /> : transactionId,
          Priority: count(job.priority),
          Attempts: job.stepFailures ? `${count(job.stepFailures)} of the step ${job.waitsFor}` : count(job.attempts),
          ...((job.entity === true || !!job.run) && { Run: count(job.run) }),
          ...(!!job.unreadMessages && { 'Unread messages': count(job.unreadMessages) }),
          Created: time(job.createdAt),
          ...(!waitsFor && { Due: time(job.runAt) }),
          Started: time(job.startedAt),
          Finished: time(job.finishedAt),
        }}
      />
    </Card>
  );
}

/** The broker keeps this many errors of a job. */
const MAX_ERRORS = 10;

function Errors({ errors }: { errors: Failure[] }) {
  if (errors.length === 0) return null;
  return (
    <Card title="Errors" note={errors.length < MAX_ERRORS ? 'Newest first' : 'The last ten, newest first'}>
      <ol class="failures">
        {[...errors].reverse().map(({ at, attempt, error }) => (
          <li key={`${at} ${attempt}`}>
            <small>
              {attempt ? `Attempt ${count(attempt)}, ` : ''}
              {time(at)}
            </small>
            <ErrorText error={error} />
          </li>
        ))}
      </ol>
    </Card>
  );
}

export function Job() {
  const { queue = '', jobId = '' } = useParams();
  const detail = usePoll<JobDetail>(v1`jobs/${queue}/${jobId}`, { parse: parseExact });
  return (
    <Page title={jobId} note="Job" actions={detail.data && <JobActions job={detail.data} />}>
      <Loaded from={detail}>
        {(job) => (
          <>
            <div class="columns">
              <Properties job={job} />
              <div class="stack">
                <Arguments job={job} />
                <Card title="Result">
                  {'result' in job ? (
                    <Json value={job.result} />
                  ) : (
                    <Empty>
                      {UNFINISHED.includes(job.state) ? 'The job has not finished.' : 'No result was stored.'}
                    </Empty>
                  )}
                </Card>
              </div>
            </div>
            <Errors errors={job.errors ?? []} />
            <JobLog job={job} />
            {job.hasSteps && <Steps job={job} />}
          </>
        )}
      </Loaded>
    </Page>
  );
}
