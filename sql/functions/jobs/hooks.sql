-- The state of a tracked job's failure hook. functions/workflows/compensation.sql starts the hook.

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

-- Whether that hook has died, and its dead letter has been neither replayed nor deleted.
CREATE OR REPLACE FUNCTION queen._is_hook_dead(p_qid uuid, p_ending text) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN EXISTS (SELECT FROM queen.queues q, queen._find_job(q.tenant_id, queen._notice_queue(q.name), p_ending) n
                   WHERE q.id = p_qid AND q.notices_until IS NOT NULL AND queen._dead_letter_of(n) IS NOT NULL);
END $$;

-- Whether that hook may still need its job.
CREATE OR REPLACE FUNCTION queen._is_hook_owed(p_qid uuid, p_ending text) RETURNS boolean
LANGUAGE sql STABLE AS $$ SELECT queen._is_hook_pending(p_qid, p_ending) OR queen._is_hook_dead(p_qid, p_ending) $$;

-- `compensating` until a hook has undone the steps of a dead letter's job, and `compensated` afterwards.
-- Otherwise null.
CREATE OR REPLACE FUNCTION queen._compensation(p_letter uuid) RETURNS text
LANGUAGE plpgsql STABLE STRICT AS $$
BEGIN
    RETURN (SELECT CASE WHEN queen._is_hook_owed(l.queue_id, queen._ending(l.partition_id, l."offset", NULL, NULL))
                        THEN 'compensating' ELSE 'compensated' END
            FROM queen.log_dlq l WHERE l.id = p_letter AND l.compensated);
END $$;
