-- Reads the state of deliveries, in either ack mode. Takes no lock.

-- The messages from p_first to p_last that a cursor has delivered and not finished. A cumulative cursor
-- counts deliveries for its batch as a whole, and knows neither the first delivery nor the expiries.
CREATE OR REPLACE FUNCTION queen._unfinished(
    c queen.log_consumers, p_first bigint, p_last bigint, p_now timestamptz)
RETURNS TABLE ("offset" bigint, attempts integer, failures integer, expiries integer, leased boolean,
               visible_at timestamptz, first_at timestamptz)
LANGUAGE sql STABLE AS $$
    SELECT o.pos, r.attempts, r.failures,
           r.expiries + (r.state = 'leased' AND NOT queen._run_is_leased(r, p_now))::integer,
           queen._run_is_leased(r, p_now), CASE WHEN r.state <> 'waiting' THEN r.visible_at END,
           r.first_at
    FROM queen._runs_between(c, p_first, p_last) r, queen._each(r.offsets * queen._span(p_first, p_last)) o
    UNION ALL
    SELECT o, c.attempt_count, CASE WHEN o = c.retry_offset THEN c.batch_retry_count ELSE 0 END, NULL,
           queen._is_leased(c, p_now), c.lease_expires_at, NULL
    FROM generate_series(greatest(p_first, c.attempt_offset, c.committed + 1),
                         least(p_last, coalesce(c.batch_end, c.attempt_offset))) o
    WHERE c.attempt_offset IS NOT NULL
$$;

-- How many messages of a cursor are leased individually, and how many wait for a retry delay. The others are visible or
-- were never delivered, so it counts whichever side has fewer runs. With a sort, the planner could read all runs.
CREATE OR REPLACE FUNCTION queen._hidden_counts(
    p_cursor queen.log_consumers, p_now timestamptz, OUT leased bigint, OUT delayed bigint)
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan SET enable_sort = off AS $$
DECLARE
    v_later timestamptz := p_now + interval '1 microsecond';
    v_first timestamptz := CASE WHEN p_cursor.shared THEN p_cursor.lease_expires_at ELSE '-infinity' END;
    v_limit bigint := 16;
BEGIN
    SELECT n.messages INTO leased FROM queen._count_runs(p_cursor, '{leased}', v_later, 'infinity', NULL) n;
    delayed := CASE WHEN leased = p_cursor.unfinished THEN 0 END;
    WHILE delayed IS NULL LOOP
        SELECT coalesce(
            (SELECT coalesce(p_cursor.unfinished, 0) - leased - n.messages - w.messages
             FROM queen._count_runs(p_cursor, '{released,leased}', v_first, p_now, v_limit) n,
                  queen._count_runs(p_cursor, '{waiting}', v_first, 'infinity', v_limit) w),
            (SELECT n.messages FROM queen._count_runs(p_cursor, '{released}', v_later, 'infinity', v_limit) n))
        INTO delayed;
        v_limit := v_limit * 8;
    END LOOP;
END $$;

-- Since when a cursor has had a message that waits for a consumer; null if it has none. p_done is its last finished
-- offset. A message does not wait while it is leased, backs off or is held by a limit of its key. With ordering, those
-- behind a retry delay do not wait either. With p_with_limited, the time under a limit counts as waiting.
CREATE OR REPLACE FUNCTION queen._runnable_since(
    p_pid uuid, p_cursor queen.log_consumers, p_done bigint, p_now timestamptz, p_with_limited boolean DEFAULT false)
RETURNS timestamptz
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan SET enable_sort = off AS $$
DECLARE
    v_head  queen.log_runs;
    v_since timestamptz;
BEGIN
    IF queen._is_limited(p_cursor, p_now) AND NOT p_with_limited OR queen._is_delayed(p_cursor, p_now) THEN
        RETURN NULL;
    ELSIF p_cursor.shared THEN
        p_done := p_cursor.delivered_to;
        v_since := (SELECT min(CASE WHEN r.state <> 'waiting' THEN r.visible_at
                                    ELSE (SELECT s.created_at FROM queen._next_segment(p_pid, lower(r.offsets)) s) END)
                    FROM generate_series(0, coalesce(p_cursor.top_priority, 0)) p,
                         unnest('{leased,released,waiting}'::text[]) s,
                         LATERAL (SELECT * FROM queen._runs_visible(p_cursor, p, s, p_cursor.lease_expires_at, p_now)
                                  LIMIT 1) r
                    WHERE queen._may_redeliver(p_cursor, p_now));
    ELSIF p_cursor.unfinished > 0 THEN
        v_head := (SELECT r FROM queen._run_at(p_cursor, p_cursor.committed + 1) r);
        IF queen._run_is_delayed(v_head, p_now) THEN
            RETURN NULL;
        END IF;
        p_done := CASE WHEN queen._run_is_leased(v_head, p_now) THEN p_cursor.delivered_to ELSE p_done END;
    ELSIF queen._is_leased(p_cursor, p_now) THEN
        p_done := greatest(p_done, p_cursor.batch_end);
    END IF;
    v_since := least(v_since, (SELECT s.created_at FROM queen._next_segment(p_pid, p_done + 1) s));
    RETURN CASE WHEN p_with_limited THEN v_since ELSE queen._since_limit(p_cursor, v_since, p_now) END;
END $$;

-- Takes the time under a limit of its key out of a wait that began at p_since.
CREATE OR REPLACE FUNCTION queen._since_limit(c queen.log_consumers, p_since timestamptz, p_now timestamptz)
RETURNS timestamptz
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_since IS NOT NULL AND NOT queen._is_limited(c, p_now) THEN greatest(p_since, c.limited_until) END
$$;

-- For each cursor, in how many milliseconds it can deliver: 0 if it can now, and null if it has nothing left.
CREATE OR REPLACE FUNCTION queen.log_visible_in_v1(p_pids uuid[], p_group text) RETURNS bigint[]
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    RETURN ARRAY(
        SELECT (SELECT CASE WHEN queen._is_held(c.whole, p.last_offset, v_now)
                            THEN greatest(queen._held_ms(c.whole, v_now), 1)
                            WHEN c.committed < p.last_offset THEN 0 END
                FROM queen.log_partitions p, queen._cursor(p.id, p_group) c WHERE p.id = u.pid LIMIT 1)
        FROM unnest(p_pids) AS u (pid));
END $$;

-- The state of some messages for a group: a row for each offset that the partition stores and the group
-- has not finished. `next` says that the message can be finished without finishing any other.
CREATE OR REPLACE FUNCTION queen.log_deliveries_v1(
    p_tenant uuid, p_pid uuid, p_group text, p_offsets bigint[])
RETURNS TABLE ("offset" bigint, attempts integer, failures integer, expiries integer, leased boolean,
               visible_at timestamptz, first_at timestamptz, next boolean)
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    RETURN QUERY
    SELECT o, coalesce(u.attempts, 0), coalesce(u.failures, 0), u.expiries, u.leased IS TRUE, u.visible_at,
           u.first_at, CASE WHEN queen._acks_individually(k.c, q.q) THEN u.first_at IS NOT NULL
                            ELSE o = greatest((k.c).committed + 1, p.log_start) END
    FROM queen.log_partitions p
    CROSS JOIN LATERAL (SELECT q FROM queen.queues q WHERE q.id = p.queue_id OFFSET 0) q
    CROSS JOIN LATERAL (SELECT c FROM queen.log_consumers c
                        WHERE c.partition_id = p_pid AND c.consumer_group = p_group OFFSET 0) k
    CROSS JOIN unnest(p_offsets) o
    LEFT JOIN LATERAL queen._unfinished(k.c, o, o, v_now) u ON true
    WHERE p.id = p_pid AND (q.q).tenant_id = p_tenant AND o BETWEEN p.log_start AND p.last_offset
      AND (u."offset" IS NOT NULL OR o > coalesce((k.c).delivered_to, (k.c).committed));
END $$;

-- When a group first received each of some unfinished messages. `nth` counts them from 0. A cumulative cursor does not
-- record that time.
CREATE OR REPLACE FUNCTION queen.log_first_deliveries_v1(p_pids uuid[], p_offsets bigint[], p_group text)
RETURNS TABLE (nth bigint, first_at timestamptz)
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET enable_bitmapscan = off
SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN QUERY
    SELECT m.n - 1, r.first_at
    FROM unnest(p_pids, p_offsets) WITH ORDINALITY m (pid, pos, n), queen._cursor(m.pid, p_group) c,
         queen._run_at(c.whole, m.pos) r
    WHERE r.first_at IS NOT NULL;
END $$;

-- For each partition, in input order: how many messages lie after both the group's cursor and offset
-- p_after, and when the first of them was stored (now, if there is none). Each partition costs at
-- most four index lookups, whatever its backlog.
CREATE OR REPLACE FUNCTION queen.log_backlogs_v1(
    p_partitions uuid[], p_group text, p_after bigint, OUT messages bigint[], OUT oldest timestamptz[])
LANGUAGE plpgsql STABLE STRICT SET plan_cache_mode = force_generic_plan SET enable_seqscan = off
SET enable_bitmapscan = off AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    SELECT array_agg(coalesce(b.messages, 0) ORDER BY i.n),
           array_agg(coalesce(b.created_at, v_now) ORDER BY i.n)
    INTO messages, oldest
    FROM unnest(p_partitions) WITH ORDINALITY i (id, n)
    LEFT JOIN LATERAL (
        SELECT p.last_offset - greatest(p.first, s.base_offset) + 1 AS messages, s.created_at
        FROM (SELECT p.last_offset,
                     greatest((SELECT CASE WHEN (c.whole).shared AND (c.whole).top_priority IS NULL THEN c.delivered_to
                                           ELSE c.committed END
                               FROM queen._cursor(i.id, p_group) c), p_after) + 1 AS first
              FROM queen.log_partitions p WHERE p.id = i.id OFFSET 0) p,
             queen._next_segment(i.id, p.first) s
        WHERE p.first <= p.last_offset OFFSET 0) b ON true;
END $$;

-- The cursors on which a worker holds a live lease. A null tenant matches any.
CREATE OR REPLACE FUNCTION queen._leased_cursors(p_tenant uuid, p_worker text, p_now timestamptz)
RETURNS TABLE (partition_id uuid, consumer_group text)
LANGUAGE sql STABLE AS $$
    SELECT l.partition_id, l.consumer_group
    FROM queen.log_leases l,
         queen._cursor(l.partition_id, l.consumer_group) c,
         queen._partition_names(l.partition_id) p
    WHERE l.worker_id = p_worker AND queen._is_leased_by(c.whole, p_worker, p_now)
      AND p.tenant_id = coalesce(p_tenant, p.tenant_id)
    UNION
    SELECT l.partition_id, l.consumer_group
    FROM (SELECT DISTINCT r.partition_id, r.consumer_group FROM queen.log_runs r
          WHERE r.lease = p_worker AND queen._is_live(r.visible_at, p_now)) l,
         queen._partition_names(l.partition_id) p
    WHERE p.tenant_id = coalesce(p_tenant, p.tenant_id)
$$;
