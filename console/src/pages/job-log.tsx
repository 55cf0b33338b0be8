// The stored log of a job.
import { plural } from '../lib/format';
import { useLog, type Log } from '../lib/log';
import { Card, Loaded } from '../ui/layout';
import { LogPanel } from '../ui/log-panel';
import { Attempts } from './job-attempts';
import type { JobDetail } from './job-model';

function Hint() {
  return (
    <p class="muted">
      No log is stored. Workers store one with <code>store_logs</code>, <code>storeLogs</code> or{' '}
      <code>--store-logs</code>.
    </p>
  );
}

function describe({ blocks }: Log) {
  const total = blocks.reduce((sum, { lines }) => sum + lines.length, 0);
  const hasStart = blocks[0]?.lines[0]?.event === 'attemptStarted';
  return hasStart ? plural(total, 'line') : `The last ${plural(total, 'line')}`;
}

function StoredLog({ job }: { job: JobDetail }) {
  const log = useLog(job.queue, job.jobId);
  if (log.data?.blocks.length === 0) return <Hint />; // its output has only values
  return (
    <>
      {log.data && <Attempts job={job} attempts={log.data.attempts} />}
      <Card title="Log" note={log.data && describe(log.data)}>
        <Loaded from={log} forbidden="You may not read logs.">
          {({ blocks }) => <LogPanel blocks={blocks} />}
        </Loaded>
      </Card>
    </>
  );
}

export function JobLog({ job }: { job: JobDetail }) {
  if (!job.hasOutput) return job.startedAt ? <Hint /> : null;
  // The time of creation tells apart the jobs that have had the same id.
  return <StoredLog key={JSON.stringify([job.queue, job.jobId, job.createdAt])} job={job} />;
}
