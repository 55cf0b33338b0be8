// The stored log of a job.
import { plural } from '../lib/format';
import { hasDroppedStart, hasStart, type Log } from '../lib/log';
import type { Resource } from '../lib/poll';
import { Card, Loaded } from '../ui/layout';
import { LogPanel } from '../ui/log-panel';

function Hint() {
  return (
    <p class="empty">
      No log is stored. Workers store one with <code>store_logs</code>, <code>storeLogs</code> or{' '}
      <code>--store-logs</code>. It has only what a job logs through a <code>JobLogHandler</code>, <code>console</code>{' '}
      or pino with <code>storePinoLine</code>, and nothing from <code>print</code>, loguru, winston or a thread pool.
    </p>
  );
}

function describe(log: Log) {
  const total = log.blocks.reduce((sum, { lines }) => sum + lines.length, 0);
  return hasStart(log) ? plural(total, 'line') : `The last ${plural(total, 'line')}`;
}

/** `log` is missing if the job has no output. An output may also have only values, and no lines. */
export function JobLog({ log }: { log?: Resource<Log> }) {
  if (!log || log.data?.blocks.length === 0) return <Hint />;
  return (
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
  );
}
