import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import { seconds } from '../lib/format';
import { usePoll } from '../lib/poll';
import { setParams, useParams } from '../lib/router';
import { query, v1, type Params } from '../lib/url';
import { Card, Empty, Loaded } from './layout';
import { OffsetPager, PAGE_SIZE, Table, type Column } from './table';

export interface SearchResult<Row> {
  rows: Row[];
  total: number;
  statsAge?: number;
}

export function describeAge(age?: number) {
  if (age === undefined) return undefined;
  return age < 0 ? 'Not counted yet' : `Counted ${seconds(Math.round(age))} ago`;
}

const TYPING_PAUSE_MS = 200;

interface Props<Row> {
  title: string;
  note?: string;
  list: 'queues' | 'partitions' | 'groups' | 'timers' | 'consumers';
  defaultSort?: string;
  filter?: Params;
  columns: Column<Row>[];
  empty: ComponentChildren;
}

/** A list that the broker searches, sorts and pages. Its state is in the URL, prefixed with the list's name. */
export function SearchTable<Row>({ title, note, list, defaultSort = 'name', filter, columns, empty }: Props<Row>) {
  const params = useParams();
  const q = params[`${list}.q`] ?? '';
  const sort = params[`${list}.sort`] ?? defaultSort;
  const offset = Number(params[`${list}.offset`]) || 0;
  const result = usePoll<SearchResult<Row>>(
    v1`resources/search/${list}` + query({ ...filter, q, sort, offset, limit: PAGE_SIZE }),
  );

  const [typed, setTyped] = useState<string | null>(null);
  // An ordinary effect is cleaned up only after the next paint, so its timer could change the next page's parameters.
  useLayoutEffect(() => {
    if (typed === null) return undefined;
    const timer = setTimeout(() => {
      setParams({ [`${list}.q`]: typed, [`${list}.offset`]: null });
      setTyped((latest) => (latest === typed ? null : latest));
    }, TYPING_PAUSE_MS);
    return () => clearTimeout(timer);
  }, [typed, list]);

  // The list of one queue is a part of a larger page, where an empty card would only take room.
  if (filter?.queue && !q && typed === null && !result.error && result.data?.total === 0) return <Empty>{empty}</Empty>;
  return (
    <Card
      title={title}
      note={note ?? describeAge(result.data?.statsAge)}
      actions={
        <input
          type="search"
          placeholder="Search by name"
          aria-label={`Search ${list}`}
          value={typed ?? q}
          onInput={(event) => setTyped(event.currentTarget.value)}
        />
      }
    >
      <Loaded from={result}>
        {({ rows, total }) => (
          <>
            <Table
              rows={rows}
              columns={columns}
              sorted={sort}
              empty={total > 0 ? 'This page is past the end of the list.' : q ? `Nothing matches “${q}”.` : empty}
              onSort={(key) => setParams({ [`${list}.sort`]: key, [`${list}.offset`]: null })}
            />
            <OffsetPager offset={offset} total={total} onChange={(to) => setParams({ [`${list}.offset`]: to })} />
          </>
        )}
      </Loaded>
    </Card>
  );
}
