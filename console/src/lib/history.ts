// Time series that the brokers have recorded in the database.
import { useCallback } from 'preact/hooks';
import { usePoll } from './poll';
import { query, v1, type Params } from './url';

export interface History {
  timeRange: { from: string; to: string };
  bucketMinutes: number;
}

/** Brokers write their metrics every 15 s by default. */
const INTERVAL_MS = 15_000;

export function useHistory<T extends History>(view: string, hours: number, filter: Params = {}) {
  const resolve = useCallback(
    (url: string) => {
      // The margin keeps latency and clock skew from selecting the next, coarser bucket size.
      const from = new Date(Date.now() - hours * 3_600_000 * 0.98).toISOString();
      return `${url}${url.includes('?') ? '&' : '?'}from=${from}`;
    },
    [hours],
  );
  return usePoll<T>(v1`analytics/${view}` + query(filter), { atLeast: INTERVAL_MS, resolve });
}

/** The start of every bucket in the range, in seconds. */
export function bucketTimes({ timeRange, bucketMinutes }: History): number[] {
  const step = bucketMinutes * 60;
  const first = Math.floor(Date.parse(timeRange.from) / 1000 / step);
  const last = Math.floor(Date.parse(timeRange.to) / 1000 / step);
  return Array.from({ length: last - first + 1 }, (_, index) => (first + index) * step);
}

/** One value per bucket; null for a bucket without a point. */
export function bucketValues<Point extends { timestamp: string }>(
  times: number[],
  points: Point[],
  value: (point: Point) => number | null,
) {
  const values = new Map(points.map((point) => [Date.parse(point.timestamp) / 1000, value(point)]));
  return times.map((time) => values.get(time) ?? null);
}
