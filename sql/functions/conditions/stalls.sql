-- Finds the work that has exceeded its tolerance without progress: the condition `stalled`.

-- When a task last made progress in a group. Only queue mode has statistics for each task.
CREATE OR REPLACE FUNCTION queen._progress_of(g queen.group_progress, p_task text) RETURNS timestamptz
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN p_task IS NULL OR g.consumer_group <> queen._queue_mode() THEN g.progress_at
                ELSE queen._last_progress(g.queue_id, p_task) END
$$;

-- Whether the queue's rate allows no start, or has only just begun to. A declared wait may be shorter than its pauses.
CREATE OR REPLACE FUNCTION queen._awaits_rate(q queen.queues, g queen.group_progress) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN EXISTS (SELECT FROM queen.group_limits l
                   WHERE l.queue_id = q.id AND l.consumer_group = g.consumer_group
                     AND queen._rate_room(ROW(l.rate_at, l.charges), queen._queue_limits(q),
                                          g.checked_at - interval '1 minute') <= 0);
END $$;

-- The work that waits or runs. The planner inlines this.
--
-- The tasks of undelivered jobs are unknown. They wait for the running tasks if nothing in the group finishes, or if
-- those block their key. A postponed job has asked for its delay, so it counts only with the jobs that wait beside it.
-- The application waits for each of its failure hooks.
CREATE OR REPLACE FUNCTION queen._pending_work(
    q queen.queues, g queen.group_progress, d queen.due_jobs, p_running queen.running_job[])
RETURNS SETOF queen.unfinished_work
LANGUAGE sql STABLE AS $$
    SELECT w.cause, w.task, greatest(w.since, queen._progress_of(g, w.task)), nullif(d.jobs, 0), w.waits, w.started,
           w.timeout, jsonb_build_object('hold', CASE WHEN w.cause = 'hold' THEN d.hold END)
    FROM (SELECT CASE WHEN d.since IS NOT NULL THEN greatest(d.since, g.progress_at) END AS since) idle,
         LATERAL (
             SELECT v.cause, t.task, v.since, v.waits, v.started, t.timeout
             FROM (SELECT r.task, max(r.timeout) AS timeout, min(r.started_at) AS started_at,
                          count(*) FILTER (WHERE r.started_at < g.checked_at - queen._least_tolerance(q)) AS old,
                          min(greatest(r.blocked_since, r.started_at))
                              FILTER (WHERE r.blocked_since IS NOT NULL) AS blocked_since
                   FROM unnest(p_running) r GROUP BY r.task) t,
                  LATERAL (VALUES ('running', least(idle.since, t.blocked_since), true, 0),
                                  ('hanging', t.started_at, q.name LIKE queen._notice_queue('%'), t.old))
                      v (cause, since, waits, started)
             UNION ALL
             SELECT CASE WHEN d.hold IS NULL THEN 'idle' ELSE 'hold' END, queen._only_task(q.id), idle.since, true, 0,
                    NULL
             WHERE d.hold IS NOT NULL OR (p_running IS NULL OR p_running = '{}')
                   AND (q.rate_gap IS NULL OR q.tolerated_wait_seconds = 0 OR NOT queen._awaits_rate(q, g))
             UNION ALL
             SELECT CASE WHEN d.hold IS NULL THEN 'postponed' ELSE 'hold' END, nullif(p.key, ''), p.value::timestamptz,
                    d.hold IS NOT NULL OR (idle.since < g.checked_at - queen._least_tolerance(q)) IS TRUE, 0,
                    (SELECT max(r.timeout) FROM unnest(p_running) r  -- they may be waiting for a long job
                     WHERE r.task = p.key AND r.started_at < g.checked_at - interval '1 minute')
             FROM jsonb_each_text(g.postponed) p) w
    WHERE w.since IS NOT NULL
$$;

-- False if no work that waits or runs can be old enough. This spares a healthy backlog half the cost of a check.
CREATE OR REPLACE FUNCTION queen._may_stall(q queen.queues, g queen.group_progress, d queen.due_jobs) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_old timestamptz := g.checked_at - queen._least_tolerance(q);
BEGIN
    IF v_old > ANY (g.progress_at || d.blocked_since) OR g.postponed IS NOT NULL THEN
        RETURN true;
    END IF;
    RETURN queen._has_skipped(q)
        OR EXISTS (SELECT FROM queen._first_runs(d.busy, g.consumer_group, 'leased', g.checked_at) r
                   WHERE r.charged_at < v_old);
END $$;

-- _pending_work, and the runs that schedules skip.
CREATE OR REPLACE FUNCTION queen._all_pending_work(
    q queen.queues, g queen.group_progress, d queen.due_jobs, p_running queen.running_job[])
RETURNS queen.unfinished_work[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_work queen.unfinished_work[] := ARRAY(SELECT w FROM queen._pending_work(q, g, d, p_running) w);
BEGIN
    IF g.consumer_group = queen._queue_mode() AND queen._has_skipped(q) THEN
        v_work := v_work || ARRAY(SELECT w FROM queen._skipped_work(q, p_running) w);
    END IF;
    RETURN v_work;
END $$;

-- A condition for each stalled task. All of its overdue work sets the outcome, and the most specific cause explains it.
-- Work of an unknown task appears only if it is worse than the rest.
CREATE OR REPLACE FUNCTION queen._stalls(
    q queen.queues, g queen.group_progress, p_pending queen.unfinished_work[], p_failing queen.unfinished_work[],
    p_running queen.running_job[])
RETURNS jsonb[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
    c_causes CONSTANT text[] := '{hold,hook,schedule,blocked,retrying,postponed,running,idle,hanging}';
    v_stalls jsonb[] := '{}';
    v_worst  text;
    v_at     record;
BEGIN
    FOR v_at IN
        WITH works AS (SELECT w AS work, w.*, greatest(g.excused_at, g.unserved_at) AS excused_at
                       FROM unnest(p_pending) w
                       UNION ALL
                       SELECT w, w.*, g.excused_at FROM unnest(p_failing) w)
        SELECT u.usual, queen._stall_outcome(bool_or(w.waits), sum(w.started)) AS outcome,
               (array_agg(w.work ORDER BY queen._stall_outcome(w.waits, w.started),
                                          w.cause = 'retrying' AND queen._stall_outcome(w.waits, w.started) IS NULL,
                                          array_position(c_causes, w.cause), w.since))[1] AS work
        FROM (SELECT w.task, queen._usual_duration(q.id, g.consumer_group, w.task) AS usual FROM works w
              WHERE g.checked_at - w.since > queen._least_tolerance(q) GROUP BY w.task) u
        JOIN works w ON w.task IS NOT DISTINCT FROM u.task
        WHERE g.checked_at - greatest(w.since, w.excused_at) > queen._tolerance_of(q, w.work, u.usual)
        GROUP BY u.task, u.usual ORDER BY u.task
    LOOP
        CONTINUE WHEN v_at.outcome IS NULL AND (v_at.work).cause = 'retrying';  -- a few retries need no action
        EXIT WHEN (v_at.work).task IS NULL AND v_stalls <> '{}' AND (v_at.outcome IS NULL OR v_worst IS NOT NULL);
        v_worst := coalesce(v_worst, v_at.outcome);
        v_stalls := v_stalls || queen._stalled_json(q, g, v_at.work, v_at.outcome, v_at.usual, p_running);
    END LOOP;
    RETURN v_stalls;
END $$;
