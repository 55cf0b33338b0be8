-- Computes the cached statistics (functions/statistics/rates.sql), a page of queues at a time.
-- Lock order: queues FOR KEY SHARE, skipping those that are being deleted, then statistics by queue id.

-- Refreshes the next p_limit queues behind p_after. next is null after the last one. Queues whose
-- fingerprint is unchanged are counted in the result but not computed again. So is a large queue
-- (large.sql) whose _recount_interval has not passed, unless p_force is set.
--
-- A new value of pushed or consumed makes the one before it a sample, when the newest is 45 s old:
-- they then lie 22 s apart or more whatever the interval, and 16 of them reach back 5 minutes. A
-- queue born in the last 5 minutes had nothing before: its first sample is zero, long ago.
CREATE OR REPLACE FUNCTION queen.refresh_stats_step_v1(
    p_after uuid, p_limit integer, p_force boolean DEFAULT true,
    OUT queues bigint, OUT partitions bigint, OUT written bigint, OUT next uuid)
LANGUAGE plpgsql SET enable_seqscan = off AS $$
#variable_conflict use_column
DECLARE
    v_now  timestamptz := queen._clock();
    v_page uuid[] := ARRAY(SELECT q.id FROM queen.queues q
                           WHERE q.id > coalesce(p_after, '00000000-0000-0000-0000-000000000000')
                           ORDER BY q.id LIMIT p_limit + 1);
    v_last uuid := v_page[least(cardinality(v_page), p_limit)];
    v_qids uuid[];
    v_large record;
    v_changed uuid[];
    v_fingerprints bigint[];
    v_active uuid[];  -- of a large queue: the partitions to compute; null for other queues
    v_groups text[];
    v_rows bigint;
    v_top integer;  -- of a large keyed queue: how many keys of each ranking to store
BEGIN
    -- A large queue is a page of its own.
    SELECT k.id, k.partitions, p_force OR NOT EXISTS (
               SELECT FROM queen.large_queue_stats l
               WHERE l.queue_id = k.id
                 AND v_now BETWEEN l.scanned_at AND l.scanned_at + greatest(queen._recount_interval(l.examined),
                                                                              queen._quiet_interval(l))) AS due
    INTO v_large
    FROM (SELECT k.queue_id AS id, count(*) AS partitions FROM queen.log_partition_keys k
          WHERE k.queue_id BETWEEN v_page[1] AND v_last
          GROUP BY k.queue_id HAVING queen._is_large_queue(count(*))
          ORDER BY k.queue_id LIMIT 1) k;
    IF FOUND THEN
        v_last := v_page[greatest(array_position(v_page, v_large.id) - 1, 1)];
    END IF;
    next := nullif(v_last, v_page[cardinality(v_page)]);
    queues := 0;
    partitions := 0;
    written := 0;
    IF v_large.id IS DISTINCT FROM v_page[1] THEN
        SELECT count(*) FILTER (WHERE f.same),
               coalesce(sum(f.partitions) FILTER (WHERE f.same), 0),
               array_agg(f.queue_id) FILTER (WHERE NOT f.same),
               array_agg(f.fingerprint) FILTER (WHERE NOT f.same)
        INTO queues, partitions, v_changed, v_fingerprints
        FROM (SELECT queue_id, n.fingerprint, o.partitions, (n.fingerprint = o.fingerprint) IS TRUE AS same
              FROM queen._queue_fingerprints(v_page[1], v_last, v_now) n
              FULL JOIN (SELECT * FROM queen.queue_stats s  -- a full join is never a nested loop
                         WHERE s.queue_id BETWEEN v_page[1] AND v_last) o USING (queue_id)) f;
    ELSIF v_large.due THEN
        v_changed := ARRAY[v_large.id];
    ELSIF NOT v_large.due THEN
        queues := 1;
        partitions := v_large.partitions;
    END IF;
    v_qids := ARRAY(SELECT q.id FROM queen.queues q WHERE q.id = ANY (v_changed)
                    ORDER BY q.id FOR KEY SHARE SKIP LOCKED);
    queues := queues + cardinality(v_qids);
    IF cardinality(v_qids) = 0 THEN
        RETURN;
    END IF;
    PERFORM 1 FROM queen.queue_stats s WHERE s.queue_id = ANY (v_qids)
    ORDER BY s.queue_id FOR NO KEY UPDATE;
    IF v_large.id = v_page[1] THEN
        v_fingerprints := ARRAY[queen._quiet_fingerprint(v_large.id, v_large.partitions, v_now)];
        IF NOT p_force AND queen._confirm_statistics(v_large.id, v_fingerprints[1], v_now) THEN
            partitions := v_large.partitions;
            RETURN;
        END IF;
        -- A fingerprint stands for the whole queue, so it needs a full scan.
        SELECT * INTO v_active, v_groups
        FROM queen._scan_large_queue(v_large.id, v_large.partitions, v_now, p_force OR v_fingerprints[1] IS NOT NULL);
        -- Some of them will have drained by the time of a report.
        v_top := (SELECT 5 * queen._top_key_count() FROM queen.queues q WHERE q.id = v_large.id AND q.keyed);
    ELSE
        DELETE FROM queen.large_queue_stats l WHERE l.queue_id = ANY (v_qids);
    END IF;

    WITH figures AS (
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
               (array_agg(f.pid ORDER BY f.backlog DESC) FILTER (WHERE v_top > 0 AND f.backlog > 0))[:v_top]
               || (array_agg(f.pid ORDER BY f.waits)
                   FILTER (WHERE v_top > 0 AND f.backlog > f.processing + f.delayed))[:v_top] AS top_keys,
               sum(f.last_offset + 1)::bigint AS pushed, sum(f.consumed)::bigint AS consumed
        FROM (SELECT w.*, CASE WHEN w.backlog > 0 THEN (
                         SELECT s.created_at FROM queen.log_segments s
                         WHERE s.partition_id = w.pid AND s.base_offset <= w.done + 1
                         ORDER BY s.base_offset DESC LIMIT 1) END AS waits
              FROM queen._queue_figures(v_qids, v_now, v_active) w
              OFFSET 0) f  -- else each aggregate looks the time up again
        GROUP BY f.queue_id),
    ranked AS (
        UPDATE queen.large_queue_stats l
        SET top_keys = CASE WHEN v_top > 0 THEN coalesce((SELECT f.top_keys FROM figures f), '{}') END
        WHERE l.queue_id = v_large.id AND v_active IS NOT NULL AND (v_top > 0 OR l.top_keys IS NOT NULL)),
    waits AS (
        INSERT INTO queen.queue_waits
        SELECT n.* FROM (SELECT q.id, coalesce(f.backing_off, 0) AS backing_off,
                                coalesce(f.busiest >= nullif(q.max_in_flight, 0), false) AS at_limit,
                                f.limited IS TRUE AS limited
                         FROM queen.queues q LEFT JOIN figures f ON f.queue_id = q.id WHERE q.id = ANY (v_qids)) n
        LEFT JOIN LATERAL (SELECT * FROM queen.queue_waits o WHERE o.queue_id = n.id OFFSET 0) o ON true
        WHERE (n.backing_off, n.at_limit, n.limited) <> (coalesce(o.backing_off, 0), o.at_limit IS TRUE,
                                                         o.limited IS TRUE)
        ON CONFLICT (queue_id) DO UPDATE SET
            backing_off = excluded.backing_off, at_limit = excluded.at_limit, limited = excluded.limited),
    now_is AS (
        SELECT q.id AS queue_id, q.created_at,
               CASE WHEN v_active IS NULL THEN coalesce(f.partitions, 0)
                    ELSE v_large.partitions END AS partitions,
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
        LEFT JOIN queen.large_queue_stats idle ON idle.queue_id = v_large.id AND v_active IS NOT NULL
        WHERE q.id = ANY (v_qids)),
    stored AS (
        INSERT INTO queen.queue_stats AS s
        SELECT n.queue_id, n.partitions, n.segments, n.bytes, n.total, n.backlog, n.processing,
               n.dead, n.dead_kept, n.behind, n.lag_min, n.lag_max, n.lag_median, n.waits_oldest,
               n.waits_newest, n.waits_mean, n.waits_median, n.pushed, n.consumed,
               CASE WHEN c.moved THEN v_now ELSE o.counted_at END,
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
                   o.queue_id IS NULL AND n.created_at > v_now - interval '5 minutes' AS born,
                   m.moved AND coalesce(o.sampled_at[1] <= v_now - interval '45 seconds', true)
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
    INTO v_rows, written;
    partitions := partitions + v_rows;
    PERFORM queen._record_backlogs(v_qids, v_now);

    -- Most groups have a cursor in every partition of their queue, and one walk over the cursors has
    -- all of them. The others, and registered ones without any, are asked about one by one.
    WITH seen AS MATERIALIZED (
        SELECT p.queue_id, c.consumer_group, count(*) AS partitions,
               sum(d.backlog)::bigint AS backlog, min(d.waits) AS waits_oldest
        FROM unnest(v_qids) AS u (qid)
        CROSS JOIN LATERAL (SELECT * FROM queen._partitions_of(u.qid, v_active) OFFSET 0) p
        CROSS JOIN LATERAL (
            SELECT l.consumer_group, greatest(l.committed, p.log_start - 1) AS done,
                   coalesce(l.delivered_to - l.committed - l.unfinished, 0) AS finished, l AS whole
            FROM queen.log_consumers l WHERE l.partition_id = p.id OFFSET 0) c
        CROSS JOIN LATERAL (
            SELECT greatest(p.last_offset - c.done - c.finished, 0) AS backlog,
                   CASE WHEN p.last_offset > c.done
                       THEN queen._runnable_since(p.id, c.whole, c.done, v_now) END AS waits) d
        GROUP BY p.queue_id, c.consumer_group),
    whole AS (
        SELECT w.queue_id, w.consumer_group, w.backlog, w.waits_oldest
        FROM seen w, LATERAL (SELECT coalesce(cardinality(v_active), q.partitions) AS partitions
                              FROM queen.queue_stats q WHERE q.queue_id = w.queue_id OFFSET 0) q
        WHERE w.partitions = q.partitions),
    rest AS (
        SELECT w.queue_id, w.consumer_group FROM seen w
        UNION
        SELECT m.queue_id, m.consumer_group
        FROM queen.consumer_groups_metadata m
        WHERE m.queue_id = ANY (v_qids)
          AND m.consumer_group <> queen._queue_mode()
        UNION SELECT v_large.id, unnest(v_groups)
        EXCEPT
        SELECT w.queue_id, w.consumer_group FROM whole w),
    now_is AS (
        SELECT * FROM whole
        UNION ALL
        SELECT g.queue_id, g.consumer_group, coalesce(sum(f.backlog), 0)::bigint,
               min(CASE WHEN f.backlog > 0 THEN queen._runnable_since(f.pid, f.cursor, f.done, v_now) END)
        FROM rest g
        LEFT JOIN LATERAL queen._group_figures(g.queue_id, g.consumer_group, v_now, v_active) f ON true
        GROUP BY g.queue_id, g.consumer_group),
    gone AS (
        DELETE FROM queen.group_stats o
        WHERE o.queue_id = ANY (v_qids)
          AND NOT EXISTS (SELECT 1 FROM now_is n
                          WHERE n.queue_id = o.queue_id AND n.consumer_group = o.consumer_group)
        RETURNING 1),
    stored AS (
        INSERT INTO queen.group_stats AS s
        SELECT n.*
        FROM (SELECT n.queue_id, n.consumer_group, n.backlog, CASE WHEN n.waits_oldest IS NOT NULL THEN (
                         SELECT greatest(n.waits_oldest, l.at)
                         FROM queen._last_limited(n.queue_id, n.consumer_group, v_now) AS l (at)
                         WHERE l.at IS DISTINCT FROM v_now) END AS waits_oldest
              FROM now_is n OFFSET 0) n
        LEFT JOIN LATERAL (
            SELECT * FROM queen.group_stats o
            WHERE o.queue_id = n.queue_id AND o.consumer_group = n.consumer_group OFFSET 0) o ON true
        WHERE o.queue_id IS NULL
           OR (o.backlog, o.waits_oldest) IS DISTINCT FROM (n.backlog, n.waits_oldest)
        ORDER BY n.queue_id, n.consumer_group
        ON CONFLICT (queue_id, consumer_group) DO UPDATE SET
            backlog = excluded.backlog, waits_oldest = excluded.waits_oldest
        RETURNING 1)
    SELECT (SELECT count(*) FROM gone) + (SELECT count(*) FROM stored) INTO v_rows;
    written := written + v_rows;
    PERFORM queen._record_group_backlogs(v_qids, v_now);

    -- The statements above had their own snapshots: a fingerprint is valid only if it still holds.
    UPDATE queen.queue_stats s SET
        as_of = CASE WHEN v_active IS NOT NULL THEN v_now END,
        fingerprint = CASE WHEN v_active IS NULL OR v_fingerprints[1] IS NOT NULL THEN (
            SELECT f.fingerprint FROM queen._queue_fingerprints(s.queue_id, s.queue_id, v_now) f
            WHERE f.fingerprint = v_fingerprints[array_position(v_changed, s.queue_id)]) END
    WHERE s.queue_id = ANY (v_qids);
END $$;
