-- Deletes unused partitions. retention.sql has the rules for steps.

-- Whether a partition is unused and may be deleted. All of these must hold:
--   - It was created and last written before p_cutoff.
--   - It has no segments, dead letters or stream state, and no id in the dedup window.
--   - Nobody holds a lease, and no cursor was created, was leased or had its lease expire since the
--     cutoff. A lease that expired earlier does not count.
--   - Every named group with a cursor is registered with the queue. An unregistered group only used
--     pinned pops, so only its cursor records where it would start in a recreated partition.
--
-- Do not read the tables of timers or keys here: the cleanup must not slow down as they grow.
CREATE OR REPLACE FUNCTION queen.log_partition_dead_v1(p_pid uuid, p_cutoff timestamptz)
RETURNS boolean
LANGUAGE sql STABLE AS $$
    SELECT EXISTS (
        SELECT 1
        FROM queen.log_partitions p
        CROSS JOIN LATERAL (SELECT * FROM queen.queues q WHERE q.id = p.queue_id OFFSET 0) q
        WHERE p.id = p_pid AND p.created_at < p_cutoff AND p.last_write_at < p_cutoff
          AND p.segment_count = 0
          AND (p.newest_at IS NULL
               OR p.newest_at < queen._clock() - make_interval(secs => q.dedup_window_seconds))
          AND NOT EXISTS (SELECT 1 FROM queen.log_segments s WHERE s.partition_id = p.id)
          AND NOT EXISTS (SELECT 1 FROM queen.log_dlq d WHERE d.partition_id = p.id)
          AND NOT EXISTS (SELECT 1 FROM queen.stream_state t WHERE t.partition_id = p.id)
          AND NOT EXISTS (
              SELECT 1 FROM queen.log_consumers c
              WHERE c.partition_id = p.id
                AND (queen._is_leased(c, queen._clock())
                     OR c.created_at >= p_cutoff OR c.lease_acquired_at >= p_cutoff
                     OR c.lease_expires_at >= p_cutoff
                     OR queen._is_live(greatest(c.rate_at, c.limited_until), queen._clock())
                     OR (c.consumer_group <> queen._queue_mode()
                         AND NOT EXISTS (SELECT 1 FROM queen.consumer_groups_metadata m
                                         WHERE m.queue_id = p.queue_id
                                           AND m.consumer_group = c.consumer_group
                                           AND m.partition_name = '' OFFSET 0)))))
$$;

-- Deletes those of some partitions that are still unused under their locks, and returns their number.
CREATE OR REPLACE FUNCTION queen._delete_unused(p_pids uuid[], p_cutoff timestamptz) RETURNS bigint
LANGUAGE plpgsql AS $$
DECLARE
    v_qids uuid[];
BEGIN
    IF p_pids IS NULL THEN
        RETURN 0;
    END IF;
    v_qids := ARRAY(SELECT q.id FROM queen.queues q
                    WHERE q.id = ANY (ARRAY(SELECT p.queue_id FROM queen.log_partitions p
                                            WHERE p.id = ANY (p_pids)))
                    ORDER BY q.tenant_id, q.name
                    FOR NO KEY UPDATE SKIP LOCKED);
    p_pids := ARRAY(SELECT p.id FROM queen.log_partitions p
                    WHERE p.id = ANY (p_pids) AND (p.queue_id = ANY (v_qids)) IS TRUE
                    ORDER BY p.id
                    FOR UPDATE SKIP LOCKED);
    -- A transaction that is inserting stream state has locked only the key.
    p_pids := ARRAY(SELECT k.id FROM queen.log_partition_keys k WHERE k.id = ANY (p_pids)
                    FOR UPDATE SKIP LOCKED);
    PERFORM 1 FROM queen.log_consumers c WHERE c.partition_id = ANY (p_pids)
    ORDER BY c.partition_id, c.consumer_group FOR UPDATE;
    p_pids := ARRAY(SELECT u.pid FROM unnest(p_pids) AS u (pid)
                    WHERE queen.log_partition_dead_v1(u.pid, p_cutoff));
    UPDATE queen.queues q SET partitions_deleted = q.partitions_deleted + w.n
    FROM (SELECT p.queue_id, count(*) AS n FROM queen.log_partitions p
          WHERE p.id = ANY (p_pids) GROUP BY p.queue_id) w
    WHERE q.id = w.queue_id AND q.id = ANY (v_qids);
    DELETE FROM queen.log_consumers c WHERE c.partition_id = ANY (p_pids);
    DELETE FROM queen.log_txns t WHERE t.partition_id = ANY (p_pids);
    DELETE FROM queen.log_partitions p WHERE p.id = ANY (p_pids);
    RETURN cardinality(p_pids);
END $$;

-- Deletes unused partitions of all queues. It examines p_max_rows partitions without messages, least
-- recently written first, after the given key; nulls start at the beginning. It skips locked
-- partitions, and checks the others again under locks that exclude every writer.
--
-- A push that waited for such a lock finds its partition gone and fails with 40001. Its retry
-- recreates the partition with a new id at offset 0, and each group starts there according to its
-- subscription. From queues.partitions_deleted, brokers learn that their cached names are obsolete.
CREATE OR REPLACE FUNCTION queen.log_partition_cleanup_step_v1(
    p_cutoff timestamptz, p_max_rows integer, p_after_at timestamptz DEFAULT NULL,
    p_after_id uuid DEFAULT NULL)
RETURNS TABLE (deleted bigint, done boolean, last_at timestamptz, last_id uuid)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    v_limit  integer := greatest(p_max_rows, 1);
    v_page   record;
BEGIN
    IF p_cutoff IS NULL THEN
        RAISE EXCEPTION 'a cutoff is required' USING ERRCODE = '22004';
    END IF;
    PERFORM set_config('lock_timeout', queen._step_lock_timeout(), true);
    SELECT count(*) AS rows,
           array_agg(w.id) FILTER (WHERE queen.log_partition_dead_v1(w.id, p_cutoff)) AS dead,
           max(w.last_write_at) AS at,
           (array_agg(w.id ORDER BY w.last_write_at DESC, w.id DESC))[1] AS id
    INTO v_page
    FROM (SELECT p.id, p.last_write_at
          FROM queen.log_partitions p
          WHERE p.oldest_live_at IS NULL AND p.last_write_at < p_cutoff
            AND (p.last_write_at, p.id) > (coalesce(p_after_at, '-infinity'),
                coalesce(p_after_id, '00000000-0000-0000-0000-000000000000'))
          ORDER BY p.last_write_at, p.id
          LIMIT v_limit) w;
    RETURN QUERY SELECT queen._delete_unused(v_page.dead, p_cutoff), v_page.rows < v_limit, v_page.at, v_page.id;
END $$;

-- The same for the drained keys of the queues that declare keys, which are unused after a minute. It examines
-- p_max_rows partitions of one queue, after the given ids.
CREATE OR REPLACE FUNCTION queen.log_key_cleanup_step_v1(p_max_rows integer, p_queue uuid, p_after uuid)
RETURNS TABLE (deleted bigint, done boolean, last_queue uuid, last_id uuid)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    c_first  CONSTANT uuid := '00000000-0000-0000-0000-000000000000';
    v_cutoff timestamptz := queen._clock() - interval '1 minute';
    v_dead   uuid[];
BEGIN
    PERFORM set_config('lock_timeout', queen._step_lock_timeout(), true);
    last_queue := CASE WHEN p_after IS NOT NULL THEN p_queue ELSE (
        SELECT q.id FROM queen.queues q WHERE q.id > coalesce(p_queue, c_first) AND q.keyed ORDER BY q.id LIMIT 1) END;
    SELECT array_agg(p.id) FILTER (WHERE CASE
                                   WHEN p.segment_count = 0 THEN queen.log_partition_dead_v1(p.id, v_cutoff) END),
           CASE WHEN count(*) >= p_max_rows THEN (array_agg(p.id ORDER BY p.id DESC))[1] END
    INTO v_dead, last_id
    FROM (SELECT p.id, p.segment_count FROM queen.log_partitions p
          WHERE (p.queue_id, p.id) > (last_queue, coalesce(p_after, c_first)) AND p.queue_id <= last_queue
          ORDER BY p.queue_id, p.id LIMIT greatest(p_max_rows, 1)) p;
    RETURN QUERY SELECT queen._delete_unused(v_dead, v_cutoff), last_queue IS NULL, last_queue, last_id;
END $$;
