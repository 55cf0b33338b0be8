-- What the records of a job say about it. functions/workflows/records.sql describes them, and that folder writes them.

CREATE OR REPLACE FUNCTION queen._step(p_run uuid, p_name text) RETURNS SETOF queen.job_steps
LANGUAGE sql STABLE AS $$ SELECT * FROM queen.job_steps s WHERE s.run_id = p_run AND s.name = p_name COLLATE "C" $$;

CREATE OR REPLACE FUNCTION queen._with_run(INOUT p_job queen.jobs)
LANGUAGE plpgsql AS $$
BEGIN
    IF p_job.run_id IS NULL THEN
        UPDATE queen.jobs j SET run_id = gen_random_uuid()
        WHERE j.queue_id = p_job.queue_id AND j.job_id = p_job.job_id RETURNING j.run_id INTO p_job.run_id;
    END IF;
END $$;

-- Whether a job has a message of the kind `read` or `unread`.
CREATE OR REPLACE FUNCTION queen._has_messages(p_uid uuid, p_kind text) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN EXISTS (SELECT FROM queen.job_steps s
                   WHERE s.run_id = p_uid AND s.name > chr(3) AND s.name < chr(4) AND s.kind = p_kind);
END $$;

CREATE OR REPLACE FUNCTION queen._is_entry(p_kind text) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT (p_kind IN ('step', 'failure', 'abandoned', 'unstorable',
                       'signal', 'message', 'timeout', 'children')) IS TRUE
$$;

CREATE OR REPLACE FUNCTION queen._discarded_list() RETURNS uuid
LANGUAGE sql IMMUTABLE AS $$ SELECT '00000000-0000-0000-0000-000000000000'::uuid $$;

CREATE OR REPLACE FUNCTION queen._stop_key(p_step text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT chr(5) || p_step $$;

-- The planner inlines this.
CREATE OR REPLACE FUNCTION queen._is_stop_key(p_name text) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT p_name > chr(5) AND p_name < chr(6) $$;

-- Whether descendants of a step, or with null of any step, have yet to stop.
CREATE OR REPLACE FUNCTION queen._is_stopping(p_uid uuid, p_step text) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN EXISTS (SELECT FROM queen.job_steps s
                   WHERE s.run_id = p_uid AND queen._is_stop_key(s.name)
                     AND (p_step IS NULL OR s.name = queen._stop_key(p_step)));
END $$;

-- Whether the job has gone on from an entry: it has saved a step or created children since.
CREATE OR REPLACE FUNCTION queen._is_passed(s queen.job_steps) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN EXISTS (SELECT FROM queen.job_steps l
                   WHERE l.run_id = s.run_id AND l.name <> s.name
                     AND (l.kind IN ('step', 'failure', 'abandoned', 'unstorable')
                          AND (coalesce(l.seq, 0), l.at) > (coalesce(s.seq, 0), s.at)
                          OR l.started IS NOT NULL AND l.started_at > s.at));
END $$;

-- Whether an entry of the kind `timeout` is why a job has died. A worker that names no step has reported the error type
-- of the libraries.
CREATE OR REPLACE FUNCTION queen._has_killed(s queen.job_steps, j queen.jobs) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN coalesce(s.name = queen._failed_step(j), j.error_type = 'StepTimeoutError' AND NOT EXISTS (
               SELECT FROM queen.job_steps l WHERE l.run_id = s.run_id AND l.kind = 'timeout' AND l.at > s.at), false)
           AND NOT queen._is_passed(s);
END $$;

-- Whether a dead job waits again for a join or a timeout when it is retried. It has gone on without a child that it
-- has given up, unless it has died of a child's error before it did anything else, or has not seen the error yet.
CREATE OR REPLACE FUNCTION queen._may_reopen(s queen.job_steps, j queen.jobs) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (CASE s.kind
        WHEN 'timeout' THEN queen._has_killed(s, j)
        WHEN 'join' THEN s.ownership = 'given_up' AND s.expired IS NOT TRUE AND NOT queen._is_stopping(s.run_id, s.name)
        WHEN 'children' THEN NOT queen._is_passed(s) AND (
            s.ownership IS DISTINCT FROM 'given_up'
            OR EXISTS (SELECT FROM queen._step(j.run_id, queen._failed_step(j)) f
                       WHERE f.started IS NOT NULL AND f.kind IN ('children', 'timeout')))
        END) IS TRUE;
END $$;
