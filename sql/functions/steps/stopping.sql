-- Stops the children of a step with all their descendants: before a hook compensates their parent, or at the deadline
-- of a join that asks for it.
--
-- A hidden record of the parent holds the progress, and checks advance it. They go through the children twice, and
-- `attempts` is the next position. While the record's kind is `cancelling`, they cancel children and begin the same for
-- the children's own steps. While it is `stopping`, they wait for each child's worker and descendants. Then they
-- delete the record.

CREATE OR REPLACE FUNCTION queen._stop_key(p_step text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT chr(5) || p_step $$;

-- The planner inlines this.
CREATE OR REPLACE FUNCTION queen._stops(p_uid uuid) RETURNS SETOF queen.job_steps
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.job_steps s WHERE s.run_id = p_uid AND s.name > chr(5) AND s.name < chr(6)
$$;

-- Whether descendants of a step, or with null of any step, have yet to stop.
CREATE OR REPLACE FUNCTION queen._is_stopping(p_uid uuid, p_step text) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN EXISTS (SELECT FROM queen._stops(p_uid) s WHERE p_step IS NULL OR s.name = queen._stop_key(p_step));
END $$;

CREATE OR REPLACE FUNCTION queen._begin_stop(p_qid uuid, p_uid uuid, p_steps text[]) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO queen.job_steps (run_id, at, encrypted, name, kind, value, attempts)
    SELECT p_uid, queen._clock(), false, queen._stop_key(n), 'cancelling', 'null', 0 FROM unnest(p_steps) n
    ON CONFLICT (run_id, name) DO UPDATE SET kind = excluded.kind, attempts = 0;
    PERFORM queen._ask_for_check(p_qid, p_uid, true) WHERE FOUND;
END $$;

-- Keeps a locked job that has ended from being delivered again, and begins to stop its descendants.
CREATE OR REPLACE FUNCTION queen._mark_undone(j queen.jobs) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    UPDATE queen.jobs k SET undone = true WHERE k.queue_id = j.queue_id AND k.job_id = j.job_id;
    UPDATE queen.log_dlq l SET compensated = false WHERE l.id = queen._dead_letter_of(j) AND l.compensated IS NULL;
    PERFORM queen._begin_stop(j.queue_id, j.run_id, ARRAY(SELECT f.name FROM unnest(queen._fan_outs(j.run_id)) f))
    WHERE j.run_id IS NOT NULL;
END $$;

-- Begins to stop the children of a join at its deadline. The join then waits for them.
CREATE OR REPLACE FUNCTION queen._expire_join(p_uid uuid, p_name text) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    UPDATE queen.job_steps s SET expired = true, deadline = s.deadline + queen._default_wait()
    WHERE s.run_id = p_uid AND s.name = p_name COLLATE "C";
    PERFORM queen._begin_stop(j.queue_id, p_uid, ARRAY[p_name]) FROM queen.jobs j WHERE j.run_id = p_uid;
END $$;

-- Cancels some children of a job. Unless that job is undone, it leaves those alone that have ended in another way.
CREATE OR REPLACE FUNCTION queen._cancel_to_stop(p_parent queen.jobs, p_children queen.job_children[]) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_at   record;
    v_jobs queen.jobs[];
BEGIN
    FOR v_at IN SELECT (SELECT q FROM queen.queues q WHERE q.id = c.queue_id) AS queue, array_agg(c.job_id) AS ids
                FROM unnest(p_children) c GROUP BY c.queue_id
    LOOP
        v_jobs := queen._lock_jobs(v_at.queue, v_at.ids);
        v_jobs := ARRAY(
            SELECT s.job FROM queen._with_states(v_jobs) s
            WHERE (s.job).parent_run = p_parent.run_id AND (s.job).parent_step = (p_children[1]).step COLLATE "C"
              AND (s.job).undone IS NULL
              AND (p_parent.undone OR queen._is_unfinished(s.state) OR s.state = 'cancelled'));
        CONTINUE WHEN v_jobs = '{}';
        PERFORM queen._cancel_jobs(v_at.queue, v_jobs);
        PERFORM queen._mark_undone(v_jobs[i]) FROM generate_subscripts(v_jobs, 1) i;
    END LOOP;
END $$;

-- The position of the first among some cancelled or ended children that has not stopped; null if all have.
CREATE OR REPLACE FUNCTION queen._first_unstopped(p_children queen.job_children[]) RETURNS integer
LANGUAGE plpgsql AS $$
DECLARE
    v_child queen.job_children;
    j       queen.jobs;
BEGIN
    FOREACH v_child IN ARRAY p_children LOOP
        j := (SELECT k FROM queen._child_job(v_child) k);
        IF (CASE WHEN j.outcome = 'cancelled' THEN queen._confirm_cancellation(j.partition_id, j."offset") END) = 'held'
           OR j.run_id IS NOT NULL AND queen._is_stopping(j.run_id, NULL) THEN
            RETURN v_child.n;
        END IF;
    END LOOP;
    RETURN NULL;
END $$;

-- Does a bounded part of a job's stops. Returns when to go on, or null once none is left.
CREATE OR REPLACE FUNCTION queen._advance_stops(j queen.jobs) RETURNS timestamptz
LANGUAGE plpgsql AS $$
DECLARE
    c_batch CONSTANT integer := 200;
    v_left     integer := c_batch;
    v_again    timestamptz;
    v_stop     queen.job_steps;
    v_children queen.job_children[];
    v_next     integer;
BEGIN
    FOR v_stop IN SELECT * FROM queen._stops(j.run_id) s ORDER BY s.kind, s.name FOR UPDATE LOOP
        IF v_left <= 0 THEN
            RETURN queen._clock();
        END IF;
        j := (SELECT k FROM queen.jobs k WHERE k.run_id = j.run_id);  -- a hook may just have begun this stop
        v_children := ARRAY(SELECT c FROM queen.job_children c
                            WHERE c.run_id = j.run_id AND c.step = substr(v_stop.name, 2) AND c.n >= v_stop.attempts
                            ORDER BY c.n LIMIT c_batch);
        PERFORM queen._cancel_to_stop(j, v_children) WHERE v_stop.kind = 'cancelling';
        v_next := CASE WHEN v_stop.kind = 'stopping' THEN queen._first_unstopped(v_children) END;
        v_left := v_left - coalesce(v_next - v_stop.attempts, cardinality(v_children));
        IF v_next IS NOT NULL THEN
            v_stop.attempts := v_next;
        ELSIF cardinality(v_children) = c_batch THEN
            v_stop.attempts := (v_children[c_batch]).n + 1;
        ELSIF v_stop.kind = 'cancelling' THEN
            v_stop.kind := 'stopping';
            v_stop.attempts := 0;
        ELSE
            DELETE FROM queen.job_steps s WHERE s.run_id = j.run_id AND s.name = v_stop.name;
            PERFORM queen._ask_for_check(j.queue_id, j.run_id, false) WHERE j.outcome IS NULL;
            CONTINUE;
        END IF;
        UPDATE queen.job_steps s SET kind = v_stop.kind, attempts = v_stop.attempts
        WHERE s.run_id = j.run_id AND s.name = v_stop.name AND (s.kind, s.attempts) <> (v_stop.kind, v_stop.attempts);
        v_again := least(v_again, queen._clock() + (v_next IS NOT NULL)::integer * interval '250 ms');
    END LOOP;
    RETURN v_again;
END $$;
