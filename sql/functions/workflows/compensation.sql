-- Orders the failure hook of a tracked job against a retry of that job.
--
-- The dead letter decides between a retry and a hook that compensates. A retry locks it, and marks the notice as
-- `retried`. The hook locks it too, and marks it as `compensated`. Each then sees the mark of the other.

-- The job of the queue q whose end a notice reports, which had the id p_id; null if it is forgotten.
CREATE OR REPLACE FUNCTION queen._ended_job(q queen.queues, p_notice queen.jobs, p_id text) RETURNS queen.jobs
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_at text[] := regexp_match(p_notice.job_id, '^([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}):([0-9]{1,18})$');
BEGIN
    RETURN coalesce(
        (SELECT j FROM queen.jobs j WHERE j.run_id = p_notice.ended_run),
        (SELECT j FROM queen._job_at(v_at[1]::uuid, v_at[2]::bigint) j WHERE j.queue_id = q.id),
        (SELECT j FROM queen._find_job(q.tenant_id, q.name, p_id) j WHERE queen._ending_of(j) = p_notice.job_id));
END $$;

-- Keeps the job of a notice and its descendants from running again. Returns null once all have stopped, and otherwise
-- a status of _start_hook. It waits for no lock, because the caller holds a cursor.
CREATE OR REPLACE FUNCTION queen._prepare_compensation(q queen.queues, p_notice queen.jobs, p_id text) RETURNS text
LANGUAGE plpgsql AS $$
DECLARE
    j         queen.jobs := queen._ended_job(q, p_notice, p_id);
    v_letters uuid[] := ARRAY(SELECT l.id FROM queen._dead_letters_at(j.partition_id, j."offset") l);  -- one per death
BEGIN
    IF j.job_id IS NULL THEN
        RETURN NULL;
    END IF;
    IF (SELECT count(*) FROM (SELECT FROM queen.log_dlq l WHERE l.id = ANY (v_letters) FOR UPDATE SKIP LOCKED) l)
       < cardinality(v_letters) THEN
        RETURN 'again';
    END IF;
    SELECT * INTO j FROM queen.jobs k
    WHERE k.queue_id = j.queue_id AND k.job_id = j.job_id AND k.created_at = j.created_at FOR UPDATE SKIP LOCKED;
    IF NOT FOUND THEN
        RETURN 'again';
    ELSIF queen._was_retried(p_notice) OR j.outcome = 'completed' OR queen._ending_of(j) <> p_notice.job_id THEN
        RETURN 'retried';
    ELSIF j.undone IS NULL AND queen._is_unfinished((queen._job_status(j)).state) THEN  -- a seek has revived it
        IF NOT queen._lock_cursor_now(j.partition_id, queen._queue_mode()) THEN
            RETURN 'again';
        ELSIF (queen._job_status(j)).state = 'running' THEN
            RETURN 'again';
        END IF;
    END IF;
    UPDATE queen.log_dlq l SET compensated = true WHERE l.id = ANY (v_letters) AND l.compensated IS NOT TRUE;
    PERFORM queen._mark_undone(j, NULL) WHERE NOT queen._is_compensated(j);
    RETURN CASE WHEN queen._is_stopping(j.run_id, NULL) THEN 'again' END;
END $$;

-- Reads the notice's row again, because a retry does not lock its cursor.
CREATE OR REPLACE FUNCTION queen._was_retried(p_notice queen.jobs) RETURNS boolean
LANGUAGE sql STABLE AS $$
    SELECT EXISTS (SELECT FROM queen.jobs n
                   WHERE n.queue_id = p_notice.queue_id AND n.job_id = p_notice.job_id AND n.retried)
$$;

-- Starts the hooks of a held notice in the queue p_notices. The failed job had the id p_id. The statuses:
--
--   saved       the hooks may run
--   superseded  the same, but a newer job has the id and does not wait for them
--   retried     the job has been retried, so no hook may compensate
--   again       a retry may be in progress, or descendants have yet to stop; the caller must repeat the call
CREATE OR REPLACE FUNCTION queen._start_hook(
    p_notices queen.queues, p_notice queen.jobs, p_id text, p_compensates boolean, OUT o_status text, OUT o_error text)
LANGUAGE plpgsql AS $$
DECLARE
    v_queue queen.queues := queen._queue(p_notices.tenant_id, left(p_notices.name, -length(queen._notice_queue(''))));
BEGIN
    IF queen._notice_queue(v_queue.name) IS DISTINCT FROM p_notices.name THEN
        o_status := 'rejected';
        o_error := 'only a failure notice has hooks';
    ELSIF p_compensates THEN
        o_status := queen._prepare_compensation(v_queue, p_notice, p_id);
    END IF;
    IF o_status IS NULL THEN
        o_status := CASE
            WHEN queen._was_retried(p_notice) THEN 'retried'
            WHEN EXISTS (SELECT FROM queen._find_job(v_queue.tenant_id, v_queue.name, p_id) j
                         WHERE queen._ending_of(j) <> p_notice.job_id AND NOT queen._waits_for_predecessor(j))
            THEN 'superseded' ELSE 'saved' END;
    END IF;
END $$;
