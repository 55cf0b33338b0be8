-- Reads the jobs that have failed and are not finished. Their age counts from their first attempt, through every delay.

-- Whether a job is suspended until a step's retry, or runs again. due_jobs.has_retries covers the other retries.
CREATE OR REPLACE FUNCTION queen._has_retried(g queen.group_progress, d queen.due_jobs) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN EXISTS (SELECT FROM queen.suspended_stats s WHERE s.queue_id = g.queue_id AND s.kind = 'retry')
        OR EXISTS (SELECT FROM queen.log_runs r
                   WHERE r.partition_id = ANY (d.open) AND r.consumer_group = g.consumer_group AND r.attempts > 1);
END $$;

-- The line of an error that says most. A traceback of Python has it at the end. Null if it is encrypted.
CREATE OR REPLACE FUNCTION queen._error_line(p_error text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN NOT queen._is_encrypted_error(p_error) THEN nullif(left(split_part(
               rtrim(p_error, E'\n'), E'\n', CASE WHEN starts_with(p_error, 'Traceback ') THEN -1 ELSE 1 END), 120), '') END
$$;

-- The time of the first of a job's last p_failures errors, or of the oldest that it has kept. A workflow gets a new
-- message whenever it wakes, so only its errors show for how long it has been failing.
CREATE OR REPLACE FUNCTION queen._first_failure(p_errors jsonb, p_failures integer) RETURNS timestamptz
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN p_failures > 0 THEN (coalesce(p_errors -> -p_failures, p_errors -> 0) ->> 'at')::timestamptz END
$$;

-- The oldest runs of some partitions, or with ordering the first message of each, if they have failed. A job whose task
-- no worker knows counts too. `behind` jobs have been waiting for it since blocked_since. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._failed_runs(q queen.queues, p_group text, p_pids uuid[], p_now timestamptz)
RETURNS TABLE (task text, error_type text, error text, has_crashed boolean, failures integer, jobs bigint,
               since timestamptz, "partition" text, behind bigint, blocked_since timestamptz, is_due boolean)
LANGUAGE sql STABLE AS $$
    SELECT r.task, r.error_type, r.error, r.expiries > 0, r.failures, r.jobs, r.first_at, b.name, b.jobs, b.since,
           r.is_due
    FROM unnest(p_pids) AS u (pid) CROSS JOIN queen._cursor(u.pid, p_group) c
    CROSS JOIN LATERAL (
        SELECT r.task, r.error_type, r.error, r.expiries, r.failures, r.attempts,
               least(r.first_at, (SELECT queen._first_failure(j.errors, j.earlier_failures + r.failures)
                                  FROM queen._job_at(u.pid, lower(r.offsets)) j WHERE (c.whole).tracks)) AS first_at,
               r.state = 'leased' AS has_lease, r.state = 'released' AND r.visible_at <= p_now AS is_due,
               CASE WHEN (c.whole).shared THEN queen._size(r.offsets) ELSE 1 END AS jobs,
               CASE WHEN r.state = 'leased' AND r.visible_at > p_now THEN r.charged_at END AS running_since
        FROM generate_series(0, coalesce((c.whole).top_priority, 0)) p,
             LATERAL (SELECT * FROM queen._runs_from(u.pid, p_group, p, c.committed + 1)
                      LIMIT CASE WHEN (c.whole).shared THEN greatest(2000 / cardinality(p_pids), 5) ELSE 1 END) r
        WHERE (c.whole).unfinished > 0
        UNION ALL  -- a cumulative cursor does not record the first attempt
        SELECT NULL, NULL, (c.whole).last_error, (c.whole).expiries, (c.whole).batch_retry_count,
               greatest((c.whole).attempt_count, (c.whole).batch_retry_count),
               s.created_at + make_interval(secs => q.delayed_processing), (c.whole).batch_end IS NOT NULL, false, 1,
               CASE WHEN queen._is_leased(c.whole, p_now) THEN (c.whole).lease_acquired_at END
        FROM queen._next_segment(u.pid, c.committed + 1) s WHERE (c.whole).unfinished IS NULL) r
    LEFT JOIN LATERAL (
        SELECT p.name, p.last_offset - c.committed - 1 AS jobs,
               greatest(r.first_at, s.created_at + make_interval(secs => q.delayed_processing)) AS since
        FROM queen.log_partitions p, queen._next_segment(u.pid, c.committed + 2) s
        WHERE (c.whole).shared IS NOT TRUE AND p.id = u.pid AND p.last_offset > c.committed + 1 LIMIT 1) b ON true
    -- One lost lease may be a deploy, and an attempt that lasts counts as running.
    WHERE (r.failures > 0 OR r.error_type = 'UnknownTask' AND NOT r.has_lease
           OR r.attempts > CASE WHEN r.running_since IS NOT NULL THEN 2 WHEN r.has_lease THEN 1 ELSE 0 END)
      AND (r.running_since < p_now - queen._least_tolerance(q)) IS NOT TRUE
$$;

-- The task that has lost the most leases lately. A run learns its task from an ack, which a crashed worker never sends.
CREATE OR REPLACE FUNCTION queen._crashed_task(p_qid uuid, p_now timestamptz) RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT m.task FROM queen.task_minutes m
            WHERE m.queue_id = p_qid AND m.minute > p_now - interval '15 minutes' AND m.error_type = 'LeaseExpired'
            GROUP BY m.task ORDER BY sum(m.failed) DESC LIMIT 1);
END $$;

-- The last progress of a task or a group that has p_failing overdue jobs; null if none counts.
--
-- Completions do not count while the failures outnumber them. New jobs keep saving the steps before the one that
-- fails, so steps do not count once the failing jobs are half as many as the new ones.
CREATE OR REPLACE FUNCTION queen._progress_beside_failures(
    q queen.queues, g queen.group_progress, p_task text, p_failing bigint)
RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_old       timestamptz := g.checked_at - queen._least_tolerance(q);
    v_any       timestamptz := queen._progress_of(g, p_task);
    v_completed timestamptz;
BEGIN
    IF v_any < v_old THEN
        RETURN v_any;
    ELSIF (SELECT queen._are_outnumbered(sum(m.completed), sum(m.failed), p_failing)
           FROM queen._minutes_of(q.id, g.consumer_group, p_task, v_old - interval '1 minute') m) THEN
        v_any := (SELECT s.at FROM queen.task_suspensions s WHERE s.queue_id = q.id AND s.task = p_task);
    ELSIF p_task IS NULL THEN
        RETURN v_any;
    ELSE
        v_completed := queen._completed_until(q.id, g.consumer_group, p_task);
    END IF;
    RETURN CASE WHEN v_completed >= v_old OR 2 * p_failing < (
                    SELECT count(*) FROM (SELECT j.task FROM queen.jobs j
                                          WHERE j.queue_id = q.id AND j.created_at > '-infinity'
                                            AND j.created_at > v_old ORDER BY j.created_at DESC LIMIT 2000) j
                    WHERE j.task = p_task)
                THEN v_any ELSE v_completed END;
END $$;

-- The failing work of a group, and since when the oldest of it is unfinished. It includes the jobs that are suspended
-- until a step's retry.
CREATE OR REPLACE FUNCTION queen._failing_work(
    q queen.queues, g queen.group_progress, d queen.due_jobs,
    OUT o_work queen.unfinished_work[], OUT o_since timestamptz)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_old      timestamptz := g.checked_at - queen._least_tolerance(q);
    v_is_hook  boolean := q.name LIKE queen._notice_queue('%');
    v_progress timestamptz;
    v_task     record;
    v_work     queen.unfinished_work;
BEGIN
    FOR v_task IN
        SELECT CASE WHEN g.consumer_group = queen._queue_mode() AND NOT v_is_hook THEN coalesce(
                   r.task, CASE WHEN r.has_crashed THEN (SELECT queen._crashed_task(q.id, g.checked_at)) END)
               END AS name,
               min(r.since) AS since, sum(r.jobs) AS jobs, sum(r.overdue) AS overdue,
               mode() WITHIN GROUP (ORDER BY r.error_type) AS error_type,
               min(queen._error_line(r.error)) FILTER (WHERE r.error_type IS NULL) AS error,
               count(r.behind) AS keys, sum(r.behind) AS behind, min(r.blocked_since) AS blocked_since,
               min(r.blocked_since) FILTER (WHERE r.failures >= 3) AS poisoned_since,
               (array_agg(r.partition ORDER BY r.failures < 3, r.behind DESC) FILTER (WHERE r.behind > 0))[1] AS key
        -- A first retry that waits for a slot is part of a backlog, as long as that backlog moves.
        FROM (SELECT f.*, CASE WHEN f.is_due AND f.failures = 1 AND g.progress_at >= v_old THEN NULL
                               WHEN f.since < v_old THEN f.jobs END AS overdue
              FROM queen._failed_runs(q, g.consumer_group, d.started, g.checked_at) f
              WHERE NOT v_is_hook OR f.error_type IS DISTINCT FROM 'UnknownTask'  -- a notice may wait for its worker
              UNION ALL
              SELECT nullif(s.task, ''), NULL, NULL, false, NULL, s.jobs, s.failing_since, NULL, NULL, NULL, false,
                     nullif(s.overdue, 0)
              FROM queen.suspended_stats s
              WHERE s.queue_id = q.id AND s.kind = 'retry' AND g.consumer_group = queen._queue_mode()) r
        GROUP BY 1 ORDER BY 3 DESC LIMIT 100
    LOOP
        o_since := least(o_since, v_task.since);
        CONTINUE WHEN v_task.overdue IS NULL;
        v_progress := queen._progress_beside_failures(q, g, v_task.name, v_task.overdue::bigint);
        v_work.cause := 'retrying';
        v_work.task := v_task.name;
        v_work.since := greatest(v_task.since, v_progress);
        v_work.jobs := v_task.jobs;
        v_work.waits := false;
        v_work.started := v_task.overdue;
        v_work.evidence := jsonb_build_object('errorType', v_task.error_type, 'error', v_task.error);
        IF v_is_hook THEN  -- the application waits for each of its hooks, whatever the others do
            v_work.cause := 'hook';
            v_work.since := v_task.since;
            v_work.waits := true;
            v_work.evidence := jsonb_build_object('hook', jsonb_build_object(
                'queue', left(q.name, -length(queen._notice_queue(''))), 'errorType', v_task.error_type));
        END IF;
        o_work := o_work || v_work;
        CONTINUE WHEN v_task.keys = 0;

        v_work.cause := 'blocked';
        v_work.since := greatest(v_task.blocked_since, v_progress);
        v_work.jobs := v_task.behind;
        v_work.waits := true;
        v_work.started := 0;
        v_work.evidence := v_work.evidence || jsonb_build_object('partition', v_task.key, 'keys', v_task.keys);
        o_work := o_work || v_work;
        CONTINUE WHEN v_task.poisoned_since IS NULL;

        -- Such a key needs action even while the task's other keys go on.
        v_work.since := v_task.poisoned_since;
        v_work.waits := false;
        o_work := o_work || v_work;
    END LOOP;
END $$;
