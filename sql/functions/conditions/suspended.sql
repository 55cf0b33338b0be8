-- Counts the suspended jobs by task and by what they wait for. A job with several waits counts under its first.

-- Each suspended job. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._each_suspension()
RETURNS TABLE (queue_id uuid, task text, kind text, waits_for text, since timestamptz, failing_since timestamptz)
LANGUAGE sql STABLE AS $$
    SELECT j.queue_id, coalesce(j.task, ''),
           CASE WHEN s.kind = 'join' THEN 'children' WHEN s.kind = 'attempt' THEN 'retry'
                WHEN NOT s.sleeps THEN 'signal' ELSE 'sleep' END,
           j.waits_for, coalesce(s.started_at, t.created_at),
           CASE WHEN s.kind = 'attempt' THEN least(coalesce(s.started_at, t.created_at),
                                                   queen._first_failure(j.errors, j.earlier_failures)) END
    FROM queen.log_timers t
    CROSS JOIN LATERAL (SELECT * FROM queen._find_job(t.tenant_id, t.queue COLLATE "default", t.job_id) OFFSET 0) j
    LEFT JOIN LATERAL (SELECT * FROM queen._step(j.run_id, j.waits_for) OFFSET 0) s ON true
    WHERE t.resumes AND j.waits_for IS NOT NULL
$$;

-- Updates suspended_stats, unless the last count is too recent for its size. Clients choose the names, so a task keeps
-- those of its 10 largest waits, and a queue those of 100 tasks.
CREATE OR REPLACE FUNCTION queen._count_suspended(p_now timestamptz) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    c_per_job CONSTANT interval := '10 ms';  -- see docs/performance.md
    c_free    CONSTANT integer := 1000;      -- so many are counted at every refresh
BEGIN
    IF queen._is_within((SELECT s.suspended_counted_at FROM queen.stats_state s),
                        ((SELECT sum(s.jobs) FROM queen.suspended_stats s) - c_free) * c_per_job, p_now) THEN
        RETURN;
    END IF;
    WITH waits AS (
        SELECT s.queue_id, s.task, s.kind, s.waits_for, count(*) AS jobs, min(s.since) AS oldest_at,
               count(*) FILTER (WHERE s.kind = 'retry' AND p_now - s.failing_since > (
                   SELECT queen._least_tolerance(q) FROM queen.queues q WHERE q.id = s.queue_id)) AS overdue,
               min(s.failing_since) AS failing_since,
               dense_rank() OVER (PARTITION BY s.queue_id ORDER BY s.task) <= 100 AS names_task,
               row_number() OVER (PARTITION BY s.queue_id, s.task ORDER BY count(*) DESC, min(s.since), s.waits_for)
                   <= 10 AS names_wait
        FROM queen._each_suspension() s GROUP BY 1, 2, 3, 4),
    counted AS (
        SELECT w.queue_id, CASE WHEN w.names_task THEN w.task ELSE '' END AS task, w.kind,
               CASE WHEN w.names_task AND w.names_wait THEN w.waits_for ELSE '' END AS waits_for,
               sum(w.jobs) AS jobs, min(w.oldest_at) AS oldest_at, sum(w.overdue) AS overdue,
               min(w.failing_since) AS failing_since
        FROM waits w GROUP BY 1, 2, 3, 4),
    changed AS MATERIALIZED (
        SELECT c.*
        FROM (SELECT queue_id, task, kind, waits_for, n.jobs, n.oldest_at, n.overdue, n.failing_since, o.ctid AS tid
              FROM counted n FULL JOIN queen.suspended_stats o USING (queue_id, task, kind, waits_for)
              WHERE (n.jobs, n.oldest_at, n.overdue, n.failing_since)
                    IS DISTINCT FROM (o.jobs, o.oldest_at, o.overdue, o.failing_since)) c,
             LATERAL (SELECT FROM queen.queues q WHERE q.id = c.queue_id FOR KEY SHARE SKIP LOCKED) q),
    gone AS (
        DELETE FROM queen.suspended_stats s
        WHERE s.ctid = ANY (ARRAY(SELECT c.tid FROM changed c WHERE c.jobs IS NULL)))
    INSERT INTO queen.suspended_stats
    SELECT c.queue_id, c.task, c.kind, c.waits_for, c.jobs, c.oldest_at, c.overdue, c.failing_since
    FROM changed c WHERE c.jobs IS NOT NULL
    ON CONFLICT (queue_id, task, kind, waits_for) DO UPDATE SET
        jobs = excluded.jobs, oldest_at = excluded.oldest_at, overdue = excluded.overdue,
        failing_since = excluded.failing_since;
    UPDATE queen.stats_state SET suspended_counted_at = p_now WHERE EXISTS (SELECT FROM queen.suspended_stats);
END $$;

-- Notes since when no worker has listed the task of some suspended jobs. It writes nothing while one does.
CREATE OR REPLACE FUNCTION queen._note_unlisted_tasks(p_now timestamptz) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    UPDATE queen.suspended_stats s SET unlisted_since = t.since
    FROM (SELECT t.queue_id, t.task, CASE WHEN l.at > p_now - interval '1 minute' THEN NULL
                                          ELSE coalesce(greatest(t.since, l.at), p_now) END AS since
          FROM (SELECT s.queue_id, s.task, min(s.unlisted_since) AS since
                FROM queen.suspended_stats s WHERE s.task <> '' GROUP BY 1, 2) t,
               LATERAL (SELECT queen._last_listed(q, t.task) AS at FROM queen.queues q
                        WHERE q.id = t.queue_id FOR KEY SHARE SKIP LOCKED) l) t
    WHERE s.queue_id = t.queue_id AND s.task = t.task AND s.unlisted_since IS DISTINCT FROM t.since;
END $$;

-- The tasks of suspended jobs that no worker has listed for an hour, in those of some queues that have live workers.
CREATE OR REPLACE FUNCTION queen._orphaned_tasks(p_qids uuid[], p_now timestamptz)
RETURNS TABLE (queue_id uuid, task text, jobs bigint, since timestamptz)
LANGUAGE plpgsql STABLE ROWS 1 AS $$
BEGIN
    RETURN QUERY
    SELECT t.* FROM (SELECT s.queue_id, s.task, sum(s.jobs)::bigint, min(s.unlisted_since)
                     FROM queen.suspended_stats s
                     WHERE s.queue_id = ANY (p_qids) AND s.unlisted_since < p_now - interval '1 hour' GROUP BY 1, 2) t,
                    LATERAL (SELECT q AS whole FROM queen.queues q WHERE q.id = t.queue_id OFFSET 0) q
    WHERE (SELECT w.live FROM queen._queue_workers(ARRAY[t.queue_id], p_now) w)
      AND (queen._last_listed(q.whole, t.task) > p_now - interval '1 hour') IS NOT TRUE;
END $$;

-- [{queue, taskName, kind, waitsFor, jobs, oldestAt}] for the largest waits of some queues.
CREATE OR REPLACE FUNCTION queen._suspended_jobs(p_qids uuid[]) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT to_jsonb(ARRAY(
        SELECT jsonb_build_object('queue', (SELECT q.name FROM queen.queues q WHERE q.id = s.queue_id),
                                  'taskName', nullif(s.task, ''), 'kind', s.kind, 'waitsFor', nullif(s.waits_for, ''),
                                  'jobs', s.jobs, 'oldestAt', queen._iso_ms(s.oldest_at))
        FROM queen.suspended_stats s WHERE s.queue_id = ANY (p_qids)
        ORDER BY s.jobs DESC, s.oldest_at, s.task, s.waits_for LIMIT 200))
$$;

-- [{queue, task, kind, jobs, age}] over all tenants, for the metrics. The name of a wait may contain an id, so it is
-- not a label.
CREATE OR REPLACE FUNCTION queen._suspended_series(p_limit integer, p_now timestamptz) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT coalesce(jsonb_agg(to_jsonb(l)), '[]')
    FROM (SELECT q.name AS queue, s.task, s.kind, sum(s.jobs) AS jobs,
                 greatest(extract(epoch FROM p_now - min(s.oldest_at)), 0) AS age
          FROM queen.suspended_stats s JOIN queen.queues q ON q.id = s.queue_id
          GROUP BY 1, 2, 3 ORDER BY 4 DESC, 1, 2, 3 LIMIT p_limit) l
$$;
