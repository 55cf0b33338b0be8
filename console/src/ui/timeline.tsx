// A table of intervals, each with a bar on a shared time axis.
import type { ComponentChildren } from 'preact';
import { axisTicks } from '../lib/axis';
import { duration, time } from '../lib/format';
import { Action } from './dialog';
import { Badge, Facts, type Tone } from './layout';
import { Table, type Column } from './table';

export interface Span {
  name: string;
  /** Replaces the name in its cell. */
  link?: ComponentChildren;
  note?: string;
  /** The level of indentation. */
  depth: number;
  label: string;
  tone?: Tone;
  /** In milliseconds since the epoch. A span whose start is not stored is a point at its end. */
  start?: number;
  /** The earliest time at which a span without a start can have begun. A dotted line leads from there to its point. */
  after?: number;
  end: number;
  /** It has not ended, or its end is not stored. `end` is then the last time at which it may have lasted. */
  open?: boolean;
  /** Its end is not stored, so its duration is unknown. */
  cutOff?: boolean;
  /** The job was waiting, and not working. */
  idle?: boolean;
  summary?: ComponentChildren;
  /** The whole value or error, for the dialog. Without it, the dialog repeats the summary, which its cell may cut off. */
  details?: ComponentChildren;
}

export const startOf = ({ start, after, end }: Span) => start ?? after ?? end;

const timeOf = (at?: number) => time(at === undefined ? null : new Date(at).toJSON());

function Name({ name, link, note, depth }: Span) {
  return (
    <span class={`depth-${depth}`}>
      <span>{link ?? name}</span> {note && <small>{note}</small>}
    </span>
  );
}

function View({ name, note, start, end, open, summary, details }: Span) {
  return (
    <Action label="View" title={name} wide>
      {note && <p class="muted">{note}</p>}
      <Facts items={{ Started: timeOf(start), Ended: timeOf(open ? undefined : end) }} />
      {details ?? summary}
    </Action>
  );
}

export function Timeline({ spans }: { spans: Span[] }) {
  const first = Math.min(...spans.map(startOf));
  const length = Math.max(...spans.map(({ end }) => end - first), 1);
  const share = (ms: number) => `${(100 * Math.max(ms, 0)) / length}%`;
  const ticks = axisTicks(duration, length).filter((tick) => tick <= length);

  const axis = (
    <div class="axis">
      {ticks.map((tick) => (
        <span style={{ left: share(tick) }}>{duration(tick)}</span>
      ))}
    </div>
  );
  function bar(span: Span) {
    const { tone, start, end, open, idle } = span;
    const shape = start === undefined ? 'point' : idle ? 'idle' : '';
    return (
      <div class="track" style={{ backgroundSize: `${share(ticks[1] ?? length)} 100%` }}>
        <i
          class={`${tone ?? ''} ${shape} ${open ? 'open' : ''}`}
          style={{ left: `min(${share(startOf(span) - first)}, 100% - 4px)`, width: share(end - startOf(span)) }}
        />
      </div>
    );
  }
  const columns: Column<Span>[] = [
    { title: 'Name', kind: 'name', cell: (span) => <Name {...span} /> },
    { title: 'State', cell: ({ label, tone }) => <Badge tone={tone}>{label}</Badge> },
    {
      title: 'Duration',
      kind: 'number',
      cell: ({ start, end, cutOff }) => duration(start === undefined || cutOff ? null : Math.max(end - start, 0)),
    },
    { title: axis, kind: 'bar', cell: bar },
    { title: 'Details', kind: 'fill', cell: ({ summary }) => summary, neededFor: ({ summary }) => !!summary },
    { title: '', kind: 'controls', cell: (span) => <View {...span} /> },
  ];
  return (
    <div class="timeline">
      <Table rows={spans} columns={columns} empty="Nothing is stored about the history of this job." />
    </div>
  );
}
