-- Priorities, from 0 to 5, of the messages in a queue without ordering.
--
-- An append records the messages above 0 in log_priorities, once for all groups. A claim that finds such
-- messages after delivered_to turns everything up to them into `waiting` runs, each of one priority. From there
-- on they are runs like any other. A stretch of priority 0 is one range, however long it is.

-- How many neighbours share a row. A claim rewrites the offsets of the run that it takes from. A guess.
CREATE OR REPLACE FUNCTION queen._priority_block() RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT 256 $$;

CREATE OR REPLACE FUNCTION queen._store_priorities(p_pid uuid, p_base bigint, p_frames queen.job_frame_v2[])
RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO queen.log_priorities
    SELECT p_pid, max(max(f.pos)) OVER (PARTITION BY f.block), f.priority, range_agg(int8range(f.pos, f.pos + 1))
    FROM (SELECT p_base + f.frame AS pos, (p_base + f.frame) / queen._priority_block() AS block, f.priority
          FROM unnest(p_frames) f WHERE f.priority > 0) f
    GROUP BY f.block, f.priority;
END $$;

-- The rows of one priority that end after p_after, in order. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._priorities_after(p_pid uuid, p_priority integer, p_after bigint)
RETURNS SETOF queen.log_priorities
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.log_priorities r
    WHERE r.partition_id = p_pid AND r.priority = p_priority AND r.end_offset > p_after
    ORDER BY r.end_offset
$$;

-- A row if a partition that may have messages with priorities has any. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._any_priority(p_pid uuid, p_possible boolean) RETURNS TABLE (priority integer)
LANGUAGE sql STABLE AS $$
    SELECT r.priority::integer FROM queen.log_priorities r WHERE p_possible AND r.partition_id = p_pid
    ORDER BY r.priority LIMIT 1
$$;

-- The priority of a stored message; null for 0.
CREATE OR REPLACE FUNCTION queen._priority_at(p_pid uuid, p_offset bigint) RETURNS integer
LANGUAGE sql STABLE AS $$
    SELECT max(p) FROM generate_series(1, 5) p,
         LATERAL (SELECT * FROM queen._priorities_after(p_pid, p, p_offset - 1) LIMIT 1) r
    WHERE r.offsets @> p_offset
$$;

-- Sorts the undelivered messages of an open, shared cursor into runs, up to the last one that has a priority and
-- does not lie after p_last. Returns the cursor.
CREATE OR REPLACE FUNCTION queen._sort_by_priority(p_cursor queen.log_consumers, p_last bigint, p_now timestamptz)
RETURNS queen.log_consumers
LANGUAGE plpgsql AS $$
DECLARE
    c_rows  CONSTANT integer := 10000;  -- of each priority; the next claim continues. A guess.
    v_pid   uuid := p_cursor.partition_id;
    v_next  bigint := p_cursor.delivered_to + 1;
    v_runs  queen.log_runs[] := '{}';
    v_run   queen.log_runs := queen._new_run(p_cursor, NULL);
    v_block record;
    v_rest  int8multirange;
BEGIN
    PERFORM FROM queen._any_priority(v_pid, true);
    IF NOT FOUND THEN  -- its jobs are only tracked
        RETURN p_cursor;
    END IF;
    SELECT least(p_last, min(r.end_offset)) INTO p_last FROM generate_series(1, 5) p,
         LATERAL (SELECT * FROM queen._priorities_after(v_pid, p, v_next - 1) OFFSET c_rows LIMIT 1) r;
    FOR v_block IN
        SELECT max(b.last) AS last, array_agg(b.priority) AS priorities, array_agg(b.offsets) AS offsets
        FROM (SELECT r.end_offset / queen._priority_block() AS block, r.priority, max(r.end_offset) AS last,
                     range_agg(r.offsets) AS offsets
              FROM generate_series(1, 5) p,
                   LATERAL (SELECT * FROM queen._priorities_after(v_pid, p, v_next - 1) r
                            WHERE r.end_offset <= p_last OFFSET 0) r
              GROUP BY 1, 2) b
        GROUP BY b.block ORDER BY b.block
    LOOP
        v_rest := queen._span(v_next, v_block.last);
        FOR i IN 1..cardinality(v_block.priorities) LOOP
            v_run.priority := v_block.priorities[i];
            v_run.offsets := queen._from(v_block.offsets[i], v_next);
            v_runs := array_append(v_runs, v_run);
            v_rest := v_rest - v_run.offsets;
        END LOOP;
        v_runs := array_append(v_runs, queen._new_run(p_cursor, v_rest));
        v_next := v_block.last + 1;
    END LOOP;
    RETURN CASE WHEN v_runs = '{}' THEN p_cursor ELSE queen._add_waiting(p_cursor, v_runs, p_now) END;
END $$;

-- The highest priority among the messages that a group could claim from a partition; null for 0.
CREATE OR REPLACE FUNCTION queen._waiting_priority(p_pid uuid, p_group text, p_now timestamptz) RETURNS integer
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_cursor queen.log_consumers := (SELECT c.whole FROM queen._cursor(p_pid, p_group) c);
BEGIN
    RETURN (SELECT p FROM generate_series(5, 1, -1) p
            WHERE EXISTS (SELECT FROM queen._priorities_after(
                              p_pid, p, coalesce(v_cursor.delivered_to, v_cursor.committed, -1)))
               OR p <= v_cursor.top_priority AND EXISTS (
                      SELECT FROM unnest('{waiting,released,leased}'::text[]) s,
                           LATERAL (SELECT FROM queen._runs_visible(v_cursor, p, s, v_cursor.lease_expires_at, p_now)
                                    LIMIT 1) r)
            LIMIT 1);
END $$;

-- _waiting_priority for some partitions of a queue, with 0 for null. Returns null for an ordered queue.
CREATE OR REPLACE FUNCTION queen.log_waiting_priorities_v1(p_qid uuid, p_pids uuid[], p_group text)
RETURNS integer[]
LANGUAGE plpgsql STABLE STRICT SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM queen.queues q WHERE q.id = p_qid AND q.ordering = 'none') THEN
        RETURN NULL;
    END IF;
    RETURN ARRAY(SELECT coalesce((SELECT queen._waiting_priority(p.id, p_group, queen._clock())
                                  FROM queen.log_partitions p
                                  WHERE p.id = u.pid AND p.jobs_to >= p.log_start LIMIT 1), 0)
                 FROM unnest(p_pids) AS u (pid));
END $$;

-- The highest priority among the messages of a partition from p_first on.
CREATE OR REPLACE FUNCTION queen.log_top_priority_v1(p_pid uuid, p_first bigint) RETURNS integer
LANGUAGE plpgsql STRICT SET enable_seqscan = off AS $$
BEGIN
    RETURN (SELECT max(n) FROM queen.log_partitions p, generate_series(1, 5) n
            WHERE p.id = p_pid AND p.jobs_to >= p_first
              AND EXISTS (SELECT FROM queen._priorities_after(p.id, n, p_first - 1) OFFSET 0));
END $$;

-- The messages with a priority from p_first to the end of the segment at p_last_base, as parallel arrays.
CREATE OR REPLACE FUNCTION queen.log_priorities_v1(
    p_pid uuid, p_first bigint, p_last_base bigint, OUT offsets bigint[], OUT priorities integer[])
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_last bigint := (SELECT coalesce((SELECT s.end_offset FROM queen.log_segments s
                                       WHERE s.partition_id = p.id AND s.base_offset = p_last_base), p.jobs_to)
                      FROM queen.log_partitions p WHERE p.id = p_pid AND p.jobs_to >= p_first LIMIT 1);
BEGIN
    SELECT coalesce(array_agg(o.pos), '{}'), coalesce(array_agg(p), '{}') INTO offsets, priorities
    FROM generate_series(1, 5) p,
         LATERAL (SELECT * FROM queen._priorities_after(p_pid, p, p_first - 1) r
                  WHERE r.end_offset < v_last + queen._priority_block() OFFSET 0) r,
         queen._each(r.offsets * queen._span(p_first, v_last)) o
    WHERE v_last >= p_first;
END $$;
