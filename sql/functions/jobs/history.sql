-- Stores the rare events of a tracked job. functions/reports/history.sql reads them.
--
-- jobs.history is {startedAt, omitted, events}: the job's first start, the number of dropped events, and the last 50.
-- An event has `kind` and `at`. The kinds are:
--
--   failed, postponed                    the end of an attempt. With hasError, its text went into jobs.errors
--   dead, completed, cancelled, removed  an outcome that was overwritten
--   retried, forgot, cancelled           the commands of an operator
--
-- The current outcome is no event, so a job that simply succeeds has no history.

-- A job of schema 13 has only its errors.
CREATE OR REPLACE FUNCTION queen._history_of(j queen.jobs) RETURNS jsonb
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    RETURN coalesce(j.history, jsonb_build_object('omitted', 0, 'events', ARRAY(
        SELECT e - 'error' || '{"kind": "failed", "hasError": true}' FROM jsonb_array_elements(j.errors) e)));
END $$;

-- The history of a job after an event. p_first_at is its first delivery, which the row may not have yet.
CREATE OR REPLACE FUNCTION queen._with_event(j queen.jobs, p_kind text, p_at timestamptz, p_facts jsonb,
                                             p_first_at timestamptz)
RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
    c_kept    CONSTANT integer := 50;
    v_history jsonb := queen._history_of(j);
    v_events  jsonb := v_history -> 'events'
                       || jsonb_strip_nulls(jsonb_build_object('kind', p_kind, 'at', p_at) || p_facts);
    v_is_over boolean := jsonb_array_length(v_events) > c_kept;
BEGIN
    RETURN jsonb_strip_nulls(jsonb_build_object(
        'startedAt', coalesce(v_history -> 'startedAt', to_jsonb(least(j.started_at, p_first_at))),
        'omitted', (v_history -> 'omitted')::bigint + v_is_over::integer,
        'events', CASE WHEN v_is_over THEN v_events - 0 ELSE v_events END));
END $$;

-- The history of a job whose outcome is about to be overwritten, if it has one.
CREATE OR REPLACE FUNCTION queen._with_outcome(j queen.jobs) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN j.outcome IS NULL THEN j.history
                ELSE queen._with_event(j, j.outcome, j.finished_at, queen._completing_attempt(j), NULL) END
$$;

-- The attempt that has completed a job. A failed one has its own event.
CREATE OR REPLACE FUNCTION queen._completing_attempt(j queen.jobs) RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN CASE WHEN j.outcome = 'completed' THEN jsonb_build_object(
                    'attempt', j.attempts + coalesce(j.earlier_attempts, 0),
                    'startedAt', coalesce(j.attempt_at, j.started_at)) ELSE '{}' END;
END $$;

-- The history of a job after an ack that has ended an attempt without completing it.
CREATE OR REPLACE FUNCTION queen._with_failure(j queen.jobs, p_run queen.log_runs, a queen.ack_v2, p_has_error boolean)
RETURNS jsonb
LANGUAGE plpgsql AS $$
BEGIN
    RETURN queen._with_event(
        j, CASE WHEN a.status IN ('failed', 'retry', 'dlq') THEN 'failed' ELSE 'postponed' END, queen._clock(),
        jsonb_build_object(
            'attempt', p_run.attempts + coalesce(j.earlier_attempts, 0), 'startedAt', queen._attempt_start(j, p_run),
            'errorType', a.error_type, 'hasError', nullif(p_has_error, false),
            'worker', (SELECT nullif(o.source, '') FROM queen._last_output(j.output_id, true) o
                       WHERE o.lease = p_run.lease)),
        p_run.first_at);
END $$;

-- Records an operator's retry in some locked jobs.
CREATE OR REPLACE FUNCTION queen._note_retry(p_jobs queen.jobs[]) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_job queen.jobs;
BEGIN
    FOREACH v_job IN ARRAY p_jobs LOOP
        UPDATE queen.jobs j SET history = queen._with_event(j, 'retried', queen._clock(), '{}', NULL)
        WHERE j.queue_id = v_job.queue_id AND j.job_id = v_job.job_id;
    END LOOP;
END $$;
