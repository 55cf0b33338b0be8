import { useEffect, useState } from 'preact/hooks';
import { isForbidden } from '../lib/api';
import { perSecond, seconds } from '../lib/format';
import { bucketTimes, bucketValues, useHistory, type History } from '../lib/history';
import { rates, usePoll, useSamples } from '../lib/poll';
import { setParams, useParams } from '../lib/router';
import { Chart, PALETTE } from '../ui/chart';
import { Card, Loaded } from '../ui/layout';
import { BacklogHistory } from './backlog';

/** Green and red are kept for outcomes. The live counters have no outcome, so their acks are neither. */
const COLORS = { Delivered: PALETTE.grey, Acknowledged: PALETTE.purple, Completed: PALETTE.green, Failed: PALETTE.red };

type Counters = Map<string | undefined, number>;

function parseCounters(text: string): Counters {
  return new Map([...text.matchAll(/^queen_process_(\w+) (\S+)$/gm)].map(([, name, value]) => [name, Number(value)]));
}

const counter = (name: string) => (counters: Counters) => counters.get(name) ?? NaN;

function LiveTraffic({ onForbidden }: { onForbidden: () => void }) {
  const counters = usePoll<Counters>('metrics/prometheus', { parse: parseCounters });
  useEffect(() => {
    if (isForbidden(counters.error)) onForbidden();
  }, [counters.error, onForbidden]);
  const samples = useSamples(counters.data);
  const times = samples.map((sample) => sample.time);
  const messages = (verb: string) => rates(samples, counter(`${verb}_messages_total`));
  const lag = rates(samples, counter('pop_lag_seconds_sum'), counter('pop_lag_seconds_count'));
  return (
    <Loaded from={counters} forbidden="Loading…">
      {() => (
        <>
          <Chart
            title="Throughput"
            times={times}
            format={perSecond}
            colors={COLORS}
            series={{ Pushed: messages('push'), Delivered: messages('pop'), Acknowledged: messages('ack') }}
          />
          <Chart title="Delivery lag" times={times} format={seconds} series={{ Mean: lag }} />
        </>
      )}
    </Loaded>
  );
}

type Metric = 'pushPerSecond' | 'popPerSecond' | 'ackPerSecond' | 'avgLagMs' | 'maxLagMs';
type Outcome = 'ackSuccess' | 'ackFailed';
type Point = { timestamp: string } & Record<Metric, number | null> & Record<Outcome, number>;
interface TrafficHistory extends History {
  timeSeries: Point[];
}

/** The broker reports the rate of all acks, and the number that had each outcome. */
const ackRate = (outcome: Outcome) => (point: Point) =>
  point.ackPerSecond && (point.ackPerSecond * point[outcome]) / (point.ackSuccess + point.ackFailed);

function RecordedTraffic({ hours, queue }: { hours: number; queue?: string }) {
  return (
    <Loaded
      from={useHistory<TrafficHistory>('worker-metrics', hours, { queue })}
      forbidden="Your token cannot read the traffic of the brokers."
    >
      {(history) => {
        const times = bucketTimes(history);
        const line = (metric: Metric, scale = 1) =>
          bucketValues(times, history.timeSeries, (point) => point[metric] && point[metric] * scale);
        return (
          <>
            <Chart
              title="Throughput"
              times={times}
              format={perSecond}
              colors={COLORS}
              series={{
                Pushed: line('pushPerSecond'),
                Delivered: line('popPerSecond'),
                Completed: bucketValues(times, history.timeSeries, ackRate('ackSuccess')),
                Failed: bucketValues(times, history.timeSeries, ackRate('ackFailed')),
              }}
            />
            <Chart
              title="Delivery lag"
              times={times}
              format={seconds}
              series={{ Mean: line('avgLagMs', 1e-3), Maximum: line('maxLagMs', 1e-3) }}
            />
          </>
        );
      }}
    </Loaded>
  );
}

const RANGES = Object.entries({ Live: 0, '1 h': 1, '6 h': 6, '24 h': 24, '7 d': 168 });

/** Throughput and lag of one queue or of all. With a queue's current `backlog`, also the history of that. */
export function Traffic({ queue, backlog }: { queue?: string; backlog?: number }) {
  // There are no live counters per queue, and a proxy may block the route that has the others.
  const [blocked, setBlocked] = useState(false);
  const ranges = queue || blocked ? RANGES.slice(1) : RANGES;
  const chosen = Number(useParams().hours);
  const hours = ranges.some(([, value]) => value === chosen) ? chosen : 1;
  return (
    <Card
      title="Traffic"
      note={hours ? 'All brokers' : 'This broker'}
      actions={ranges.map(([label, value]) => (
        <button aria-pressed={value === hours} onClick={() => setParams({ hours: value })}>
          {label}
        </button>
      ))}
    >
      <div class={queue ? 'charts three' : 'charts'}>
        {hours ? (
          <RecordedTraffic key={hours} hours={hours} queue={queue} />
        ) : (
          <LiveTraffic onForbidden={() => setBlocked(true)} />
        )}
        {hours && queue && backlog !== undefined ? (
          <BacklogHistory key={`backlog ${hours}`} hours={hours} queue={queue} current={backlog} />
        ) : null}
      </div>
    </Card>
  );
}
