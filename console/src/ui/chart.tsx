import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import uPlot from 'uplot';
import { axisTicks } from '../lib/axis';
import { time } from '../lib/format';

// These colours work on both the light and the dark background.
const COLORS = ['#4f74f0', '#e08a1e', '#1fa67a', '#d6558f', '#8f63d9', '#2aa5c4'];
const AXIS = { stroke: '#7b8497', font: '11px Arial, sans-serif', gap: 8, ticks: { show: false } };
const HEIGHT = 180;
const MIN_SPAN_SECONDS = 60;

const color = (index: number) => COLORS[index % COLORS.length];

interface Props {
  title: string;
  /** Seconds since the epoch, ascending. */
  times: number[];
  /** One value per time for each label; null leaves a gap. */
  series: Record<string, (number | null)[]>;
  format: (value: number | null | undefined) => string;
}

function timeLabel(at: number, step: number) {
  const text = time(new Date(at * 1000).toISOString());
  if (step >= 86400) return text.slice(5, 10);
  return text.slice(11, step >= 60 ? 16 : 19);
}

/** A line does not show a value between two gaps, so such values get a dot. */
function isolatedPoints(plot: uPlot, line: number) {
  const values = plot.data[line] ?? [];
  return [...values.keys()].filter((i) => values[i] != null && values[i - 1] == null && values[i + 1] == null);
}

function options(lines: number, format: Props['format'], width: number): uPlot.Options {
  let valueTicks = [0, 1];
  return {
    width,
    height: HEIGHT,
    legend: { show: false },
    cursor: { y: false, drag: { x: false } },
    scales: {
      x: {
        range: ({ data: [times] }) => {
          const end = times.at(-1) ?? Date.now() / 1000;
          return [Math.min(times[0] ?? end, end - MIN_SPAN_SECONDS), end];
        },
      },
      y: {
        range: (_plot, _min, max) => {
          valueTicks = max > 0 ? axisTicks(format, max) : [0, 1];
          return [0, (valueTicks.at(-1) ?? 1) * 1.02];
        },
      },
    },
    axes: [
      {
        ...AXIS,
        size: 26,
        space: 80,
        grid: { show: false },
        values: (_plot, ticks, _axis, _space, step) => ticks.map((at) => timeLabel(at, step)),
      },
      {
        ...AXIS,
        size: 58,
        grid: { stroke: '#7b849726', width: 1 },
        splits: () => valueTicks,
        values: (_plot, ticks) => ticks.map(format),
      },
    ],
    series: [
      {},
      ...Array.from({ length: lines }, (_, index) => ({
        stroke: color(index),
        fill: index === 0 ? `${color(index)}14` : undefined,
        width: 2,
        points: { show: false, filter: isolatedPoints, fill: color(index) },
      })),
    ],
  };
}

/** A time series chart. The legend shows the values under the pointer, or else the latest ones. */
export function Chart({ title, times, series, format }: Props) {
  const container = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>();
  const [pointed, setPointed] = useState<number | null>(null);
  const lines = Object.keys(series).length;

  useLayoutEffect(() => {
    const element = container.current;
    if (!element) return undefined;
    const hooks = { setCursor: [({ cursor }: uPlot) => setPointed(cursor.idx ?? null)] };
    const chart = new uPlot({ ...options(lines, format, element.clientWidth), hooks }, [[]], element);
    const observer = new ResizeObserver(() => chart.setSize({ width: element.clientWidth, height: HEIGHT }));
    observer.observe(element);
    plot.current = chart;
    return () => {
      observer.disconnect();
      chart.destroy();
    };
  }, [lines, format]);
  useLayoutEffect(() => plot.current?.setData([times, ...Object.values(series)]), [times, series]);

  const blank = Object.values(series).every((values) => values.every((value) => value === null));
  return (
    <figure aria-label={title}>
      <figcaption>{title}</figcaption>
      <div ref={container} class={blank ? 'plot blank' : 'plot'} />
      <ul class="legend">
        {Object.entries(series).map(([label, values], index) => (
          <li>
            <i style={{ background: color(index) }} />
            {label} <b>{format(pointed === null ? (values.at(-1) ?? values.at(-2)) : values[pointed])}</b>
          </li>
        ))}
      </ul>
    </figure>
  );
}
