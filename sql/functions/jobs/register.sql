-- Creates tracked jobs, when their messages are appended or scheduled.

-- When maintenance first tries to delete the row of a new job. Most jobs finish within the extra minute, so it visits
-- their rows only once.
CREATE OR REPLACE FUNCTION queen._job_check_time(q queen.queues, p_now timestamptz) RETURNS timestamptz
LANGUAGE sql STABLE AS $$ SELECT p_now + make_interval(secs => q.job_retention_seconds) + interval '1 minute' $$;

-- The dead job that the message with this transaction id continues, because it comes from that job's dead letter.
CREATE OR REPLACE FUNCTION queen._replayed_job(p_transaction_id text) RETURNS queen.jobs
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT j FROM queen.log_dlq l, queen._job_at(l.partition_id, l."offset") j
            WHERE l.id = substring(p_transaction_id FROM '^dlq:([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})$')::uuid
              AND j.outcome = 'dead');
END $$;

-- The key of the nth of many timers that are set together. Its prefix makes a purge of the queue delete the timer.
CREATE OR REPLACE FUNCTION queen._frame_timer(p_seed text, p_n bigint) RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT 'delay:' || md5(p_seed || p_n::text) $$;

-- Says what a frame means for the job j, which has the frame's job id. A frame is a message that is being appended, or
-- the timer p_timer that is being set. j is null if the id is free. p_replayed is the id of the dead job whose dead
-- letter the frame replays, if any.
--
--   new          no job has the id
--   duplicate    the id is taken, so nothing may be stored
--   rescheduled  the job's own timer is set again
--   fired        the job's own timer has fired
--   resumed      the same, for a job that was suspended
--   replayed     the dead job runs again
--   handed_over  a new job takes the id of an entity, and gets its unread messages and its output
--   displaced    a new job takes the id of a finished one, whose row stays under another id
--   replaced     a new job takes the id of a finished one, whose row is deleted
--
-- A frame whose transaction id starts with `$once:` does not take the id of a finished job, unless that was removed
-- before it started. The mark is part of that id, because only the id reaches this function through every timer and
-- spool.
CREATE OR REPLACE FUNCTION queen._frame_meaning(
    j queen.jobs, q queen.queues, p_transaction_id text, p_timer text, p_replayed text, p_now timestamptz)
RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
    IF j.job_id IS NULL THEN
        RETURN 'new';
    ELSIF j.outcome IS NULL AND j.timer_key = p_timer THEN
        RETURN 'rescheduled';
    ELSIF queen._is_unfinished((queen._job_status(j)).state) THEN
        RETURN 'duplicate';
    ELSIF j.outcome IS NULL AND j.timer_key IS NOT NULL AND j.transaction_id = p_transaction_id THEN
        RETURN CASE WHEN j.waits_for IS NULL THEN 'fired' ELSE 'resumed' END;
    ELSIF j.job_id = p_replayed THEN
        RETURN 'replayed';
    ELSIF starts_with(p_transaction_id, '$once:') AND NOT queen._is_past_retention(j, q, p_now)
          AND NOT queen._was_removed_unstarted(j) THEN
        RETURN 'duplicate';
    ELSIF queen._hands_over(j, q) THEN
        RETURN 'handed_over';
    END IF;
    RETURN CASE WHEN queen._outlasts_its_id(j) THEN 'displaced' ELSE 'replaced' END;
END $$;

CREATE OR REPLACE FUNCTION queen._was_removed_unstarted(j queen.jobs) RETURNS boolean
LANGUAGE sql STABLE AS $$
    SELECT (queen._job_status(j)).state = 'removed' AND j.started_at IS NULL AND j.attempts = 0
$$;

-- Locks the jobs that have the ids of some frames, and lists what _register_jobs must do with them. It changes nothing.
--
-- A job that makes a message a duplicate is not locked. A push goes through its partitions in another order than an
-- ack does, so the two would deadlock on the rows of running jobs.
CREATE OR REPLACE FUNCTION queen._plan_registration(
    p_queue queen.queues, p_frames queen.job_frame_v2[], p_timer text, p_now timestamptz,
    OUT o_duplicates integer[],     -- the frames whose id belongs to a job or to an earlier frame
    OUT o_continued  tid[],         -- the rows of the jobs that go on with their frame
    OUT o_displaced  tid[],         -- the rows that must give up their id
    OUT o_replaced   tid[],         -- the rows to delete
    OUT o_resumed    queen.jobs[],  -- the jobs whose waits must be finished
    OUT o_revived    queen.jobs[],  -- the dead jobs that are replayed, each with the id of its frame
    OUT o_entities   queen.jobs[])  -- the entities that hand over to a new job
LANGUAGE plpgsql AS $$
DECLARE
    v_old      record;
    v_replayed queen.jobs;
BEGIN
    o_duplicates := ARRAY(SELECT unnest((array_agg(f.frame ORDER BY f.frame))[2:])
                          FROM unnest(p_frames) f GROUP BY f.job_id COLLATE "C" HAVING count(*) > 1);
    FOR v_old IN
        SELECT f.frame, f.job_id, f.transaction_id, l.tid, l.job
        FROM (SELECT * FROM unnest(p_frames) f ORDER BY f.job_id COLLATE "C") f
        LEFT JOIN LATERAL (SELECT j.ctid AS tid, j AS job FROM queen.jobs j
                           WHERE j.queue_id = p_queue.id AND j.job_id = f.job_id COLLATE "C" OFFSET 0) l ON true
        WHERE l.tid IS NOT NULL OR starts_with(f.transaction_id, 'dlq:')
    LOOP
        IF p_timer IS NULL AND queen._is_unfinished((queen._job_status(v_old.job)).state) THEN
            o_duplicates := array_append(o_duplicates, v_old.frame);
            CONTINUE;
        END IF;
        SELECT j.ctid, j INTO v_old.tid, v_old.job FROM queen.jobs j
        WHERE j.queue_id = p_queue.id AND j.job_id = v_old.job_id COLLATE "C" FOR UPDATE;
        v_replayed := CASE WHEN starts_with(v_old.transaction_id, 'dlq:')
                           THEN queen._replayed_job(v_old.transaction_id) END;
        CASE queen._frame_meaning(v_old.job, p_queue, v_old.transaction_id, p_timer, v_replayed.job_id, p_now)
        WHEN 'new' THEN
            NULL;
        WHEN 'duplicate' THEN
            o_duplicates := array_append(o_duplicates, v_old.frame);
        WHEN 'rescheduled', 'fired', 'replayed' THEN
            o_continued := array_append(o_continued, v_old.tid);
        WHEN 'resumed' THEN
            o_continued := array_append(o_continued, v_old.tid);
            o_resumed := array_append(o_resumed, v_old.job);
        WHEN 'handed_over' THEN
            o_displaced := array_append(o_displaced, v_old.tid);
            o_entities := array_append(o_entities, v_old.job);
        WHEN 'displaced' THEN
            o_displaced := array_append(o_displaced, v_old.tid);
        WHEN 'replaced' THEN
            o_replaced := array_append(o_replaced, v_old.tid);
        END CASE;
        -- A replay also revives a dead job that has been displaced since. That job then gets its id back.
        IF v_replayed.queue_id = p_queue.id
           AND coalesce(queen._shown_job_id(v_replayed.job_id), v_old.job_id) = v_old.job_id THEN
            v_replayed.job_id := v_old.job_id;
            o_revived := array_append(o_revived, v_replayed);
        END IF;
    END LOOP;
END $$;

-- Creates or continues a job for each frame; _frame_meaning has the cases. The frames are the messages from p_base on
-- in the locked partition p_pid. Without p_pid they are the timer p_timer or, with p_base, a _frame_timer each.
--
-- Returns the frames that are duplicates. If there are any, nothing has changed.
CREATE OR REPLACE FUNCTION queen._register_jobs(
    p_queue queen.queues, p_frames queen.job_frame_v2[], p_pid uuid, p_base bigint, p_timer text)
RETURNS integer[]
LANGUAGE plpgsql AS $$
DECLARE
    v_now     timestamptz := queen._clock();
    v_plan    record := queen._plan_registration(p_queue, p_frames, p_timer, v_now);
    v_rows    tid[] := v_plan.o_continued;
    v_jobs    queen.jobs[];
    v_follows jsonb;
    v_count   integer;
BEGIN
    IF v_plan.o_duplicates <> '{}' THEN
        RETURN ARRAY(SELECT DISTINCT unnest(v_plan.o_duplicates) ORDER BY 1);
    END IF;
    IF v_plan.o_displaced IS NOT NULL THEN
        v_follows := queen._displace_jobs(v_plan.o_displaced);
    END IF;
    IF v_plan.o_replaced IS NOT NULL THEN
        DELETE FROM queen.jobs j WHERE j.ctid = ANY (v_plan.o_replaced);
    END IF;
    IF v_plan.o_resumed IS NOT NULL THEN
        v_jobs := v_plan.o_resumed;
        PERFORM queen._resume_job(v_jobs[i]) FROM generate_subscripts(v_jobs, 1) i;
    END IF;
    IF v_plan.o_revived IS NOT NULL THEN
        v_jobs := v_plan.o_revived;
        v_rows := v_rows || ARRAY(SELECT queen._revive_job(v_jobs[i]) FROM generate_subscripts(v_jobs, 1) i);
    END IF;
    INSERT INTO queen.jobs AS j (queue_id, job_id, partition_id, "offset", timer_key, transaction_id, priority,
                                 task, created_at, check_at)
    SELECT p_queue.id, f.job_id, p_pid, CASE WHEN p_pid IS NOT NULL THEN p_base + f.frame END,
           CASE WHEN p_timer IS NOT NULL THEN coalesce(queen._frame_timer(p_timer, p_base + f.frame), p_timer) END,
           f.transaction_id, CASE WHEN p_queue.ordering = 'none' THEN coalesce(f.priority, 0) ELSE 0 END, f.task, v_now,
           queen._job_check_time(p_queue, v_now)
    FROM unnest(p_frames) f
    ON CONFLICT (queue_id, job_id) DO UPDATE SET
        partition_id = excluded.partition_id, "offset" = excluded."offset", timer_key = excluded.timer_key,
        transaction_id = excluded.transaction_id, priority = excluded.priority, task = coalesce(excluded.task, j.task),
        outcome = CASE WHEN j.retried AND j.started_at IS NULL THEN 'cancelled' END,  -- see _drop_notices
        finished_at = CASE WHEN j.retried AND j.started_at IS NULL THEN v_now END,
        attempts = 0, waits_for = NULL, awaits = NULL, cancels_children = NULL, undone = NULL, stays_dead = NULL,
        result = NULL, started_at = CASE WHEN j.outcome IS NULL THEN j.started_at END,
        earlier_attempts = CASE WHEN j.outcome IS NULL THEN j.earlier_attempts END,
        earlier_failures = CASE WHEN j.outcome IS NULL THEN j.earlier_failures END
    WHERE j.ctid = ANY (v_rows);
    GET DIAGNOSTICS v_count = ROW_COUNT;
    IF v_count < cardinality(p_frames) THEN
        RAISE EXCEPTION 'QJOB: another transaction has just created the same job' USING ERRCODE = '40001';
    ELSIF v_follows IS NOT NULL THEN
        UPDATE queen.jobs j SET follows = ARRAY(SELECT jsonb_array_elements_text(v_follows -> j.job_id))
        WHERE j.ctid = ANY (ARRAY(
            SELECT r.tid FROM queen._job_rows(p_queue, ARRAY(SELECT jsonb_object_keys(v_follows))) r));
    END IF;
    IF v_plan.o_entities IS NOT NULL THEN
        v_jobs := v_plan.o_entities;
        PERFORM queen._hand_over(v_jobs[i]) FROM generate_subscripts(v_jobs, 1) i;
    END IF;
    RETURN '{}';
END $$;

-- Whether the row of a finished job stays when a new job takes its id. The row of a cancelled job keeps its message
-- from being delivered. That of a dead job has its steps and its parent, which a replay needs. A failure hook that has
-- yet to run needs the steps too, and so does a stop of the job's children.
CREATE OR REPLACE FUNCTION queen._outlasts_its_id(j queen.jobs) RETURNS boolean
LANGUAGE sql STABLE AS $$
    SELECT queen._cancels_children(j) OR (j.undone OR j.stays_dead) IS TRUE
           OR j.run_id IS NOT NULL AND queen._is_stopping(j.run_id, NULL)
           OR coalesce(j.run_id, j.parent_run) IS NOT NULL AND queen._dead_letter_of(j) IS NOT NULL
           OR j.job_id IS NOT NULL AND j.outcome IS DISTINCT FROM 'completed'
              AND queen._is_hook_owed(j.queue_id, queen._ending_of(j))
$$;

-- Prepares a dead job for its replay under the id j.job_id. Returns its row.
CREATE OR REPLACE FUNCTION queen._revive_job(j queen.jobs) RETURNS tid
LANGUAGE plpgsql AS $$
DECLARE
    v_row tid;
BEGIN
    j.history := queen._with_outcome(j);
    UPDATE queen.jobs k SET job_id = j.job_id, former_id = NULL, stopped_by = k.stopped_by || '{"compensated": false}',
                            history = queen._with_event(j, 'retried', queen._clock(), '{}', NULL), attempt_at = NULL,
                            follows = CASE WHEN j.run_id IS NULL THEN NULL
                                           WHEN queen._is_stopping(j.run_id, NULL) THEN '{}'::text[] END
    WHERE k.partition_id = j.partition_id AND k."offset" = j."offset" RETURNING k.ctid INTO v_row;
    PERFORM queen._record_withdrawn(j.partition_id, ARRAY[j."offset"], true);
    PERFORM queen._reopen_waits(j) WHERE j.run_id IS NOT NULL;
    RETURN v_row;
END $$;

-- _append_jobs for the usual tracked job: it is alone, has no priority and does not continue another. Returns false,
-- and has written nothing, for any other. p_check_at is that of _job_check_time.
CREATE OR REPLACE FUNCTION queen._append_new_job(
    p_qid uuid, r queen.append_result, p_frames queen.job_frame_v2[], p_check_at timestamptz, p_now timestamptz)
RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
    f queen.job_frame_v2 := p_frames[1];
BEGIN
    IF cardinality(p_frames) > 1 OR f.job_id IS NULL OR f.priority > 0 OR starts_with(f.transaction_id, 'dlq:') THEN
        RETURN false;
    END IF;
    INSERT INTO queen.jobs (queue_id, job_id, partition_id, "offset", transaction_id, priority, task, created_at,
                            check_at)
    VALUES (p_qid, f.job_id, r.partition_id, r.base_offset + f.frame, f.transaction_id, 0, f.task, p_now, p_check_at)
    ON CONFLICT DO NOTHING;
    RETURN FOUND;
END $$;

-- Records the priorities and jobs of a segment that is about to be written, as far as its queue supports them.
-- If some of the jobs exist, the result becomes `duplicate`, with the offset -1 for each of them.
CREATE OR REPLACE FUNCTION queen._append_jobs(INOUT p_result queen.append_result, p_frames queen.job_frame_v2[])
LANGUAGE plpgsql AS $$
DECLARE
    v_queue queen.queues := (SELECT q FROM queen.queues q WHERE q.id = (
                                 SELECT p.queue_id FROM queen.log_partitions p WHERE p.id = p_result.partition_id));
    v_jobs  queen.job_frame_v2[] := ARRAY(SELECT f FROM unnest(p_frames) f WHERE f.job_id IS NOT NULL);
BEGIN
    IF v_jobs <> '{}' AND v_queue.ack_mode = 'individual' THEN
        p_result.frames := queen._register_jobs(v_queue, v_jobs, p_result.partition_id, p_result.base_offset, NULL);
    END IF;
    IF p_result.frames <> '{}' THEN
        p_result.status := 'duplicate';
        p_result.offsets := array_fill(-1::bigint, ARRAY[cardinality(p_result.frames)]);
    ELSIF v_queue.ordering = 'none' THEN
        PERFORM queen._store_priorities(p_result.partition_id, p_result.base_offset, p_frames);
    END IF;
END $$;

-- The row of log_timer_keys by which a resend of an operation is recognized; null if it needs none.
CREATE OR REPLACE FUNCTION queen._call_key(o queen.timer_operation_v2) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN o.kind = 'debounce' THEN 'call:' || md5(o.key || E'\n' || o.transaction_id)
                WHEN o.deduplicate THEN o.key END
$$;

-- Until when the row of a _call_key is kept, for a timer that is due at p_at. A queue that does not exist has the
-- default deduplication window.
CREATE OR REPLACE FUNCTION queen._call_expiry(q queen.queues, p_at timestamptz, p_now timestamptz) RETURNS timestamptz
LANGUAGE sql STABLE AS $$ SELECT greatest(p_at, p_now) + coalesce(q.dedup_window_seconds, 3600) * interval '1 s' $$;

-- Whether a timer that fires once, at p_at, may be set. If so, it records the call and its job. A debounced timer
-- may be set while its job is unfinished, and then waits for that job.
CREATE OR REPLACE FUNCTION queen._admit_timer(
    p_tenant uuid, p_op queen.timer_operation_v2, p_at timestamptz, p_firing boolean)
RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
    v_queue     queen.queues := queen._queue(p_tenant, p_op.queue);
    v_debounces boolean := p_op.kind = 'debounce';
    v_key       text := queen._call_key(p_op);
    v_row       tid;
BEGIN
    IF v_key IS NOT NULL AND v_queue.dedup_window_seconds IS DISTINCT FROM 0 THEN
        INSERT INTO queen.log_timer_keys AS k
        VALUES (p_tenant, queen._call_expiry(v_queue, p_at, queen._clock()), p_op.queue, v_key, p_op.task)
        ON CONFLICT (tenant_id, queue, timer_key) DO UPDATE
        SET expires_at = excluded.expires_at, task = excluded.task, hash = NULL
        WHERE k.expires_at < queen._clock() OR queen._frees_timer_key(p_tenant, p_op, k.hash)
        RETURNING k.ctid INTO v_row;
        IF NOT FOUND THEN
            RETURN false;
        END IF;
    END IF;
    IF p_op.job_id IS NULL OR v_queue.ack_mode IS DISTINCT FROM 'individual' OR p_firing THEN
        RETURN true;
    END IF;
    IF '{}' = queen._register_jobs(
           v_queue, ARRAY[ROW(0, p_op.priority, p_op.job_id, p_op.transaction_id, p_op.task)::queen.job_frame_v2],
           NULL, NULL, p_op.key) OR v_debounces THEN
        RETURN true;
    END IF;
    DELETE FROM queen.log_timer_keys k WHERE k.ctid = v_row;
    RETURN false;
END $$;
