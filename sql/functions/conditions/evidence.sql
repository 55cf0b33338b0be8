-- The conditions of stalls.sql and trend.sql as the API shows them. `detail` continues the message of _condition_kinds.

CREATE OR REPLACE FUNCTION queen._in_ms(p_time interval) RETURNS bigint
LANGUAGE sql IMMUTABLE AS $$ SELECT (extract(epoch FROM p_time) * 1000)::bigint $$;

CREATE OR REPLACE FUNCTION queen._duration_text(p_ms bigint) RETURNS text
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN p_ms < 2000 THEN p_ms || ' ms' WHEN p_ms < 120000 THEN p_ms / 1000 || ' s'
                WHEN p_ms < 7200000 THEN p_ms / 60000 || ' minutes' ELSE p_ms / 3600000 || ' hours' END
$$;

-- The first running jobs of a task, or with null of all tasks, each with its worker. Jobs whose task is unknown may
-- belong to it, and come last.
CREATE OR REPLACE FUNCTION queen._running_json(q queen.queues, p_running queen.running_job[], p_task text) RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (WITH jobs AS (SELECT * FROM unnest(p_running) r WHERE (r.task = p_task) IS NOT FALSE
                          ORDER BY r.task = p_task, r.started_at, r."offset" LIMIT 5),
            holders AS MATERIALIZED (
                SELECT j.lease, queen._lease_holder(q.tenant_id, q.name, j.lease) AS worker
                FROM jobs j GROUP BY j.lease)
            SELECT jsonb_agg(jsonb_build_object(
                       'taskName', r.task, 'jobId', queen._shown_job_id(r.job_id), 'partitionId', r.partition_id,
                       'partition', (SELECT k.name FROM queen.log_partition_keys k WHERE k.id = r.partition_id),
                       'offset', r."offset", 'startedAt', queen._iso_ms(r.started_at),
                       'worker', (SELECT h.worker FROM holders h WHERE h.lease = r.lease)))
            FROM jobs r);
END $$;

CREATE OR REPLACE FUNCTION queen._stalled_json(
    q queen.queues, g queen.group_progress, w queen.unfinished_work, p_outcome text, p_usual interval,
    p_running queen.running_job[])
RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_jobs  text := concat('jobs', ' of the task ' || w.task);
    v_time  text := queen._duration_text(queen._in_ms(g.checked_at - w.since));
    v_usual text := ' A job usually takes up to ' || queen._duration_text(queen._in_ms(p_usual)) || '.';
    v_type  text := w.evidence ->> 'errorType';
    v_text  text;
    v_next  text;
    v_last  record;
BEGIN
    CASE w.cause
    WHEN 'running' THEN
        v_text := format('Running %s hold the slots, and none has finished for %s.%s', v_jobs, v_time, v_usual);
        v_next := 'Find out what those jobs wait for. Cancel them, or restart their workers.';
    WHEN 'hold' THEN
        v_text := format('Workers keep %s on hold, and no %s have finished for %s.',
                         CASE WHEN w.evidence #> '{hold,keys}' > '1' THEN w.evidence #>> '{hold,keys}' || ' keys'
                              ELSE 'the queue' END, v_jobs, v_time);
        v_next := 'Check the service that throttles the jobs.';
    WHEN 'postponed' THEN
        v_text := format('Workers keep postponing %s, and none has finished for %s.', v_jobs, v_time);
        v_next := 'Find out what those jobs wait for, or whether restarts of the workers interrupt them.';
    WHEN 'hook' THEN
        v_text := format('A failure hook of the queue %s has been failing for %s%s.', w.evidence #>> '{hook,queue}',
                         v_time, ', with ' || (w.evidence #>> '{hook,errorType}'));
        v_next := 'Read its error, fix the hook, and run its retries.';
    WHEN 'schedule' THEN
        v_text := format('The schedule %s skips its runs, because its job %s has not finished in %s.%s',
                         w.evidence #>> '{schedule,timerKey}', w.evidence #>> '{schedule,jobId}', v_time, v_usual);
        v_next := 'Find out why that job does not finish. Run its retry, or cancel it.';
    WHEN 'hanging' THEN
        v_text := format('Some %s are running, and none has finished for %s.%s', v_jobs, v_time, v_usual);
        v_next := 'Find out what those jobs wait for. A long job can report its progress.';
    WHEN 'retrying' THEN
        v_type := coalesce(v_type, queen._last_error_type(q.id, w.task, g.checked_at));
        v_text := format('At least %s %s keep failing, and few or none have completed for %s.', w.jobs, v_jobs,
                         v_time);
        v_next := CASE v_type WHEN 'UnknownTask' THEN 'Deploy a worker that has the task.'
                              WHEN 'LeaseExpired' THEN 'Look for crashes and memory kills in the workers'' logs.'
                              ELSE 'Read their errors, and fix the cause before they run out of retries.' END;
    WHEN 'blocked' THEN
        v_text := format('Failing %s have held back the key %s%s for %s.', v_jobs, w.evidence ->> 'partition',
                         ' and ' || nullif((w.evidence ->> 'keys')::bigint - 1, 0) || ' more', v_time);
        v_next := 'Read their errors. Fix the cause and run their retries, or dead-letter those jobs.';
    WHEN 'idle' THEN
        v_text := format('No job is running although the queue has consumers, and none has finished for %s.', v_time);
        v_next := CASE (SELECT mode() WITHIN GROUP (ORDER BY i.waits_for)
                        FROM queen._waiting_workers(q, g.consumer_group, g.checked_at) i)
            WHEN 'endpoint' THEN 'The workers cannot reach their HTTP endpoint. Start the application.'
            WHEN 'slots' THEN 'Other queues hold the workers'' slots. Add slots, or change --queue-order.' END;
        -- Under a rate, the retries of a few jobs can use every start.
        SELECT m.task, m.error_type INTO v_last FROM queen.task_minutes m
        WHERE v_next IS NULL AND q.rate_gap IS NOT NULL AND m.queue_id = q.id AND m.failed > 0
          AND m.minute > g.checked_at - queen._least_tolerance(q) / 2 ORDER BY m.minute DESC LIMIT 1;
        IF FOUND THEN
            w.cause := 'retrying';
            w.task := v_last.task;
            v_type := nullif(v_last.error_type, '');
            v_text := format('Failing jobs of the task %s use up the rate, and no job has finished for %s.', w.task,
                             v_time);
            v_next := 'Read their errors, and fix the cause.';
        END IF;
        v_next := coalesce(v_next, 'Read the workers'' logs, and restart those that take no jobs.');
    END CASE;
    RETURN jsonb_strip_nulls(jsonb_build_object(
        'reason', 'stalled', 'taskName', w.task, 'messages', w.jobs, 'since', queen._iso_ms(w.since),
        'outcome', p_outcome, 'errorType', v_type, 'nextStep', v_next,
        'detail', concat(v_text, ' The group is ' || nullif(g.consumer_group, queen._queue_mode()) || '.',
                         ' The error is ' || coalesce(v_type, '"' || (w.evidence ->> 'error') || '"') || '.'),
        'evidence', w.evidence - '{errorType,error}'::text[] || jsonb_build_object(
            'cause', w.cause, 'usualMs', queen._in_ms(p_usual),
            'toleratedMs', queen._in_ms(queen._tolerance_of(q, w, p_usual)),
            'jobs', CASE WHEN w.cause IN ('running', 'schedule', 'hanging')
                         THEN queen._running_json(q, p_running, w.task) END)));
END $$;

CREATE OR REPLACE FUNCTION queen._falling_behind_json(
    q queen.queues, g queen.group_progress, d queen.due_jobs, p_running queen.running_job[])
RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_first     queen.progress_sample := (SELECT s FROM unnest(g.samples) s WHERE s.at >= g.behind_since
                                          ORDER BY s.at LIMIT 1);
    v_minutes   numeric := nullif(extract(epoch FROM g.checked_at - v_first.at), 0) / 60;
    v_finished  bigint := queen._finished_since(g, v_first);
    v_out       numeric := trim_scale(round(v_finished / v_minutes, 1));
    v_in        numeric := trim_scale(round(greatest(v_finished + d.jobs - v_first.due, 0) / v_minutes, 1));
    v_wait      bigint := queen._in_ms(g.checked_at - d.since);
    v_tolerated bigint := nullif(q.tolerated_wait_seconds, 0) * 1000::bigint;
    v_slower    record;
BEGIN
    SELECT * INTO v_slower FROM queen._slower_task(q.id, g.behind_since, g.checked_at);
    RETURN jsonb_strip_nulls(jsonb_build_object(
        'reason', 'falling_behind', 'taskName', v_slower.task, 'messages', d.jobs,
        'since', queen._iso_ms(g.behind_since),
        'detail', concat(
            'Its oldest job has waited ', queen._duration_text(v_wait),
            ', and it tolerates ' || queen._duration_text(v_tolerated), '.',
            ' Each minute, ' || v_in || ' jobs arrive and ' || v_out || ' finish.',
            ' The task ' || v_slower.task || ' now takes ' || queen._duration_text(v_slower.recent_ms)
            || ' instead of ' || queen._duration_text(v_slower.usual_ms) || '.'),
        'nextStep', CASE WHEN v_slower.task IS NOT NULL THEN 'Find out what has slowed that task, or add workers.'
                         WHEN queen._limits_groups(q, g.checked_at) OR queen._limits_keys(q)
                         THEN 'Raise the limit if the queue has reached it, or add workers.'
                         ELSE 'Add workers.' END,
        'evidence', jsonb_build_object(
            'waitMs', v_wait, 'toleratedMs', v_tolerated, 'arrivalsPerMinute', v_in, 'completionsPerMinute', v_out,
            'usualMs', v_slower.usual_ms, 'recentMs', v_slower.recent_ms,
            'jobs', queen._running_json(q, p_running, NULL))));
END $$;
