-- The order in which a locked cursor delivers, if some of its stored runs may be visible.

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

-- The runs from which a cursor delivers next, in that order. They have at least p_wanted messages if there are
-- that many. p_last is the partition's last offset.
CREATE OR REPLACE FUNCTION queen._next_runs(
    p_cursor queen.log_consumers, p_queue queen.queues, p_last bigint, p_wanted bigint, p_now timestamptz)
RETURNS queen.log_runs[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_new queen.log_runs[] := '{}';
BEGIN
    -- New messages that are not due must not take a redelivery's place.
    IF p_queue.delayed_processing > 0 AND p_cursor.delivered_to < p_last THEN
        SELECT coalesce(min(g.base_offset) - 1, p_last) INTO p_last
        FROM (SELECT g.base_offset, g.created_at
              FROM queen._segments_of(p_cursor.partition_id, p_cursor.consumer_group,
                                      queen._span(p_cursor.delivered_to + 1, p_last)) g
              LIMIT p_wanted) g
        WHERE g.created_at > queen._older(p_now, p_queue.delayed_processing);
    END IF;
    IF p_cursor.delivered_to < p_last AND queen._takes_new(p_cursor, p_queue) THEN
        v_new := ARRAY[queen._new_run(p_cursor, queen._span(p_cursor.delivered_to + 1, p_last))];
    END IF;
    RETURN CASE WHEN p_cursor.shared THEN queen._shared_runs(p_cursor, v_new, p_wanted, p_now)
                ELSE queen._ordered_runs(p_cursor, v_new, p_wanted, p_now) END;
END $$;
