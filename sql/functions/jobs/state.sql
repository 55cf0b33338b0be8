-- The state of tracked jobs.
--
-- A row of `jobs` names a timer or a message, and stores only how the job has ended. While the job is
-- unfinished, its state is read from that timer or from queue mode's cursor. No seek, purge or retention step
-- can therefore leave a state that contradicts the deliveries, and none of them has to know about jobs.
--
-- Lock order: timers, partitions, cursors, jobs.

-- run_at is when a job that waits for a time is due. The caller must have locked p_job, or read it in the same
-- statement. An older row could have an outcome that contradicts the lease.
CREATE OR REPLACE FUNCTION queen._job_status(
    p_job queen.jobs, OUT state text, OUT run queen.log_runs, OUT run_at timestamptz)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_now    timestamptz := queen._clock();
    v_cursor queen.log_consumers;
BEGIN
    IF p_job.partition_id IS NULL THEN
        SELECT CASE WHEN t.parked IS NULL THEN t.deliver_at END INTO run_at
        FROM queen.queues q, queen._job_timer(q, p_job) t
        WHERE q.id = p_job.queue_id AND p_job.outcome IS NULL;
        state := CASE WHEN FOUND THEN 'scheduled' ELSE coalesce(p_job.outcome, 'removed') END;
        RETURN;
    END IF;
    v_cursor := (SELECT c.whole FROM queen._cursor(p_job.partition_id, queen._queue_mode()) c);
    run := (SELECT r FROM queen._run_at(v_cursor, p_job."offset") r);
    state := CASE
        WHEN p_job.outcome = 'cancelled' OR p_job.undone
             OR queen._stays_dead(p_job.outcome, p_job.stays_dead, p_job.parent_run) THEN coalesce(p_job.outcome, 'removed')
        WHEN queen._run_is_leased(run, v_now) THEN 'running'
        WHEN run.attempts > 0 THEN 'retrying'
        WHEN run.state IS NOT NULL OR queen._is_undelivered(p_job, v_cursor) THEN 'waiting'
        ELSE coalesce(p_job.outcome, 'removed') END;
    run_at := CASE WHEN state = 'retrying' OR state = 'waiting' AND run.state = 'released' THEN run.visible_at END;
END $$;

CREATE OR REPLACE FUNCTION queen._is_undelivered(j queen.jobs, c queen.log_consumers) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN j."offset" > coalesce(c.delivered_to, c.committed, -1)
           AND EXISTS (SELECT FROM queen.log_partitions p WHERE p.id = j.partition_id AND p.log_start <= j."offset")
           AND NOT EXISTS (SELECT FROM queen.log_freed f
                           WHERE f.partition_id = j.partition_id AND f.offsets @> j."offset");
END $$;

CREATE OR REPLACE FUNCTION queen._job_timer(q queen.queues, j queen.jobs) RETURNS SETOF queen.log_timers
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.log_timers t
    WHERE t.tenant_id = q.tenant_id AND t.queue = q.name COLLATE "C" AND t.timer_key = j.timer_key
      AND t.job_id = j.job_id AND t.txn = j.transaction_id AND t.recurrence IS NULL OFFSET 0
$$;

CREATE OR REPLACE FUNCTION queen._job_partition(q queen.queues, j queen.jobs) RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN coalesce((SELECT k.name FROM queen.log_partition_keys k WHERE k.id = j.partition_id),
                    (SELECT t.partition COLLATE "C" FROM queen._job_timer(q, j) t));
END $$;

CREATE OR REPLACE FUNCTION queen._is_unfinished(p_state text) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT p_state IN ('scheduled', 'waiting', 'running', 'retrying') $$;

-- The planner inlines this. A scan of many jobs calls it, because _dead_letter_of would copy each row.
CREATE OR REPLACE FUNCTION queen._dead_letters_at(p_pid uuid, p_offset bigint) RETURNS TABLE (id uuid)
LANGUAGE sql STABLE AS $$
    SELECT l.id FROM queen.log_dlq l
    WHERE l.partition_id = p_pid AND l."offset" = p_offset AND l.consumer_group = queen._queue_mode()
$$;

CREATE OR REPLACE FUNCTION queen._dead_letter_of(j queen.jobs) RETURNS uuid
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT l.id FROM queen._dead_letters_at(j.partition_id, j."offset") l WHERE j.outcome = 'dead' LIMIT 1);
END $$;

-- All dead letters of some jobs, in the order in which they are locked. After a seek, a job may have several.
CREATE OR REPLACE FUNCTION queen._dead_letters_of(p_jobs queen.jobs[]) RETURNS uuid[]
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN ARRAY(SELECT l.id FROM unnest(p_jobs) j,
                      LATERAL (SELECT * FROM queen._dead_letters_at(j.partition_id, j."offset") OFFSET 0) l
                 WHERE j.outcome = 'dead' ORDER BY 1);
END $$;

-- Whether the API no longer shows a finished job, although its row may stay for longer.
CREATE OR REPLACE FUNCTION queen._is_past_retention(j queen.jobs, q queen.queues, p_now timestamptz) RETURNS boolean
LANGUAGE sql STABLE AS $$
    SELECT (j.finished_at + make_interval(secs => q.job_retention_seconds) < p_now) IS TRUE
           AND queen._dead_letter_of(j) IS NULL AND NOT queen._keeps_messages(j)
$$;

CREATE OR REPLACE FUNCTION queen._has_unfinished_jobs(p_qid uuid) RETURNS boolean
LANGUAGE sql STABLE AS $$
    SELECT EXISTS (SELECT FROM queen.jobs j WHERE j.queue_id = p_qid
                     AND CASE WHEN j.outcome IS NULL AND queen._shown_job_id(j.job_id) IS NOT NULL
                              THEN queen._is_unfinished((queen._job_status(j)).state) END)
$$;

-- The step at which the latest failed attempt has failed, if its worker named one.
CREATE OR REPLACE FUNCTION queen._failed_step(j queen.jobs) RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT j.errors -> -1 ->> 'step' $$;

CREATE OR REPLACE FUNCTION queen._cancels_children(j queen.jobs) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT (j.outcome = 'cancelled' OR j.cancels_children) IS TRUE $$;

-- The state by which lists select a job. The `state` of the API says `scheduled` for a suspended one.
CREATE OR REPLACE FUNCTION queen._listed_state(j queen.jobs, p_state text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_state = 'scheduled' AND j.waits_for IS NOT NULL THEN 'suspended' ELSE p_state END
$$;
