-- Whether a job that has been stopped may run again.
--
-- `undone` is the one fact: a hook sets it on its job, and a stop (functions/workflows/stopping.sql) on each descendant. A
-- claim never delivers such a job, so no seek revives it. Every retry and replay asks _replay_obstacle, after it has
-- locked the dead letter, and whoever sets the fact locks the job's dead letters too.
--
-- A child is stopped before its parent sees its error, when nobody knows yet whether the parent will go on. Whether the
-- parent still wants it is therefore read from the parent. A later stop visits all descendants again.

-- Whether a hook has compensated the job or one of its ancestors.
CREATE OR REPLACE FUNCTION queen._is_compensated(j queen.jobs) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT j.undone IS TRUE AND j.stopped_by -> 'compensated' IS DISTINCT FROM 'false' $$;

-- Whether a stop of the job's own step is in progress, although it may not have reached the job.
CREATE OR REPLACE FUNCTION queen._is_being_given_up(j queen.jobs) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN EXISTS (SELECT FROM queen._step(j.parent_run, j.parent_step) s
                   WHERE s.ownership IS NOT NULL AND queen._is_stopping(s.run_id, s.name));
END $$;

-- Whether the parent of a stopped job may yet use its result.
CREATE OR REPLACE FUNCTION queen._is_wanted(j queen.jobs) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_parent queen.jobs := (SELECT p FROM queen.jobs p WHERE p.run_id = j.parent_run);
    v_step   queen.job_steps := (SELECT s FROM queen._step(j.parent_run, j.parent_step) s);
BEGIN
    IF v_parent.job_id IS NULL OR v_step.list = queen._discarded_list() THEN
        RETURN false;
    ELSIF v_parent.undone
          AND (queen._dead_letter_of(v_parent) IS NULL OR queen._replay_obstacle(v_parent) IS NOT NULL) THEN
        RETURN false;
    END IF;
    RETURN v_step.ownership IS DISTINCT FROM 'given_up'
           OR (queen._job_status(v_parent)).state = 'dead' AND queen._may_reopen(v_step, v_parent);
END $$;

-- Why a job that has ended must not run again: a result of _compensation, or `given_up`. Otherwise null.
CREATE OR REPLACE FUNCTION queen._replay_obstacle(j queen.jobs) RETURNS text
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_own text := queen._compensation(queen._dead_letter_of(j));
BEGIN
    IF v_own = 'compensating' OR j.undone IS NULL AND j.parent_run IS NULL THEN
        RETURN v_own;
    END IF;
    -- Schema 10 has stopped children without stopped_by.
    RETURN CASE WHEN queen._is_being_given_up(j)
                     OR j.undone AND (j.stopped_by IS NOT NULL OR v_own IS NULL) AND NOT queen._is_wanted(j)
                THEN 'given_up' ELSE v_own END;
END $$;

-- {queue, jobId} of a job. The id is null if a newer job has taken it.
CREATE OR REPLACE FUNCTION queen._job_name(j queen.jobs) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT jsonb_build_object('queue', (SELECT q.name FROM queen.queues q WHERE q.id = j.queue_id),
                              'jobId', queen._shown_job_id(j.job_id))
$$;

-- The same of the parent that has given a job up, which may be forgotten.
CREATE OR REPLACE FUNCTION queen._given_up_by(j queen.jobs) RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN coalesce(j.stopped_by - 'compensated',
                    (SELECT queen._job_name(p) FROM queen.jobs p WHERE p.run_id = j.parent_run),
                    '{"queue": null, "jobId": null}');
END $$;
