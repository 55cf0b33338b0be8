-- Reports the work that ends without being done: jobs that die or expire, and messages that retention removes unread.

-- The tasks of a queue that have lost most of their jobs in 15 minutes. Without task names, the queue counts as one.
-- The statistics lack the jobs that died without an ack, so the newest dead letters count too.
CREATE OR REPLACE FUNCTION queen._dying_tasks(p_qid uuid, p_now timestamptz)
RETURNS TABLE (task text, error_type text, dead bigint, outcome text, detail text)
LANGUAGE plpgsql STABLE ROWS 1 AS $$
BEGIN
    RETURN QUERY
    WITH letters AS MATERIALIZED (
        SELECT l.task, count(*) AS dead
        FROM (SELECT l.task FROM queen.log_dlq l
              WHERE l.queue_id = p_qid AND l.failed_at >= date_trunc('minute', p_now) - interval '14 minutes'
              ORDER BY l.failed_at DESC LIMIT 1000) l GROUP BY l.task)
    SELECT t.task, t.error_type, t.dead, o.outcome,
           concat(' In 15 minutes, ', t.dead, ' of ', t.dead + t.completed, ' jobs',
                  ' of the task ' || t.task, ' have ',
                  CASE t.error_type WHEN 'Expired' THEN 'expired'
                                    ELSE concat('died', ', usually with ' || t.error_type) END, '.')
    FROM (SELECT a.task, nullif((array_agg(a.error_type ORDER BY a.dead DESC, a.failed DESC))[1], '') AS error_type,
                 greatest(sum(a.dead), (SELECT l.dead FROM letters l WHERE l.task = a.task))::bigint AS dead,
                 sum(a.completed) AS completed
          FROM queen._recent_attempts(p_qid, p_now) a GROUP BY a.task) t,
         queen._loss_outcome(p_qid, t.error_type = 'Expired') AS o (outcome)
    WHERE queen._are_many_dead(t.dead, t.completed) AND o.outcome IS NOT NULL;
END $$;

-- The groups that have lately lost messages to retention. An expected loss counts only as long as other events do.
CREATE OR REPLACE FUNCTION queen._recent_losses(p_qids uuid[], p_now timestamptz)
RETURNS TABLE (queue_id uuid, consumer_group text, messages bigint, at timestamptz, outcome text)
LANGUAGE sql STABLE AS $$
    SELECT l.*, o.outcome
    FROM (SELECT l.queue_id, nullif(l.consumer_group, queen._queue_mode()), sum(l.recent)::bigint, max(l.at) AS at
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

-- check_progress_v1, and the unexpected losses that no broker has logged yet.
CREATE OR REPLACE FUNCTION queen.check_progress_v2()
RETURNS TABLE (tenant text, queue text, consumer_group text, messages bigint)
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM queen.check_progress_v1();
    RETURN QUERY
    WITH fresh AS MATERIALIZED (SELECT l.* FROM queen.group_losses l WHERE l.unlogged > 0 FOR UPDATE SKIP LOCKED),
    logged AS (
        UPDATE queen.group_losses l SET unlogged = 0 FROM fresh f
        WHERE (l.queue_id, l.consumer_group, l.id) = (f.queue_id, f.consumer_group, f.id))
    SELECT q.tenant_id::text, q.name::text, f.consumer_group, sum(f.unlogged)::bigint
    FROM fresh f JOIN queen.queues q ON q.id = f.queue_id
    WHERE queen._loss_outcome(f.queue_id, true) IS NOT NULL GROUP BY 1, 2, 3;
END $$;
