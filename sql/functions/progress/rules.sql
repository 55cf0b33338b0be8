-- The conditions `stalled` and `falling_behind`. docs/api/conditions.md states the rules. All thresholds are guesses.

-- Nothing in the queue is stalled before it has waited this long. A rate allows pauses between starts.
CREATE OR REPLACE FUNCTION queen._least_tolerance(q queen.queues) RETURNS interval
LANGUAGE sql IMMUTABLE AS $$
    SELECT coalesce(make_interval(secs => nullif(q.tolerated_wait_seconds, 0)),
                    interval '5 minutes' + coalesce((queen._queue_limits(q)).period, 2 * q.rate_gap, '0'))
$$;

CREATE OR REPLACE FUNCTION queen._tolerance(q queen.queues, p_usual interval, p_timeout interval) RETURNS interval
LANGUAGE sql IMMUTABLE AS $$
    SELECT greatest(queen._least_tolerance(q),
                    CASE WHEN q.tolerated_wait_seconds = 0 THEN coalesce(3 * p_usual, p_timeout) END)
$$;

-- The work that waits, and since when none of it has made progress. The planner inlines this.
--
-- The tasks of undelivered jobs are unknown. They wait for the running tasks if nothing in the group finishes, or if
-- those block their key.
CREATE OR REPLACE FUNCTION queen._waiting_work(
    q queen.queues, g queen.group_progress, d queen.due_work, p_running queen.running_job[])
RETURNS SETOF queen.waiting_work
LANGUAGE sql STABLE AS $$
    SELECT w.cause, w.task,
           greatest(w.since, CASE WHEN w.task IS NULL OR g.consumer_group <> queen._queue_mode() THEN g.progress_at
                                  ELSE queen._last_progress(q.id, w.task) END),
           nullif(d.jobs, 0), w.timeout, jsonb_build_object('hold', CASE WHEN w.cause = 'hold' THEN d.hold END)
    FROM (SELECT CASE WHEN d.since IS NOT NULL THEN greatest(d.since, g.progress_at) END AS since) idle,
         LATERAL (
             SELECT 'running', r.task,
                    least(idle.since,
                          min(greatest(r.blocked_since, r.started_at)) FILTER (WHERE r.blocked_since IS NOT NULL)),
                    max(r.timeout)
             FROM unnest(p_running) r GROUP BY r.task
             UNION ALL
             SELECT 'hanging', r.task, min(r.started_at), max(r.timeout)
             FROM unnest(p_running) r WHERE r.task IS NOT NULL AND q.tolerated_wait_seconds = 0 GROUP BY r.task
             UNION ALL
             SELECT CASE WHEN d.hold IS NULL THEN 'idle' ELSE 'hold' END, queen._only_task(q.id), idle.since, NULL
             WHERE d.hold IS NOT NULL OR d.busy IS NULL
             UNION ALL
             SELECT CASE WHEN d.hold IS NULL THEN 'postponed' ELSE 'hold' END, nullif(p.key, ''), p.value::timestamptz,
                    (SELECT max(r.timeout) FROM unnest(p_running) r  -- they may be waiting for a long job
                     WHERE r.task = p.key AND r.started_at < g.checked_at - interval '1 minute')
             FROM jsonb_each_text(g.postponed) p) w (cause, task, since, timeout)
    WHERE w.since IS NOT NULL
    UNION ALL
    SELECT * FROM queen._failing_hooks(q, g.consumer_group, d.open) h
    WHERE q.name LIKE queen._notice_queue('%') AND h.since IS NOT NULL
    UNION ALL
    SELECT * FROM queen._blocked_key(q, g.consumer_group, g.checked_at) WHERE q.ordering <> 'none'
    UNION ALL
    SELECT * FROM queen._skipping_schedules(q, p_running) WHERE g.consumer_group = queen._queue_mode()
$$;

-- False if _waiting_work cannot have a row that is old enough. This spares a healthy backlog half the cost of a check.
CREATE OR REPLACE FUNCTION queen._may_stall(q queen.queues, g queen.group_progress, d queen.due_work) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (g.checked_at - queen._least_tolerance(q) > ANY (g.progress_at || d.blocked_since)) IS TRUE
        OR g.postponed IS NOT NULL OR q.name LIKE queen._notice_queue('%')
        OR EXISTS (SELECT FROM queen.log_timers t WHERE t.queue = q.name COLLATE "C" AND t.skipped_at IS NOT NULL)
        OR EXISTS (SELECT FROM queen._first_runs(d.busy, g.consumer_group, 'leased', g.checked_at) r
                   WHERE r.charged_at < g.checked_at - queen._least_tolerance(q))
        OR q.ordering <> 'none' AND EXISTS (SELECT FROM queen._blocked_key(q, g.consumer_group, g.checked_at));
END $$;

-- A condition for each stalled task, with its most specific cause. Work of an unknown task counts only if it is alone.
CREATE OR REPLACE FUNCTION queen._stalls(
    q queen.queues, g queen.group_progress, d queen.due_work, p_running queen.running_job[])
RETURNS jsonb[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_stalls jsonb[] := '{}';
    v_at     record;
BEGIN
    FOR v_at IN
        SELECT DISTINCT ON (w.task) w AS work, u.usual, t.tolerance
        FROM queen._waiting_work(q, g, d, p_running) w, queen._usual_duration(q.id, w.task) AS u (usual),
             queen._tolerance(q, u.usual, w.timeout) AS t (tolerance)
        WHERE g.checked_at - greatest(w.since, g.excused_at) > t.tolerance
        ORDER BY w.task, array_position('{hold,hook,schedule,postponed,running,idle,blocked,hanging}', w.cause), w.since
    LOOP
        EXIT WHEN (v_at.work).task IS NULL AND v_stalls <> '{}';
        v_stalls := v_stalls || queen._stalled_json(q, g, v_at.work, v_at.usual, v_at.tolerance, p_running);
    END LOOP;
    RETURN v_stalls;
END $$;

-- The samples of the last p_minutes, newest first; null if they do not reach back that far. There are fewer than one a
-- minute while many groups take turns.
CREATE OR REPLACE FUNCTION queen._recent_samples(p_samples queen.progress_sample[], p_minutes integer)
RETURNS queen.progress_sample[]
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    v_span interval := (p_minutes - 2) * interval '1 minute' + queen._check_interval();
BEGIN
    FOR i IN 3 .. coalesce(cardinality(p_samples), 0) LOOP
        IF (p_samples[1]).at - (p_samples[i]).at >= v_span THEN
            RETURN p_samples[:i];
        END IF;
    END LOOP;
    RETURN NULL;
END $$;

-- Whether the due jobs and their wait have grown from each third of the samples to the next, while jobs finished.
-- Both the peaks and the troughs must rise, so that a batch that drains does not count.
CREATE OR REPLACE FUNCTION queen._keeps_growing(p_samples queen.progress_sample[]) RETURNS boolean
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    v_count integer := cardinality(p_samples);
BEGIN
    IF ((p_samples[1]).due > (p_samples[v_count]).due) IS NOT TRUE THEN
        RETURN false;
    END IF;
    RETURN (WITH periods AS (
                SELECT (3 * s.ordinality - 1) / v_count AS age, min(s.due) AS trough, max(s.due) AS peak,
                       max(s.at - s.due_since) AS wait, max(s.progress_at) AS progress_at
                FROM unnest(p_samples) WITH ORDINALITY s GROUP BY 1)
            SELECT count(*) = 2 FROM periods n JOIN periods o ON o.age = n.age + 1
            WHERE n.trough > o.trough AND n.peak > o.peak AND n.wait > o.wait AND n.progress_at > o.progress_at);
END $$;

-- How many jobs a group has finished since a sample. Its counter falls when partitions are deleted, and the task
-- statistics lack unnamed jobs, so the larger count is the better one.
CREATE OR REPLACE FUNCTION queen._finished_since(g queen.group_progress, s queen.progress_sample) RETURNS bigint
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN greatest(0, g.finished - s.finished, (
        SELECT sum(m.completed) FROM queen.task_minutes m
        WHERE g.consumer_group = queen._queue_mode() AND m.queue_id = g.queue_id AND m.minute >= s.at));
END $$;

-- Since when a group has been falling behind; null if it is not.
CREATE OR REPLACE FUNCTION queen._behind_since(q queen.queues, g queen.group_progress, d queen.due_work)
RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
DECLARE
    -- In minutes. Longer windows find slow jobs, and arrivals in bursts.
    c_windows CONSTANT integer[] := '{6,15,60}';
    v_window  integer;
    v_samples queen.progress_sample[];
    v_first   queen.progress_sample;
BEGIN
    IF q.tolerated_wait_seconds > 0 THEN
        RETURN CASE WHEN g.checked_at - d.since > queen._least_tolerance(q) THEN coalesce(g.behind_since, d.since) END;
    ELSIF (g.checked_at - d.since >= interval '2 minutes') IS NOT TRUE THEN
        RETURN NULL;
    END IF;
    FOREACH v_window IN ARRAY c_windows LOOP
        v_samples := queen._recent_samples(g.samples, v_window);
        EXIT WHEN v_samples IS NULL;
        v_first := v_samples[cardinality(v_samples)];
        IF v_window = c_windows[1] AND g.behind_since IS NOT NULL AND d.jobs > v_first.due THEN
            RETURN g.behind_since;
        END IF;
        CONTINUE WHEN NOT queen._keeps_growing(v_samples);
        -- A rate exists to spread bursts, so a queue that uses all of it gets the longest window.
        CONTINUE WHEN v_window < c_windows[3]
                      AND (queen._finished_since(g, v_first) + 1) * q.rate_gap >= 0.8 * (g.checked_at - v_first.at);
        RETURN coalesce(g.behind_since, v_first.due_since, v_first.at);
    END LOOP;
    RETURN NULL;
END $$;
