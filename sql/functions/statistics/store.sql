-- Computes and stores the statistics of some locked queues, and writes only the rows that change.
--
-- A large queue comes alone. p_active are then the partitions to compute, and it is null for other queues.

-- The totals of each queue that has partitions. With p_top, also that many keys of each ranking. The planner inlines
-- this.
CREATE OR REPLACE FUNCTION queen._queue_totals(p_qids uuid[], p_active uuid[], p_top integer, p_now timestamptz)
RETURNS TABLE (queue_id uuid, partitions bigint, segments bigint, bytes bigint, total bigint, backlog bigint,
               processing bigint, dead bigint, dead_kept bigint, dropped bigint, backing_off numeric, busiest bigint,
               limited boolean, behind bigint, lag_min bigint, lag_max bigint, lag_median bigint,
               waits_oldest timestamptz, waits_newest timestamptz, waits_mean timestamptz, waits_median timestamptz,
               top_keys uuid[], pushed bigint, consumed bigint)
LANGUAGE sql STABLE AS $$
    SELECT f.queue_id, count(*) AS partitions, sum(f.segments)::bigint AS segments,
           sum(f.bytes)::bigint AS bytes, sum(f.total)::bigint AS total,
           sum(f.backlog)::bigint AS backlog, sum(f.processing)::bigint AS processing,
           sum(f.dead)::bigint AS dead, sum(f.dead_kept)::bigint AS dead_kept,
           sum(f.dropped)::bigint AS dropped,
           sum(CASE WHEN f.held AND f.processing = 0 AND NOT f.shared THEN f.backlog ELSE f.delayed END)
               AS backing_off,
           max(f.processing) FILTER (WHERE f.shared AND f.backlog > f.processing + f.delayed) AS busiest,
           bool_or(f.limited AND f.backlog > f.processing) AS limited,
           count(*) FILTER (WHERE f.backlog > 0) AS behind,
           min(f.backlog) FILTER (WHERE f.backlog > 0) AS lag_min,
           max(f.backlog) AS lag_max,
           percentile_disc(0.5) WITHIN GROUP (ORDER BY f.backlog)
               FILTER (WHERE f.backlog > 0) AS lag_median,
           min(f.waits) AS waits_oldest, max(f.waits) AS waits_newest,
           to_timestamp(avg(extract(epoch FROM f.waits))) AS waits_mean,
           percentile_disc(0.5) WITHIN GROUP (ORDER BY f.waits) AS waits_median,
           (array_agg(f.pid ORDER BY f.backlog DESC) FILTER (WHERE p_top > 0 AND f.backlog > 0))[:p_top]
           || (array_agg(f.pid ORDER BY f.waits)
               FILTER (WHERE p_top > 0 AND f.backlog > f.processing + f.delayed))[:p_top] AS top_keys,
           sum(f.last_offset + 1)::bigint AS pushed, sum(f.consumed)::bigint AS consumed
    FROM (SELECT w.*, CASE WHEN w.backlog > 0 THEN (
                     SELECT s.created_at FROM queen.log_segments s
                     WHERE s.partition_id = w.pid AND s.base_offset <= w.done + 1
                     ORDER BY s.base_offset DESC LIMIT 1) END AS waits
          FROM queen._queue_figures(p_qids, p_now, p_active) w
          OFFSET 0) f  -- else each aggregate looks the time up again
    GROUP BY f.queue_id
$$;

-- p_partitions is the number of partitions of a large queue.
--
-- When pushed or consumed changes and the newest sample is 45 s old, the previous values become a sample. Samples are
-- then at least 22 s apart at any refresh interval, and 16 of them cover 5 minutes. A queue that was created in the
-- last 5 minutes starts with a sample of zero in the distant past.
CREATE OR REPLACE FUNCTION queen._store_queue_stats(
    p_qids uuid[], p_active uuid[], p_partitions bigint, p_top integer, p_now timestamptz,
    OUT o_partitions bigint, OUT o_written bigint)
LANGUAGE plpgsql AS $$
BEGIN
    WITH figures AS (SELECT * FROM queen._queue_totals(p_qids, p_active, p_top, p_now)),
    ranked AS (
        UPDATE queen.large_queue_stats l
        SET top_keys = CASE WHEN p_top > 0 THEN coalesce((SELECT f.top_keys FROM figures f), '{}') END
        WHERE l.queue_id = p_qids[1] AND p_active IS NOT NULL AND (p_top > 0 OR l.top_keys IS NOT NULL)),
    waits AS (
        INSERT INTO queen.queue_waits
        SELECT n.* FROM (SELECT q.id, coalesce(f.backing_off, 0) AS backing_off,
                                coalesce(f.busiest >= nullif(q.max_in_flight, 0), false) AS at_limit,
                                f.limited IS TRUE AS limited
                         FROM queen.queues q LEFT JOIN figures f ON f.queue_id = q.id WHERE q.id = ANY (p_qids)) n
        LEFT JOIN LATERAL (SELECT * FROM queen.queue_waits o WHERE o.queue_id = n.id OFFSET 0) o ON true
        WHERE (n.backing_off, n.at_limit, n.limited) <> (coalesce(o.backing_off, 0), o.at_limit IS TRUE,
                                                         o.limited IS TRUE)
        ON CONFLICT (queue_id) DO UPDATE SET
            backing_off = excluded.backing_off, at_limit = excluded.at_limit, limited = excluded.limited),
    now_is AS (
        SELECT q.id AS queue_id, q.created_at,
               CASE WHEN p_active IS NULL THEN coalesce(f.partitions, 0)
                    ELSE p_partitions END AS partitions,
               coalesce(f.segments, 0) + coalesce(idle.segments, 0) AS segments,
               coalesce(f.bytes, 0) + coalesce(idle.bytes, 0) AS bytes,
               coalesce(f.total, 0) + coalesce(idle.total, 0) AS total,
               coalesce(f.pushed, 0) + coalesce(idle.pushed, 0) AS pushed,
               coalesce(f.consumed, 0) + coalesce(idle.consumed, 0) AS consumed,
               coalesce(f.backlog, 0) AS backlog,
               coalesce(f.processing, 0) AS processing, coalesce(f.dead, 0) AS dead,
               coalesce(f.dead_kept, 0) AS dead_kept, coalesce(f.behind, 0) AS behind, f.lag_min,
               CASE WHEN f.behind > 0 THEN f.lag_max END AS lag_max, f.lag_median, f.waits_oldest,
               f.waits_newest, f.waits_mean, f.waits_median, coalesce(f.dropped, 0) AS dropped
        FROM queen.queues q
        LEFT JOIN figures f ON f.queue_id = q.id
        LEFT JOIN queen.large_queue_stats idle ON idle.queue_id = p_qids[1] AND p_active IS NOT NULL
        WHERE q.id = ANY (p_qids)),
    stored AS (
        INSERT INTO queen.queue_stats AS s
        SELECT n.queue_id, n.partitions, n.segments, n.bytes, n.total, n.backlog, n.processing,
               n.dead, n.dead_kept, n.behind, n.lag_min, n.lag_max, n.lag_median, n.waits_oldest,
               n.waits_newest, n.waits_mean, n.waits_median, n.pushed, n.consumed,
               CASE WHEN c.moved THEN p_now ELSE o.counted_at END,
               CASE WHEN c.born THEN ARRAY['epoch'::timestamptz]
                    WHEN o.queue_id IS NULL THEN '{}'
                    WHEN c.sampled THEN (o.counted_at || o.sampled_at)[:16]
                    ELSE o.sampled_at END,
               CASE WHEN c.born THEN ARRAY[0::bigint]
                    WHEN o.queue_id IS NULL THEN '{}'
                    WHEN c.sampled THEN (o.pushed || o.sampled_pushed)[:16]
                    ELSE o.sampled_pushed END,
               CASE WHEN c.born THEN ARRAY[0::bigint]
                    WHEN o.queue_id IS NULL THEN '{}'
                    WHEN c.sampled THEN (o.consumed || o.sampled_consumed)[:16]
                    ELSE o.sampled_consumed END,
               o.fingerprint, n.dropped
        FROM now_is n
        LEFT JOIN LATERAL (SELECT * FROM queen.queue_stats o
                           WHERE o.queue_id = n.queue_id OFFSET 0) o ON true
        CROSS JOIN LATERAL (
            SELECT m.moved,
                   o.queue_id IS NULL AND n.created_at > p_now - interval '5 minutes' AS born,
                   m.moved AND coalesce(o.sampled_at[1] <= p_now - interval '45 seconds', true)
                       AS sampled
            FROM (SELECT (o.pushed, o.consumed) IS DISTINCT FROM (n.pushed, n.consumed)
                         OR o.as_of IS NOT NULL AS moved) m) c
        WHERE o.queue_id IS NULL
           OR (o.partitions, o.segments, o.bytes, o.total, o.backlog, o.processing, o.dead,
               o.dead_kept, o.behind, o.lag_min, o.lag_max, o.lag_median, o.waits_oldest,
               o.waits_newest, o.waits_mean, o.waits_median, o.pushed, o.consumed, o.dropped)
              IS DISTINCT FROM
              (n.partitions, n.segments, n.bytes, n.total, n.backlog, n.processing, n.dead,
               n.dead_kept, n.behind, n.lag_min, n.lag_max, n.lag_median, n.waits_oldest,
               n.waits_newest, n.waits_mean, n.waits_median, n.pushed, n.consumed, n.dropped)
           OR o.as_of IS NOT NULL
        ORDER BY n.queue_id
        ON CONFLICT (queue_id) DO UPDATE SET
            partitions = excluded.partitions, segments = excluded.segments,
            bytes = excluded.bytes, total = excluded.total, backlog = excluded.backlog,
            processing = excluded.processing, dead = excluded.dead, dropped = excluded.dropped,
            dead_kept = excluded.dead_kept, behind = excluded.behind, lag_min = excluded.lag_min,
            lag_max = excluded.lag_max, lag_median = excluded.lag_median,
            waits_oldest = excluded.waits_oldest, waits_newest = excluded.waits_newest,
            waits_mean = excluded.waits_mean, waits_median = excluded.waits_median,
            pushed = excluded.pushed, consumed = excluded.consumed,
            counted_at = excluded.counted_at, sampled_at = excluded.sampled_at,
            sampled_pushed = excluded.sampled_pushed,
            sampled_consumed = excluded.sampled_consumed
        RETURNING 1)
    SELECT (SELECT coalesce(sum(n.partitions), 0) FROM now_is n),
           (SELECT count(*) FROM stored)
    INTO o_partitions, o_written;
    PERFORM queen._record_backlogs(p_qids, p_now);
END $$;

-- Runs after _store_queue_stats. p_groups are the groups of a large queue.
CREATE OR REPLACE FUNCTION queen._store_group_stats(
    p_qids uuid[], p_active uuid[], p_groups text[], p_now timestamptz, OUT o_written bigint)
LANGUAGE plpgsql AS $$
BEGIN
    -- Most groups have a cursor in every partition of their queue, and one walk over the cursors has
    -- all of them. The others, and registered ones without any, are asked about one by one.
    WITH seen AS MATERIALIZED (
        SELECT p.queue_id, c.consumer_group, count(*) AS partitions,
               sum(d.backlog)::bigint AS backlog, min(queen._since_limit(c.whole, d.due, p_now)) AS waits_oldest,
               min(d.due) AS oldest_at, sum(p.last_offset + 1)::bigint AS pushed
        FROM unnest(p_qids) AS u (qid)
        CROSS JOIN LATERAL (SELECT * FROM queen._partitions_of(u.qid, p_active) OFFSET 0) p
        CROSS JOIN LATERAL (
            SELECT l.consumer_group, greatest(l.committed, p.log_start - 1) AS done,
                   coalesce(l.delivered_to - l.committed - l.unfinished, 0) AS finished, l AS whole
            FROM queen.log_consumers l WHERE l.partition_id = p.id OFFSET 0) c
        CROSS JOIN LATERAL (
            SELECT greatest(p.last_offset - c.done - c.finished, 0) AS backlog,
                   CASE WHEN p.last_offset > c.done
                       THEN queen._runnable_since(p.id, c.whole, c.done, p_now, true) END AS due OFFSET 0) d
        GROUP BY p.queue_id, c.consumer_group),
    whole AS (
        SELECT w.queue_id, w.consumer_group, w.backlog, w.waits_oldest, w.oldest_at, w.pushed
        FROM seen w, LATERAL (SELECT coalesce(cardinality(p_active), q.partitions) AS partitions
                              FROM queen.queue_stats q WHERE q.queue_id = w.queue_id OFFSET 0) q
        WHERE w.partitions = q.partitions),
    rest AS (
        SELECT w.queue_id, w.consumer_group FROM seen w
        UNION
        SELECT m.queue_id, m.consumer_group
        FROM queen.consumer_groups_metadata m
        WHERE m.queue_id = ANY (p_qids)
          AND m.consumer_group <> queen._queue_mode()
        UNION SELECT p_qids[1], unnest(p_groups)
        EXCEPT
        SELECT w.queue_id, w.consumer_group FROM whole w),
    now_is AS (
        SELECT * FROM whole
        UNION ALL
        SELECT g.queue_id, g.consumer_group, coalesce(sum(f.backlog), 0)::bigint,
               min(queen._since_limit(f.cursor, d.due, p_now)), min(d.due), sum(f.last_offset + 1)::bigint
        FROM rest g
        LEFT JOIN LATERAL queen._group_figures(g.queue_id, g.consumer_group, p_now, p_active) f ON true
        LEFT JOIN LATERAL (SELECT queen._runnable_since(f.pid, f.cursor, f.done, p_now, true) AS due
                           WHERE f.backlog > 0 OFFSET 0) d ON true
        GROUP BY g.queue_id, g.consumer_group),
    gone AS (
        DELETE FROM queen.group_stats o
        WHERE o.queue_id = ANY (p_qids)
          AND NOT EXISTS (SELECT 1 FROM now_is n
                          WHERE n.queue_id = o.queue_id AND n.consumer_group = o.consumer_group)
        RETURNING 1),
    stored AS (
        INSERT INTO queen.group_stats AS s
        SELECT n.*
        FROM (SELECT n.queue_id, n.consumer_group, n.backlog, CASE WHEN n.waits_oldest IS NOT NULL THEN (
                         SELECT greatest(n.waits_oldest, l.at)
                         FROM queen._last_limited(n.queue_id, n.consumer_group, p_now) AS l (at)
                         WHERE l.at IS DISTINCT FROM p_now) END AS waits_oldest, n.oldest_at,
                     CASE WHEN n.backlog > 0 THEN n.pushed + coalesce(idle.pushed, 0) - n.backlog END AS finished
              FROM now_is n
              LEFT JOIN queen.large_queue_stats idle ON idle.queue_id = p_qids[1] AND p_active IS NOT NULL
              OFFSET 0) n
        LEFT JOIN LATERAL (
            SELECT * FROM queen.group_stats o
            WHERE o.queue_id = n.queue_id AND o.consumer_group = n.consumer_group OFFSET 0) o ON true
        WHERE o.queue_id IS NULL
           OR (o.backlog, o.waits_oldest, o.oldest_at, o.finished)
              IS DISTINCT FROM (n.backlog, n.waits_oldest, n.oldest_at, n.finished)
        ORDER BY n.queue_id, n.consumer_group
        ON CONFLICT (queue_id, consumer_group) DO UPDATE SET
            backlog = excluded.backlog, waits_oldest = excluded.waits_oldest, oldest_at = excluded.oldest_at,
            finished = excluded.finished
        RETURNING 1)
    SELECT (SELECT count(*) FROM gone) + (SELECT count(*) FROM stored) INTO o_written;
    PERFORM queen._record_group_backlogs(p_qids, p_now);
END $$;
