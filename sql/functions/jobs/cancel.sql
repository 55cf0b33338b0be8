-- Locks and cancels tracked jobs, and takes their messages out of the cursors.

-- The rows of some jobs. Here and for timers, a plan for `= ANY` that was made for a small table would filter the
-- whole queue.
CREATE OR REPLACE FUNCTION queen._job_rows(q queen.queues, p_ids text[]) RETURNS TABLE (tid tid, job queen.jobs)
LANGUAGE sql STABLE AS $$
    SELECT j.* FROM (SELECT DISTINCT unnest(p_ids) COLLATE "C") AS u (id),
         LATERAL (SELECT j.ctid, j FROM queen.jobs j WHERE j.queue_id = q.id AND j.job_id = u.id OFFSET 0) j
$$;

CREATE OR REPLACE FUNCTION queen._timer_rows(q queen.queues, p_jobs queen.jobs[]) RETURNS tid[]
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN ARRAY(SELECT t.ctid FROM unnest(p_jobs) j, LATERAL (
        SELECT t.ctid FROM queen.log_timers t
        WHERE t.tenant_id = q.tenant_id AND t.queue = q.name COLLATE "C" AND t.timer_key = j.timer_key OFFSET 0) t);
END $$;

-- Locks some jobs of a queue, after their timers and their cursors, and returns those that exist. If one has moved
-- meanwhile, it gives up all these locks and starts again, which keeps the lock order.
CREATE OR REPLACE FUNCTION queen._lock_jobs(q queen.queues, p_ids text[]) RETURNS queen.jobs[]
LANGUAGE plpgsql AS $$
DECLARE
    v_seen queen.jobs[];
    v_jobs queen.jobs[];
BEGIN
    LOOP
        v_seen := ARRAY(SELECT r.job FROM queen._job_rows(q, p_ids) r);
        BEGIN
            PERFORM FROM (SELECT s.timer_key FROM unnest(v_seen) s WHERE s.timer_key IS NOT NULL ORDER BY 1) s,
                 LATERAL (SELECT FROM queen.log_timers t
                          WHERE t.tenant_id = q.tenant_id AND t.queue = q.name COLLATE "C" AND t.timer_key = s.timer_key
                          FOR UPDATE) t;
            PERFORM queen._reserve_cursors(q.id, ARRAY(SELECT s.partition_id FROM unnest(v_seen) s));
            PERFORM FROM (SELECT DISTINCT s.partition_id FROM unnest(v_seen) s ORDER BY 1) s,
                         queen._locked_cursor(s.partition_id, queen._queue_mode());
            -- The row of a job that has moved may belong to a transaction that waits for this one.
            v_jobs := ARRAY(SELECT l.j FROM (SELECT * FROM unnest(v_seen) s ORDER BY s.job_id) s, LATERAL (
                                SELECT j FROM queen.jobs j
                                WHERE j.queue_id = q.id AND j.job_id = s.job_id
                                  AND (j.partition_id, j.timer_key) IS NOT DISTINCT FROM (s.partition_id, s.timer_key)
                                FOR UPDATE) l);
            EXIT WHEN cardinality(v_jobs) = cardinality(v_seen);
            RAISE SQLSTATE 'QMOVE';
        EXCEPTION WHEN SQLSTATE 'QMOVE' THEN
            NULL;
        END;
    END LOOP;
    RETURN v_jobs;
END $$;

-- _lock_jobs, after the dead letters of those jobs. No replay can then revive one until the caller commits.
CREATE OR REPLACE FUNCTION queen._lock_with_dead_letters(q queen.queues, p_ids text[]) RETURNS queen.jobs[]
LANGUAGE plpgsql AS $$
DECLARE
    v_letters uuid[];
    v_jobs    queen.jobs[];
BEGIN
    LOOP
        v_letters := queen._dead_letters_of(ARRAY(SELECT r.job FROM queen._job_rows(q, p_ids) r));
        BEGIN
            PERFORM FROM unnest(v_letters) AS u (id),
                         LATERAL (SELECT FROM queen.log_dlq l WHERE l.id = u.id FOR UPDATE) l;
            v_jobs := queen._lock_jobs(q, p_ids);
            EXIT WHEN queen._dead_letters_of(v_jobs) <@ v_letters;
            RAISE SQLSTATE 'QMOVE';  -- one has just died
        EXCEPTION WHEN SQLSTATE 'QMOVE' THEN
            NULL;
        END;
    END LOOP;
    RETURN v_jobs;
END $$;

-- The locked jobs p_jobs with their states. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._with_states(p_jobs queen.jobs[])
RETURNS TABLE (job queen.jobs, state text)
LANGUAGE sql STABLE AS $$
    SELECT p_jobs[i], (queen._job_status(p_jobs[i])).state FROM generate_subscripts(p_jobs, 1) i OFFSET 0
$$;

-- Stores the undelivered messages of an open cursor up to p_last as runs, as far as they are due. Returns the cursor.
CREATE OR REPLACE FUNCTION queen._with_runs_to(
    p_cursor queen.log_consumers, p_queue queen.queues, p_last bigint, p_now timestamptz)
RETURNS queen.log_consumers
LANGUAGE plpgsql AS $$
DECLARE
    v_part   record;
    v_last   bigint;
    v_before bigint;
BEGIN
    IF p_last > p_cursor.delivered_to AND queen._takes_new(p_cursor, p_queue) THEN
        SELECT p.log_start, queen._last_due(p_cursor, p_queue, p.last_offset, p_now) AS last_due INTO v_part
        FROM queen.log_partitions p WHERE p.id = p_cursor.partition_id LIMIT 1;
        v_last := least(p_last, v_part.last_due);
        -- The messages before them become runs, and must keep their priorities.
        WHILE p_cursor.shared AND p_cursor.delivered_to < v_last
              AND p_cursor.delivered_to IS DISTINCT FROM v_before LOOP
            v_before := p_cursor.delivered_to;
            p_cursor := queen._sort_by_priority(p_cursor, least(v_last + queen._priority_block(), v_part.last_due),
                                                p_now);
        END LOOP;
        IF greatest(p_cursor.delivered_to, v_part.log_start - 1) < v_last THEN
            p_cursor := queen._add_waiting(p_cursor, ARRAY[queen._new_run(
                p_cursor, queen._span(greatest(p_cursor.delivered_to + 1, v_part.log_start), v_last))], p_now);
        END IF;
    END IF;
    RETURN p_cursor;
END $$;

-- Takes the messages of cancelled jobs out of an open cursor, unless they are leased. One that the queue's delay or
-- a change of mode holds back stays until a claim reaches it. Returns the cursor.
CREATE OR REPLACE FUNCTION queen._withdraw(
    p_cursor queen.log_consumers, p_queue queen.queues, p_offsets int8multirange, p_now timestamptz)
RETURNS queen.log_consumers
LANGUAGE plpgsql AS $$
BEGIN
    p_cursor := queen._with_runs_to(p_cursor, p_queue, upper(p_offsets) - 1, p_now);
    RETURN queen._skip_runs(p_cursor, p_offsets * queen._span(0, p_cursor.delivered_to), true, p_now);
END $$;

-- For a claim that must not deliver the message at p_first: withdraws it, and those like it that follow closely.
CREATE OR REPLACE FUNCTION queen._drop_cancelled(
    p_cursor queen.log_consumers, p_queue queen.queues, p_first bigint, p_now timestamptz)
RETURNS queen.log_consumers
LANGUAGE plpgsql AS $$
DECLARE
    c_reach CONSTANT integer := 10000;  -- so that many cancelled jobs do not cost a round each; a guess
BEGIN
    RETURN queen._withdraw(p_cursor, p_queue, queen._set_of(p_first || ARRAY(
        SELECT j."offset" FROM queen._jobs_in(p_cursor.partition_id, queen._span(p_first, p_first + c_reach)) j
        WHERE j.outcome = 'cancelled'
        UNION ALL
        SELECT w.pos FROM queen._moved_among(p_cursor.partition_id, queen._span(p_first, p_first + c_reach)) w)),
               p_now);
END $$;

-- Copies the payloads of locked timers to their jobs, which are being cancelled.
CREATE OR REPLACE FUNCTION queen._keep_payloads(p_timers tid[]) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_timer queen.log_timers;
BEGIN
    FOR v_timer IN SELECT * FROM queen.log_timers t WHERE t.ctid = ANY (p_timers) AND t.job_id IS NOT NULL LOOP
        UPDATE queen.jobs j SET payload = v_timer.payload, payload_encrypted = v_timer.encrypted,
                                payload_zstd = v_timer.payload_zstd
        WHERE j.queue_id = (queen._queue(v_timer.tenant_id, v_timer.queue COLLATE "default")).id
          AND j.job_id = v_timer.job_id COLLATE "C" AND j.timer_key = v_timer.timer_key AND j.outcome IS NULL;
    END LOOP;
END $$;

-- Cancels the unfinished ones among some locked jobs, and the unfinished children of all. A running job keeps its
-- lease. Returns the number of jobs, and the partitions in which other messages may now be free.
CREATE OR REPLACE FUNCTION queen._cancel_jobs(
    q queen.queues, p_jobs queen.jobs[], OUT o_count bigint, OUT o_partitions uuid[])
LANGUAGE plpgsql AS $$
DECLARE
    v_now    timestamptz := queen._clock();
    v_at     record;
    v_cursor queen.log_consumers;
    v_ended  text[];
    v_timers tid[];
BEGIN
    PERFORM queen._end_succession(p_jobs[i]) FROM generate_subscripts(p_jobs, 1) i WHERE (p_jobs[i]).is_entity;
    SELECT coalesce(array_agg(s.job) FILTER (WHERE queen._is_unfinished(s.state)), '{}'),
           array_agg((s.job).job_id) FILTER (WHERE NOT queen._is_unfinished(s.state) AND (s.job).run_id IS NOT NULL)
    INTO p_jobs, v_ended FROM queen._with_states(p_jobs) s;
    IF v_ended IS NOT NULL THEN  -- setting the outcome fires the trigger that asks for a check
        UPDATE queen.jobs j SET cancels_children = true, outcome = coalesce(j.outcome, 'removed'),
                                finished_at = coalesce(j.finished_at, v_now)
        WHERE j.ctid = ANY (ARRAY(SELECT r.tid FROM queen._job_rows(q, v_ended) r))
          AND EXISTS (SELECT FROM queen.job_children c WHERE c.run_id = j.run_id AND c.outcome IS NULL OFFSET 0);
    END IF;
    o_count := cardinality(p_jobs);
    o_partitions := '{}';
    v_timers := queen._timer_rows(q, p_jobs);
    PERFORM queen._notify_timers(v_timers, 'cancelled') WHERE queen._has_notices(q, v_now);
    PERFORM queen._keep_payloads(v_timers);
    DELETE FROM queen.log_timers t WHERE t.ctid = ANY (v_timers);
    UPDATE queen.jobs j SET outcome = 'cancelled', finished_at = v_now, history = queen._with_outcome(j)
    WHERE j.ctid = ANY (ARRAY(SELECT r.tid FROM queen._job_rows(q, ARRAY(SELECT c.job_id FROM unnest(p_jobs) c)) r));
    FOR v_at IN SELECT j.partition_id AS pid, array_agg(j."offset") AS offsets
                FROM unnest(p_jobs) j WHERE j.partition_id IS NOT NULL GROUP BY 1 ORDER BY 1
    LOOP
        PERFORM queen._record_withdrawn(v_at.pid, v_at.offsets, false);
        PERFORM queen._notify_messages(q, v_at.pid, queen._set_of(v_at.offsets), 'cancelled', NULL, NULL, NULL, NULL)
        WHERE queen._has_notices(q, v_now);
        v_cursor := (SELECT c FROM queen._locked_cursor(v_at.pid, queen._queue_mode()) c);
        -- Beside named groups, a cursor that nobody moves would hold back retention.
        IF v_cursor.partition_id IS NULL AND (SELECT coalesce(bool_or(m.consumer_group = queen._queue_mode()), true)
                                              FROM queen.consumer_groups_metadata m WHERE m.queue_id = q.id) THEN
            PERFORM queen._create_cursor(q.id, v_at.pid, queen._queue_mode(), 'all', NULL);
            v_cursor := (SELECT c FROM queen._locked_cursor(v_at.pid, queen._queue_mode()) c);
        END IF;
        CONTINUE WHEN v_cursor.partition_id IS NULL
                      OR v_cursor.unfinished IS NULL AND NOT queen._is_idle(v_cursor, v_now);
        PERFORM queen._withdraw(queen._opened(v_cursor, q.ordering = 'none'), q, queen._set_of(v_at.offsets), v_now);
        IF v_cursor.unfinished > 0 THEN
            o_partitions := array_append(o_partitions, v_at.pid);
        END IF;
    END LOOP;
END $$;

-- Makes the cancellation of a message's job final if it can, without waiting for a lock. Returns the job's outcome,
-- `held` while a worker may still complete it, or null if there is no such job.
CREATE OR REPLACE FUNCTION queen._confirm_cancellation(p_pid uuid, p_offset bigint) RETURNS text
LANGUAGE plpgsql AS $$
DECLARE
    v_now timestamptz := queen._clock();
    v_at  record;
BEGIN
    FOR v_try IN 1..2 LOOP
        -- In one statement: with two snapshots, a job that completes between them would look cancelled and released.
        SELECT j.outcome, s.run INTO v_at FROM queen._job_at(p_pid, p_offset) j, queen._job_status(j) s;
        IF v_at.outcome IS DISTINCT FROM 'cancelled' OR (v_at.run).state IS NULL THEN
            RETURN v_at.outcome;
        END IF;
        EXIT WHEN v_try = 2 OR queen._run_is_leased(v_at.run, v_now);
        -- An expired lease can still complete a message that has not left its cursor.
        EXIT WHEN NOT queen._lock_cursor_now(p_pid, queen._queue_mode());
        PERFORM FROM queen.jobs j WHERE j.partition_id = p_pid AND j."offset" = p_offset FOR UPDATE SKIP LOCKED;
        EXIT WHEN NOT FOUND;
        UPDATE queen.jobs j SET finished_at = greatest(j.finished_at, least((v_at.run).visible_at, v_now))
        WHERE j.partition_id = p_pid AND j."offset" = p_offset;  -- a successor's wait for the hook starts then
        PERFORM queen._skip_runs(c, queen._span(p_offset, p_offset), true, v_now)
        FROM queen._locked_cursor(p_pid, queen._queue_mode()) c;
    END LOOP;
    RETURN 'held';
END $$;
