-- A dead job that a user has cancelled. It keeps its state and its dead letter, and only its own retry runs it again.
--
-- A claim never delivers a job for which _stays_dead holds, so no seek revives it. A replay asks that after it has
-- locked the dead letter, and a cancellation locks it too.

-- Marks the dead ones among some jobs from _lock_with_dead_letters. Returns how many had no mark.
CREATE OR REPLACE FUNCTION queen._keep_dead(q queen.queues, p_jobs queen.jobs[]) RETURNS bigint
LANGUAGE plpgsql AS $$
DECLARE
    v_ids text[] := ARRAY(SELECT (s.job).job_id FROM queen._with_states(p_jobs) s
                          WHERE s.state = 'dead' AND (s.job).stays_dead IS NOT TRUE);
BEGIN
    IF v_ids <> '{}' THEN
        UPDATE queen.jobs j SET stays_dead = true,
                                history = queen._with_event(j, 'cancelled', queen._clock(), '{}', NULL)
        WHERE j.ctid = ANY (ARRAY(SELECT r.tid FROM queen._job_rows(q, v_ids) r));
    END IF;
    RETURN cardinality(v_ids);
END $$;

-- Lets the replay of a locked dead job pass, which its own retry is about to make. Returns the job.
CREATE OR REPLACE FUNCTION queen._lift_cancellation(INOUT j queen.jobs)
LANGUAGE plpgsql AS $$
BEGIN
    IF queen._stays_dead(j.outcome, j.stays_dead, j.parent_run) THEN
        UPDATE queen.jobs k SET stays_dead = false WHERE k.queue_id = j.queue_id AND k.job_id = j.job_id;
        j.stays_dead := false;
    END IF;
END $$;
