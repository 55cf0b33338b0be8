-- Chooses the messages that a locked cursor delivers next, in the per-message modes.

-- The visible runs of a cursor with ordering, up to the first hidden one. They cover at least p_wanted
-- messages if there are that many. p_new follows them if no message is hidden.
CREATE OR REPLACE FUNCTION queen._ordered_runs(
    p_cursor queen.log_consumers, p_new queen.log_runs[], p_wanted bigint, p_now timestamptz)
RETURNS queen.log_runs[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_runs queen.log_runs[] := '{}';
    v_run  queen.log_runs;
BEGIN
    FOR v_run IN SELECT * FROM queen._runs_from(p_cursor.partition_id, p_cursor.consumer_group, 0,
                                                p_cursor.committed + 1) LIMIT p_wanted
    LOOP
        IF queen._is_live(v_run.visible_at, p_now) THEN
            RETURN v_runs;
        END IF;
        v_runs := array_append(v_runs, v_run);
    END LOOP;
    RETURN v_runs || p_new;
END $$;

-- The visible runs of one priority and state, earliest first, for at least p_wanted messages.
CREATE OR REPLACE FUNCTION queen._earliest_runs(
    p_cursor queen.log_consumers, p_priority integer, p_state text, p_wanted bigint, p_now timestamptz)
RETURNS queen.log_runs[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_runs queen.log_runs[] := '{}';
    v_run  queen.log_runs;
    c_runs NO SCROLL CURSOR FOR  -- FETCH reads no further than necessary, whereas a FOR loop reads ahead
        SELECT * FROM queen._runs_visible(p_cursor, p_priority, p_state, p_cursor.lease_expires_at, p_now);
BEGIN
    OPEN c_runs;
    WHILE p_wanted > 0 LOOP
        FETCH c_runs INTO v_run;
        EXIT WHEN NOT FOUND;
        v_runs := array_append(v_runs, v_run);
        p_wanted := p_wanted - queen._size(v_run.offsets);
    END LOOP;
    CLOSE c_runs;
    RETURN v_runs;
END $$;

-- The same as _ordered_runs for a shared cursor, by priority. Redeliveries come before the new messages of
-- their priority. Every fourth claim turns that round, so that neither kind can starve the other.
CREATE OR REPLACE FUNCTION queen._shared_runs(
    p_cursor queen.log_consumers, p_new queen.log_runs[], p_wanted bigint, p_now timestamptz)
RETURNS queen.log_runs[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_runs     queen.log_runs[] := '{}';
    v_again    queen.log_runs[];
    v_new      queen.log_runs[];
    v_run      queen.log_runs;
    v_state    text;
    v_priority integer;
    v_states   text[];
BEGIN
    FOR v_priority, v_states IN
        SELECT p, ARRAY(SELECT s FROM unnest('{leased,released,waiting}'::text[]) s
                        WHERE (SELECT true FROM queen._runs_visible(p_cursor, p, s, p_cursor.lease_expires_at, p_now)
                               LIMIT 1))
        FROM generate_series(coalesce(p_cursor.top_priority, 0), 0, -1) p
    LOOP
        v_again := '{}';
        v_new := '{}';
        FOREACH v_state IN ARRAY v_states LOOP
            IF v_state = 'waiting' THEN
                v_new := queen._earliest_runs(p_cursor, v_priority, v_state, p_wanted, p_now);
            ELSE
                v_again := ARRAY(SELECT r FROM unnest(
                    v_again || queen._earliest_runs(p_cursor, v_priority, v_state, p_wanted, p_now)) r
                    ORDER BY r.visible_at, r.last_offset);
            END IF;
        END LOOP;
        IF v_priority = 0 THEN
            v_new := v_new || p_new;
        END IF;
        FOREACH v_run IN ARRAY CASE WHEN p_cursor.claims % 4 = 3 THEN v_new || v_again
                                    ELSE v_again || v_new END
        LOOP
            v_runs := array_append(v_runs, v_run);
            p_wanted := p_wanted - queen._size(v_run.offsets);
        END LOOP;
        EXIT WHEN p_wanted <= 0;
    END LOOP;
    RETURN v_runs;
END $$;

-- The runs from which a cursor delivers next, in that order. They have more than p_wanted messages if there are
-- that many. p_last is the partition's last offset. Without p_due, no stored run is visible.
CREATE OR REPLACE FUNCTION queen._next_runs(
    p_cursor queen.log_consumers, p_queue queen.queues, p_last bigint, p_wanted bigint, p_due boolean,
    p_now timestamptz)
RETURNS queen.log_runs[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_new queen.log_runs[] := CASE
        WHEN p_cursor.delivered_to < p_last AND queen._takes_new(p_cursor, p_queue)
             AND (p_cursor.shared OR p_due OR p_cursor.unfinished = 0)
        THEN ARRAY[queen._new_run(p_cursor, queen._span(p_cursor.delivered_to + 1, p_last))] ELSE '{}' END;
BEGIN
    IF NOT p_due THEN
        RETURN v_new;
    END IF;
    RETURN CASE WHEN p_cursor.shared THEN queen._shared_runs(p_cursor, v_new, p_wanted + 1, p_now)
                ELSE queen._ordered_runs(p_cursor, v_new, p_wanted + 1, p_now) END;
END $$;

-- The first p_wanted messages of p_runs that were stored by p_due, as pieces in that order.
--
--   o_void       the runs that have no message for the group, because retention has removed their
--                segments or they are meant for other groups
--   o_unchecked  deduplication has not shown the transaction ids to differ; see _batch
CREATE OR REPLACE FUNCTION queen._pieces(
    p_runs queen.log_runs[], p_wanted bigint, p_due timestamptz,
    OUT o_pieces queen.piece[], OUT o_void integer[], OUT o_unchecked boolean)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_at      record;
    v_offsets int8multirange;
    v_count   integer;
    v_left    bigint := p_wanted;
    v_several boolean := false;  -- segments
    v_oldest  timestamptz;
    v_since   timestamptz;
BEGIN
    o_pieces := '{}';
    o_void := '{}';
    o_unchecked := false;
    FOR v_at IN
        SELECT r.ordinality::integer AS run, r.offsets, r.last_offset IS NULL AS new, g.*
        FROM unnest(p_runs) WITH ORDINALITY r
        LEFT JOIN LATERAL (
            SELECT g.base_offset, g.end_offset, g.created_at, g.distinct_since, g.blob FROM queen.log_segments g
            WHERE g.partition_id = r.partition_id AND g.base_offset < upper(r.offsets)
              AND g.base_offset >= coalesce((SELECT f.base_offset FROM queen.log_segments f
                                             WHERE f.partition_id = r.partition_id
                                               AND f.base_offset <= lower(r.offsets)
                                             ORDER BY f.base_offset DESC LIMIT 1), 0)
              AND r.offsets && int8range(g.base_offset, g.end_offset + 1)
              AND coalesce(g.only_group = r.consumer_group, true)
            ORDER BY g.base_offset LIMIT greatest(p_wanted, 1)) g ON true
    LOOP
        IF v_at.base_offset IS NULL THEN
            o_void := array_append(o_void, v_at.run);
            CONTINUE;
        END IF;
        CONTINUE WHEN v_at.new AND v_at.created_at > p_due;
        v_offsets := v_at.offsets * queen._span(v_at.base_offset, v_at.end_offset);
        v_count := queen._size(v_offsets);
        IF v_count > v_left THEN
            v_offsets := queen._lowest(v_offsets, v_left);
            v_count := v_left;
        END IF;
        o_pieces := array_append(o_pieces, ROW(
            v_at.run, v_offsets, v_count, v_at.base_offset, v_at.end_offset - v_at.base_offset + 1,
            queen._uncompressed_size(v_at.blob))::queen.piece);
        v_several := v_several OR v_at.base_offset <> (o_pieces[1]).base_offset;
        v_since := greatest(v_since, v_at.distinct_since);
        v_oldest := least(v_oldest, v_at.created_at);
        o_unchecked := o_unchecked OR v_at.distinct_since IS NULL;
        v_left := v_left - v_count;
        EXIT WHEN v_left = 0;
    END LOOP;
    o_unchecked := p_wanted - v_left > 1 AND (o_unchecked OR v_several AND v_oldest < v_since);
END $$;

-- The offsets of the pieces whose transaction id also occurs earlier among them.
CREATE OR REPLACE FUNCTION queen._repeated_ids(p_pid uuid, p_pieces queen.piece[]) RETURNS int8multirange
LANGUAGE plpgsql STABLE SET enable_sort = on AS $$
BEGIN
    RETURN (SELECT coalesce(range_agg(int8range(m.pos, m.pos + 1)), '{}')
            FROM (SELECT h.pos, row_number() OVER (PARTITION BY h.hash ORDER BY p.ordinality, h.pos) AS occurrence
                  FROM unnest(p_pieces) WITH ORDINALITY p,
                       queen._hashes_between(p_pid, lower(p.offsets), upper(p.offsets) - 1) h
                  WHERE p.offsets @> h.pos) m
            WHERE m.occurrence > 1);
END $$;
