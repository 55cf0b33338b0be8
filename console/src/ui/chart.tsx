import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import uPlot from 'uplot';
import { axisTicks } from '../lib/axis';
import { time } from '../lib/format';

// These colours work on both the light and the dark background.
export const PALETTE = { green: '#1fa67a', red: '#e0434f', purple: '#8f63d9', grey: '#9aa3b5' };
const COLORS = ['#4f74f0', '#e08a1e', PALETTE.green, '#d6558f', PALETTE.purple, '#2aa5c4'];
const AXIS = { stroke: '#7b8497', font: '11px Arial, sans-serif', gap: 8, ticks: { show: false } };
const HEIGHT = 160;
const MIN_AXIS_WIDTH = 58;
const MIN_SPAN_SECONDS = 60;

interface Props {
  title: string;
  /** Seconds since the epoch, ascending. */
  times: number[];
  /** One value per time for each label; null leaves a gap. */
  series: Record<string, (number | null)[]>;
  /** By label. The other lines take their colours in turn. */
  colors?: Record<string, string>;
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

const ruler = document.createElement('canvas').getContext('2d');

/** The room for the longest label. uPlot first asks without labels. */
function axisWidth(labels: string[] | null) {
  if (!ruler || !labels) return MIN_AXIS_WIDTH;
  ruler.font = AXIS.font;
  return Math.max(MIN_AXIS_WIDTH, ...labels.map((label) => Math.ceil(ruler.measureText(label).width) + AXIS.gap + 4));
}

function options(strokes: string[], format: Props['format'], width: number): uPlot.Options {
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
        size: (_plot, labels) => axisWidth(labels),
        grid: { stroke: '#7b849726', width: 1 },
        splits: () => valueTicks,
        values: (_plot, ticks) => ticks.map(format),
      },
    ],
    series: [
      {},
      ...strokes.map((stroke, index) => ({
        stroke,
        fill: index === 0 ? `${stroke}14` : undefined,
        width: 2,
        points: { show: false, filter: isolatedPoints, fill: stroke },
      })),
    ],
  };
}

/** Leaves out a further line that is zero throughout. A red one would suggest failures where there are none. */
const drawn = (values: (number | null)[], line: number) =>
  line === 0 || values.some(Boolean) ? values : values.map(() => null);

/** The newest points are empty until the brokers have recorded them. An older value is shown with its time. */
function Latest({ times, values, format }: Pick<Props, 'times' | 'format'> & { values: (number | null)[] }) {
  const index = values.map((value) => value !== null).lastIndexOf(true);
  const [first = 0, second = 0] = times;
  const at = index < values.length - 2 ? times[index] : undefined;
  return (
    <>
      <b>{format(values[index])}</b>
      {at !== undefined && <small> at {timeLabel(at, Date.now() / 1000 - at > 86400 ? 86400 : second - first)}</small>}
    </>
  );
}

/** A time series chart. The legend shows the values under the pointer, or else the latest ones. */
export function Chart({ title, times, series, colors, format }: Props) {
  const container = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(null);
  const [pointed, setPointed] = useState<number | null>(null);
  const strokes = Object.keys(series).map((label, index) => colors?.[label] ?? COLORS[index % COLORS.length]);
  const lines = strokes.join(); // a string, so that the plot is rebuilt only if the colours change

  useLayoutEffect(() => {
    const element = container.current;
    if (!element) return undefined;
    const hooks = { setCursor: [({ cursor }: uPlot) => setPointed(cursor.idx ?? null)] };
    const chart = new uPlot(
      { ...options(lines.match(/#\w+/g) ?? [], format, element.clientWidth), hooks },
      [[]],
      element,
    );
    const observer = new ResizeObserver(() => chart.setSize({ width: element.clientWidth, height: HEIGHT }));
    observer.observe(element);
    plot.current = chart;
    return () => {
      observer.disconnect();
      chart.destroy();
    };
  }, [lines, format]);
  useLayoutEffect(() => plot.current?.setData([times, ...Object.values(series).map(drawn)]), [times, series]);

  const blank = Object.values(series).every((values) => values.every((value) => value === null));
  return (
    <figure aria-label={title}>
      <figcaption>{title}</figcaption>
      <div ref={container} class={blank ? 'plot blank' : 'plot'} />
      <ul class="legend">
        {Object.entries(series).map(([label, values], index) => (
          <li>
            <i style={{ background: strokes[index] }} />
            {label}{' '}
            {pointed === null ? (
              <Latest times={times} values={values} format={format} />
            ) : (
              <b>{format(values[pointed])}</b>
            )}
          </li>
        ))}
      </ul>
    </figure>
  );
}
