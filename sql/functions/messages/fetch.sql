-- Reading the log by offset, without a consumer group. Nothing here writes or locks.

-- The bounds of each named partition that exists. `n` is the position in the input. A partition
-- that is named several times is read once.
CREATE OR REPLACE FUNCTION queen.log_bounds_v1(p_tenants uuid[], p_queues text[], p_partitions text[])
RETURNS TABLE (n integer, log_start bigint, last_offset bigint)
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_bitmapscan = off AS $$
BEGIN
    RETURN QUERY
    SELECT unnest(w.places), p.log_start, p.last_offset
    FROM (SELECT e.tenant, e.queue, e.name, array_agg(e.place::integer) AS places
          FROM unnest(p_tenants, p_queues, p_partitions) WITH ORDINALITY AS e (tenant, queue, name, place)
          GROUP BY 1, 2, 3) w,
         LATERAL (SELECT * FROM queen._find_partition(w.tenant, w.queue, w.name) OFFSET 0) p;
END $$;

-- For each partition that exists, its bounds and the segments from the given offset on. `n` is the
-- position in the input. The byte limits count compressed bytes, and the last segment may exceed
-- them; the broker applies them again to the messages. Freed segments are left out. If they reach
-- to the end of the partition, an empty segment after its last offset says so.
CREATE OR REPLACE FUNCTION queen.log_fetch_v1(
    p_tenant uuid, p_queues text[], p_partitions text[], p_offsets bigint[], p_max_bytes bigint[],
    p_total_bytes bigint)
RETURNS TABLE (n integer, log_start bigint, last_offset bigint, bases bigint[],
               times timestamptz[], blobs bytea[])
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
SET enable_sort = off AS $$
DECLARE
    v_pid     uuid;
    v_room    bigint;
    v_segment record;
BEGIN
    FOR n, v_pid, last_offset, log_start IN
        SELECT e.n, p.* FROM unnest(p_queues, p_partitions) WITH ORDINALITY AS e (queue, name, n),
             LATERAL (SELECT * FROM queen._find_partition(p_tenant, e.queue, e.name) OFFSET 0) p
    LOOP
        bases := '{}';
        times := '{}';
        blobs := '{}';
        v_room := least(p_max_bytes[n], p_total_bytes);
        IF v_room > 0 AND p_offsets[n] BETWEEN log_start AND last_offset THEN
            FOR v_segment IN
                SELECT s.base_offset, s.end_offset, s.created_at, s.blob FROM queen.log_segments s
                WHERE s.partition_id = v_pid AND s.base_offset >=
                      (SELECT f.base_offset FROM queen._next_segment(v_pid, p_offsets[n]) f)
                  AND NOT queen._is_freed(s.only_group)
                ORDER BY s.base_offset
            LOOP
                bases := array_append(bases, v_segment.base_offset);
                times := array_append(times, v_segment.created_at);
                blobs := array_append(blobs, v_segment.blob);
                v_room := v_room - octet_length(v_segment.blob);
                p_total_bytes := p_total_bytes - octet_length(v_segment.blob);
                EXIT WHEN v_room <= 0;
            END LOOP;
            IF v_room > 0 AND (bases = '{}' OR v_segment.end_offset < last_offset) THEN
                bases := array_append(bases, last_offset + 1);
                times := array_append(times, 'epoch');
                blobs := array_append(blobs, '');
            END IF;
        END IF;
        RETURN NEXT;
    END LOOP;
END $$;

-- One page of the partitions written at or after p_since. Pages are ordered by name, because a
-- busy partition would keep moving in an order by time. The cursor is the last name, in hex.
CREATE OR REPLACE FUNCTION queen._changed_page(
    p_qid uuid, p_since timestamptz, p_after text, p_limit integer)
RETURNS jsonb
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_custom_plan SET enable_sort = on AS $$
DECLARE
    v_page jsonb[];
BEGIN
    -- Without a time, every partition counts, so the index of names is the best whatever the statistics say.
    PERFORM set_config('enable_sort', 'off', true) WHERE p_since <= 'epoch';
    v_page := ARRAY(
        SELECT jsonb_build_object(
            'id', p.id, 'name', p.name, 'lastOffset', p.last_offset, 'logStart', p.log_start,
            'lastWriteAt', queen._iso(greatest(p.last_write_at, p.newest_at)))
        FROM (SELECT * FROM queen.log_partitions p
              WHERE p.queue_id = p_qid AND p.name > p_after
                AND p.last_write_at >= p_since - interval '1 s'  -- indexed, but up to 1 s behind
                AND greatest(p.last_write_at, p.newest_at) >= p_since
              ORDER BY p.name LIMIT p_limit + 1) p
        ORDER BY p.name);
    RETURN jsonb_build_object('partitions', v_page[:p_limit], 'next', CASE
        WHEN cardinality(v_page) > p_limit
        THEN encode(convert_to(v_page[p_limit] ->> 'name', 'UTF8'), 'hex') END);
END $$;

-- A push takes its timestamp before it commits. safeTime is therefore the start of the oldest open
-- transaction: every write that this call cannot see has a later timestamp. PostgreSQL hides the
-- transactions of other roles; if such a role can push, a margin stands in for them.
-- The function is volatile so that the pages use a snapshot taken after that check.
CREATE OR REPLACE FUNCTION queen.log_changed_partitions_v1(
    p_tenant uuid, p_queues text[], p_since timestamptz[], p_after text[], p_bad_cursor boolean[],
    p_limits integer[])
RETURNS jsonb
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_safe   timestamptz;
    v_hidden boolean;
BEGIN
    SELECT least(now(), min(a.xact_start)),
           bool_or(NOT (pg_has_role(a.usesysid, 'USAGE') OR pg_has_role('pg_read_all_stats', 'USAGE'))
                   OR a.state = 'disabled') IS TRUE
    INTO v_safe, v_hidden
    FROM pg_stat_activity a
    WHERE a.datname = current_database()
      AND has_table_privilege(a.usesysid, 'queen.log_partitions', 'UPDATE');
    IF v_hidden THEN
        v_safe := v_safe - interval '1 minute';
    END IF;
    RETURN jsonb_build_object(
        'safeTime', queen._iso(v_safe), 'safeTimeDegraded', v_hidden, 'entries', ARRAY(
            SELECT jsonb_build_object('queue', e.queue) || CASE
                WHEN q.id IS NULL THEN '{"error": "UNKNOWN_TOPIC_OR_PARTITION"}'
                WHEN e.bad_cursor THEN '{"error": "BAD_CURSOR"}'
                ELSE queen._changed_page(q.id, e.since, e.after, e.size) END
            FROM unnest(p_queues, p_since, p_after, p_bad_cursor, p_limits)
                WITH ORDINALITY AS e (queue, since, after, bad_cursor, size, n)
            LEFT JOIN LATERAL (SELECT q.id FROM queen.queues q
                               WHERE q.tenant_id = p_tenant AND q.name = e.queue OFFSET 0) q ON true
            ORDER BY e.n));
END $$;

CREATE OR REPLACE FUNCTION queen._position(
    p_queue text, p_partition text, p_committed bigint, p_metadata text)
RETURNS json
LANGUAGE sql STABLE AS $$
    SELECT json_build_object('queue', p_queue, 'partition', p_partition,
                             'offset', p_committed + 1, 'metadata', p_metadata)
$$;

CREATE OR REPLACE FUNCTION queen._stored_position(p_pid uuid, p_group text)
RETURNS TABLE (committed bigint, metadata text)
LANGUAGE sql STABLE AS $$
    SELECT c.committed, (SELECT m.metadata FROM queen.position_metadata m
                         WHERE m.partition_id = p_pid AND m.consumer_group = p_group)
    FROM queen._cursor(p_pid, p_group) c
$$;

-- The next offset that a group reads in each of the given partitions, null where it has no cursor.
CREATE OR REPLACE FUNCTION queen.log_positions_v1(
    p_tenant uuid, p_group text, p_queues text[], p_partitions text[])
RETURNS json
LANGUAGE sql STABLE SET enable_seqscan = off AS $$
    SELECT json_build_object('consumerGroup', p_group, 'truncated', false, 'entries', ARRAY(
        SELECT queen._position(e.queue, e.name, c.committed, c.metadata)
        FROM unnest(p_queues, p_partitions) WITH ORDINALITY AS e (queue, name, n)
        LEFT JOIN LATERAL (SELECT s.* FROM queen._find_partition(p_tenant, e.queue, e.name) p,
                                           queen._stored_position(p.id, p_group) s LIMIT 1) c ON true
        ORDER BY e.n))
$$;

-- The same for the first p_limit cursors of the group, by queue and partition.
CREATE OR REPLACE FUNCTION queen.log_all_positions_v1(
    p_tenant uuid, p_group text, p_limit integer DEFAULT 250000)
RETURNS json
LANGUAGE plpgsql STABLE SET enable_seqscan = off AS $$
DECLARE
    v_entries json[] := ARRAY(
        SELECT queen._position(q.name, p.name, c.committed, c.metadata)
        FROM queen.queues q,
             LATERAL (SELECT p.id, p.name FROM queen.log_partitions p
                      WHERE p.queue_id = q.id OFFSET 0) p,
             queen._stored_position(p.id, p_group) c
        WHERE q.tenant_id = p_tenant ORDER BY q.name, p.name LIMIT p_limit + 1);
BEGIN
    RETURN json_build_object('consumerGroup', p_group, 'entries', v_entries[:p_limit],
                             'truncated', cardinality(v_entries) > p_limit);
END $$;
