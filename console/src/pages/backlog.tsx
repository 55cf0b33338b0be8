import { compactCount } from '../lib/format';
import { bucketTimes, useHistory, type History } from '../lib/history';
import { useSamples } from '../lib/poll';
import { Chart } from '../ui/chart';
import { Loaded } from '../ui/layout';

/** Charts each new value of `counts`. */
export function BacklogChart({ counts }: { counts: { pending: number; processing: number } }) {
  const samples = useSamples(counts);
  return (
    <Chart
      title="Backlog, live"
      times={samples.map(({ time }) => time)}
      format={compactCount}
      series={{
        Pending: samples.map(({ value }) => value.pending),
        Processing: samples.map(({ value }) => value.processing),
      }}
    />
  );
}

interface QueueHistory extends History {
  backlog: { bucket: string; messages: number }[];
}

/** One value per bucket. Only changes are recorded, so a bucket without one keeps the value before it. */
function backlogs(times: number[], { backlog }: QueueHistory) {
  const recorded = new Map(backlog.map(({ bucket, messages }) => [Date.parse(bucket) / 1000, messages]));
  let last: number | null = null;
  return times.map((time) => {
    last = recorded.get(time) ?? last;
    return last;
  });
}

/** Charts the recorded backlog of a queue, and ends with the `current` one. */
export function BacklogHistory({ queue, hours, current }: { queue: string; hours: number; current: number }) {
  return (
    <Loaded from={useHistory<QueueHistory>('queue-ops', hours, { queue })}>
      {(history) => {
        const times = bucketTimes(history);
        const values = [...backlogs(times.slice(0, -1), history), current];
        return <Chart title="Backlog" times={times} format={compactCount} series={{ Unfinished: values }} />;
      }}
    </Loaded>
  );
}
