-- Finds the messages that acks name by transaction id, in the per-message modes.

-- The offsets among which a cursor may have unfinished messages with one of p_hashes, 16 bytes each.
--
-- With many messages in flight, it narrows them with the dedup index, and extends that index if no push
-- has the partition. Each message is indexed once, so the cost of a search does not grow with their number.
CREATE OR REPLACE FUNCTION queen._offsets_to_search(
    p_cursor queen.log_consumers, p_queue queen.queues, p_hashes bytea)
RETURNS int8multirange
LANGUAGE plpgsql AS $$
DECLARE
    c_few     CONSTANT integer := 1000;   -- messages that are cheap to compare; a guess
    c_step    CONSTANT integer := 20000;  -- bounds the time for which pushes wait; a guess
    v_pid     uuid := p_cursor.partition_id;
    v_since   timestamptz := queen._clock() - make_interval(secs => p_queue.dedup_window_seconds);
    v_open    int8multirange := queen._span(p_cursor.committed + 1, p_cursor.delivered_to);
    v_found   int8multirange := '{}';
    v_recent  int8range;
    v_indexed int8multirange;
    v_missing int8range;
    v_locked  boolean;
BEGIN
    IF p_cursor.unfinished > c_few THEN
        v_recent := queen._within_window(v_pid, int8range(
            greatest(p_cursor.committed + 1, p_cursor.delivered_to - 2::bigint * p_cursor.unfinished),
            p_cursor.delivered_to + 1), v_since);
        v_locked := EXISTS (SELECT FROM queen.log_partitions p WHERE p.id = v_pid FOR NO KEY UPDATE SKIP LOCKED);
        SELECT * INTO v_indexed, v_found FROM queen._search_dedup_index(v_pid, p_hashes, v_recent, v_since);
        v_open := v_open - v_indexed;
        v_missing := (SELECT r FROM unnest(int8multirange(v_recent) - v_indexed) r
                      WHERE upper(r) - lower(r) > c_few LIMIT 1);
        IF v_locked AND v_missing IS NOT NULL THEN
            PERFORM queen._extend_dedup_index(v_pid, lower(v_missing),
                                              least(upper(v_missing), lower(v_missing) + c_step) - 1, v_since);
        END IF;
    END IF;
    RETURN v_found + (SELECT coalesce(range_agg(r.offsets), '{}') * v_open
                      FROM unnest(v_open) o, queen._runs_between(p_cursor, lower(o), upper(o) - 1) r
                      WHERE r.state <> 'waiting');
END $$;

-- The offset of each ack's message. An id names a message of the ack's lease or, without a lease, the oldest
-- unfinished message that has it. Otherwise the ack is late or was resent, and any recent message with that
-- id explains why it does not apply.
CREATE OR REPLACE FUNCTION queen._run_offsets(
    p_cursor queen.log_consumers, p_queue queen.queues, p_acks queen.ack_v2[])
RETURNS bigint[]
-- With the statistics of a small table, a bitmap scan would read all segments to find the last one.
LANGUAGE plpgsql SET enable_bitmapscan = off AS $$
DECLARE
    v_offsets bigint[];
    v_hashes  bytea[];
    v_lease   record;
    v_found   record;
    v_among   int8multirange;
BEGIN
    SELECT array_agg(a."offset"), array_agg(a.hash) INTO v_offsets, v_hashes FROM unnest(p_acks) a;
    IF array_position(v_offsets, NULL) IS NULL THEN
        RETURN v_offsets;
    END IF;
    FOR v_lease IN SELECT a.lease, array_agg(a.ordinality::integer) AS items, string_agg(a.hash, '') AS hashes
                   FROM unnest(p_acks) WITH ORDINALITY a
                   WHERE a."offset" IS NULL AND octet_length(a.hash) = 16 AND p_cursor.unfinished > 0
                   GROUP BY a.lease
    LOOP
        IF v_lease.lease = '' THEN
            v_among := queen._offsets_to_search(p_cursor, p_queue, v_lease.hashes);
        ELSE
            SELECT range_agg(r.offsets) INTO v_among
            FROM queen._runs_of(v_lease.lease, p_cursor.partition_id, p_cursor.consumer_group) r;
        END IF;
        -- Grouping pairs the acks with their offsets; a join could be planned as a nested loop.
        FOR v_found IN
            SELECT unnest(array_agg(b.n) FILTER (WHERE b.n IS NOT NULL)) AS n, min(b.pos) AS pos
            FROM (SELECT v_hashes[n] AS hash, n, NULL::bigint AS pos FROM unnest(v_lease.items) n
                  UNION ALL
                  SELECT f.hash, NULL, f.pos
                  FROM queen._find_hashes(p_cursor.partition_id, v_lease.hashes, v_among, '-infinity') f
                  WHERE v_lease.lease <> '' OR EXISTS (SELECT FROM queen._run_at(p_cursor, f.pos) OFFSET 0)) b
            GROUP BY b.hash
        LOOP
            v_offsets[v_found.n] := v_found.pos;
        END LOOP;
    END LOOP;
    RETURN queen._locate_before(p_cursor.partition_id, coalesce(p_cursor.delivered_to, p_cursor.committed), v_hashes,
                                v_offsets);
END $$;
