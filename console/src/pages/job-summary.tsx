// The top of a job's page: its state, and its error or result.
import { count, since, time } from '../lib/format';
import { href } from '../lib/router';
import type { State } from '../lib/states';
import { ErrorText } from '../ui/failure';
import { Facts, JobLink, Json, Preview, QueueLink, TaskLink } from '../ui/layout';
import { describeChildren } from './children';
import type { JobWithHistory } from './job-history';
import type { JobDetail } from './job-model';
import { StateBadge } from './job-state';
import { WorkerLink } from './workers';

function HookState({ queue, state }: { queue: string; state: State }) {
  const failing = state === 'retrying' || state === 'dead';
  return (
    <>
      <StateBadge job={{ state }} />{' '}
      {failing && <a href={href('queue', { queue: `${queue}$failures`, tab: 'failures' })}>Show errors</a>}
    </>
  );
}

function facts(job: JobWithHistory) {
  const { queue, state, taskName, waitsFor, parent, children, worker, startedAt, finishedAt } = job;
  const sleeps = job.history.rows.some((row) => row.name === waitsFor && row.state === 'sleeping');
  return {
    State: <StateBadge job={job} />,
    ...(sleeps && { 'Sleeps until': time(job.runAt) }),
    ...(waitsFor && !sleeps && { 'Waits for': waitsFor, 'Waits until': time(job.runAt) }),
    ...(waitsFor === '$continue' && { 'Waits for': 'Its children to stop, before its next run' }),
    ...(job.waitsForPredecessor && { 'Waits for': 'An earlier job with this id, its hook, or a child to stop' }),
    ...(!waitsFor && (state === 'scheduled' || state === 'retrying') && { Due: time(job.runAt) }),
    ...('progress' in job && { Progress: <Preview value={job.progress} /> }),
    ...(taskName && { Task: <TaskLink queue={queue} taskName={taskName} /> }),
    Queue: <QueueLink queue={queue} />,
    Attempts: job.stepFailures ? `${count(job.stepFailures)} of the step ${waitsFor}` : count(job.attempts),
    ...(startedAt && { Duration: since(startedAt, finishedAt ?? undefined) }),
    ...(worker && { Worker: <WorkerLink worker={worker} queue={queue} /> }),
    ...(parent && { Parent: parent.jobId && <JobLink queue={parent.queue} jobId={parent.jobId} /> }),
    ...(job.givenUpBy && { 'Given up by': job.givenUpBy.jobId ?? 'Its parent' }),
    ...(job.staysDead && { Cancelled: 'Only a retry of this one job runs it again' }),
    ...(children && { Children: describeChildren(children) }),
    ...(job.hookRan && { 'Failure hook': 'Has started' }),
    ...(job.hookState && { 'Failure hook': <HookState queue={queue} state={job.hookState} /> }),
    ...((job.entity === true || !!job.run) && { Run: count(job.run) }),
    ...(!!job.unreadMessages && { 'Unread messages': count(job.unreadMessages) }),
  };
}

function Outcome({ job }: { job: JobDetail }) {
  if ('result' in job || job.state === 'completed')
    return (
      <section class="outcome" aria-label="Result">
        <h2>Result</h2>
        {'result' in job ? <Json value={job.result} /> : <p class="muted">No result was stored.</p>}
      </section>
    );
  const last = job.errors?.at(-1);
  if (!last) return null;
  return (
    <section class={job.state === 'dead' ? 'outcome fatal' : 'outcome earlier'} aria-label="Error">
      <h2>{job.state === 'dead' ? 'Error' : 'Last error'}</h2>
      <ErrorText error={last.error} />
    </section>
  );
}

export function JobSummary({ job }: { job: JobWithHistory }) {
  return (
    <section class="card summary" aria-label="Summary">
      <Facts items={facts(job)} />
      <Outcome job={job} />
    </section>
  );
}
