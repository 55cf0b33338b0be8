-- Finds and counts the runs of a cursor. functions/cursor/runs.sql describes runs. The planner inlines the SQL
-- functions.

-- The runs of one priority that end at p_first or later, in offset order.
CREATE OR REPLACE FUNCTION queen._runs_from(p_pid uuid, p_group text, p_priority integer, p_first bigint)
RETURNS SETOF queen.log_runs
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.log_runs r
    WHERE r.partition_id = p_pid AND r.consumer_group = p_group AND r.priority = p_priority
      AND r.last_offset >= p_first
    ORDER BY r.last_offset
$$;

-- The run that holds an offset.
CREATE OR REPLACE FUNCTION queen._run_at(c queen.log_consumers, p_offset bigint)
RETURNS SETOF queen.log_runs
LANGUAGE sql STABLE AS $$
    SELECT r.* FROM generate_series(0, coalesce(c.top_priority, 0)) p,
         LATERAL (SELECT * FROM queen._runs_from(c.partition_id, c.consumer_group, p, p_offset) LIMIT 1) r
    WHERE c.unfinished IS NOT NULL AND p_offset > c.committed AND r.offsets @> p_offset
$$;

-- The runs that hold an offset from p_first to p_last.
CREATE OR REPLACE FUNCTION queen._runs_between(c queen.log_consumers, p_first bigint, p_last bigint)
RETURNS SETOF queen.log_runs
LANGUAGE sql STABLE AS $$
    SELECT r.* FROM generate_series(0, coalesce(c.top_priority, 0)) p,
         LATERAL (SELECT * FROM queen._runs_from(c.partition_id, c.consumer_group, p,
                                                 greatest(p_first, c.committed + 1)) r
                  WHERE r.last_offset <= coalesce((
                      SELECT e.last_offset FROM queen._runs_from(c.partition_id, c.consumer_group, p, p_last) e
                      LIMIT 1), p_last)
                  OFFSET 0) r
    WHERE c.unfinished IS NOT NULL AND r.offsets && queen._span(p_first, p_last)
$$;

-- The runs that hold some of p_offsets.
CREATE OR REPLACE FUNCTION queen._runs_among(c queen.log_consumers, p_offsets int8multirange)
RETURNS SETOF queen.log_runs
LANGUAGE sql STABLE AS $$
    SELECT DISTINCT ON (r.priority, r.last_offset) r.*
    FROM unnest(p_offsets) o, queen._runs_between(c, lower(o), upper(o) - 1) r
$$;

-- The runs of one priority and state that become visible from p_from to p_until, earliest first.
CREATE OR REPLACE FUNCTION queen._runs_visible(
    c queen.log_consumers, p_priority integer, p_state text, p_from timestamptz, p_until timestamptz)
RETURNS SETOF queen.log_runs
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.log_runs r
    WHERE r.partition_id = c.partition_id AND r.consumer_group = c.consumer_group AND r.attempts >= 0
      AND r.priority = p_priority AND r.state = p_state COLLATE "C" AND r.visible_at BETWEEN p_from AND p_until
    ORDER BY r.visible_at, r.last_offset
$$;

-- The runs that a lease holds on a cursor, or held until it expired.
CREATE OR REPLACE FUNCTION queen._runs_of(p_lease text, p_pid uuid, p_group text)
RETURNS SETOF queen.log_runs
LANGUAGE sql STABLE AS $$
    SELECT * FROM (SELECT * FROM queen.log_runs r
                   WHERE (r.lease, r.partition_id) BETWEEN (p_lease, p_pid) AND (p_lease, p_pid)
                     AND r.lease = p_lease  -- no other index can serve these conditions
                   OFFSET 0) r
    WHERE r.consumer_group = p_group
$$;

-- When the next run of a shared cursor is visible, or p_horizon if that is earlier.
CREATE OR REPLACE FUNCTION queen._next_visible(p_cursor queen.log_consumers, p_horizon timestamptz)
RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_state text;
BEGIN
    -- Leases come last, because most deleted rows lie among them.
    FOREACH v_state IN ARRAY '{released,waiting,leased}'::text[] LOOP
        p_horizon := least(p_horizon, (
            SELECT min(r.visible_at) FROM generate_series(0, coalesce(p_cursor.top_priority, 0)) p,
                 LATERAL (SELECT * FROM queen._runs_visible(p_cursor, p, v_state, p_cursor.lease_expires_at,
                                                            p_horizon) LIMIT 1) r));
    END LOOP;
    RETURN p_horizon;
END $$;

-- The first run of a cursor that has any.
CREATE OR REPLACE FUNCTION queen._first_run(p_pid uuid, p_group text, p_top_priority integer, p_committed bigint)
RETURNS queen.log_runs
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_first queen.log_runs;
    v_run   queen.log_runs;
BEGIN
    FOR v_priority IN 0..coalesce(p_top_priority, 0) LOOP
        SELECT * INTO v_run FROM queen._runs_from(p_pid, p_group, v_priority, p_committed + 1) LIMIT 1;
        IF v_first.offsets IS NULL OR v_run.offsets < v_first.offsets THEN
            v_first := v_run;
        END IF;
    END LOOP;
    RETURN v_first;
END $$;

-- The messages in the first p_limit runs of a cursor that have one of p_states and become visible from p_from to
-- p_until. Null if there are more such runs. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._count_runs(
    c queen.log_consumers, p_states text[], p_from timestamptz, p_until timestamptz, p_limit bigint)
RETURNS TABLE (messages bigint)
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN count(*) <= coalesce(p_limit, count(*)) THEN coalesce(sum(queen._size(r.offsets)), 0)::bigint END
    FROM (SELECT r.offsets FROM generate_series(0, coalesce(c.top_priority, 0)) p, unnest(p_states) s,
               LATERAL (SELECT * FROM queen._runs_visible(c, p, s, p_from, p_until) OFFSET 0) r
          LIMIT p_limit + 1) r
$$;

-- How many messages of a shared cursor are leased, and when the first of these leases ends.
CREATE OR REPLACE FUNCTION queen._leased_in(
    p_cursor queen.log_consumers, p_now timestamptz, OUT o_messages bigint, OUT o_until timestamptz)
LANGUAGE plpgsql STABLE AS $$
BEGIN
    SELECT coalesce(sum(queen._size(r.offsets)), 0), min(r.visible_at) INTO o_messages, o_until
    FROM generate_series(0, coalesce(p_cursor.top_priority, 0)) p,
         LATERAL (SELECT * FROM queen._runs_visible(p_cursor, p, 'leased', p_now + interval '1 microsecond', 'infinity')
                  OFFSET 0) r;
END $$;

-- The leased messages of a shared cursor. With many of them, it counts the others if those have few runs.
CREATE OR REPLACE FUNCTION queen._running_in(p_cursor queen.log_consumers, p_now timestamptz, OUT o_messages bigint)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    c_few CONSTANT integer := 32;  -- a guess
BEGIN
    IF p_cursor.unfinished > c_few AND NOT queen._may_redeliver(p_cursor, p_now) THEN
        SELECT p_cursor.unfinished - n.messages INTO o_messages
        FROM queen._count_runs(p_cursor, '{released}', p_now, 'infinity', c_few) n;
    END IF;
    o_messages := coalesce(o_messages, (queen._leased_in(p_cursor, p_now)).o_messages);
END $$;
