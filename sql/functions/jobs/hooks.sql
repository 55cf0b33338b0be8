-- Orders the failure hook of a tracked job against a retry of that job.
--
-- The dead letter decides between a retry and a hook that compensates. A retry locks it, and marks the notice as
-- `retried`. The hook locks it too, and marks it as `compensated`. Each then sees the mark of the other.

CREATE OR REPLACE FUNCTION queen._ending_of(j queen.jobs) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT queen._ending(j.partition_id, j."offset", j.timer_key, j.transaction_id) COLLATE "default"
$$;

-- Whether the hook for a job's current ending has started.
CREATE OR REPLACE FUNCTION queen._hook_ran(q queen.queues, j queen.jobs) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN EXISTS (SELECT FROM queen._find_job(q.tenant_id, queen._notice_queue(q.name), queen._ending_of(j)) n
                   WHERE coalesce(n.started_at, ((queen._job_status(n)).run).first_at) IS NOT NULL);
END $$;

-- The state of that hook's own job; null until its notice has been sent.
CREATE OR REPLACE FUNCTION queen._hook_state(q queen.queues, j queen.jobs) RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT (queen._job_status(n)).state
            FROM queen._find_job(q.tenant_id, queen._notice_queue(q.name), queen._ending_of(j)) n);
END $$;

-- Whether the hook for an ending in a queue is running, or has yet to run.
CREATE OR REPLACE FUNCTION queen._is_hook_pending(p_qid uuid, p_ending text) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_queue record;
BEGIN
    SELECT q.tenant_id, q.name INTO v_queue FROM queen.queues q WHERE q.id = p_qid AND q.notices_until IS NOT NULL;
    IF NOT FOUND THEN
        RETURN false;
    END IF;
    RETURN EXISTS (SELECT FROM queen.notices n WHERE n.ending = p_ending COLLATE "C")
           OR EXISTS (SELECT FROM queen._find_job(v_queue.tenant_id, queen._notice_queue(v_queue.name), p_ending) n,
                                  queen._job_status(n) s
                      WHERE queen._is_unfinished(s.state) OR queen._run_is_leased(s.run, queen._clock()));
END $$;

-- `compensating` while a hook undoes the steps of a dead letter's job, and `compensated` afterwards. Otherwise null.
CREATE OR REPLACE FUNCTION queen._compensation(p_letter uuid) RETURNS text
LANGUAGE plpgsql STABLE STRICT AS $$
BEGIN
    RETURN (SELECT CASE WHEN queen._is_hook_pending(l.queue_id, queen._ending(l.partition_id, l."offset", NULL, NULL))
                        THEN 'compensating' ELSE 'compensated' END
            FROM queen.log_dlq l WHERE l.id = p_letter AND l.compensated);
END $$;

-- Marks the dead letter of an ending, if it has one. Returns false if that would mean waiting: the caller holds a
-- cursor, which comes later in the lock order.
CREATE OR REPLACE FUNCTION queen._mark_compensated(q queen.queues, p_notice queen.jobs) RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
    v_at     text[] := regexp_match(p_notice.job_id, '^([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}):([0-9]{1,18})$');
    v_letter uuid := (SELECT queen._dead_letter_of(j) FROM queen._job_at(v_at[1]::uuid, v_at[2]::bigint) j
                      WHERE j.queue_id = q.id);
BEGIN
    PERFORM FROM queen.log_dlq l WHERE l.id = v_letter FOR UPDATE SKIP LOCKED;
    IF NOT FOUND THEN
        RETURN v_letter IS NULL;
    END IF;
    UPDATE queen.log_dlq l SET compensated = true WHERE l.id = v_letter AND NOT queen._was_retried(p_notice);
    RETURN true;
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
--   again       a retry may be in progress, and the caller must repeat the call
CREATE OR REPLACE FUNCTION queen._start_hook(
    p_notices queen.queues, p_notice queen.jobs, p_id text, p_compensates boolean, OUT o_status text, OUT o_error text)
LANGUAGE plpgsql AS $$
DECLARE
    v_queue queen.queues := queen._queue(p_notices.tenant_id, left(p_notices.name, -length(queen._notice_queue(''))));
BEGIN
    IF queen._notice_queue(v_queue.name) IS DISTINCT FROM p_notices.name THEN
        o_status := 'rejected';
        o_error := 'only a failure notice has hooks';
    ELSIF (CASE WHEN p_compensates THEN NOT queen._mark_compensated(v_queue, p_notice) END) THEN
        o_status := 'again';
    ELSE
        o_status := CASE
            WHEN queen._was_retried(p_notice) THEN 'retried'
            WHEN EXISTS (SELECT FROM queen._find_job(v_queue.tenant_id, v_queue.name, p_id) j
                         WHERE queen._ending_of(j) <> p_notice.job_id AND NOT queen._waits_for_predecessor(j))
            THEN 'superseded' ELSE 'saved' END;
    END IF;
END $$;
