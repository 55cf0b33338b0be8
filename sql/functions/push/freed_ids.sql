-- Lets a new job take the id of a message that was purged or removed before any group received it.
--
-- PostgreSQL cannot tell a job from a plain message, or a new request from a resend. A purge or a removal therefore
-- only records the offsets. When a job turns out to be the duplicate of one of them, its broker has that hash
-- overwritten, and appends the job again. No cache decides about a duplicate, so that holds on every broker.

-- The offsets that a cursor has delivered, or may have.
CREATE OR REPLACE FUNCTION queen._received(c queen.log_consumers) RETURNS int8multirange
LANGUAGE plpgsql STABLE AS $$
BEGIN
    IF c.unfinished IS NOT NULL THEN
        RETURN queen._span(0, c.delivered_to) - (SELECT coalesce(range_agg(r.offsets), '{}')
                                                 FROM queen._runs_between(c, 0, c.delivered_to) r
                                                 WHERE r.state = 'waiting');
    ELSIF c.batch_end IS NULL AND c.attempt_offset IS NOT NULL THEN  -- the end of its last batch is not known
        RETURN '{(,)}';
    END IF;
    RETURN queen._span(0, greatest(c.committed, c.batch_end));
END $$;

-- Records which of some messages no group has received. Call it before their cursors move, which it locks. The arrays
-- are parallel, and in the order of the partitions' ids.
CREATE OR REPLACE FUNCTION queen._note_unreceived(q queen.queues, p_pids uuid[], p_offsets int8multirange[])
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    INSERT INTO queen.log_unreceived AS n
    SELECT u.pid, v_now, v_now + make_interval(secs => q.dedup_window_seconds), u.offsets - r.offsets
    FROM unnest(p_pids, p_offsets) AS u (pid, offsets),
         LATERAL (SELECT coalesce(range_agg(queen._received(k.c)), '{}') AS offsets
                  FROM (SELECT c FROM queen.log_consumers c WHERE c.partition_id = u.pid
                        ORDER BY c.consumer_group FOR UPDATE) k) r
    WHERE q.dedup_window_seconds > 0 AND NOT u.offsets <@ r.offsets
    ON CONFLICT (partition_id, removed_at) DO UPDATE SET offsets = n.offsets + excluded.offsets;
END $$;

-- The same for a removal. That leaves the messages to the named groups, so it records nothing if there is one.
CREATE OR REPLACE FUNCTION queen._note_removed(q queen.queues, p_pids uuid[], p_offsets int8multirange[]) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM queen.consumer_groups_metadata m
                   WHERE m.queue_id = q.id AND m.consumer_group <> queen._queue_mode()
                   UNION ALL
                   SELECT FROM queen.consumer_groups_metadata m
                   WHERE m.tenant_id = q.tenant_id AND m.queue_id IS NULL AND m.consumer_group <> queen._queue_mode()
                     AND m.namespace IN ('', q.namespace) AND m.task IN ('', q.task)
                   UNION ALL
                   SELECT FROM queen.log_consumers c
                   WHERE c.partition_id = ANY (p_pids) AND c.consumer_group <> queen._queue_mode()) THEN
        PERFORM queen._note_unreceived(q, p_pids, p_offsets);
    END IF;
END $$;

-- A row's hashes, with random ones at p_offsets.
CREATE OR REPLACE FUNCTION queen._without_hashes(p_hashes bytea, p_base bigint, p_offsets int8multirange) RETURNS bytea
LANGUAGE sql VOLATILE AS $$
    SELECT string_agg(CASE WHEN p_offsets @> p_base + u.idx THEN uuid_send(gen_random_uuid()) ELSE u.h END, ''
                      ORDER BY u.idx)
    FROM queen.log_unnest_hashes(p_hashes || '') u  -- the copy is read from its table only once
$$;

-- Frees the ids at some offsets, if those were recorded before the request that wants them was first sent. The arrays
-- are parallel. Returns the positions of the freed ones.
CREATE OR REPLACE FUNCTION queen.free_ids(
    p_tenants uuid[], p_queues text[], p_partitions text[], p_offsets bigint[], p_ages_ms bigint[])
RETURNS SETOF bigint
LANGUAGE plpgsql SET enable_seqscan = off SET plan_cache_mode = force_generic_plan SET lock_timeout = '5s' AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_at    record;
    v_bases bigint[];
BEGIN
    FOR v_at IN
        SELECT p.id, range_agg(int8range(u.pos, u.pos + 1)) AS offsets, array_agg(u.n) AS freed
        FROM unnest(p_tenants, p_queues, p_partitions, p_offsets, p_ages_ms)
                 WITH ORDINALITY AS u (tenant, queue, partition, pos, age_ms, n),
             queen._partition_id((queen._queue(u.tenant, u.queue)).id, u.partition) AS p (id)
        WHERE queen._was_unreceived(p.id, u.pos, v_now - u.age_ms * interval '1 ms')
        GROUP BY p.id ORDER BY p.id
    LOOP
        -- Retention moves hashes from one table to the other under this lock.
        PERFORM FROM queen.log_partitions p WHERE p.id = v_at.id FOR NO KEY UPDATE;
        v_bases := ARRAY(SELECT DISTINCT h.base_offset
                         FROM unnest(v_at.offsets) r, queen._hash_rows(v_at.id, lower(r), upper(r) - 1) h);
        UPDATE queen.log_segments s SET hashes = queen._without_hashes(s.hashes, s.base_offset, v_at.offsets)
        WHERE s.partition_id = v_at.id AND s.base_offset = ANY (v_bases) AND s.hashes IS NOT NULL;
        UPDATE queen.log_txns t SET hashes = queen._without_hashes(t.hashes, t.base_offset, v_at.offsets)
        WHERE t.partition_id = v_at.id AND t.base_offset = ANY (v_bases);
        RETURN QUERY SELECT unnest(v_at.freed);
    END LOOP;
END $$;
