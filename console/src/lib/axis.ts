// The distances between the ticks of a chart's value axis. Each is a round number in the unit that its format shows.
import { compactCount, duration, mebibytes, seconds } from './format';

const times = (values: number[], factor: number) => values.map((value) => Number((value * factor).toPrecision(12)));

/** 1, 2 and 5 times each power of ten from `first` to `last`. */
const decimal = (first: number, last: number) =>
  Array.from({ length: last - first + 1 }, (_, index) => times([1, 2, 5], 10 ** (first + index))).flat();

const SECONDS = [
  ...decimal(-6, 0),
  ...[15, 30],
  ...times([1, 2, 5, 15, 30], 60),
  ...times([1, 2, 6, 12], 3600),
  ...times(decimal(0, 3), 86400),
];

const STEPS = new Map([
  [seconds, SECONDS],
  [duration, times(SECONDS, 1000)],
  [mebibytes, Array.from({ length: 30 }, (_, power) => 2 ** power)],
  [compactCount, decimal(0, 15)],
]);

const MAX_INTERVALS = 4;

/** Ticks from 0 to the first one that reaches `max`. */
export function axisTicks(format: typeof seconds, max: number): number[] {
  const step = (STEPS.get(format) ?? decimal(-6, 15)).find((each) => each * MAX_INTERVALS >= max) ?? max;
  return times([...Array(Math.ceil(max / step) + 1).keys()], step);
}
