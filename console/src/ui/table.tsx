import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { count } from '../lib/format';
import { Empty } from './layout';

export interface Column<Row> {
  title: ComponentChildren;
  cell: (row: Row) => ComponentChildren;
  /**
   * A 'fill' column takes the width that the others leave. A 'name' column stays narrow, for tables with several.
   * An 'id' column has room for a UUID, and a 'bar' column for a bar of a timeline.
   */
  kind?: 'number' | 'controls' | 'fill' | 'name' | 'id' | 'bar';
  /** The API's sort key, if the column has one. */
  sort?: string;
  /** Leaves the column out unless this holds for a row. */
  neededFor?: (row: Row) => boolean;
}

/** A column for a numeric field. In a SearchTable, it sorts by that field. */
export function numeric<Field extends string>(
  title: string,
  field: Field,
  format = count,
): Column<Record<Field, number | null>> {
  return {
    title,
    kind: 'number',
    sort: field,
    cell: (row) => <span class={row[field] ? '' : 'muted'}>{format(row[field])}</span>,
  };
}

interface Props<Row> {
  rows: Row[];
  columns: Column<NoInfer<Row>>[];
  empty: ComponentChildren;
  sorted?: string;
  onSort?: (key: string) => void;
}

export function Table<Row>({ rows, columns: all, empty, sorted, onSort }: Props<Row>) {
  if (rows.length === 0) return <Empty>{empty}</Empty>;
  const columns = all.filter(({ neededFor }) => !neededFor || rows.some(neededFor));
  const direction = sorted === 'name' || sorted === 'nextDue' ? 'ascending' : 'descending';
  return (
    <div class="scroll">
      <table>
        <thead>
          <tr>
            {columns.map(({ title, kind, sort }) => (
              <th
                class={kind}
                data-control={(sort && onSort) || typeof title !== 'string' ? '' : undefined}
                aria-sort={sort && sort === sorted ? direction : undefined}
              >
                {sort && onSort ? <button onClick={() => onSort(sort)}>{title}</button> : title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr>
              {columns.map(({ title, cell, kind }) => (
                <td
                  class={kind}
                  data-label={(typeof title === 'string' && title) || undefined}
                  onMouseEnter={revealClipped}
                >
                  {cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** Gives an element a tooltip with its text, if that is cut off. */
export function revealClipped({ currentTarget: cell }: { currentTarget: HTMLElement }) {
  const parts = [cell, ...cell.querySelectorAll('.lines > *, :scope > span')];
  cell.title = parts.some((part) => part.scrollWidth > part.clientWidth) ? cell.innerText : '';
}

export const PAGE_SIZE = 25;

function Pager({ label, previous, next }: { label: string; previous?: () => void; next?: () => void }) {
  if (!previous && !next) return null;
  return (
    <footer>
      <span class="muted">{label}</span>
      <button disabled={!previous} onClick={previous}>
        Previous
      </button>
      <button disabled={!next} onClick={next}>
        Next
      </button>
    </footer>
  );
}

export function OffsetPager({
  offset,
  total,
  onChange,
}: {
  offset: number;
  total: number;
  onChange: (offset: number) => void;
}) {
  const end = Math.min(offset + PAGE_SIZE, total);
  return (
    <Pager
      label={
        offset < total ? `${count(offset + 1)}–${count(end)} of ${count(total)}` : `${count(total)} on earlier pages`
      }
      previous={offset > 0 ? () => onChange(Math.max(Math.min(offset, total) - PAGE_SIZE, 0)) : undefined}
      next={end < total ? () => onChange(end) : undefined}
    />
  );
}

/** Pages through a list whose API takes an `after` cursor. A new `filter` returns to the first page. */
export function useCursor(filter: string) {
  const [state, setState] = useState({ filter, trail: [] as string[] });
  const trail = state.filter === filter ? state.trail : [];
  return {
    after: trail.at(-1),
    pager: (next: string | null) => (
      <Pager
        label={`Page ${trail.length + 1}`}
        previous={trail.length > 0 ? () => setState({ filter, trail: trail.slice(0, -1) }) : undefined}
        next={next ? () => setState({ filter, trail: [...trail, next] }) : undefined}
      />
    ),
  };
}
