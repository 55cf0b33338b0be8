-- The plan stage.

-- Divides p_wanted messages among the keys of one pop, a priority at a time. Each key first gets its count, and the
-- rest is divided equally, in the offered order. Returns the number for each key.
CREATE OR REPLACE FUNCTION queen._quotas(r queen.claim_round_v2, p_keys queen.reached_key[], p_wanted integer)
RETURNS integer[]
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    v_quotas integer[] := array_fill(0, ARRAY[cardinality(p_keys)]);
    v_level  integer := 0;
    v_most   integer[];  -- of each key, at this level
    v_open   integer;    -- how many keys are below that
    v_share  integer;
    v_given  integer;
    v_key    queen.reached_key;
BEGIN
    FOR i IN 1..cardinality(p_keys) * r.by_priority::integer LOOP
        v_level := greatest(v_level, (p_keys[i]).priority);
    END LOOP;
    WHILE v_level >= 0 AND p_wanted > 0 LOOP
        FOR i IN 1..cardinality(p_keys) LOOP
            v_key := p_keys[i];
            v_most[i] := CASE WHEN v_level = 0 THEN v_key.available
                              WHEN v_level = v_key.priority THEN v_key.urgent ELSE 0 END;
            CONTINUE WHEN r.counts IS NULL OR v_quotas[i] > 0;
            v_quotas[i] := least(abs(r.counts[i]), v_most[i], p_wanted);
            p_wanted := p_wanted - v_quotas[i];
        END LOOP;
        v_open := cardinality(p_keys);
        WHILE p_wanted > 0 AND v_open > 0 LOOP
            v_share := greatest(p_wanted / v_open, 1);
            v_open := 0;
            FOR i IN 1..cardinality(p_keys) LOOP
                v_given := greatest(least(v_share, v_most[i] - v_quotas[i], p_wanted), 0);
                v_quotas[i] := v_quotas[i] + v_given;
                p_wanted := p_wanted - v_given;
                v_open := v_open + (v_quotas[i] < v_most[i])::integer;
            END LOOP;
        END LOOP;
        v_level := v_level - 1;
    END LOOP;
    RETURN v_quotas;
END $$;

-- The first p_count of some offsets that are stored and meant for a group, or else the first offset.
CREATE OR REPLACE FUNCTION queen._own_offsets(p_pid uuid, p_group text, p_offsets int8multirange, p_count integer)
RETURNS int8multirange
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_own  int8multirange := '{}';
    v_part int8multirange;
BEGIN
    FOR v_part IN SELECT p_offsets * queen._span(g.base_offset, g.end_offset)
                  FROM queen._segments_of(p_pid, p_group, p_offsets) g LIMIT p_count
    LOOP
        v_own := v_own + queen._lowest(v_part, p_count);
        p_count := p_count - queen._size(v_part);
        EXIT WHEN p_count <= 0;
    END LOOP;
    RETURN coalesce(nullif(v_own, '{}'), queen._lowest(p_offsets, 1));
END $$;

-- Chooses the messages of each key. The flags say which rare work the round has:
--
--   o_tracked  some messages may be tracked jobs
--   o_stored   some come from stored runs
--   o_stale    a cursor's deadline has passed, but none of its runs is visible
--   o_charged  a key has a rate, or no room
CREATE OR REPLACE FUNCTION queen._plan_runs(
    q queen.queues, r queen.claim_round_v2, p_keys queen.reached_key[], p_wanted integer,
    OUT o_quotas integer[], OUT o_runs queen.planned_run[],
    OUT o_tracked boolean, OUT o_stored boolean, OUT o_stale boolean, OUT o_charged boolean)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_quota   integer;
    v_left    integer;
    v_offsets int8multirange;
    v_key     queen.reached_key;
    v_run     queen.log_runs;
BEGIN
    IF r.spreads THEN
        o_quotas := queen._quotas(r, p_keys, p_wanted);
    END IF;
    o_tracked := false;
    FOR i IN 1..cardinality(p_keys) LOOP
        v_key := p_keys[i];
        v_quota := coalesce(o_quotas[i], v_key.available);
        o_tracked := o_tracked OR v_key.tracked;
        o_charged := o_charged OR v_key.room <= 0 OR (v_key.limits).gap IS NOT NULL;
        IF v_key.runs IS NULL AND NOT q.has_group_segments THEN
            CONTINUE WHEN v_quota <= 0;
            o_runs := array_append(o_runs, ROW(i, v_key.id, v_key.shared, v_quota, int8multirange(
                int8range(v_key.first_new, v_key.first_new + v_quota)), NULL)::queen.planned_run);
            CONTINUE;
        END IF;
        o_stale := o_stale OR v_key.runs = '{}';
        v_left := v_quota;
        FOREACH v_run IN ARRAY coalesce(
            v_key.runs, ARRAY[queen._new_run(NULL, queen._span(v_key.first_new, v_key.last_offset))])
        LOOP
            EXIT WHEN v_left <= 0;
            v_offsets := CASE WHEN q.has_group_segments
                              THEN queen._own_offsets(v_key.id, r.consumer_group, v_run.offsets, v_left)
                              ELSE queen._lowest(v_run.offsets, v_left) END;
            v_left := v_left - queen._size(v_offsets);
            o_stored := o_stored OR v_run.last_offset IS NOT NULL;
            o_runs := array_append(o_runs, ROW(
                i, v_key.id, v_key.shared, v_quota, v_offsets,
                CASE WHEN v_run.last_offset IS NOT NULL THEN v_run END)::queen.planned_run);
        END LOOP;
    END LOOP;
END $$;
