// Links to what the broker has found in a queue that has stalled or falls behind. The message has the numbers.
import { since, time } from '../lib/format';
import { href } from '../lib/router';
import { JobLink, QueueLink } from '../ui/layout';
import { WorkerLink, type WorkerName } from './workers';

interface HeldJob {
  taskName?: string;
  jobId?: string;
  partition: string;
  offset: number;
  startedAt?: string;
  worker?: WorkerName;
}

export interface Findings {
  /** Only a stalled queue has one. */
  cause?: string;
  /** Longest first. */
  jobs?: HeldJob[];
  hold?: { until: string };
  schedule?: { timerKey: string; jobId: string };
  hook?: { queue: string };
}

function Job({ queue, job }: { queue: string; job: HeldJob }) {
  const { taskName, jobId, partition, offset, startedAt, worker } = job;
  return (
    <p>
      {jobId ? (
        <JobLink queue={queue} jobId={jobId} />
      ) : (
        <a href={href('messages', { queue, partition, status: 'processing' })}>
          {taskName ?? 'Job'} #{offset}
        </a>
      )}{' '}
      {startedAt ? `has run for ${since(startedAt)}` : 'is running'}
      {worker && [' in ', <WorkerLink worker={worker} queue={queue} />]}
    </p>
  );
}

export function Evidence({ queue, findings }: { queue: string; findings: Findings }) {
  const { cause, jobs = [], hold, schedule, hook } = findings;
  if (jobs.length === 0 && !hold && !schedule && !hook) return null;
  return (
    <div class="evidence">
      {schedule && (
        <p>
          <a href={href('schedules', { queue })}>{schedule.timerKey}</a> waits for{' '}
          <JobLink queue={queue} jobId={schedule.jobId} />
        </p>
      )}
      {hold && <p>Held until {time(hold.until)}</p>}
      {hook && (
        <p>
          The hooks belong to <QueueLink queue={hook.queue} />. <a href={href('jobs', { queue })}>Show their jobs</a>
        </p>
      )}
      {(cause ? jobs : jobs.slice(0, 1)).map((job) => (
        <Job queue={queue} job={job} />
      ))}
    </div>
  );
}
