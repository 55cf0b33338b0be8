-- The lock stage. It never waits, and it locks only cursors that may deliver.

-- The named partitions of a queue. A cursor is locked when its row is fetched. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._key_rows(
    p_qid uuid, p_names text[], p_group text, p_individual boolean, p_written_by timestamptz, p_now timestamptz)
RETURNS TABLE (id uuid, last_offset bigint, jobs_to bigint, pending boolean, missing boolean, tid tid,
               cursor queen.log_consumers, has_priorities boolean)
LANGUAGE sql STABLE AS $$
    SELECT t.id, t.last_offset, t.jobs_to, t.pending, t.tid IS NULL, l.ctid, l.k,
           (SELECT true FROM queen._any_priority(t.id, t.jobs_to > t.committed))
    FROM (SELECT p.*, c.tid, c.committed, c.free,
                 (c.tid IS NULL OR c.committed < p.last_offset) AND p.id IS NOT NULL
                     AND (coalesce(p.newest_at, '-infinity') <= p_written_by) IS TRUE AS pending
          FROM unnest(p_names) AS u (name)
          LEFT JOIN LATERAL queen._partition_by_name(p_qid, u.name) p ON true
          LEFT JOIN LATERAL (
              SELECT c.ctid AS tid, c.committed,
                     (p_individual OR c.delivered_to IS NOT NULL)
                         AND NOT queen._is_held(c, p.last_offset, p_now) AS free
              FROM queen.log_consumers c
              WHERE c.partition_id = p.id AND c.consumer_group BETWEEN p_group AND p_group
              ORDER BY c.consumer_group DESC LIMIT 1) c ON true
          OFFSET 0) t
    LEFT JOIN LATERAL (SELECT k.ctid, k FROM queen.log_consumers k
                       WHERE k.ctid = t.tid AND t.pending AND t.free FOR UPDATE SKIP LOCKED) l ON true
$$;

-- Whether a key delivers one message at a time. With ordering only one runs, and a batch would use up a limit.
CREATE OR REPLACE FUNCTION queen._delivers_singly(q queen.queues, p_now timestamptz) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT q.ordering <> 'none'
           AND (q.max_running > 0 OR q.keyed AND (queen._limits_keys(q) OR queen._limits_groups(q, p_now)))
$$;

-- Returns the keys that the round reaches, in order. A single pop, which takes p_wanted messages, reaches only as many
-- as it needs.
--
-- A negative count stands for its absolute value, and the key keeps it while another transaction has the cursor: the
-- key is returned without a tid and with the count as its room, and the pop gets that much less.
CREATE OR REPLACE FUNCTION queen._lock_keys(
    q queen.queues, r queen.claim_round_v2, p_pop queen.pop_v2, p_wanted integer)
RETURNS queen.reached_key[]
LANGUAGE plpgsql AS $$
DECLARE
    v_written_by timestamptz := CASE WHEN queen._is_stopped(q) THEN NULL WHEN p_pop.skip_window THEN 'infinity'
                                     ELSE queen._older(r.at, q.window_buffer) END;
    v_most       integer := CASE WHEN queen._delivers_singly(q, r.at) THEN 1 ELSE r.allowed END;
    v_limited    boolean := queen._limits_keys(q);
    v_missing    integer := CASE WHEN r.demands IS NULL THEN p_wanted END;
    v_partitions integer := CASE WHEN r.demands IS NULL AND p_pop.partitions > 0 THEN p_pop.partitions END;
    v_created_to integer := 0;
    v_limits     queen.key_rules;
    v_keys       queen.reached_key[];
    v_key        queen.reached_key;
    v_cursor     queen.log_consumers;
    v_at         record;
    -- FETCH locks no further than necessary, whereas a FOR loop reads ahead.
    c_keys NO SCROLL CURSOR (p_first integer) FOR
        SELECT * FROM queen._key_rows(q.id, r.names[p_first:], r.consumer_group, r.individual, v_written_by, r.at);
BEGIN
    OPEN c_keys (1);
    FOR i IN 1..cardinality(r.names) LOOP
        FETCH c_keys INTO v_at;
        IF v_at.missing AND v_at.pending AND r.individual AND i > v_created_to THEN
            v_created_to := CASE WHEN r.spreads THEN i - 1 + least(v_missing, v_partitions) ELSE i END;
            PERFORM queen._create_cursors(q.id, r.names[i:v_created_to], p_pop);
            CLOSE c_keys;
            OPEN c_keys (i);
            FETCH c_keys INTO v_at;
        END IF;
        v_cursor := v_at.cursor;
        IF v_at.tid IS NULL OR queen._is_held(v_cursor, v_at.last_offset, r.at) THEN
            v_key := queen._unlocked_key(v_at.id, v_at.last_offset, v_at.jobs_to, v_at.pending);
            IF r.counts[i] < 0 AND v_at.pending AND v_at.tid IS NULL THEN
                SELECT least(-r.counts[i], v_missing) INTO v_key.room FROM queen._cursor(v_at.id, r.consumer_group) c
                WHERE NOT queen._is_held(c.whole, v_at.last_offset, r.at);
                v_missing := v_missing - coalesce(v_key.room, 0);
            END IF;
            v_keys[i] := v_key;
            EXIT WHEN v_missing <= 0;
            CONTINUE;
        ELSIF v_at.has_priorities OR queen._may_redeliver(v_cursor, r.at) THEN
            v_cursor := queen._open_cursor(v_cursor, q, CASE WHEN v_at.has_priorities THEN v_at.jobs_to END, r.at);
            v_at.tid := (SELECT c.tid FROM queen._cursor(v_at.id, r.consumer_group) c);  -- it may have been written
        END IF;

        v_key := queen._locked_key(v_cursor, q, v_at.tid, v_at.last_offset, v_at.jobs_to,
                                   least(coalesce(r.demands[i], p_wanted), v_most));
        IF v_limited AND (v_limits IS NULL OR q.has_overrides OR q.has_holds) THEN
            v_limits := queen._key_rules(q, r.names[i]);
        END IF;
        IF v_key.running IS NULL AND v_key.shared
           AND (r.want_load OR v_cursor.unfinished + v_key.room >= v_limits.running) THEN
            v_key.running := queen._running_in(v_cursor, r.at);
        END IF;
        IF v_limited THEN
            v_key.limits := v_limits;
            v_key.room := least(v_key.room, queen._key_room(v_cursor, v_limits, v_key.running, r.at));
            v_key.available := least(v_key.available, v_key.room);
        END IF;
        IF queen._may_redeliver(v_cursor, r.at) AND v_key.room > 0 THEN
            v_key := queen._with_stored_runs(v_key, v_cursor, q, r.at);
        END IF;
        v_keys[i] := v_key;

        CONTINUE WHEN v_key.available <= 0;
        v_partitions := v_partitions - 1;
        v_missing := v_missing - queen._expected_from(r, v_key, i);
        EXIT WHEN least(v_missing, v_partitions) <= 0;
    END LOOP;
    CLOSE c_keys;
    RETURN v_keys;
END $$;

-- The messages that keys keep because their cursors were locked.
CREATE OR REPLACE FUNCTION queen._kept_counts(p_keys queen.reached_key[], OUT o_kept integer)
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    v_key queen.reached_key;
BEGIN
    o_kept := 0;
    FOREACH v_key IN ARRAY p_keys LOOP
        CONTINUE WHEN v_key.tid IS NOT NULL OR v_key.room IS NULL;
        o_kept := o_kept + v_key.room;
    END LOOP;
END $$;

CREATE OR REPLACE FUNCTION queen._unlocked_key(p_pid uuid, p_last bigint, p_jobs_to bigint, p_pending boolean)
RETURNS queen.reached_key
LANGUAGE sql IMMUTABLE AS $$
    SELECT ROW(p_pid, p_last, p_jobs_to, p_pending, NULL, NULL, /* tracked */ false, NULL, NULL, NULL, NULL, NULL,
               /* available */ 0, /* priority */ 0, NULL, NULL)::queen.reached_key
$$;

-- A key with its new messages. The cursor may be newer than the partition's row, which was read before the lock.
CREATE OR REPLACE FUNCTION queen._locked_key(
    c queen.log_consumers, q queen.queues, p_tid tid, p_last bigint, p_jobs_to bigint, p_room integer)
RETURNS queen.reached_key
LANGUAGE sql IMMUTABLE AS $$
    SELECT ROW(
        c.partition_id, p_last, p_jobs_to,
        /* pending */    true,
        /* tid */        p_tid,
        /* shared */     coalesce(c.shared, q.ordering = 'none'),
        /* tracked */    (p_jobs_to > c.committed OR c.delivered_to > p_last) IS TRUE
                             AND c.consumer_group = queen._queue_mode(),
        /* first_new */  queen._first_new(c),
        /* unfinished */ coalesce(c.unfinished, 0),
        /* running */    CASE WHEN coalesce(c.unfinished, 0) = 0 AND q.ordering = 'none' THEN 0 END,
        /* limits */     NULL,
        /* room */       p_room,
        /* available */  CASE WHEN queen._takes_new(c, q) IS FALSE OR NOT c.shared AND c.unfinished > 0 THEN 0
                              ELSE least(greatest(p_last - coalesce(c.delivered_to, c.committed), 0), p_room) END,
        /* priority */   0,
        /* urgent */     NULL,
        /* runs */       NULL)::queen.reached_key
$$;

-- The messages that a pop counts on from its key p_n, when it decides whether to lock another. A pop that is spread
-- over its keys counts only on the key's count, or one message, and only at the key's highest priority.
CREATE OR REPLACE FUNCTION queen._expected_from(r queen.claim_round_v2, k queen.reached_key, p_n integer)
RETURNS integer
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN NOT r.spreads THEN k.available
                ELSE least(k.available, greatest(abs(r.counts[p_n]), 1), CASE WHEN r.by_priority THEN k.urgent END) END
$$;

-- A key whose stored runs may be visible.
CREATE OR REPLACE FUNCTION queen._with_stored_runs(
    INOUT p_key queen.reached_key, p_cursor queen.log_consumers, q queen.queues, p_now timestamptz)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_run queen.log_runs;
BEGIN
    p_key.runs := queen._next_runs(p_cursor, q, p_key.last_offset, p_key.room, p_now);
    p_key.priority := coalesce((p_key.runs[1]).priority, 0);
    p_key.available := 0;
    FOREACH v_run IN ARRAY p_key.runs LOOP
        p_key.available := least(p_key.available + queen._size(v_run.offsets), p_key.room);
        IF v_run.priority = p_key.priority THEN
            p_key.urgent := p_key.available;
        END IF;
    END LOOP;
END $$;

-- Prepares a locked cursor for a claim: it passes the messages that have expired since their last delivery,
-- fills in the columns that are null without runs, and sorts the new messages up to p_jobs_to by priority.
CREATE OR REPLACE FUNCTION queen._open_cursor(
    INOUT p_cursor queen.log_consumers, p_queue queen.queues, p_jobs_to bigint, p_now timestamptz)
LANGUAGE plpgsql AS $$
BEGIN
    IF p_cursor.unfinished > 0 AND queen._may_redeliver(p_cursor, p_now) AND queen._lifetime(p_queue) > 0 THEN
        p_cursor := queen._drop_expired(
            p_cursor, queen._expired_until(p_cursor.partition_id, queen._lifetime(p_queue), p_cursor.committed,
                                           p_cursor.delivered_to, p_now),
            CASE WHEN queen._max_wait(p_queue) = queen._lifetime(p_queue) THEN p_queue END,
            p_is_loss => true, p_now => p_now);
    END IF;
    IF p_cursor.unfinished IS NULL THEN
        p_cursor := queen._opened(p_cursor, p_queue.ordering = 'none');
    END IF;
    IF p_jobs_to > p_cursor.delivered_to AND p_cursor.shared AND queen._takes_new(p_cursor, p_queue) THEN
        p_cursor := queen._sort_by_priority(p_cursor, queen._last_due(p_cursor, p_queue, p_jobs_to, p_now), p_now);
    END IF;
END $$;
