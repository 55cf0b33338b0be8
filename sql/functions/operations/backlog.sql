-- Removes the waiting jobs of a queue, tracked or not, and ends their retry delays.

-- Takes the locks that precede the cursors of some partitions.
CREATE OR REPLACE FUNCTION queen._lock_for_removal(p_qid uuid, p_pids uuid[]) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM queen._reserve_cursors(p_qid, p_pids);
    PERFORM FROM queen.log_partitions p WHERE p.id = ANY (p_pids) ORDER BY p.id FOR KEY SHARE;
END $$;

-- Removes the jobs of a partition that are due and have never started, among p_reach offsets from p_first on. o_next is
-- where to go on, or null. p_only restricts the offsets, and with p_dry it only counts. With p_started_too, it
-- removes every job that is not running.
CREATE OR REPLACE FUNCTION queen._remove_waiting(
    q queen.queues, p_pid uuid, p_until timestamptz, p_first bigint, p_reach integer, p_only int8multirange,
    p_dry boolean, p_started_too boolean, OUT o_count bigint, OUT o_next bigint)
LANGUAGE plpgsql AS $$
DECLARE
    v_cursor  queen.log_consumers;
    v_now     timestamptz;
    v_part    record;
    v_last    bigint;
    v_offsets int8multirange;
BEGIN
    o_count := 0;
    SELECT p.log_start, p.last_offset, p.jobs_to INTO v_part FROM queen.log_partitions p WHERE p.id = p_pid LIMIT 1;
    IF NOT FOUND THEN
        RETURN;
    ELSIF NOT EXISTS (SELECT FROM queen._cursor(p_pid, queen._queue_mode())) THEN
        PERFORM queen._create_cursor(q.id, p_pid, queen._queue_mode(), 'all', NULL);
    END IF;
    v_cursor := (SELECT c FROM queen._locked_cursor(p_pid, queen._queue_mode()) c);
    v_now := queen._clock();
    IF v_cursor.partition_id IS NULL THEN  -- creating it would need a wait
        o_next := p_first;
        RETURN;
    ELSIF v_cursor.unfinished IS NULL AND NOT queen._is_idle(v_cursor, v_now) THEN  -- left over from cumulative acks
        RETURN;
    END IF;
    v_cursor := queen._opened(v_cursor, q.ordering = 'none');
    v_last := least(queen._offset_until(p_pid, p_until, v_part.log_start - 1, v_part.last_offset),
                    CASE WHEN queen._takes_new(v_cursor, q) THEN queen._last_due(v_cursor, q, v_part.last_offset, v_now)
                         ELSE v_cursor.delivered_to END);
    p_first := greatest(p_first, v_part.log_start, v_cursor.committed + 1);
    IF p_first + p_reach <= v_last THEN
        o_next := p_first + p_reach;
        v_last := o_next - 1;
    ELSIF p_first > v_last THEN
        RETURN;
    END IF;

    SELECT (coalesce(range_agg(r.offsets), '{}') + queen._span(least(v_cursor.delivered_to, v_last) + 1, v_last))
           * queen._span(p_first, v_last)
    INTO v_offsets FROM queen._runs_between(v_cursor, p_first, v_last) r
    WHERE CASE WHEN p_started_too THEN NOT queen._run_is_leased(r, v_now)
               ELSE r.attempts = 0 AND NOT queen._is_live(r.visible_at, v_now) END;
    -- A workflow that has woken has a new message.
    v_offsets := v_offsets - coalesce(queen._set_of(ARRAY(
        SELECT j."offset" FROM queen.jobs j
        WHERE j.partition_id = p_pid AND j."offset" BETWEEN p_first AND v_last AND j.started_at IS NOT NULL
          AND NOT p_started_too)), '{}');
    v_offsets := coalesce(v_offsets * p_only, v_offsets);
    o_count := coalesce(queen._size(v_offsets), 0);
    IF isempty(v_offsets) OR p_dry THEN
        RETURN;
    END IF;
    PERFORM queen._note_removed(q, ARRAY[p_pid], ARRAY[v_offsets]);
    PERFORM queen._withdraw(v_cursor, q, v_offsets, v_now);
    PERFORM queen._record_withdrawn(p_pid, ARRAY(SELECT generate_series(lower(r), upper(r) - 1)
                                                 FROM unnest(v_offsets) r), false);
    PERFORM queen._note_lost_messages(q.id, p_pid, p_first, v_last) WHERE v_part.jobs_to >= p_first;
END $$;

-- Groups some messages by their partitions, in the order in which those are locked.
CREATE OR REPLACE FUNCTION queen._by_partition(
    p_pids text[], p_offsets bigint[], OUT pids uuid[], OUT offsets int8multirange[])
LANGUAGE sql IMMUTABLE AS $$
    SELECT coalesce(array_agg(g.pid ORDER BY g.pid), '{}'), coalesce(array_agg(g.offsets ORDER BY g.pid), '{}')
    FROM (SELECT u.pid::uuid AS pid, range_agg(int8range(u.pos, u.pos + 1)) AS offsets
          FROM unnest(p_pids, p_offsets) AS u (pid, pos) GROUP BY 1) g
$$;

-- Removes the waiting ones among some messages of a queue with individual acks. `started` counts the others that are
-- unfinished.
CREATE OR REPLACE FUNCTION queen.remove_waiting_among_v1(
    p_qid uuid, p_pids text[], p_offsets bigint[], p_dry boolean, OUT removed bigint, OUT started bigint)
LANGUAGE plpgsql SET enable_seqscan = off SET plan_cache_mode = force_generic_plan SET enable_hashjoin = off
SET enable_mergejoin = off SET lock_timeout = '5s' AS $$
DECLARE
    v_queue queen.queues := (SELECT q FROM queen.queues q WHERE q.id = p_qid);
    v_only  record := queen._by_partition(p_pids, p_offsets);
    v_whole record;
    v_at    record;
    v_done  record;
BEGIN
    removed := 0;
    started := 0;
    PERFORM queen._lock_for_removal(p_qid, v_only.pids);
    v_whole := queen._remove_whole_backlogs(v_queue, v_only.pids, 'infinity', cardinality(p_offsets), v_only.offsets,
                                            p_dry);
    FOR v_at IN SELECT * FROM unnest(v_only.pids, v_only.offsets) AS u (pid, offsets)
                WHERE u.pid <> ALL (v_whole.o_pids)
    LOOP
        v_done := queen._remove_waiting(v_queue, v_at.pid, 'infinity', lower(v_at.offsets),
                                        (upper(v_at.offsets) - lower(v_at.offsets))::integer, v_at.offsets, p_dry,
                                        p_started_too => false);
        removed := removed + v_done.o_count;
        SELECT started + coalesce(sum(queen._size(v_at.offsets * queen._offsets_to_list(
                   p, c.whole, NULL, 'infinity', '', queen._clock(), false))), 0)::bigint
        INTO started FROM queen._partitions_of(p_qid, ARRAY[v_at.pid]) p
        LEFT JOIN queen._cursor(p.id, queen._queue_mode()) c ON true;
    END LOOP;
    started := started - CASE WHEN p_dry THEN removed ELSE 0 END;
    removed := removed + v_whole.o_count;
END $$;

-- _remove_waiting for many partitions at once, up to p_most messages. It takes those in which every unfinished job is
-- due and has never started, and returns them in o_pids. It locks the cursors of all. p_only has the offsets that may
-- be removed from each, or is null.
--
-- Without its settings and fresh statistics, the planner would read all partitions of the queue to find each one.
CREATE OR REPLACE FUNCTION queen._remove_whole_backlogs(
    q queen.queues, p_pids uuid[], p_until timestamptz, p_most integer, p_only int8multirange[], p_dry boolean,
    OUT o_count bigint, OUT o_pids uuid[])
LANGUAGE plpgsql SET enable_bitmapscan = off SET enable_sort = off AS $$
DECLARE
    v_pop    queen.pop_v2;
    v_now    timestamptz;
    v_locked uuid[];
    v_moved  uuid[];
    v_firsts bigint[];
    v_lasts  bigint[];
BEGIN
    v_pop.consumer_group := queen._queue_mode();
    -- With the collation of these names, the lookup could not use the index either.
    PERFORM queen._create_cursors(
        q.id, ARRAY(SELECT k.name COLLATE "default" FROM queen.log_partition_keys k WHERE k.id = ANY (p_pids)), v_pop);
    v_locked := ARRAY(SELECT c.partition_id FROM unnest(p_pids) pid, queen._locked_cursor(pid, queen._queue_mode()) c);
    v_now := queen._clock();
    SELECT coalesce(sum(b.messages), 0), coalesce(array_agg(b.id), '{}'), array_agg(b.id) FILTER (WHERE b.messages > 0),
           array_agg(b.first) FILTER (WHERE b.messages > 0), array_agg(b.last_offset) FILTER (WHERE b.messages > 0)
    INTO o_count, o_pids, v_moved, v_firsts, v_lasts
    FROM (SELECT p.id, p.last_offset, f.first, n.messages, sum(n.messages) OVER (ORDER BY n.messages, p.id) AS total
          FROM unnest(p_pids, p_only) AS u (pid, offsets), queen._cursor(u.pid, queen._queue_mode()) c,
               LATERAL (SELECT * FROM queen.log_partitions p WHERE p.id = u.pid LIMIT 1) p,
               LATERAL (SELECT greatest(c.committed + 1, p.log_start) AS first) f,
               LATERAL (SELECT greatest(p.last_offset - f.first + 1, 0) AS messages) n
          WHERE u.pid = ANY (v_locked) AND queen._is_idle(c.whole, v_now) AND n.messages <= p_most
            AND (p_only IS NULL OR u.offsets @> queen._span(f.first, p.last_offset))
            AND p.newest_at <= least(p_until, queen._older(v_now, q.delayed_processing))
            AND NOT EXISTS (SELECT FROM queen.jobs j
                            WHERE j.partition_id = p.id AND j."offset" BETWEEN f.first AND f.first + p_most
                              AND j.started_at IS NOT NULL OFFSET 0)) b
    WHERE b.total <= p_most;
    IF p_dry OR v_moved IS NULL THEN
        RETURN;
    END IF;
    PERFORM queen._note_removed(q, v_moved, ARRAY(SELECT queen._span(b.first, b.last)
                                                  FROM unnest(v_firsts, v_lasts) AS b (first, last)));
    PERFORM queen._reposition(v_moved, queen._queue_mode(), v_lasts);
    INSERT INTO queen.log_withdrawn
    SELECT b.id, generate_series(b.first, b.last), false FROM unnest(v_moved, v_firsts, v_lasts) AS b (id, first, last)
    ON CONFLICT (partition_id, "offset") DO UPDATE SET moved = excluded.moved;
END $$;

-- One step of removing the waiting jobs that a queue had at the first step. The first step passes nulls, and each later
-- one the last three results of the step before. The last one returns a null `next`. There is no row for an unknown
-- queue, and `removed` is null for one with cumulative acks.
CREATE OR REPLACE FUNCTION queen.remove_waiting_step_v1(
    p_tenant uuid, p_queue text, p_until timestamptz, p_from uuid, p_offset bigint)
RETURNS TABLE (removed bigint, until timestamptz, next uuid, next_offset bigint)
LANGUAGE plpgsql SET enable_seqscan = off SET plan_cache_mode = force_generic_plan SET enable_hashjoin = off
SET enable_mergejoin = off SET lock_timeout = '5s' AS $$
DECLARE
    c_partitions CONSTANT integer := 100;   -- locked until the step commits; a guess
    c_messages   CONSTANT integer := 5000;  -- a guess
    v_queue queen.queues := queen._queue(p_tenant, p_queue);
    v_page  uuid[];
    v_whole record;
    v_done  record;
BEGIN
    IF v_queue.ack_mode IS DISTINCT FROM 'individual' THEN
        RETURN QUERY SELECT removed, until, next, next_offset WHERE v_queue.id IS NOT NULL;
        RETURN;
    ELSIF p_until IS NULL THEN
        DELETE FROM queen.log_staged s
        WHERE s.id >= 0 AND s.tenant_id = p_tenant AND s.queue = p_queue AND s.deliver_at IS NULL;
        GET DIAGNOSTICS removed = ROW_COUNT;
    END IF;
    removed := coalesce(removed, 0);
    until := coalesce(p_until, queen._after_stored(ARRAY[v_queue.id], queen._clock()));
    v_page := ARRAY(SELECT p.id FROM queen.log_partitions p
                    WHERE (p.queue_id, p.id) >= (v_queue.id, coalesce(p_from, '00000000-0000-0000-0000-000000000000'))
                      AND p.queue_id <= v_queue.id AND p.segment_count > 0
                    ORDER BY p.queue_id, p.id LIMIT c_partitions + 1);
    PERFORM queen._lock_for_removal(v_queue.id, v_page[:c_partitions]);
    v_whole := queen._remove_whole_backlogs(v_queue, v_page[:c_partitions], until, c_messages, NULL, p_dry => false);
    removed := removed + v_whole.o_count;
    FOR i IN 1..least(cardinality(v_page), c_partitions) LOOP
        next := v_page[i + 1];
        CONTINUE WHEN v_page[i] = ANY (v_whole.o_pids);
        v_done := queen._remove_waiting(v_queue, v_page[i], until,
                                        coalesce(CASE WHEN v_page[i] = p_from THEN p_offset END, 0), c_messages,
                                        NULL, p_dry => false, p_started_too => false);
        removed := removed + v_done.o_count;
        next_offset := v_done.o_next;
        next := CASE WHEN next_offset IS NULL THEN next ELSE v_page[i] END;
        EXIT WHEN next_offset IS NOT NULL OR removed >= c_messages;
    END LOOP;
    RETURN NEXT;
END $$;

-- Ends the retry delays of the selected messages in one page of p_budget runs. Returns how many had one, and their
-- groups; no row if there is no such queue. Other brokers learn of the groups from hotlist_repairs.
CREATE OR REPLACE FUNCTION queen.run_retries_v3(
    p_tenant uuid, p_queue text, p_selection queen.selection_v2, p_after text, p_budget integer)
RETURNS TABLE (messages bigint, groups text[], next text)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off
SET enable_incremental_sort = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_qid   uuid := (queen._queue(p_tenant, p_queue)).id;
    v_keys  text[] := queen._retrying_keys(p_after);
    v_now   timestamptz := queen._clock();
    v_at    record;
    v_count bigint;
BEGIN
    IF v_qid IS NULL THEN
        RETURN;
    END IF;
    PERFORM set_config('lock_timeout', queen._push_lock_timeout(), true);
    messages := 0;
    groups := '{}';
    FOR v_at IN SELECT r.place[1]::uuid AS pid, r.place[2] AS grp, max(r.place) FILTER (WHERE r.n = p_budget) AS last,
                       range_agg(r.offsets) FILTER (WHERE r.selected AND queen._run_is_delayed(r.run, v_now)) AS offsets
                FROM queen._scan_retrying(v_qid, p_selection, v_keys, p_budget, v_now) r GROUP BY 1, 2 ORDER BY 1, 2
    LOOP
        IF v_at.last IS NOT NULL THEN
            next := queen._page_cursor(VARIADIC v_at.last);
        END IF;
        CONTINUE WHEN v_at.offsets IS NULL;
        SELECT queen._end_delays(c, v_at.offsets) INTO v_count FROM queen._locked_cursor(v_at.pid, v_at.grp) c;
        CONTINUE WHEN coalesce(v_count, 0) = 0;
        messages := messages + v_count;
        groups := array_append(array_remove(groups, v_at.grp), v_at.grp);
    END LOOP;
    PERFORM queen._note_repair(p_tenant, p_queue, g, NULL, 'resumed') FROM unnest(groups) g;
    PERFORM queen._prune_repairs(v_now);
    RETURN NEXT;
END $$;
