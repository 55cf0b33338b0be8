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
  /** Without it, the span has no stored time and no bar. */
  end?: number;
  /** It has not ended, or its end is not stored. `end` is then the last time at which it is known to have lasted. */
  open?: boolean;
  /** The job was waiting, and not working. */
  idle?: boolean;
  summary?: ComponentChildren;
  /** The whole value or error, for the dialog. Without it, the dialog repeats the summary, which its cell may cut off. */
  details?: ComponentChildren;
}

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
  const times = spans.flatMap(({ start, end }) => [start ?? [], end ?? []].flat());
  const first = Math.min(...times);
  const length = Math.max(Math.max(...times) - first, 1);
  const share = (ms: number) => `${(100 * Math.max(ms, 0)) / length}%`;
  const ticks = axisTicks(duration, length).filter((tick) => tick <= length);

  const axis = (
    <div class="axis">
      {ticks.map((tick) => (
        <span style={{ left: share(tick) }}>{duration(tick)}</span>
      ))}
    </div>
  );
  function bar({ tone, start, end, open, idle }: Span) {
    const shape = start === undefined ? 'point' : idle ? 'idle' : '';
    return (
      <div class="track" style={{ backgroundSize: `${share(ticks[1] ?? length)} 100%` }}>
        {end !== undefined && (
          <i
            class={`${tone ?? ''} ${shape} ${open ? 'open' : ''}`}
            style={{ left: `min(${share((start ?? end) - first)}, 100% - 4px)`, width: share(end - (start ?? end)) }}
          />
        )}
      </div>
    );
  }
  const columns: Column<Span>[] = [
    { title: 'Name', kind: 'name', cell: (span) => <Name {...span} /> },
    { title: 'State', cell: ({ label, tone }) => <Badge tone={tone}>{label}</Badge> },
    {
      title: 'Duration',
      kind: 'number',
      cell: ({ start, end }) => duration(start === undefined || end === undefined ? null : Math.max(end - start, 0)),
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
