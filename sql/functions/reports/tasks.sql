-- What the tasks and groups of a queue have done lately.

-- Adds a broker's counts to the current minute. Lock order: queues, skipping those that are being deleted, then rows
-- by key.
CREATE OR REPLACE FUNCTION queen.record_tasks_v1(
    p_counts queen.task_counts[], p_buckets queen.task_bucket[] DEFAULT '{}', p_dropped bigint[] DEFAULT '{}')
RETURNS void
LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
    INSERT INTO queen.task_minutes AS m
        (queue_id, minute, completed, failed, dead, timed, duration_ms, longest_ms, started, wait_ms, task, error_type,
         durations, waits, dropped)
    SELECT q.id, date_trunc('minute', now.at), c.completed, c.failed, c.dead, c.timed, c.duration_ms, c.longest_ms,
           c.started, c.wait_ms, c.task, c.error_type, coalesce(h.durations, 0), coalesce(h.waits, 0),
           coalesce(p_dropped[c.ordinality], 0)
    FROM queen._clock() AS now (at), unnest(p_counts) WITH ORDINALITY c
    LEFT JOIN (SELECT b.line, sum(queen._histogram(b.bucket, b.durations)) AS durations,
                      sum(queen._histogram(b.bucket, b.waits)) AS waits
               FROM unnest(p_buckets) b GROUP BY b.line) h ON h.line = c.ordinality,
         LATERAL (SELECT q.id FROM queen.queues q WHERE q.tenant_id = c.tenant AND q.name = c.queue
                  FOR KEY SHARE SKIP LOCKED) q
    ORDER BY q.id, c.task, c.error_type
    ON CONFLICT (queue_id, minute, task, error_type) DO UPDATE SET
        completed = m.completed + excluded.completed, failed = m.failed + excluded.failed,
        dead = m.dead + excluded.dead, dropped = m.dropped + excluded.dropped,
        timed = m.timed + excluded.timed, duration_ms = m.duration_ms + excluded.duration_ms,
        longest_ms = greatest(m.longest_ms, excluded.longest_ms), started = m.started + excluded.started,
        wait_ms = m.wait_ms + excluded.wait_ms, durations = m.durations + excluded.durations,
        waits = m.waits + excluded.waits;
END $$;

-- The same for groups, whose names are in the field `task`. A broker sums the groups that it has no room for as
-- __other__, which says nothing about any of them.
CREATE OR REPLACE FUNCTION queen.record_groups_v1(p_counts queen.task_counts[]) RETURNS void
LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
    INSERT INTO queen.group_minutes AS m
        (queue_id, minute, completed, failed, dead, timed, longest_ms, consumer_group, error_type)
    SELECT q.id, date_trunc('minute', now.at), c.completed, c.failed, c.dead, c.timed, c.longest_ms, c.task,
           c.error_type
    FROM queen._clock() AS now (at), unnest(p_counts) c,
         LATERAL (SELECT q.id FROM queen.queues q WHERE q.tenant_id = c.tenant AND q.name = c.queue
                  FOR KEY SHARE SKIP LOCKED) q
    WHERE c.task <> '__other__'
    ORDER BY q.id, c.task, c.error_type
    ON CONFLICT (queue_id, minute, consumer_group, error_type) DO UPDATE SET
        completed = m.completed + excluded.completed, failed = m.failed + excluded.failed,
        dead = m.dead + excluded.dead, timed = m.timed + excluded.timed,
        longest_ms = greatest(m.longest_ms, excluded.longest_ms);
END $$;

-- The attempts of the last 15 minutes, for each task and group. Without task names, the whole queue also counts as one
-- task, whose group is null. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._recent_attempts(p_qid uuid, p_now timestamptz)
RETURNS TABLE (consumer_group text, task text, error_type text, failed numeric, completed numeric)
LANGUAGE sql STABLE AS $$
    WITH named AS (
        SELECT queen._queue_mode(), m.task, m.error_type, sum(m.failed), sum(m.completed) FROM queen.task_minutes m
        WHERE m.queue_id = p_qid AND m.minute > p_now - interval '15 minutes' GROUP BY 2, 3)
    TABLE named
    UNION ALL
    SELECT m.consumer_group, NULL, m.error_type, sum(m.failed), sum(m.completed) FROM queen.group_minutes m
    WHERE m.queue_id = p_qid AND m.minute > p_now - interval '15 minutes' GROUP BY 1, 3
    UNION ALL
    SELECT NULL, NULL, NULL, sum(m.ack_failed), sum(m.ack_completed) FROM queen.queue_minutes m
    WHERE m.queue_id = p_qid AND m.minute > p_now - interval '15 minutes' AND NOT EXISTS (TABLE named)
$$;

-- The tasks of a queue whose leases keep expiring. One dead worker also loses many leases, but of tasks that otherwise
-- complete. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._crashing_tasks(p_qid uuid, p_now timestamptz) RETURNS TABLE (task text, failed bigint)
LANGUAGE sql STABLE AS $$
    SELECT m.task, sum(m.failed)::bigint FROM queen.task_minutes m
    WHERE m.queue_id = p_qid AND m.minute > p_now - interval '15 minutes' GROUP BY m.task
    HAVING sum(m.failed) FILTER (WHERE m.error_type = 'LeaseExpired') >= greatest(3, sum(m.completed) / 9)
$$;

-- The task, or else the group, that keeps failing most, with its most common error type; no row if none does. It keeps
-- failing if a tenth of its recent attempts and at least five have failed. Expired leases have their own condition.
-- The planner inlines this.
CREATE OR REPLACE FUNCTION queen._most_failing(p_qid uuid, p_now timestamptz)
RETURNS TABLE (consumer_group text, task text, error_type text, failed bigint, completed bigint)
LANGUAGE sql STABLE AS $$
    SELECT t.consumer_group, t.task, nullif((array_agg(t.error_type ORDER BY t.failed DESC))[1], ''),
           sum(t.failed)::bigint, sum(t.completed)::bigint
    FROM queen._recent_attempts(p_qid, p_now) t WHERE t.error_type IS DISTINCT FROM 'LeaseExpired'
    GROUP BY t.consumer_group, t.task HAVING sum(t.failed) >= greatest(5, sum(t.completed) / 9)
    ORDER BY t.task IS NULL, t.consumer_group IS NULL, 4 DESC LIMIT 1
$$;

CREATE OR REPLACE FUNCTION queen._task_percentiles(p_durations numeric, p_longest_ms bigint, p_waits numeric)
RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT jsonb_build_object(
        'durationP50Ms', CASE WHEN p_durations > 0 THEN least(queen._percentile(p_durations, 0.5), p_longest_ms) END,
        'durationP95Ms', CASE WHEN p_durations > 0 THEN least(queen._percentile(p_durations, 0.95), p_longest_ms) END,
        'waitP50Ms', queen._percentile(p_waits, 0.5), 'waitP95Ms', queen._percentile(p_waits, 0.95))
$$;

-- {from, stepMinutes, tasks, truncated, suspended} for the last p_minutes of one queue or, with null, of all. The tasks
-- with the most failures come first. Each has its totals, its error types, and a series of at most 60 steps.
CREATE OR REPLACE FUNCTION queen.report_tasks_v1(p_tenant uuid, p_queue text, p_minutes integer) RETURNS jsonb
LANGUAGE plpgsql STABLE SET enable_seqscan = off AS $$
DECLARE
    c_tasks CONSTANT integer := 200;
    v_step  interval := make_interval(mins => (p_minutes + 59) / 60);
    v_from  timestamptz := date_trunc('minute', queen._clock()) - make_interval(mins => p_minutes - 1);
BEGIN
    RETURN (
        WITH sums AS (
            SELECT m.queue_id, m.task, date_bin(v_step, m.minute, v_from) AS at, m.error_type,
                   sum(m.failed) AS failed, sum(m.completed) AS completed, jsonb_build_object(
                       'completed', sum(m.completed), 'failed', sum(m.failed), 'deadLettered', sum(m.dead),
                       'durationMs', round(sum(m.duration_ms) / nullif(sum(m.timed), 0)),
                       'longestMs', max(m.longest_ms) FILTER (WHERE m.timed > 0),
                       'waitMs', round(sum(m.wait_ms) / nullif(sum(m.started), 0))) AS figures,
                   sum(m.durations) AS durations, sum(m.waits) AS waits, max(m.longest_ms) AS longest_ms
            FROM unnest(queen._queue_ids(p_tenant, p_queue)) AS q (id),
                 LATERAL (SELECT * FROM queen.task_minutes m WHERE m.queue_id = q.id AND m.minute >= v_from OFFSET 0) m
            GROUP BY m.queue_id, m.task, GROUPING SETS ((), (3), (4))),
        tasks AS (
            SELECT row_number() OVER (ORDER BY max(s.failed) DESC, max(s.completed) DESC, s.task) AS n,
                   jsonb_agg(s.figures) FILTER (WHERE s.at IS NULL AND s.error_type IS NULL) -> 0 || jsonb_build_object(
                       'queue', (SELECT q.name FROM queen.queues q WHERE q.id = s.queue_id), 'taskName', s.task,
                       'lastCompletedAt', (SELECT queen._iso_ms(m.minute)
                                           FROM queen._completed_minutes(s.queue_id, s.task, 'infinity') m LIMIT 1),
                       'errorTypes', coalesce(jsonb_agg(
                           jsonb_build_object('errorType', nullif(s.error_type, ''), 'failed', s.failed)
                           ORDER BY s.failed DESC) FILTER (WHERE s.error_type IS NOT NULL AND s.failed > 0), '[]'),
                       'series', jsonb_agg(s.figures || jsonb_build_object('at', queen._iso_ms(s.at)) ORDER BY s.at)
                                 FILTER (WHERE s.at IS NOT NULL)) AS task,
                   -- The totals are the largest of the sums.
                   max(s.durations) AS durations, max(s.waits) AS waits, max(s.longest_ms) AS longest_ms
            FROM sums s GROUP BY s.queue_id, s.task)
        SELECT jsonb_build_object(
            'from', queen._iso_ms(v_from), 'stepMinutes', (p_minutes + 59) / 60, 'truncated', count(*) > c_tasks,
            'suspended', queen._suspended_jobs(queen._queue_ids(p_tenant, p_queue)),
            'tasks', coalesce(jsonb_agg(t.task || queen._task_percentiles(t.durations, t.longest_ms, t.waits)
                                        ORDER BY t.n) FILTER (WHERE t.n <= c_tasks), '[]'))
        FROM tasks t);
END $$;
