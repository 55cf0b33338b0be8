-- The flat append, for one segment. It has the effect of _append_many, with one statement that reads and one that
-- writes. Several segments are cheaper together.

CREATE OR REPLACE FUNCTION queen._hashed_before(p_pid uuid, p_offset bigint, p_at timestamptz) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT h.created_at < p_at FROM queen._hash_row(p_pid, p_offset) h);
END $$;

CREATE OR REPLACE FUNCTION queen._append_one(s queen.segment_v2, p_pid uuid, p_wait boolean)
RETURNS queen.append_result[]
LANGUAGE plpgsql AS $$
DECLARE
    v_now  timestamptz := queen._clock();
    v_at   timestamptz;
    v_last bigint;
    r      queen.append_result;
    p      record;
BEGIN
    SELECT l.*, q.* INTO p
    FROM (SELECT l.ctid AS tid, l.queue_id, l.last_offset, l.newest_at, queen._range_at_tip(s, l) IS TRUE AS at_tip,
                 queen._lowest_unverified(l.txns_start, l.last_offset, s.verified) AS lowest
          FROM queen.log_partitions l
          WHERE l.id BETWEEN p_pid AND p_pid ORDER BY l.id DESC LIMIT 1 FOR NO KEY UPDATE SKIP LOCKED) l,
         LATERAL (SELECT q.dedup_window_seconds AS dedup_window, q.encryption_enabled AS encrypted, q.frozen, q.ack_mode,
                         queen._job_check_time(q, v_now) AS check_at,
                         EXISTS (SELECT FROM queen._later_subscriptions(v_now)) AS clock_set_back
                  FROM queen.queues q WHERE q.id = l.queue_id OFFSET 0) q;
    IF NOT FOUND OR p.frozen THEN
        PERFORM queen._raise_frozen() WHERE p.frozen AND p_wait;
        RETURN '{}';
    END IF;
    v_at := greatest(v_now, p.newest_at,
                     CASE WHEN p.clock_set_back THEN queen._latest_subscription(p.queue_id, v_now) END);
    r := queen._new_append_result(
        1, CASE WHEN queen._needs_no_check(
                    s, p.encrypted, p.dedup_window, p.lowest, p.last_offset, p.at_tip,
                    queen._hashed_before(p_pid, s.range_from, v_at - p.dedup_window * interval '1 s'))
                THEN 'queued' END,
        p_partition_id => p_pid, p_base_offset => p.last_offset + 1, p_created_at => v_at, p_encrypted => p.encrypted,
        p_dedup_window => p.dedup_window, p_trusted => p.at_tip, p_tip => p.last_offset, p_tip_at => p.newest_at);
    IF r.status IS NULL THEN
        r := queen._check_segment(r, s, p.tid, queen._dedup_page(), p_wait);
    END IF;
    IF cardinality(s.jobs) > 0 AND r.status = 'queued' THEN
        IF (CASE WHEN p.ack_mode = 'individual' THEN queen._append_new_job(p.queue_id, r, s.jobs, p.check_at, v_now)
            END) IS NOT TRUE THEN
            r := queen._append_jobs(r, s.jobs);
        END IF;
    END IF;
    IF r.status <> 'queued' THEN
        RETURN ARRAY[r];
    END IF;

    v_last := p.last_offset + octet_length(s.hashes) / 16;
    WITH stored AS (
        INSERT INTO queen.log_segments (partition_id, base_offset, end_offset, created_at, blob, distinct_since, hashes)
        VALUES (p_pid, r.base_offset, v_last, v_at, s.blob, queen._distinct_since(s.verified, p.dedup_window, v_at),
                s.hashes))
    UPDATE queen.log_partitions l SET
        last_offset = v_last,
        newest_at = v_at,
        jobs_to = CASE WHEN cardinality(s.jobs) > 0 THEN v_last ELSE l.jobs_to END,
        segment_count = l.segment_count + 1,
        stored_bytes = l.stored_bytes + octet_length(s.blob),
        oldest_live_at = CASE WHEN l.segment_count = 0 THEN v_at ELSE l.oldest_live_at END,
        oldest_txn_at = CASE WHEN l.txns_start > l.last_offset THEN v_at ELSE l.oldest_txn_at END,
        last_write_at = CASE WHEN l.last_write_at < v_now - interval '1 s' THEN v_now ELSE l.last_write_at END
    WHERE l.ctid = p.tid;
    RETURN ARRAY[r];
END $$;
