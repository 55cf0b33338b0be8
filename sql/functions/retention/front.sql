-- Finds and removes the segments at the front of partitions. The caller has locked the partitions FOR UPDATE in an
-- earlier statement. That also keeps cursors from being created or moved back, so a group is either known to the step,
-- or starts after the removed segments.

-- Bytes of stored segments after which a step stops: large segments are many rows outside of the
-- table, and the lock of the partition is held while they go. A guess.
CREATE OR REPLACE FUNCTION queen._step_bytes() RETURNS bigint
LANGUAGE sql IMMUTABLE AS $$ SELECT 67108864::bigint $$;

-- Where each known group stands in a partition. Read under a lock that keeps cursors from being created. The planner
-- inlines this.
CREATE OR REPLACE FUNCTION queen._group_positions(p_pid uuid)
RETURNS TABLE (consumer_group text, committed bigint, delivered_to bigint, expired_to bigint)
LANGUAGE sql STABLE AS $$
    SELECT g.*
    FROM (SELECT c.consumer_group, c.committed, c.delivered_to, c.expired_to
          FROM queen.log_consumers c WHERE c.partition_id = p_pid
          UNION ALL
          SELECT m.consumer_group,
                 queen._offset_before(p.id, m.subscription_timestamp, p.log_start, p.last_offset, p.newest_at),
                 NULL, NULL
          FROM queen.log_partitions p
          CROSS JOIN LATERAL (SELECT * FROM queen.queues q WHERE q.id = p.queue_id OFFSET 0) q
          CROSS JOIN LATERAL (
              SELECT m.consumer_group, m.subscription_timestamp, m.partition_name
              FROM queen.consumer_groups_metadata m WHERE m.queue_id = q.id
              UNION ALL
              SELECT s.consumer_group, s.at, '' FROM queen.group_seeks s WHERE s.queue_id = q.id
              UNION ALL  -- subscriptions to labels that have not reached the queue yet
              SELECT m.consumer_group, m.subscription_timestamp, m.partition_name
              FROM (SELECT * FROM queen.consumer_groups_metadata d WHERE d.queue_id IS NULL OFFSET 0) m
              WHERE m.tenant_id = q.tenant_id
                AND m.namespace IN ('', q.namespace) AND m.task IN ('', q.task)
                AND NOT EXISTS (SELECT 1 FROM queen.consumer_groups_metadata r
                                WHERE r.queue_id = q.id
                                  AND r.consumer_group = m.consumer_group OFFSET 0)
              OFFSET 0) m
          WHERE p.id = p_pid AND m.partition_name = ''
            AND NOT EXISTS (SELECT 1 FROM queen.log_consumers c
                            WHERE c.partition_id = p_pid
                              AND c.consumer_group = m.consumer_group OFFSET 0)) g
$$;

-- The last offset that every known group has consumed, null when none is known. With p_but_runs, the messages of runs
-- count as consumed.
CREATE OR REPLACE FUNCTION queen._consumed_by_all(p_pid uuid, p_but_runs boolean DEFAULT false) RETURNS bigint
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT min(coalesce(CASE WHEN p_but_runs THEN g.delivered_to END, g.committed))
            FROM queen._group_positions(p_pid) g);
END $$;

-- The last offset that completed_retention may remove, null when no group is known. It keeps the messages that a late
-- nack can still make dead letters. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._completed_to(p_pid uuid, p_now timestamptz) RETURNS TABLE (upto bigint)
LANGUAGE sql STABLE AS $$
    SELECT min(least(g.committed, (SELECT lower(i.offsets) - 1 FROM queen.log_implied i
                                   WHERE i.partition_id = p_pid AND i.consumer_group = g.consumer_group
                                     AND i.expires_at >= p_now
                                   ORDER BY i.last_offset LIMIT 1)))
    FROM queen._group_positions(p_pid) g
$$;

-- What may go from a partition: segments older than p_all_cutoff that end before p_keep, and segments older than
-- p_completed_cutoff that end by p_upto. It stops at p_max_rows segments or p_max_bytes, but has at least one segment
-- if one is due.
--
-- The scan starts at log_start and reads one segment more than may go, so it reads neither the dead rows of earlier
-- steps nor all of a long expired backlog. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._front(
    p_pid uuid, p_all_cutoff timestamptz, p_keep bigint, p_completed_cutoff timestamptz, p_upto bigint,
    p_max_rows integer, p_max_bytes bigint, p_now timestamptz)
RETURNS SETOF queen.log_front
LANGUAGE sql STABLE AS $$
    SELECT p.id, p.queue_id, f.rows, p.log_start, coalesce(f.start, p.log_start), f.oldest,
           f.segments, f.frames, f.size, f.consumed, f.consumed_frames, f.consumed_size, f.more,
           /* has_jobs */ (p.jobs_to >= p.log_start) IS TRUE,
           /* hashes_expired */ (p.txns_start = p.log_start AND f.newest < p_now - make_interval(
               secs => (SELECT queen._hash_lifetime(q.dedup_window_seconds, q.completed_retention_seconds)
                        FROM queen.queues q WHERE q.id = p.queue_id))) IS TRUE
    FROM (SELECT l.id, l.queue_id, l.log_start, l.txns_start, l.jobs_to
          FROM queen.log_partitions l WHERE l.id = p_pid LIMIT 1) p
    CROSS JOIN LATERAL (
        SELECT array_agg(w.tid) FILTER (WHERE w.goes) AS rows,
               count(*) FILTER (WHERE w.goes) AS segments,
               coalesce(sum(w.frames) FILTER (WHERE w.goes), 0)::bigint AS frames,
               coalesce(sum(w.size) FILTER (WHERE w.goes), 0)::bigint AS size,
               count(*) FILTER (WHERE w.goes AND NOT w.aged) AS consumed,
               coalesce(sum(w.frames) FILTER (WHERE w.goes AND NOT w.aged), 0)::bigint AS consumed_frames,
               coalesce(sum(w.size) FILTER (WHERE w.goes AND NOT w.aged), 0)::bigint AS consumed_size,
               max(w.end_offset) FILTER (WHERE w.goes) + 1 AS start,
               max(w.created_at) FILTER (WHERE w.goes) AS newest,
               min(w.created_at) FILTER (WHERE NOT w.goes) AS oldest,
               coalesce(bool_or(w.may AND NOT w.goes), false) AS more
        FROM (SELECT u.*, u.may AND u.n <= greatest(p_max_rows, 1)
                          AND (u.n = 1 OR u.before < p_max_bytes) AS goes
              FROM (SELECT s.tid, s.end_offset, s.created_at, s.size, s.aged,
                           s.end_offset - s.base_offset + 1 AS frames,
                           row_number() OVER o AS n,
                           sum(s.size) OVER o - s.size AS before,
                           bool_and(s.aged OR s.completed) OVER o AS may
                    FROM (SELECT g.ctid AS tid, g.base_offset, g.end_offset, g.created_at,
                                 octet_length(g.blob) AS size,
                                 coalesce(g.created_at < p_all_cutoff, false)
                                     AND coalesce(g.end_offset < p_keep, true) AS aged,
                                 coalesce(g.created_at < p_completed_cutoff
                                          AND g.end_offset <= p_upto, false) AS completed
                          FROM queen.log_segments g
                          WHERE g.partition_id = p.id AND g.base_offset >= p.log_start
                          ORDER BY g.base_offset
                          LIMIT greatest(p_max_rows, 1)::bigint + 1) s
                    WINDOW o AS (ORDER BY s.base_offset ROWS UNBOUNDED PRECEDING)) u) w) f
$$;

-- Deletes the segments of some fronts, and what belongs to their messages.
CREATE OR REPLACE FUNCTION queen._remove_fronts(p_fronts queen.log_front[]) RETURNS void
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_hashjoin = off SET enable_mergejoin = off AS $$
DECLARE
    v_front queen.log_front;
BEGIN
    WITH removed AS (
        DELETE FROM queen.log_segments s
        WHERE s.ctid = ANY (ARRAY(SELECT unnest(f.segment_rows) FROM unnest(p_fronts) f))
        RETURNING s.partition_id, s.base_offset, s.end_offset, s.created_at, s.hashes)
    INSERT INTO queen.log_txns
    SELECT * FROM removed r
    WHERE r.hashes IS NOT NULL
      AND r.partition_id NOT IN (SELECT f.partition_id FROM unnest(p_fronts) f WHERE f.hashes_expired);
    DELETE FROM queen.log_dropped d WHERE d.ctid = ANY (ARRAY(
        SELECT g.ctid FROM unnest(p_fronts) f,
             LATERAL (SELECT g.ctid FROM queen.log_dropped g
                      WHERE g.queue_id = f.queue_id AND g.partition_id = f.partition_id AND g."offset" < f.new_start
                      OFFSET 0) g));
    FOREACH v_front IN ARRAY p_fronts LOOP
        IF v_front.hashes_expired THEN
            DELETE FROM queen.log_txns t
            WHERE t.partition_id = v_front.partition_id AND t.base_offset >= v_front.log_start
              AND t.base_offset < v_front.new_start;
        END IF;
        IF v_front.has_jobs AND v_front.segments > 0 THEN
            DELETE FROM queen.log_withdrawn w
            WHERE w.partition_id = v_front.partition_id AND w."offset" < v_front.new_start;
            DELETE FROM queen.log_priorities r
            WHERE r.partition_id = v_front.partition_id AND r.priority = ANY ('{1,2,3,4,5}')
              AND r.end_offset >= v_front.log_start AND r.end_offset < v_front.new_start;
        END IF;
    END LOOP;
    -- A wrong watermark is corrected too, or it would keep the partition due for ever.
    UPDATE queen.log_partitions p SET
        log_start = f.new_start,
        segment_count = p.segment_count - f.segments,
        stored_bytes = p.stored_bytes - f.size,
        oldest_live_at = f.oldest,
        txns_start = CASE WHEN f.hashes_expired THEN f.new_start ELSE p.txns_start END,
        oldest_txn_at = CASE WHEN f.hashes_expired THEN f.oldest ELSE p.oldest_txn_at END
    FROM unnest(p_fronts) f,
         LATERAL (SELECT l.ctid AS tid FROM queen.log_partitions l WHERE l.id = f.partition_id LIMIT 1) l
    WHERE p.ctid = l.tid AND (f.segments > 0 OR f.oldest IS DISTINCT FROM p.oldest_live_at);
END $$;
