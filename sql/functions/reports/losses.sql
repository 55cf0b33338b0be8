-- Reports the work that ends without being done: jobs that die or expire, and messages that retention removes unread.

-- The first of the last 15 minutes.
CREATE OR REPLACE FUNCTION queen._recent_from(p_now timestamptz) RETURNS timestamptz
LANGUAGE sql STABLE AS $$ SELECT date_trunc('minute', p_now) - interval '14 minutes' $$;

-- The newest dead letters from p_from on. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._letters_since(p_qid uuid, p_from timestamptz) RETURNS SETOF queen.log_dlq
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.log_dlq l WHERE l.queue_id = p_qid AND l.failed_at >= p_from
    ORDER BY l.failed_at DESC LIMIT 1000
$$;

-- It reads the tenant's schedules, and not the queue's timers, which may be millions.
CREATE OR REPLACE FUNCTION queen._scheduled_tasks(p_qid uuid) RETURNS text[]
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN ARRAY(SELECT DISTINCT t.task FROM queen.queues q, queen._matching_schedules(q.tenant_id, q.name, NULL) s,
                        LATERAL (SELECT t.task FROM queen.log_timers t WHERE t.ctid = s.tid OFFSET 0) t
                 WHERE q.id = p_qid AND t.task IS NOT NULL);
END $$;

-- The tasks and groups that have had a failure in the last 15 minutes. Their losses count over that time, or since
-- their last completion if that is longer ago. An occurrence of a schedule that completes replaces those that expired.
CREATE OR REPLACE FUNCTION queen._loss_windows(p_qid uuid, p_now timestamptz)
RETURNS TABLE (consumer_group text, task text, since timestamptz, excuses_expiry boolean)
LANGUAGE sql STABLE AS $$
    SELECT w.consumer_group, w.task, least(c.until, queen._recent_from(p_now)),
           CASE WHEN w.has_expired AND c.until > queen._recent_from(p_now)
                THEN w.task = ANY ((SELECT queen._scheduled_tasks(p_qid))::text[]) END IS TRUE
    FROM (SELECT queen._queue_mode() AS consumer_group, m.task, bool_or(m.error_type = 'Expired') AS has_expired
          FROM queen.task_minutes m
          WHERE m.queue_id = p_qid AND m.minute >= queen._recent_from(p_now) AND m.failed > 0 GROUP BY m.task
          UNION ALL
          SELECT m.consumer_group, NULL, false FROM queen.group_minutes m
          WHERE m.queue_id = p_qid AND m.minute >= queen._recent_from(p_now) AND m.failed > 0
          GROUP BY m.consumer_group) w,
         queen._completed_until(p_qid, w.consumer_group, w.task) AS c (until)
$$;

-- Those of them that have lost most of their jobs. is_recent says that all those jobs ended in the last 15 minutes.
-- The statistics lack the jobs that died without an ack, so the newest dead letters count too. They count a job
-- at each of its deaths, so after a replay the dead letters alone give the number, unless there are too many to read.
CREATE OR REPLACE FUNCTION queen._dying_work(p_qid uuid, p_now timestamptz)
RETURNS TABLE (consumer_group text, task text, error_type text, error text, dead bigint, completed bigint,
               is_recent boolean)
LANGUAGE plpgsql STABLE ROWS 1 AS $$
BEGIN
    RETURN QUERY
    WITH windows AS MATERIALIZED (SELECT * FROM queen._loss_windows(p_qid, p_now)),
    letters AS MATERIALIZED (
        SELECT w.consumer_group, w.task, count(*) AS dead, min(l.failed_at) AS first,
               min(l.error) FILTER (WHERE w.task IS NULL) AS error,
               bool_or(starts_with(l.transaction_id, 'dlq:')) AND sum(count(*)) OVER () < 1000 AS has_replays
        FROM queen._letters_since(p_qid, (SELECT min(w.since) FROM windows w)) l
        JOIN windows w ON w.consumer_group = l.consumer_group AND coalesce(w.task, '') = CASE
            WHEN queen._counts_by_task(l.consumer_group, l.task) THEN l.task ELSE '' END
        WHERE l.failed_at >= w.since AND (w.excuses_expiry AND l.error_type = 'Expired') IS NOT TRUE
        GROUP BY 1, 2)
    SELECT w.consumer_group, w.task, s.error_type, queen._error_line(l.error),
           CASE WHEN l.has_replays THEN l.dead ELSE greatest(s.dead, l.dead) END, s.completed,
           least(s.first, l.first) >= queen._recent_from(p_now)
    FROM windows w
    LEFT JOIN letters l ON l.consumer_group = w.consumer_group AND l.task IS NOT DISTINCT FROM w.task,
         LATERAL (SELECT nullif((array_agg(e.error_type ORDER BY e.dead DESC, e.failed DESC))[1], '') AS error_type,
                         sum(e.dead)::bigint AS dead, sum(e.completed)::bigint AS completed, min(e.first) AS first
                  FROM (SELECT m.error_type, sum(m.dead) AS dead, sum(m.failed) AS failed,
                               sum(m.completed) AS completed, min(m.minute) FILTER (WHERE m.dead > 0) AS first
                        FROM queen._minutes_of(p_qid, w.consumer_group, w.task, w.since) m
                        WHERE NOT (w.excuses_expiry AND m.error_type = 'Expired') GROUP BY m.error_type) e) s
    WHERE queen._are_many_dead(greatest(s.dead, l.dead), s.completed);
END $$;

-- An estimate of the same over 15 minutes, for the groups whose statistics show no failure. Those lack the expired
-- leases of a cumulative cursor.
--
-- A group with a backlog has samples of its progress, which show what it has ended. Otherwise it counts as having
-- ended as many messages as the average group, and at least the new ones.
CREATE OR REPLACE FUNCTION queen._uncounted_losses(p_qid uuid, p_now timestamptz)
RETURNS TABLE (consumer_group text, error_type text, error text, dead bigint, completed bigint)
LANGUAGE plpgsql STABLE ROWS 1 AS $$
DECLARE
    v_since timestamptz := p_now - interval '15 minutes';
BEGIN
    RETURN QUERY
    WITH letters AS MATERIALIZED (
        SELECT l.consumer_group, l.task, l.error_type, l.error, l.failed_at
        FROM queen._letters_since(p_qid, queen._recent_from(p_now)) l),
    queue AS MATERIALIZED (
        SELECT sum(m.dead_letters) AS dead, sum(m.ack_completed + m.dead_letters) AS ended,
               sum(m.push_messages) AS pushed, (SELECT count(*) FROM letters) AS letters,
               (SELECT count(*) FROM queen.group_stats b WHERE b.queue_id = p_qid) AS groups
        FROM queen.queue_minutes m WHERE m.queue_id = p_qid AND m.minute > v_since)
    SELECT d.name, d.error_type, queen._error_line(d.error), e.dead::bigint, greatest(e.ended - e.dead, 0)::bigint
    FROM (SELECT l.consumer_group AS name, array_agg(l.failed_at) AS times, min(l.error) AS error,
                 mode() WITHIN GROUP (ORDER BY l.error_type) AS error_type
          FROM letters l WHERE NOT queen._counts_by_task(l.consumer_group, l.task)
          GROUP BY 1 HAVING queen._are_many_dead(count(*), 0) AND NOT EXISTS (
              SELECT FROM queen._minutes_of(p_qid, l.consumer_group, NULL, queen._recent_from(p_now)) m
              WHERE m.failed > 0)) d,
         LATERAL (
             SELECT * FROM (
                 SELECT n.dead * cardinality(d.times) / n.letters,
                        CASE WHEN n.groups > 1 THEN greatest(n.ended / n.groups, n.pushed) ELSE n.ended END
                 FROM queue n
                 UNION ALL
                 (SELECT (SELECT count(*) FROM unnest(d.times) t WHERE t >= s.at AND t < g.checked_at),
                         g.finished - s.finished
                  FROM queen.group_progress g, unnest(g.samples) s
                  WHERE g.queue_id = p_qid AND g.consumer_group = d.name AND s.at > v_since
                  ORDER BY s.at LIMIT 1)) e (dead, ended)
             WHERE e.ended > 0 AND queen._are_many_dead(e.dead, e.ended - e.dead) LIMIT 1) e;
END $$;

-- The condition jobs_lost, unless the queue expects that loss.
CREATE OR REPLACE FUNCTION queen._lost_jobs(p_qid uuid, p_now timestamptz)
RETURNS TABLE (consumer_group text, task text, error_type text, dead bigint, outcome text, detail text)
LANGUAGE plpgsql STABLE ROWS 1 AS $$
BEGIN
    RETURN QUERY
    SELECT n.name, d.task, d.error_type, d.dead, o.outcome,
           concat(CASE WHEN d.is_recent THEN concat(' In 15 minutes, ', d.dead, ' of ', d.dead + d.completed)
                       ELSE ' The last ' || d.dead END, ' jobs', ' of the task ' || d.task,
                  ' of the group ' || n.name, ' have ', CASE d.error_type WHEN 'Expired' THEN 'expired' ELSE concat(
                      'died', coalesce(', usually with ' || d.error_type, ', some with "' || d.error || '"')) END, '.')
    FROM (SELECT * FROM queen._dying_work(p_qid, p_now)
          UNION ALL
          SELECT g.consumer_group, NULL, g.error_type, g.error, g.dead, g.completed, true
          FROM queen._uncounted_losses(p_qid, p_now) g) d,
         nullif(d.consumer_group, queen._queue_mode()) AS n (name),
         queen._loss_outcome(p_qid, d.error_type = 'Expired') AS o (outcome)
    WHERE o.outcome IS NOT NULL;
END $$;

-- The groups that have lately lost messages to retention. An expected loss counts only as long as other events do.
CREATE OR REPLACE FUNCTION queen._recent_losses(p_qids uuid[], p_now timestamptz)
RETURNS TABLE (queue_id uuid, consumer_group text, messages bigint, at timestamptz, since timestamptz, outcome text)
LANGUAGE sql STABLE AS $$
    SELECT l.*, o.outcome
    FROM (SELECT l.queue_id, nullif(l.consumer_group, queen._queue_mode()), sum(l.recent)::bigint, max(l.at) AS at,
                 min(least(l.since, l.at))
          FROM queen.group_losses l WHERE l.queue_id = ANY (p_qids) AND l.at > p_now - queen._loss_period()
          GROUP BY l.queue_id, l.consumer_group) l, queen._loss_outcome(l.queue_id, true) AS o (outcome)
    WHERE o.outcome IS NOT NULL OR l.at > p_now - interval '5 minutes'
$$;

-- The queues whose failure hooks have used up their retries, with the last such error.
CREATE OR REPLACE FUNCTION queen._dead_hooks(p_qids uuid[])
RETURNS TABLE (queue_id uuid, notice_queue_id uuid, messages bigint, at timestamptz, task text, error_type text)
LANGUAGE sql STABLE AS $$
    SELECT q.id, n.id, (SELECT nullif(s.dead, 0) FROM queen.queue_stats s WHERE s.queue_id = n.id), l.*
    FROM (SELECT q.id, q.tenant_id, q.name FROM queen.queues q WHERE q.id = ANY (p_qids) OFFSET 0) q,
         LATERAL (SELECT n.id FROM queen.queues n
                  WHERE n.tenant_id = q.tenant_id AND n.name = queen._notice_queue(q.name) LIMIT 1) n,
         LATERAL (SELECT l.failed_at, l.task, l.error_type FROM queen.log_dlq l WHERE l.queue_id = n.id
                  ORDER BY l.failed_at DESC LIMIT 1) l
$$;

-- [{queue, group, messages}] over all tenants, for the metrics.
CREATE OR REPLACE FUNCTION queen._loss_series(p_limit integer) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT coalesce(jsonb_agg(to_jsonb(s)), '[]')
    FROM (SELECT q.name AS queue, l.consumer_group AS "group", sum(l.total) AS messages
          FROM queen.group_losses l JOIN queen.queues q ON q.id = l.queue_id
          GROUP BY 1, 2 ORDER BY max(l.at) DESC, 1, 2 LIMIT p_limit) s
$$;

-- Checks the groups for conditions, and returns the unexpected losses that no broker has logged yet.
CREATE OR REPLACE FUNCTION queen.check_progress_v2()
RETURNS TABLE (tenant text, queue text, consumer_group text, messages bigint)
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM queen._check_groups();
    RETURN QUERY
    WITH fresh AS MATERIALIZED (SELECT l.* FROM queen.group_losses l WHERE l.unlogged > 0 FOR UPDATE SKIP LOCKED),
    logged AS (
        UPDATE queen.group_losses l SET unlogged = 0 FROM fresh f
        WHERE (l.queue_id, l.consumer_group, l.id) = (f.queue_id, f.consumer_group, f.id))
    SELECT q.tenant_id::text, q.name::text, f.consumer_group, sum(f.unlogged)::bigint
    FROM fresh f JOIN queen.queues q ON q.id = f.queue_id
    WHERE queen._loss_outcome(f.queue_id, true) IS NOT NULL GROUP BY 1, 2, 3;
END $$;
