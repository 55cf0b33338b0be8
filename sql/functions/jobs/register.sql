-- Creates tracked jobs, when their messages are appended or scheduled.

-- Most jobs finish within the extra minute, so maintenance visits their rows only once.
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

-- The key of one of many timers that are set together. A purge deletes it.
CREATE OR REPLACE FUNCTION queen._frame_timer(p_seed text, p_n bigint) RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT 'delay:' || md5(p_seed || p_n::text) $$;

-- Creates a job for each frame: for the messages from p_base on in a locked partition, or else for the timer p_timer,
-- or with both p_base and p_timer for their _frame_timer. A scheduled job continues when its timer fires or is set
-- again, and a dead job when its dead letter is replayed.
--
-- Returns the frames whose id belongs to an unfinished job or to an earlier frame. If there are any, nothing
-- has changed. A frame whose transaction id starts with `$once:` does not take the id of a finished job either. That
-- id reaches this function through every timer, spool and older broker.
CREATE OR REPLACE FUNCTION queen._register_jobs(
    p_queue queen.queues, p_frames queen.job_frame_v2[], p_pid uuid, p_base bigint, p_timer text)
RETURNS integer[]
LANGUAGE plpgsql AS $$
DECLARE
    v_now        timestamptz := queen._clock();
    v_duplicates integer[] := ARRAY(SELECT unnest((array_agg(f.frame ORDER BY f.frame))[2:])
                                    FROM unnest(p_frames) f GROUP BY f.job_id COLLATE "C" HAVING count(*) > 1);
    v_old        record;
    v_job        queen.jobs;
    v_replayed   queen.jobs;
    v_continued  tid[] := '{}';
    v_displaced  tid[] := '{}';
    v_finished   tid[] := '{}';
    v_resumed    queen.jobs[];
    v_revived    queen.jobs[];
    v_entities   queen.jobs[];
    v_follows    jsonb;
    v_count      integer;
BEGIN
    FOR v_old IN
        SELECT f.frame, f.job_id, f.transaction_id, l.tid, l.job
        FROM (SELECT * FROM unnest(p_frames) f ORDER BY f.job_id COLLATE "C") f
        LEFT JOIN LATERAL (SELECT j.ctid AS tid, j AS job FROM queen.jobs j
                           WHERE j.queue_id = p_queue.id AND j.job_id = f.job_id COLLATE "C" FOR UPDATE) l ON true
        WHERE l.tid IS NOT NULL OR starts_with(f.transaction_id, 'dlq:')
    LOOP
        v_job := v_old.job;
        v_replayed := CASE WHEN starts_with(v_old.transaction_id, 'dlq:')
                           THEN queen._replayed_job(v_old.transaction_id) END;
        IF v_job.outcome IS NULL AND v_job.timer_key = p_timer THEN
            v_continued := array_append(v_continued, v_old.tid);
        ELSIF queen._is_unfinished((queen._job_status(v_job)).state) THEN
            v_duplicates := array_append(v_duplicates, v_old.frame);
        ELSIF v_job.outcome IS NULL AND v_job.timer_key IS NOT NULL AND v_job.transaction_id = v_old.transaction_id THEN
            v_continued := array_append(v_continued, v_old.tid);
            v_resumed := CASE WHEN v_job.waits_for IS NULL THEN v_resumed ELSE array_append(v_resumed, v_job) END;
        ELSIF v_replayed.job_id = v_job.job_id THEN
            v_continued := array_append(v_continued, v_old.tid);
        ELSIF starts_with(v_old.transaction_id, '$once:') AND NOT queen._is_past_retention(v_job, p_queue, v_now) THEN
            v_duplicates := array_append(v_duplicates, v_old.frame);
        ELSIF queen._hands_over(v_job, p_queue) THEN
            v_displaced := array_append(v_displaced, v_old.tid);
            v_entities := array_append(v_entities, v_job);
        ELSIF queen._outlasts_its_id(v_job) THEN
            v_displaced := array_append(v_displaced, v_old.tid);
        ELSIF v_old.tid IS NOT NULL THEN
            v_finished := array_append(v_finished, v_old.tid);
        END IF;
        IF v_replayed.queue_id = p_queue.id
           AND coalesce(queen._shown_job_id(v_replayed.job_id), v_old.job_id) = v_old.job_id THEN
            v_replayed.job_id := v_old.job_id;
            v_revived := array_append(v_revived, v_replayed);
        END IF;
    END LOOP;
    IF v_duplicates <> '{}' THEN
        RETURN ARRAY(SELECT DISTINCT unnest(v_duplicates) ORDER BY 1);
    ELSIF v_displaced || v_finished <> '{}' THEN
        v_follows := CASE WHEN v_displaced <> '{}' THEN queen._displace_jobs(v_displaced) END;
        DELETE FROM queen.jobs j WHERE j.ctid = ANY (v_finished);
    END IF;
    IF v_resumed IS NOT NULL THEN
        PERFORM queen._resume_job(v_resumed[i]) FROM generate_subscripts(v_resumed, 1) i;
    END IF;
    IF v_revived IS NOT NULL THEN
        v_continued := v_continued || ARRAY(SELECT queen._revive_job(v_revived[i])
                                            FROM generate_subscripts(v_revived, 1) i);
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
    WHERE j.ctid = ANY (v_continued);
    GET DIAGNOSTICS v_count = ROW_COUNT;
    IF v_count < cardinality(p_frames) THEN
        RAISE EXCEPTION 'QJOB: another transaction has just created the same job' USING ERRCODE = '40001';
    ELSIF v_follows IS NOT NULL THEN
        UPDATE queen.jobs j SET follows = ARRAY(SELECT jsonb_array_elements_text(v_follows -> j.job_id))
        WHERE j.ctid = ANY (ARRAY(
            SELECT r.tid FROM queen._job_rows(p_queue, ARRAY(SELECT jsonb_object_keys(v_follows))) r));
    END IF;
    IF v_entities IS NOT NULL THEN
        PERFORM queen._hand_over(v_entities[i]) FROM generate_subscripts(v_entities, 1) i;
    END IF;
    RETURN '{}';
END $$;

-- Whether the row of a finished job stays when a new job takes its id. A cancelled job has to keep its message from
-- being delivered, and a dead one has to keep its steps and its parent for a replay. A hook needs the steps too, and
-- so does a stop of its children.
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
    UPDATE queen.jobs k SET job_id = j.job_id, former_id = NULL, stopped_by = k.stopped_by || '{"compensated": false}',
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

-- Until when that row is kept for a timer that is due at p_at. A queue that does not exist has the default window.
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
        VALUES (p_tenant, queen._call_expiry(v_queue, p_at, queen._clock()), p_op.queue, v_key)
        ON CONFLICT (tenant_id, queue, timer_key) DO UPDATE SET expires_at = excluded.expires_at
        WHERE k.expires_at < queen._clock()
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
