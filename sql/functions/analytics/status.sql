-- Reports on the current state. They count partitions as statistics/counts.sql does, and
-- use its terms. Nothing here writes.

-- Queen MQ's command-line client reads the message counts at the top level of a queue or partition.
CREATE OR REPLACE FUNCTION queen._with_counts(p_object jsonb, p_messages jsonb) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT p_object || p_messages
        || jsonb_build_object('messages', p_messages, 'dlq', p_messages -> 'deadLetter')
$$;

-- One status entry per queue. lagSeconds is the age of the oldest message in the backlog.
CREATE OR REPLACE FUNCTION queen._queue_status(p_scope queen.report_scope, p_now timestamptz)
RETURNS TABLE (name text, entry jsonb)
LANGUAGE sql STABLE SET enable_seqscan = off AS $$
    SELECT q.name::text, queen._with_counts(jsonb_build_object(
        'id', q.id, 'name', q.name, 'namespace', coalesce(q.namespace, ''),
        'task', coalesce(q.task, ''), 'createdAt', queen._iso_ms(q.created_at),
        'partitions', f.partitions, 'totalConsumed', coalesce(f.consumed, 0),
        'lagSeconds', greatest(round(extract(epoch FROM p_now - f.oldest), 3), 0)), f.messages)
    FROM queen._scope_queues(p_scope) q,
         LATERAL (SELECT count(*) AS partitions, sum(f.consumed) AS consumed,
                         min((SELECT s.created_at FROM queen._next_segment(f.pid, f.done + 1) s))
                             FILTER (WHERE f.backlog > 0) AS oldest,
                         queen._message_stats(sum(f.total), sum(f.backlog), sum(f.processing),
                                              sum(f.dead), sum(f.dead_kept), sum(f.dropped))
                             AS messages
                  FROM queen._queue_figures(ARRAY[q.id], p_now) f) f
$$;

CREATE OR REPLACE FUNCTION queen._lease_status(p_scope queen.report_scope, p_now timestamptz)
RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT jsonb_build_object('active', count(*), 'partitionsWithLeases', count(DISTINCT p.id),
                              'totalBatchSize', coalesce(sum(c.size), 0))
    FROM queen.log_partitions p,
         LATERAL (SELECT c.batch_end - c.committed AS size FROM queen.log_consumers c
                  WHERE c.partition_id = p.id AND queen._is_leased(c, p_now)
                  UNION ALL
                  SELECT sum(queen._size(r.offsets)) FROM queen.log_runs r
                  WHERE r.partition_id = p.id AND queen._run_is_leased(r, p_now)
                  GROUP BY r.lease) c
    WHERE p.queue_id = ANY (p_scope.queue_ids)
$$;

CREATE OR REPLACE FUNCTION queen._dlq_status(p_scope queen.report_scope) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    WITH letters AS MATERIALIZED (
        SELECT d.id, d.partition_id, CASE WHEN queen._is_encrypted_error(d.error) THEN queen._error_field(d.error, 'head')
                                          ELSE queen._error_head(d.error) END AS head
        FROM queen.log_dlq d WHERE d.queue_id = ANY (p_scope.queue_ids))
    SELECT jsonb_build_object(
        'totalMessages', count(*), 'currentMessages', count(*),
        'affectedPartitions', count(DISTINCT l.partition_id),
        'topErrors', ARRAY(SELECT jsonb_build_object('count', e.n, 'error', (SELECT queen._error_head(d.error)
                                                                             FROM queen.log_dlq d WHERE d.id = e.id))
                           FROM (SELECT min(e.id::text)::uuid AS id, count(*) AS n FROM letters e
                                 GROUP BY e.head ORDER BY count(*) DESC, e.head LIMIT 5) e))
    FROM letters l
$$;

-- The totals cover every queue in the scope, and `queues` lists the first 10,000.
CREATE OR REPLACE FUNCTION queen.report_status_v1(p_scope queen.report_scope) RETURNS jsonb
LANGUAGE plpgsql STABLE SET enable_seqscan = off AS $$
DECLARE
    v_now      timestamptz := queen._clock();
    v_points   jsonb := queen._points(p_scope);
    v_queues   jsonb[] := ARRAY(SELECT s.entry FROM queen._queue_status(p_scope, v_now) s
                                ORDER BY s.name);
    v_messages jsonb;
    v_requests jsonb;
BEGIN
    SELECT jsonb_object_agg(k.key, (SELECT coalesce(sum((q.entry -> k.key)::numeric), 0)
                                    FROM unnest(v_queues) AS q (entry)))
    INTO v_messages
    FROM unnest(ARRAY['total', 'pending', 'processing', 'completed', 'deadLetter', 'dropped'])
        AS k (key);
    SELECT jsonb_build_object(
        'requests', jsonb_object_agg(o.name, r.requests),
        'batchEfficiency', jsonb_object_agg(o.name, queen._ratio(
            queen._sum_points(v_points, o.name || 'Messages'), r.requests)))
    INTO v_requests
    FROM unnest(ARRAY['push', 'pop', 'ack']) AS o (name),
         queen._sum_points(v_points, o.name || 'Requests') AS r (requests);
    RETURN queen._time_range(p_scope) || jsonb_build_object(
        'throughput', v_points, 'pointCount', jsonb_array_length(v_points),
        'queues', v_queues[:10000], 'messages', v_messages || v_requests || '{"failed": null}',
        'leases', queen._lease_status(p_scope, v_now),
        'deadLetterQueue', queen._dlq_status(p_scope), 'workers', queen._brokers(p_scope),
        'errors', jsonb_build_object('dbErrors', queen._sum_points(v_points, 'dbErrors'),
                                     'ackFailed', queen._sum_points(v_points, 'ackFailed'),
                                     'dlqMessages', queen._sum_points(v_points, 'dlqCount')),
        'statsAge', 0);
END $$;

CREATE OR REPLACE FUNCTION queen.report_queues_v1(
    p_scope queen.report_scope, p_limit integer, p_offset integer)
RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_total integer := cardinality(p_scope.queue_ids);
BEGIN
    p_scope.queue_ids := ARRAY(SELECT unnest(p_scope.queue_ids) LIMIT p_limit OFFSET p_offset);
    RETURN jsonb_build_object(
        'queues', ARRAY(SELECT s.entry FROM queen._queue_status(p_scope, queen._clock()) s
                        ORDER BY s.name),
        'pagination', jsonb_build_object('limit', p_limit, 'offset', p_offset, 'total', v_total));
END $$;

-- queue_detail_v1 with the additional fields of the status route. Null if there is no such queue.
CREATE OR REPLACE FUNCTION queen.report_queue_v1(
    p_tenant uuid, p_name text, p_after text, p_limit integer)
RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_detail  jsonb := queen.queue_detail_v1(p_tenant, p_name, p_after, p_limit);
    v_options jsonb := v_detail -> 'options';
BEGIN
    RETURN queen._with_counts(v_detail, v_detail -> 'totals') || jsonb_build_object(
        'queue', jsonb_build_object(
            'id', v_detail -> 'id', 'name', p_name, 'namespace', v_detail -> 'namespace',
            'task', v_detail -> 'task', 'createdAt', v_detail -> 'createdAt',
            'priority', v_options -> 'priority',
            'config', v_options || jsonb_build_object('maxQueueSize', v_options -> 'maxSize')),
        'totals', queen._with_counts('{}', v_detail -> 'totals'),
        'partitions', ARRAY(SELECT queen._with_counts(p.entry, p.entry -> 'stats')
                            FROM jsonb_array_elements(v_detail -> 'partitions') AS p (entry)));
END $$;

-- Summarizes the newest p_limit dead letters of a queue. Null if there is no such queue.
CREATE OR REPLACE FUNCTION queen.report_dlq_signatures_v1(
    p_tenant uuid, p_name text, p_limit integer)
RETURNS jsonb
LANGUAGE sql STABLE SET enable_seqscan = off AS $$
    WITH queue AS (SELECT q.id FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_name),
    sample AS MATERIALIZED (
        SELECT d.consumer_group, d.retry_count, d.failed_at, octet_length(d.payload) AS bytes,
               (d.failed_at AT TIME ZONE 'UTC')::date AS day,
               CASE WHEN queen._is_encrypted_error(d.error) THEN d.error END AS example,
               CASE WHEN queen._is_encrypted_error(d.error) THEN queen._error_field(d.error, 'signature')
                    ELSE queen._error_signature(d.error) END AS signature
        FROM queen.log_dlq d WHERE d.queue_id = (SELECT id FROM queue)
        ORDER BY d.failed_at DESC, d.id DESC LIMIT p_limit)
    SELECT jsonb_build_object(
        'queue', p_name, 'rowsNow', (SELECT count(*) FROM queen.log_dlq d WHERE d.queue_id = q.id),
        'sample', t.size, 'oldest', queen._iso_ms(t.oldest), 'newest', queen._iso_ms(t.newest),
        'avgBytes', t.bytes,
        'retryCounts', ARRAY(SELECT jsonb_build_object('retryCount', s.retry_count, 'n', count(*))
                             FROM sample s GROUP BY s.retry_count ORDER BY s.retry_count),
        'groups', ARRAY(SELECT jsonb_build_object('group', s.consumer_group, 'n', count(*))
                        FROM sample s GROUP BY s.consumer_group ORDER BY s.consumer_group),
        'byDay', ARRAY(SELECT jsonb_build_object('day', s.day, 'n', count(*))
                       FROM sample s GROUP BY s.day ORDER BY s.day),
        'signatures', ARRAY(SELECT jsonb_build_object('text', coalesce(min(s.example), s.signature), 'n', count(*),
                                                      'share', queen._ratio(count(*), t.size))
                            FROM sample s GROUP BY s.signature
                            ORDER BY count(*) DESC, s.signature LIMIT 8))
    FROM queue q, (SELECT count(*) AS size, min(s.failed_at) AS oldest, max(s.failed_at) AS newest,
                          round(avg(s.bytes)) AS bytes FROM sample s) t
$$;

-- How many partitions were written recently, for the p_limit queues with the most partitions.
CREATE OR REPLACE FUNCTION queen.report_liveness_v1(p_scope queen.report_scope, p_limit integer)
RETURNS jsonb
LANGUAGE plpgsql STABLE SET enable_seqscan = off AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    RETURN jsonb_build_object('capturedAt', queen._iso_ms(v_now), 'rows', ARRAY(
        SELECT to_jsonb(f) || jsonb_build_object(
            'queue', q.name, 'namespace', coalesce(q.namespace, ''), 'task', coalesce(q.task, ''))
        FROM queen._scope_queues(p_scope) q, LATERAL (
            SELECT count(*) AS partitions,
                   count(*) FILTER (WHERE f.newest_at > v_now - interval '1 h') AS live1h,
                   count(*) FILTER (WHERE f.newest_at > v_now - interval '24 h') AS live24h,
                   count(*) FILTER (WHERE f.newest_at > v_now - interval '168 h') AS live7d,
                   count(*) FILTER (WHERE f.created_at > v_now - interval '24 h') AS created24h,
                   queen._iso_ms(min(f.newest_at)) AS "oldestWriteAt",
                   queen._iso_ms(max(f.newest_at)) AS "newestWriteAt",
                   coalesce(sum(f.backlog - f.processing), 0) AS pending
            FROM queen._queue_figures(ARRAY[q.id], v_now) f) f
        ORDER BY f.partitions DESC, q.name LIMIT p_limit));
END $$;

-- PostgreSQL's own statistics. Query texts are left out, because they may contain users' data.
CREATE OR REPLACE FUNCTION queen.report_postgres_v1() RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT jsonb_build_object(
        'timestamp', queen._iso_ms(queen._clock()),
        'database', jsonb_build_object(
            'version', current_setting('server_version'), 'bytes', pg_database_size(d.datid),
            'maxConnections', current_setting('max_connections')::integer,
            'commits', d.xact_commit, 'rollbacks', d.xact_rollback, 'deadlocks', d.deadlocks,
            'tempBytes', d.temp_bytes,
            'cacheHitRatio', queen._ratio(d.blks_hit, d.blks_hit + d.blks_read)),
        'connections', (SELECT jsonb_object_agg(a.state, a.count)
                        FROM (SELECT coalesce(a.state, 'unknown') AS state, count(*)
                              FROM pg_stat_activity a WHERE a.datid = d.datid GROUP BY 1) a),
        'tables', ARRAY(
            SELECT jsonb_build_object(
                'name', t.relname, 'bytes', pg_total_relation_size(t.relid),
                'liveRows', t.n_live_tup, 'deadRows', t.n_dead_tup,
                'hotUpdateRatio', queen._ratio(t.n_tup_hot_upd, t.n_tup_upd),
                'lastVacuum', queen._iso_ms(greatest(t.last_vacuum, t.last_autovacuum)))
            FROM pg_stat_user_tables t WHERE t.schemaname = 'queen' ORDER BY t.relname))
    FROM pg_stat_database d WHERE d.datname = current_database()
$$;
