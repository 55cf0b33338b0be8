-- Makes the cost of a large queue's statistics follow the partitions that change.
--
-- A partition is idle if no group has a backlog in it and it has no dead letter or dropped message.
-- It then adds only to a few sums, which are stored. A refresh computes the statistics of the active
-- partitions, and reads an idle one only if it was written or its retention is due.
--
-- Everything else that changes idle partitions, such as a seek or a new group, starts a full scan.
-- Only a group that pops by partition name without registering leaves no trace. The periodic full scan
-- finds it, unless it is first seen in an active partition.

-- Below this size, comparing a fingerprint of the whole queue is cheap enough. Tests replace this function.
CREATE OR REPLACE FUNCTION queen._is_large_queue(p_partitions bigint) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT p_partitions > 2000 $$;

-- An active partition takes 15 to 40 microseconds. After a scan of very many, scheduled refreshes
-- leave the queue alone for this long, which keeps it near a tenth of a core at most.
CREATE OR REPLACE FUNCTION queen._recount_interval(p_partitions bigint) RETURNS interval
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_partitions > 50000 THEN p_partitions * interval '300 microseconds' END
$$;

-- An idle partition takes 5 to 15 microseconds, so full scans use at most 0.5% of a core.
CREATE OR REPLACE FUNCTION queen._full_scan_interval(p_partitions bigint) RETURNS interval
LANGUAGE sql IMMUTABLE AS $$ SELECT greatest(interval '5 minutes', p_partitions * interval '3 ms') $$;

-- A hash that changes with the queue's options, groups, deleted partitions and offset change events.
CREATE OR REPLACE FUNCTION queen._large_queue_fingerprint(p_qid uuid) RETURNS bigint
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT bit_xor(r.hash)
            FROM queen.queues q,
                 LATERAL (SELECT hash_record_extended(ROW(q.ctid, q.xmin), 1) AS hash
                          UNION ALL
                          SELECT hash_record_extended(ROW(m.ctid, m.xmin), 2)
                          FROM queen.consumer_groups_metadata m WHERE m.queue_id = q.id
                          UNION ALL
                          SELECT hash_record_extended(ROW(e.consumer_group, e.repair_at), 3)
                          FROM queen.hotlist_repairs e WHERE e.tenant_id = q.tenant_id AND e.queue_name = q.name) r
            WHERE q.id = p_qid);
END $$;

-- Whether nobody has written a queue since shortly before p_since, and retention has removed nothing. Nobody may have
-- polled it either, unless its last two counts show that nothing is consumed.
CREATE OR REPLACE FUNCTION queen._is_quiet(p_qid uuid, p_since timestamptz) RETURNS boolean
LANGUAGE sql STABLE SET enable_sort = off AS $$
    SELECT (SELECT p.last_write_at FROM queen.log_partitions p WHERE p.queue_id = p_qid
            ORDER BY p.last_write_at DESC LIMIT 1) < p_since - interval '2 s'
       AND (NOT EXISTS (SELECT FROM queen.queue_events e
                        WHERE e.queue_id = p_qid AND e.at > p_since - interval '1 minute')
            OR EXISTS (SELECT FROM queen.queue_stats s
                       WHERE s.queue_id = p_qid AND s.sampled_consumed[1] = s.consumed AND s.sampled_at[1] > 'epoch'))
       AND NOT EXISTS (SELECT FROM queen.retention_history h
                       WHERE h.executed_at >= date_trunc('minute', p_since) AND h.queue_id = p_qid)
$$;

-- A quiet queue with many active partitions is left alone for longer, which keeps it under 1% of a core. Null for
-- any other queue.
CREATE OR REPLACE FUNCTION queen._quiet_interval(l queen.large_queue_stats) RETURNS interval
LANGUAGE sql STABLE AS $$
    SELECT least(l.examined * interval '5 ms', interval '4 minutes')
    WHERE queen._is_large_queue(l.examined) AND l.fingerprint = queen._large_queue_fingerprint(l.queue_id)
      AND queen._is_quiet(l.queue_id, l.scanned_at)
$$;

-- The fingerprint of the whole queue if it is quiet and much of it is behind, and otherwise null. It then costs
-- far less than a scan, and will probably show that the next one is not needed.
CREATE OR REPLACE FUNCTION queen._quiet_fingerprint(p_qid uuid, p_partitions bigint, p_now timestamptz)
RETURNS bigint
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN coalesce(s.behind, p_partitions) > p_partitions / 4 AND queen._is_quiet(p_qid, p_now)
                THEN (SELECT f.fingerprint FROM queen._queue_fingerprints(p_qid, p_qid, p_now) f) END
    FROM (SELECT min(s.behind) AS behind FROM queen.queue_stats s WHERE s.queue_id = p_qid) s
$$;

-- If a large queue still has the fingerprint of its statistics, records that they hold at p_now and returns true.
CREATE OR REPLACE FUNCTION queen._confirm_statistics(p_qid uuid, p_fingerprint bigint, p_now timestamptz)
RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
    UPDATE queen.large_queue_stats l SET scanned_at = p_now
    WHERE l.queue_id = p_qid AND l.fingerprint = queen._large_queue_fingerprint(p_qid)
      AND p_fingerprint = (SELECT s.fingerprint FROM queen.queue_stats s WHERE s.queue_id = p_qid);
    IF NOT FOUND THEN
        RETURN false;
    END IF;
    UPDATE queen.queue_stats s SET
        as_of = p_now, counted_at = p_now, sampled_at = (s.counted_at || s.sampled_at)[:16],
        sampled_pushed = (s.pushed || s.sampled_pushed)[:16],
        sampled_consumed = (s.consumed || s.sampled_consumed)[:16]
    WHERE s.queue_id = p_qid;
    RETURN true;
END $$;

-- The partitions that are active, were written since the scan at p_since, or whose retention is due by p_now. Each
-- ORDER BY leaves the planner only one index.
CREATE OR REPLACE FUNCTION queen._changed_partitions(p_qid uuid, p_since timestamptz, p_now timestamptz)
RETURNS uuid[]
LANGUAGE plpgsql STABLE SET enable_sort = off SET enable_incremental_sort = off
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
    RETURN ARRAY((SELECT s.partition_id FROM queen.partition_stats s
                  WHERE s.queue_id = p_qid AND s.due_at <= p_now ORDER BY s.due_at)
                 UNION
                 (SELECT p.id FROM queen.log_partitions p
                  WHERE (p.queue_id, p.last_write_at) >= (p_qid, p_since - queen._write_lag())
                    AND p.queue_id <= p_qid
                  ORDER BY p.queue_id, p.last_write_at)
                 UNION
                 SELECT d.partition_id FROM queen.log_dlq d
                 WHERE d.queue_id = p_qid AND d.failed_at >= p_since - queen._write_lag());
END $$;

-- The partitions of a large queue in which a known group can have a backlog. Null means all: the queue is not
-- large, its last scan no longer applies, or the list would not be much shorter.
CREATE OR REPLACE FUNCTION queen._partitions_with_backlog(p_qid uuid, p_now timestamptz) RETURNS uuid[]
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT queen._changed_partitions(p_qid, l.scanned_at, '-infinity')
            FROM queen.large_queue_stats l JOIN queen.queue_stats s USING (queue_id)
            WHERE l.queue_id = p_qid AND s.behind < s.partitions / 4 AND l.scanned_at <= p_now
              AND l.fingerprint = queen._large_queue_fingerprint(p_qid));
END $$;

-- Updates partition_stats and its sums for the partitions p_pids, or for all if that is null. Returns
-- the active ones, and the queue's groups: p_groups, and those that are registered or have a cursor.
-- The caller has locked the queue's row of large_queue_stats.
CREATE OR REPLACE FUNCTION queen._classify_partitions(
    p_qid uuid, p_pids uuid[], p_groups text[], OUT o_active uuid[], OUT o_groups text[])
LANGUAGE plpgsql SET plan_cache_mode = force_custom_plan SET work_mem = '32MB' AS $$
DECLARE
    -- The lowest age at which a retention rule removes messages.
    v_lifetime interval := (
        SELECT make_interval(secs => least(
                   CASE WHEN q.retention_enabled THEN nullif(q.retention_seconds, 0) END,
                   CASE WHEN q.retention_enabled THEN nullif(q.completed_retention_seconds, 0) END,
                   nullif(q.max_wait_time_seconds, 0), nullif(q.ttl, 0)))
        FROM queen.queues q WHERE q.id = p_qid);
    v_has_failures boolean := EXISTS (SELECT FROM queen.log_dlq d WHERE d.queue_id = p_qid)
                              OR EXISTS (SELECT FROM queen.log_dropped d WHERE d.queue_id = p_qid);
BEGIN
    WITH scanned AS MATERIALIZED (
        SELECT p.id, p.segment_count, p.stored_bytes, p.last_offset, p.log_start, p.newest_at,
               p.oldest_live_at, p.jobs_to >= p.log_start AS has_jobs, c.*
        FROM queen._partitions_of(p_qid, p_pids) p,
             LATERAL (SELECT coalesce(array_agg(c.consumer_group), '{}') AS groups,
                             coalesce(sum(c.total_consumed), 0)::bigint AS consumed,
                             bool_or(c.committed < p.last_offset) AS behind
                      FROM queen.log_consumers c WHERE c.partition_id = p.id) c),
    -- `since` is where the group begins in a partition in which it has no cursor.
    groups AS MATERIALIZED (
        SELECT g.name, min(g.since) AS since
        FROM (SELECT unnest(p_groups), NULL::timestamptz
              UNION ALL
              SELECT unnest(s.groups), NULL FROM (SELECT DISTINCT s.groups FROM scanned s) s
              UNION ALL
              SELECT m.consumer_group, m.subscription_timestamp FROM queen.consumer_groups_metadata m
              WHERE m.queue_id = p_qid AND m.consumer_group <> queen._queue_mode()) g (name, since)
        GROUP BY g.name),
    classified AS MATERIALIZED (
        SELECT s.id, s.segment_count AS segments, s.stored_bytes AS bytes,
               s.last_offset - s.log_start + 1 - queen._withdrawn_count(s.id, s.has_jobs, true) AS total,
               s.last_offset + 1 AS pushed, s.consumed,
               s.oldest_live_at + v_lifetime AS due_at,
               s.log_start <= s.last_offset AND (
                   s.behind IS TRUE OR NOT EXISTS (TABLE groups)
                   OR EXISTS (SELECT FROM groups g
                              WHERE g.name <> ALL (s.groups) AND (g.since > s.newest_at) IS NOT TRUE))
               OR queen._withdrawn_count(s.id, s.has_jobs, false) > 0
               OR v_has_failures AND (
                   EXISTS (SELECT FROM queen.log_dlq d WHERE d.partition_id = s.id OFFSET 0)
                   OR EXISTS (SELECT FROM queen.log_dropped d
                              WHERE d.queue_id = p_qid AND d.partition_id = s.id OFFSET 0)) AS active
        FROM scanned s),
    fresh AS (
        SELECT c.id, c.segments, c.bytes, c.total, c.pushed, c.consumed, c.due_at
        FROM classified c WHERE NOT c.active AND c.pushed > 0
        UNION ALL
        SELECT c.id, 0, 0, 0, 0, 0, '-infinity' FROM classified c WHERE c.active),
    remembered AS (
        SELECT s.ctid AS tid, * FROM queen.partition_stats s WHERE p_pids IS NULL AND s.queue_id = p_qid
        UNION ALL
        SELECT s.* FROM unnest(p_pids) AS u (id),
                        LATERAL (SELECT s.ctid, * FROM queen.partition_stats s
                                 WHERE s.partition_id = u.id AND s.queue_id = p_qid OFFSET 0) s),
    changes AS MATERIALIZED (  -- a full join is never a nested loop
        SELECT n.*, o.tid AS old_row, o.segments AS old_segments, o.bytes AS old_bytes,
               o.total AS old_total, o.pushed AS old_pushed, o.consumed AS old_consumed
        FROM fresh n FULL JOIN remembered o ON o.partition_id = n.id
        WHERE (n.segments, n.bytes, n.total, n.pushed, n.consumed, n.due_at)
              IS DISTINCT FROM (o.segments, o.bytes, o.total, o.pushed, o.consumed, o.due_at)),
    deleted AS (
        DELETE FROM queen.partition_stats s
        WHERE s.ctid = ANY (ARRAY(SELECT c.old_row FROM changes c WHERE c.id IS NULL))),
    updated AS (
        UPDATE queen.partition_stats s SET
            segments = c.segments, bytes = c.bytes, total = c.total, pushed = c.pushed,
            consumed = c.consumed, due_at = c.due_at
        FROM changes c WHERE c.id IS NOT NULL AND s.ctid = c.old_row),
    inserted AS (
        INSERT INTO queen.partition_stats
        SELECT p_qid, c.id, c.segments, c.bytes, c.total, c.pushed, c.consumed, c.due_at
        FROM changes c WHERE c.old_row IS NULL ORDER BY c.id),
    summed AS (
        UPDATE queen.large_queue_stats l SET (segments, bytes, total, pushed, consumed) = (
            SELECT l.segments + coalesce(sum(c.segments), 0) - coalesce(sum(c.old_segments), 0),
                   l.bytes + coalesce(sum(c.bytes), 0) - coalesce(sum(c.old_bytes), 0),
                   l.total + coalesce(sum(c.total), 0) - coalesce(sum(c.old_total), 0),
                   l.pushed + coalesce(sum(c.pushed), 0) - coalesce(sum(c.old_pushed), 0),
                   l.consumed + coalesce(sum(c.consumed), 0) - coalesce(sum(c.old_consumed), 0)
            FROM changes c)
        WHERE l.queue_id = p_qid)
    SELECT ARRAY(SELECT c.id FROM classified c WHERE c.active), ARRAY(SELECT g.name FROM groups g)
    INTO o_active, o_groups;
END $$;

-- Brings the sums of a large queue's idle partitions up to date, and returns its active partitions and
-- its groups. The caller has locked the queue FOR KEY SHARE.
CREATE OR REPLACE FUNCTION queen._scan_large_queue(
    p_qid uuid, p_partitions bigint, p_now timestamptz, p_force boolean,
    OUT o_active uuid[], OUT o_groups text[])
LANGUAGE plpgsql AS $$
DECLARE
    v_last        queen.large_queue_stats;
    v_fingerprint bigint;
    v_known       text[];
    v_changed     uuid[];  -- null for a full scan
BEGIN
    INSERT INTO queen.large_queue_stats AS l (queue_id) VALUES (p_qid)
    ON CONFLICT (queue_id) DO UPDATE SET examined = l.examined  -- makes concurrent refreshes take turns
    RETURNING l.* INTO v_last;
    v_fingerprint := queen._large_queue_fingerprint(p_qid);
    IF NOT p_force AND v_fingerprint = v_last.fingerprint
       AND p_now BETWEEN v_last.scanned_at AND v_last.full_scan_at + queen._full_scan_interval(p_partitions)
       AND NOT EXISTS (SELECT FROM queen.retention_history h
                       WHERE h.executed_at >= date_trunc('minute', v_last.scanned_at) - interval '1 minute'
                         AND h.queue_id = p_qid AND h.retention_type = 'purge') THEN
        v_changed := queen._changed_partitions(p_qid, v_last.scanned_at, p_now);
        v_known := ARRAY(SELECT g.consumer_group FROM queen.group_stats g WHERE g.queue_id = p_qid);
        SELECT * INTO o_active, o_groups FROM queen._classify_partitions(p_qid, v_changed, v_known);
        IF NOT o_groups <@ v_known THEN  -- a new group may have a backlog anywhere
            v_changed := NULL;
        END IF;
    END IF;
    IF v_changed IS NULL THEN
        SELECT * INTO o_active, o_groups FROM queen._classify_partitions(p_qid, NULL, '{}');
    END IF;
    UPDATE queen.large_queue_stats l SET
        fingerprint = v_fingerprint, scanned_at = p_now,
        full_scan_at = CASE WHEN v_changed IS NULL THEN p_now ELSE l.full_scan_at END,
        examined = coalesce(cardinality(v_changed), p_partitions)
    WHERE l.queue_id = p_qid;
END $$;

-- Stands in for a foreign key, whose check of every new row would make the first scan much slower.
CREATE OR REPLACE FUNCTION queen._delete_partition_stats() RETURNS trigger
LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
    DELETE FROM queen.partition_stats s WHERE s.queue_id = OLD.queue_id;
    RETURN NULL;
END $$;
