-- Walks over a queue's partitions, for sources that keep candidates in memory.
--
-- A walk finds again what such a source may have lost. It says too much rather than too little:
-- "probably pending" is no cursor row, or an offset behind the last one; leased partitions are
-- named as well. It reads, and takes no lock.
--
-- A page examines a fixed number of partitions, so its time is bounded even if nothing is pending.
-- A partition that is written during a scan keeps its place (in id order) or moves ahead and is seen
-- twice (in last_write_at order). None is skipped.
--
-- A cached plan can become wrong as the table changes. If the statistics show one large queue, then
-- a primary key scan, or a full scan with a sort, looks as cheap as the queue's own index range. The
-- ranges are therefore row comparisons that start with the queue id, which only the per-queue
-- indexes can return in order, and log_reseed_v1 disables the other plan types.
--
-- Each page reads one snapshot. These functions raise no errors of their own.

-- By how much last_write_at may lie before the moment at which its push became visible: a second,
-- since pushes move it at most that often, and the time from the update to the commit, which is
-- that of one statement: 30 s by default, and 2 s until a late one is cut off. Two minutes leave
-- room for longer limits, as in _scan_floor; a push that takes longer still is found by a full walk.
CREATE OR REPLACE FUNCTION queen._write_lag() RETURNS interval
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$ SELECT interval '2 minutes' $$;

-- The pending ones among the next p_limit partitions of a queue: in id order if p_after_write is
-- null, and otherwise in (last_write_at, id) order. next_id and next_write are the key to continue
-- from, or null on the last page. The planner inlines this function.
CREATE OR REPLACE FUNCTION queen._reseed_page(
    p_qid uuid, p_group text, p_after uuid, p_after_write timestamptz, p_limit integer)
RETURNS TABLE (names text[], ids uuid[], next_id uuid, next_write timestamptz, examined bigint)
LANGUAGE sql STABLE AS $$
    -- One extra row shows whether there is another page.
    SELECT array_agg(s.name) FILTER (WHERE s.pending), array_agg(s.id) FILTER (WHERE s.pending),
           CASE WHEN count(*) > p_limit THEN (array_agg(s.id) FILTER (WHERE s.n = p_limit))[1] END,
           CASE WHEN count(*) > p_limit THEN max(s.last_write_at) FILTER (WHERE s.n = p_limit) END,
           count(*)
    FROM (SELECT p.*, row_number() OVER () AS n,
                 row_number() OVER () <= p_limit AND p.last_offset > coalesce(
                     (SELECT c.committed FROM queen.log_consumers c
                      WHERE c.partition_id = p.id AND c.consumer_group = p_group), -2) AS pending
          FROM ((SELECT p.id, p.name, p.last_offset, p.last_write_at FROM queen.log_partitions p
                 WHERE p_after_write IS NULL
                   AND (p.queue_id, p.id) > (p_qid, p_after) AND p.queue_id <= p_qid
                 ORDER BY p.queue_id, p.id LIMIT p_limit::bigint + 1)
                UNION ALL
                (SELECT p.id, p.name, p.last_offset, p.last_write_at FROM queen.log_partitions p
                 WHERE p_after_write IS NOT NULL
                   AND (p.queue_id, p.last_write_at, p.id) > (p_qid, p_after_write, p_after)
                   AND p.queue_id <= p_qid
                 ORDER BY p.queue_id, p.last_write_at, p.id LIMIT p_limit::bigint + 1)) p) s
$$;

-- Reads the next page of several scans. The arrays have one element for each scan:
--
--   p_after        next_id of the previous page; all zeros for the first page
--   p_window_ms    0 scans the whole queue. Otherwise the scan covers the partitions that were
--                  written this recently when it began.
--   p_after_write  next_write of the previous page, for a scan with a window
--   p_backlogs     whether to fill `messages` and `oldest`, as log_backlogs_v1 does
--
-- Returns one row for each scan, numbered from 1; queue_id is null if the queue does not exist. The
-- call stops once it has examined p_budget partitions, and the caller sends the other scans again.
CREATE OR REPLACE FUNCTION queen.log_reseed_v1(
    p_tenants uuid[], p_queues text[], p_groups text[], p_limits integer[], p_after uuid[],
    p_window_ms bigint[], p_after_write timestamptz[], p_backlogs boolean[],
    p_budget integer DEFAULT 10000)
RETURNS TABLE (n integer, queue_id uuid, delay_s integer, window_s integer, priority integer,
               deleted bigint, names text[], ids uuid[], next_id uuid, next_write timestamptz,
               messages bigint[], oldest timestamptz[])
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
SET enable_sort = off SET enable_incremental_sort = off SET max_parallel_workers_per_gather = 0 AS $$
DECLARE
    v_now      timestamptz := queen._clock();
    v_examined bigint;
    v_sorted   boolean;
    c_most_sorted CONSTANT integer := 1000;  -- bounds the lookups of a page; a guess
    -- FETCH computes one page at a time, whereas a FOR loop would read ahead of the budget.
    pages NO SCROLL CURSOR FOR
        SELECT i, q.*, p.*
        FROM generate_subscripts(p_queues, 1) i
        LEFT JOIN LATERAL (
            SELECT q.id, q.delayed_processing, q.window_buffer, q.priority, q.partitions_deleted,
                   queen._offers_in_order(q)
            FROM queen.queues q
            WHERE q.tenant_id = p_tenants[i] AND q.name = p_queues[i] LIMIT 1) q ON true
        CROSS JOIN LATERAL queen._reseed_page(
            q.id, p_groups[i], p_after[i],
            CASE WHEN p_window_ms[i] <= 0 THEN NULL
                 WHEN p_after[i] <> '00000000-0000-0000-0000-000000000000' THEN p_after_write[i]
                 ELSE v_now - p_window_ms[i] * interval '1 ms' - queen._write_lag() END,
            greatest(p_limits[i], 1)) p;
BEGIN
    OPEN pages;
    WHILE p_budget > 0 LOOP
        FETCH pages INTO n, queue_id, delay_s, window_s, priority, deleted, v_sorted, names, ids,
                         next_id, next_write, v_examined;
        EXIT WHEN NOT FOUND;
        IF v_sorted AND cardinality(ids) BETWEEN 2 AND c_most_sorted THEN
            SELECT array_agg(s.name), array_agg(s.id) INTO names, ids
            FROM (SELECT * FROM unnest(names, ids) AS c (name, id)
                  ORDER BY queen._waiting_since(c.id, p_groups[n])) s;
        END IF;
        messages := NULL;
        oldest := NULL;
        IF p_backlogs[n] THEN
            SELECT * INTO messages, oldest FROM queen.log_backlogs_v1(ids, p_groups[n], -1);
        END IF;
        RETURN NEXT;
        p_budget := p_budget - v_examined;
    END LOOP;
    CLOSE pages;
END $$;
