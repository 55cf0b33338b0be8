-- What happens to a due timer whose job id belongs to an unfinished job. Nothing here waits for a lock.
--
-- A recurring timer skips the occurrence, as it does while it is paused. A debounced call replaces a job that only
-- waits for a retry. Otherwise it is parked until that job fails or ends, so the newest arguments are the last to run.
--
-- A debounced call without a job id gets one that no request can name. Named groups do not finish jobs, so that is
-- left out in a queue that has any.

-- Whether a job has begun something that a replacement would lose.
CREATE OR REPLACE FUNCTION queen._has_begun(j queen.jobs) RETURNS boolean
LANGUAGE sql STABLE AS $$
    SELECT num_nonnulls(j.parent_run, j.is_entity, j.earlier_runs) > 0
           OR EXISTS (SELECT FROM queen.job_steps s
                      WHERE s.run_id = j.run_id AND s.kind NOT IN ('sent', 'unread', 'progress'))
           OR EXISTS (SELECT FROM queen.job_children c WHERE c.run_id = j.run_id)
$$;

-- Makes a locked job the job of the timer t. It keeps its signals and messages, and loses its output.
CREATE OR REPLACE FUNCTION queen._replace_job(j queen.jobs, t queen.log_timers) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_cursor queen.log_consumers := queen._locked_cursor(j.partition_id, queen._queue_mode());
BEGIN
    UPDATE queen.jobs k SET
        partition_id = NULL, "offset" = NULL, timer_key = t.timer_key, transaction_id = t.txn,
        created_at = queen._clock(),
        started_at = NULL, attempts = 0, earlier_attempts = NULL, earlier_failures = NULL, errors = NULL,
        error_type = NULL, output_id = NULL, output_lease = NULL, output_steps = NULL,
        outcome = NULL, finished_at = NULL, history = NULL, attempt_at = NULL
    WHERE k.queue_id = j.queue_id AND k.job_id = j.job_id;
    DELETE FROM queen.job_output o WHERE o.output_id = j.output_id;
    PERFORM queen._leave_message(v_cursor, j."offset");
    -- Candidate sources hold an ordered partition back until the delay ends, unless they learn of the change.
    PERFORM queen._note_repair(n.tenant_id, n.queue, queen._queue_mode(), n.partition, 'resumed')
    FROM queen._partition_names(j.partition_id) n WHERE NOT v_cursor.shared;
END $$;

-- Decides on the locked, due and debounced timer at p_row. Returns where it is now if it may fire.
CREATE OR REPLACE FUNCTION queen._admit_call(p_row tid) RETURNS tid
LANGUAGE plpgsql AS $$
DECLARE
    v_now    timestamptz := queen._clock();
    v_timer  queen.log_timers := (SELECT t FROM queen.log_timers t WHERE t.ctid = p_row);
    v_queue  queen.queues := queen._queue(v_timer.tenant_id, v_timer.queue COLLATE "default");
    v_id     text := queen._shown_job_id(v_timer.job_id);
    v_groups text[];
    v_job    queen.jobs;
    v_state  text;
BEGIN
    IF v_id IS NULL AND v_queue.ack_mode = 'individual' THEN
        v_groups := ARRAY(SELECT m.consumer_group FROM queen.consumer_groups_metadata m WHERE m.queue_id = v_queue.id
                          LIMIT 2);
        v_id := CASE WHEN v_groups <@ ARRAY[queen._queue_mode()] THEN chr(1) || v_timer.timer_key END;
    END IF;
    IF queen._repeats_job(v_timer.tenant_id, v_timer.queue, v_timer.timer_key, v_id) THEN
        v_job := (SELECT j FROM queen._find_job(v_timer.tenant_id, v_queue.name, v_id) j);
        IF v_groups = '{}' THEN  -- nobody has consumed yet, and the first consumer may be a named group
            v_id := NULL;
        ELSIF NOT queen._lock_cursor_now(v_job.partition_id, queen._queue_mode())
              OR (SELECT j FROM queen.jobs j WHERE j.queue_id = v_job.queue_id AND j.job_id = v_job.job_id
                  FOR UPDATE SKIP LOCKED) IS DISTINCT FROM v_job THEN
            UPDATE queen.log_timers t SET deliver_at = v_now + interval '50 ms' WHERE t.ctid = p_row;
            RETURN NULL;
        ELSE
            v_state := (queen._job_status(v_job)).state;
            IF v_state = 'retrying' AND NOT queen._has_begun(v_job) THEN
                PERFORM queen._replace_job(v_job, v_timer);
            ELSIF queen._is_unfinished(v_state) THEN
                UPDATE queen.jobs j SET blocks = coalesce(j.blocks, '{}') || (v_timer.timer_key COLLATE "default")
                WHERE j.queue_id = v_job.queue_id AND j.job_id = v_job.job_id
                  AND (v_timer.timer_key = ANY (j.blocks COLLATE "C")) IS NOT TRUE;
                UPDATE queen.log_timers t SET parked = true, deliver_at = v_now + interval '6 hours' * (1 + random())
                WHERE t.ctid = p_row;
                RETURN NULL;
            END IF;
        END IF;
    END IF;
    IF v_timer.parked OR v_timer.job_id IS DISTINCT FROM v_id THEN
        UPDATE queen.log_timers t SET job_id = v_id, parked = NULL WHERE t.ctid = p_row RETURNING t.ctid INTO p_row;
    END IF;
    RETURN p_row;
END $$;

-- Whether the job id of a due timer belongs to another, unfinished job.
CREATE OR REPLACE FUNCTION queen._repeats_job(p_tenant uuid, p_queue text, p_key text, p_id text) RETURNS boolean
LANGUAGE plpgsql STABLE STRICT AS $$
BEGIN
    RETURN EXISTS (SELECT FROM queen._find_job(p_tenant, p_queue COLLATE "default", p_id COLLATE "default") j
                   WHERE CASE WHEN j.timer_key IS DISTINCT FROM p_key COLLATE "C"
                              THEN queen._is_unfinished((queen._job_status(j)).state) END);
END $$;

-- Those of the due timers p_rows that may fire.
CREATE OR REPLACE FUNCTION queen._admit_timers(p_rows tid[], p_now timestamptz) RETURNS tid[]
LANGUAGE plpgsql AS $$
DECLARE
    v_calls   tid[];
    v_skipped tid[];
    v_free    tid[];
BEGIN
    SELECT array_agg(l.tid ORDER BY l.deliver_at) FILTER (WHERE l.debounced),
           array_agg(l.tid) FILTER (WHERE l.repeats), array_agg(l.tid) FILTER (WHERE NOT (l.debounced OR l.repeats))
    INTO v_calls, v_skipped, v_free
    FROM (SELECT l.ctid AS tid, l.deliver_at, l.latest_at IS NOT NULL AS debounced,
                 l.latest_at IS NULL
                     AND (queen._rests(l) OR queen._repeats_job(l.tenant_id, l.queue, l.timer_key,
                                                                l.job_id)) IS TRUE AS repeats
          FROM queen.log_timers l
          -- IS TRUE keeps the planner from answering this from the index on visible_at.
          WHERE l.ctid = ANY (p_rows) AND (l.visible_at <= p_now) IS TRUE FOR UPDATE SKIP LOCKED) l;
    IF v_skipped IS NULL AND v_calls IS NULL THEN
        RETURN coalesce(v_free, '{}');
    END IF;
    PERFORM queen._finish_timers(v_skipped, false) WHERE v_skipped IS NOT NULL;
    RETURN v_free || ARRAY(SELECT queen._admit_call(c) FROM unnest(v_calls) c);
END $$;
