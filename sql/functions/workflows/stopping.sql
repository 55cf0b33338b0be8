-- Stops the children of a step with all their descendants: before a hook compensates their parent, at the deadline of a
-- join that asks for it, and before a parent goes on without a child that it owns. functions/jobs/ownership.sql keeps
-- them from running again.
--
-- A hidden record of the parent holds the progress, and checks advance it. They go through the children twice, and
-- `attempts` is the next position. While the record's kind is `cancelling`, they cancel children and begin the same for
-- the children's own steps. While it is `stopping`, they wait for each child's worker and descendants. Then they
-- delete the record.

CREATE OR REPLACE FUNCTION queen._begin_stop(p_qid uuid, p_uid uuid, p_steps text[]) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO queen.job_steps (run_id, at, encrypted, name, kind, value, attempts)
    SELECT p_uid, queen._clock(), false, queen._stop_key(n), 'cancelling', 'null', 0 FROM unnest(p_steps) n
    ON CONFLICT (run_id, name) DO UPDATE SET kind = excluded.kind, attempts = 0;
    PERFORM queen._ask_for_check(p_qid, p_uid, true) WHERE FOUND;
END $$;

-- Keeps a locked job that has ended from being delivered again, and begins to stop its descendants. p_by is the new
-- stopped_by, or null if the job's own hook compensates it.
CREATE OR REPLACE FUNCTION queen._mark_undone(j queen.jobs, p_by jsonb) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM FROM queen.log_dlq l
    WHERE l.id = ANY (ARRAY(SELECT d.id FROM queen._dead_letters_at(j.partition_id, j."offset") d)) FOR UPDATE;
    UPDATE queen.jobs k SET undone = true, stopped_by = coalesce(p_by, k.stopped_by) || CASE
        WHEN p_by IS NULL OR queen._is_compensated(k) THEN '{"compensated": true}'::jsonb ELSE '{}' END
    WHERE k.queue_id = j.queue_id AND k.job_id = j.job_id;
    PERFORM queen._begin_stop(j.queue_id, j.run_id, ARRAY(SELECT f.name FROM unnest(queen._fan_outs(j.run_id)) f))
    WHERE j.run_id IS NOT NULL;
END $$;

-- Begins to stop the children of a join at its deadline, or because its job asks for that. The join then waits for
-- them, and times out if one was cancelled.
CREATE OR REPLACE FUNCTION queen._expire_join(p_uid uuid, p_name text) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    UPDATE queen.job_steps s SET expired = true, deadline = s.deadline + queen._default_wait(),
                                 ownership = CASE WHEN s.ownership IS NOT NULL THEN 'given_up' END
    WHERE s.run_id = p_uid AND s.name = p_name COLLATE "C" AND s.expired IS NOT TRUE;
    PERFORM queen._begin_stop(j.queue_id, p_uid, ARRAY[p_name]) FROM queen.jobs j WHERE j.run_id = p_uid AND FOUND;
END $$;

-- Begins to stop the child that a pending join owns, unless that has completed. With a null name, it does so for every
-- such join. Returns whether it has begun any stop.
CREATE OR REPLACE FUNCTION queen._give_up_child(p_uid uuid, p_name text) RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
    v_names text[];
BEGIN
    WITH given_up AS (
        UPDATE queen.job_steps s SET ownership = 'given_up'
        WHERE s.run_id = p_uid AND s.name = coalesce(p_name, s.name) COLLATE "C" AND s.kind = 'join'
          AND s.ownership = 'owned'
          AND EXISTS (SELECT FROM queen.job_children c
                      WHERE c.run_id = p_uid AND c.step = s.name AND c.outcome IS DISTINCT FROM 'completed' OFFSET 0)
        RETURNING s.name)
    SELECT array_agg(g.name) INTO v_names FROM given_up g;
    PERFORM queen._begin_stop(j.queue_id, p_uid, v_names) FROM queen.jobs j
    WHERE j.run_id = p_uid AND v_names IS NOT NULL;
    RETURN v_names IS NOT NULL;
END $$;

-- Cancels and marks some children of one step. It leaves those alone whose outcome the parent is about to use: one that
-- has completed, and a dead one that it does not own.
CREATE OR REPLACE FUNCTION queen._cancel_to_stop(p_parent queen.jobs, p_children queen.job_children[]) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_step queen.job_steps := (SELECT s FROM queen._step(p_parent.run_id, (p_children[1]).step) s);
    v_by   jsonb := queen._job_name(p_parent) || jsonb_build_object('compensated', queen._is_compensated(p_parent));
    v_at   record;
    v_jobs queen.jobs[];
BEGIN
    v_by := v_by || jsonb_strip_nulls(jsonb_build_object('jobId', p_parent.former_id));
    FOR v_at IN SELECT (SELECT q FROM queen.queues q WHERE q.id = c.queue_id) AS queue, array_agg(c.job_id) AS ids
                FROM unnest(p_children) c GROUP BY c.queue_id
    LOOP
        v_jobs := queen._lock_jobs(v_at.queue, v_at.ids);
        v_jobs := ARRAY(
            SELECT s.job FROM queen._with_states(v_jobs) s
            WHERE (s.job).parent_run = p_parent.run_id AND (s.job).parent_step = (p_children[1]).step COLLATE "C"
              AND (p_parent.undone OR v_step.list = queen._discarded_list() OR queen._is_unfinished(s.state)
                   OR s.state = 'cancelled' OR v_step.ownership IS NOT NULL AND s.state <> 'completed'));
        CONTINUE WHEN v_jobs = '{}';
        PERFORM queen._cancel_jobs(v_at.queue, v_jobs);
        PERFORM queen._mark_undone(v_jobs[i], v_by) FROM generate_subscripts(v_jobs, 1) i;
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
    -- Without the lock, this would overwrite a stop that a hook or a retry has just begun again.
    FOR v_stop IN SELECT * FROM queen.job_steps s
                  WHERE s.run_id = j.run_id AND queen._is_stop_key(s.name) ORDER BY s.kind, s.name FOR UPDATE
    LOOP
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
            PERFORM queen._ask_for_check(j.queue_id, j.run_id, true)
            FROM queen._step(j.run_id, substr(v_stop.name, 2)) s WHERE s.list = queen._discarded_list();
            CONTINUE;
        END IF;
        UPDATE queen.job_steps s SET kind = v_stop.kind, attempts = v_stop.attempts
        WHERE s.run_id = j.run_id AND s.name = v_stop.name AND (s.kind, s.attempts) <> (v_stop.kind, v_stop.attempts);
        v_again := least(v_again, queen._clock() + (v_next IS NOT NULL)::integer * interval '250 ms');
    END LOOP;
    RETURN v_again;
END $$;
