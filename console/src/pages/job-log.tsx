// The stored log of a job.
import { plural } from '../lib/format';
import { hasDroppedStart, hasStart, useLog, type Log } from '../lib/log';
import { Card, Loaded } from '../ui/layout';
import { LogPanel } from '../ui/log-panel';
import { Attempts } from './job-attempts';
import type { JobDetail } from './job-model';

function Hint() {
  return (
    <p class="muted">
      No log is stored. Workers store one with <code>store_logs</code>, <code>storeLogs</code> or{' '}
      <code>--store-logs</code>. It has only what a job logs through <code>logging</code>, <code>console</code> or pino,
      and nothing from <code>print</code>, loguru, winston or a thread pool.
    </p>
  );
}

function describe(log: Log) {
  const total = log.blocks.reduce((sum, { lines }) => sum + lines.length, 0);
  return hasStart(log) ? plural(total, 'line') : `The last ${plural(total, 'line')}`;
}

function StoredLog({ job }: { job: JobDetail }) {
  const log = useLog(job.queue, job.jobId);
  if (log.data?.blocks.length === 0) return <Hint />; // its output has only values
  return (
    <>
      {log.data && <Attempts job={job} attempts={log.data.attempts} />}
      <Card title="Log" note={log.data && describe(log.data)}>
        <Loaded from={log} forbidden="You may not read logs.">
          {(loaded) => (
            <>
              {hasDroppedStart(loaded) && (
                <p class="log-note muted">The start of this log was dropped. A job keeps about its newest MiB.</p>
              )}
              <LogPanel blocks={loaded.blocks} />
            </>
          )}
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
