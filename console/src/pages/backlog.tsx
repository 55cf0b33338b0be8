import { compactCount } from '../lib/format';
import { bucketTimes, useHistory, type History } from '../lib/history';
import { Chart } from '../ui/chart';
import { Loaded } from '../ui/layout';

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

interface Props {
  queue: string;
  group?: string;
  hours: number;
  current: number;
}

/** Charts the recorded backlog of a queue or of one of its groups, and ends with the `current` one. */
export function BacklogHistory({ queue, group, hours, current }: Props) {
  return (
    <Loaded from={useHistory<QueueHistory>('queue-ops', hours, { queue, group })}>
      {(history) => {
        const times = bucketTimes(history);
        const values = [...backlogs(times.slice(0, -1), history), current];
        return <Chart title="Backlog" times={times} format={compactCount} series={{ Unconsumed: values }} />;
      }}
    </Loaded>
  );
}
