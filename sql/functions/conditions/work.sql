-- Reads what a consumer group has waiting and running. Apart from one pass over the partitions, each read is bounded.

-- Whether the next message of a cumulative cursor was postponed, and still waits or has just been delivered again.
CREATE OR REPLACE FUNCTION queen._was_postponed(c queen.log_consumers) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT c.unfinished IS NULL AND c.attempt_offset = c.committed + 1 AND c.lease_expires_at IS NOT NULL
           AND CASE WHEN c.batch_end IS NULL THEN c.attempt_count = 0
                    ELSE c.attempt_count = 1 AND c.prior_attempt_offset = c.attempt_offset END
$$;

-- The jobs that would run if there were room for them.
--
-- A key's rate and an operator's hold excuse its waiting. So do its running limit and a worker's hold, as long as they
-- restrain one key, or only a few of the active ones: the cause then lies with those customers. A hold counts for a
-- minute after its end, because the next job may renew it.
CREATE OR REPLACE FUNCTION queen._due_jobs(q queen.queues, p_group text, p_now timestamptz) RETURNS queen.due_jobs
LANGUAGE plpgsql STABLE AS $$
DECLARE
    c_listed CONSTANT integer := 20;
    v_recent timestamptz := p_now - interval '1 minute';
    v_pids   uuid[] := queen._partitions_with_backlog(q.id, p_now);
    v_work   queen.due_jobs;
BEGIN
    WITH keys AS MATERIALIZED (
        SELECT f.pid, f.backlog - f.processing - f.delayed AS jobs, f.processing > 0 AS busy, k.held, k.is_full,
               f.shared, (f.cursor).unfinished > 0 OR (f.cursor).expiries > 0 AS open, (f.cursor).expiries,
               (f.cursor).throttled_until, queen._was_postponed(f.cursor) AS was_postponed,
               coalesce((f.cursor).unfinished > f.processing,
                        (f.cursor).retry_offset = f.done + 1 OR (f.cursor).attempt_offset = f.done + 1
                        AND (f.cursor).attempt_count > (f.processing > 0)::integer) AS returned,
               (f.cursor).unfinished > 0 AS has_runs,
               f.name <> 'Default' AND (k.held OR k.is_full) AS restrained,
               (SELECT s.at FROM queen._runnable_since(f.pid, f.cursor, f.done, p_now, true) AS r (at),
                     greatest(r.at + make_interval(secs => q.delayed_processing),
                              f.newest_at + make_interval(secs => nullif(q.window_buffer, 0)),
                              CASE WHEN NOT f.shared AND NOT f.held THEN (f.cursor).lease_expires_at END,
                              CASE WHEN NOT k.held THEN (f.cursor).limited_until END) AS s (at)
                WHERE r.at IS NOT NULL AND s.at <= p_now) AS since
        FROM (SELECT * FROM queen._group_figures(q.id, p_group, p_now, v_pids) f WHERE f.backlog > 0 OFFSET 0) f,
             queen._key_rules(q, f.name) l,
             LATERAL (SELECT queen._is_live((f.cursor).throttled_until, v_recent) AS held,
                             (f.processing >= l.running) IS TRUE AS is_full) k
        WHERE NOT queen._is_on_hold(l)),
    restraint AS (
        SELECT count(*) >= 3 AND 2 * count(*) >= (
                   SELECT count(*) FROM queen.log_partitions p
                   WHERE p.queue_id = q.id AND p.last_write_at > p_now - interval '15 minutes')
               OR count(*) FILTER (WHERE k.held) = (SELECT greatest(count(*), 2) FROM keys) AND NOT EXISTS (
                   SELECT FROM queen.log_partitions p
                   WHERE p.queue_id = q.id AND p.last_write_at > p_now - interval '15 minutes'
                     AND p.id NOT IN (SELECT h.pid FROM keys h)) AS is_general
        FROM keys k WHERE k.restrained)
    SELECT coalesce(sum(k.jobs) FILTER (WHERE k.counts AND k.since IS NOT NULL), 0),
           min(k.since) FILTER (WHERE k.counts),
           CASE WHEN bool_or(k.counts AND k.held) THEN jsonb_build_object(
               'until', queen._iso_ms(max(k.throttled_until)), 'keys', count(*) FILTER (WHERE k.held)) END,
           (array_agg(k.pid ORDER BY k.since, k.pid) FILTER (WHERE k.busy))[:c_listed],
           (array_agg(CASE WHEN k.is_full OR NOT k.shared THEN k.since END ORDER BY k.since, k.pid)
            FILTER (WHERE k.busy))[:c_listed],
           (array_agg(k.pid ORDER BY k.expiries DESC NULLS LAST, k.since)
            FILTER (WHERE k.counts AND (k.open OR k.was_postponed)))[:c_listed],
           array_agg(k.pid) FILTER (WHERE (k.has_runs OR k.returned) AND (k.counts OR NOT k.held)),
           bool_or(k.returned OR k.was_postponed) IS TRUE
    INTO v_work
    FROM (SELECT k.*, r.is_general OR NOT k.restrained AS counts FROM keys k, restraint r) k;
    IF queen._is_live(q.throttled_until, v_recent) THEN
        v_work.hold := coalesce((
            SELECT jsonb_build_object('until', queen._iso_ms(l.throttled_until)) FROM queen.group_limits l
            WHERE l.queue_id = q.id AND l.consumer_group = p_group AND l.throttled_until > v_recent), v_work.hold);
    END IF;
    RETURN v_work;
END $$;

-- The first runs of some partitions that have a state and become visible after p_from. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._first_runs(p_pids uuid[], p_group text, p_state text, p_from timestamptz)
RETURNS SETOF queen.log_runs
LANGUAGE sql STABLE AS $$
    SELECT r.* FROM unnest(p_pids) AS u (pid), queen._cursor(u.pid, p_group) c,
         generate_series(0, coalesce((c.whole).top_priority, 0)) p,
         LATERAL (SELECT * FROM queen._runs_visible(c.whole, p, p_state, p_from, 'infinity') LIMIT 100) r
$$;

-- The libraries' default. It applies to a consumer that reports none.
CREATE OR REPLACE FUNCTION queen._default_timeout() RETURNS interval
LANGUAGE sql IMMUTABLE AS $$ SELECT interval '1 hour' $$;

-- Some of the longest leases' jobs. SQL cannot read a message, so the task of an untracked job comes from its worker's
-- report, or else from the queue's history. A report lists only ten jobs, so it may leave out others of the same task.
CREATE OR REPLACE FUNCTION queen._running_jobs(q queen.queues, p_group text, d queen.due_jobs, p_now timestamptz)
RETURNS queen.running_job[]
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN ARRAY(
        WITH reported AS MATERIALIZED (
            SELECT j."partitionId" AS pid, j."offset", j."taskName" AS task,
                   jsonb_array_length(w.report -> 'jobs') >= 10 AS is_cut,
                   CASE WHEN j."timeoutMs" > 0 THEN least(j."timeoutMs", 1e12) * interval '1 ms' END AS timeout
            FROM queen.workers w, jsonb_to_recordset(w.report -> 'jobs')
                 AS j (queue text, "partitionId" text, "offset" bigint, "taskName" text, "timeoutMs" bigint)
            WHERE w.tenant_id = q.tenant_id AND q.name = ANY (w.queues) AND j.queue = q.name),
        leased AS (
            SELECT r.partition_id, o.pos, r.lease, r.task, coalesce(r.charged_at, r.first_at) AS at
            FROM (SELECT * FROM queen._first_runs(d.busy, p_group, 'leased', p_now) r ORDER BY r.charged_at LIMIT 10) r,
                 -- With ordering, the rest of a batch waits for its first job.
                 generate_series(lower(r.offsets), lower(r.offsets) + CASE q.ordering WHEN 'none' THEN 9 ELSE 0 END)
                     AS o (pos)
            WHERE r.offsets @> o.pos
            UNION ALL
            SELECT u.pid, c.committed + 1, (c.whole).worker_id, NULL, (c.whole).lease_acquired_at
            FROM unnest(d.busy) AS u (pid), queen._cursor(u.pid, p_group) c WHERE queen._is_leased(c.whole, p_now)
            ORDER BY 5, 1, 2 LIMIT 10)
        SELECT ROW(coalesce(r.task, j.task, l.task,
                            (SELECT t.task FROM queen._only_task(q.id) AS t (task)
                             WHERE (SELECT bool_or(o.is_cut) AND bool_and(o.task IS NOT DISTINCT FROM t.task)
                                    FROM reported o WHERE o.pid IS NOT NULL) IS NOT FALSE)),
                   l.at, coalesce(r.timeout, (SELECT max(o.timeout) FROM reported o), queen._default_timeout()),
                   d.blocked_since[array_position(d.busy, l.partition_id)], l.partition_id, l.pos, j.job_id,
                   l.lease)::queen.running_job
        FROM leased l
        LEFT JOIN LATERAL queen._job_at(l.partition_id, l.pos) j ON true
        LEFT JOIN LATERAL (SELECT * FROM reported r WHERE r."offset" = l.pos AND r.pid = l.partition_id::text
                           LIMIT 1) r ON true
        ORDER BY l.at, l.pos);
END $$;

-- For each task whose jobs keep being postponed, when the first of them was due again. p_before is the last result. A
-- job that is postponed for over ten minutes counts as scheduled. Unknown tasks have their own condition.
CREATE OR REPLACE FUNCTION queen._postponed_tasks(p_pids uuid[], p_group text, p_before jsonb, p_now timestamptz)
RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_recent    timestamptz := p_now - interval '1 minute';
    v_scheduled timestamptz := p_now + interval '10 minutes';
BEGIN
    RETURN (SELECT jsonb_object_agg(t.task, coalesce(p_before -> t.task, to_jsonb(t.due_at)))
            FROM (SELECT coalesce(r.task, '') AS task, min(r.due_at) AS due_at
                  FROM (SELECT r.task, r.error_type, coalesce(r.charged_at, r.visible_at) AS due_at
                        FROM queen._first_runs(p_pids, p_group, 'released', v_recent) r
                        WHERE r.attempts = 0 AND r.visible_at <= v_scheduled
                        UNION ALL
                        SELECT r.task, r.error_type, r.charged_at
                        FROM queen._first_runs(p_pids, p_group, 'leased', p_now) r
                        WHERE p_before IS NOT NULL AND r.attempts = 1
                          AND r.charged_at > greatest(r.first_at, v_recent)
                        UNION ALL
                        SELECT NULL, NULL, d.at
                        FROM unnest(p_pids) AS u (pid), queen._cursor(u.pid, p_group) c,
                             coalesce((c.whole).lease_acquired_at, (c.whole).lease_expires_at) AS d (at)
                        WHERE queen._was_postponed(c.whole) AND d.at BETWEEN v_recent AND v_scheduled
                          AND ((c.whole).batch_end IS NULL OR p_before IS NOT NULL)) r
                  WHERE r.error_type IS DISTINCT FROM 'UnknownTask' GROUP BY 1 ORDER BY 1 LIMIT 20) t);
END $$;

CREATE OR REPLACE FUNCTION queen._has_skipped(q queen.queues) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN EXISTS (SELECT FROM queen.log_timers t WHERE t.queue = q.name COLLATE "C" AND t.skipped_at IS NOT NULL);
END $$;

-- The schedules that skip occurrences because their last job has started and not finished. A job that has not started
-- is part of the queue's due work, and a suspended one has made progress.
CREATE OR REPLACE FUNCTION queen._skipped_work(q queen.queues, p_running queen.running_job[])
RETURNS SETOF queen.unfinished_work
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN QUERY
    SELECT 'schedule', j.task, (s.run).first_at, NULL::bigint, true, 0::bigint,
           CASE WHEN s.state = 'running' AND (s.run).failures = 0 THEN coalesce(
               (SELECT max(r.timeout) FROM unnest(p_running) r WHERE r.task = j.task), queen._default_timeout()) END,
           jsonb_build_object('schedule', jsonb_build_object(
               'timerKey', t.timer_key, 'jobId', queen._shown_job_id(j.job_id), 'skipped', t.skipped))
    FROM (SELECT * FROM queen.log_timers t WHERE t.queue = q.name COLLATE "C" AND t.skipped_at IS NOT NULL OFFSET 0) t,
         LATERAL (SELECT j AS whole, j.* FROM queen.jobs j WHERE j.queue_id = q.id AND j.job_id = t.job_id OFFSET 0) j,
         queen._job_status(j.whole) s
    WHERE t.tenant_id = q.tenant_id AND t.paused IS NOT TRUE AND t.skipped_at > coalesce(t.last_at, '-infinity')
      AND (s.run).first_at IS NOT NULL
    ORDER BY 3 LIMIT 20;
END $$;
