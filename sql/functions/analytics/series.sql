-- The time series, read from the tables that record.sql fills. Nothing here writes.

-- Null arguments do not filter. The range is p_span long unless p_from is given.
CREATE OR REPLACE FUNCTION queen.report_scope_v1(
    p_tenant uuid, p_queue text, p_namespace text, p_task text, p_broker text,
    p_from timestamptz, p_to timestamptz, p_span interval DEFAULT '1 hour',
    OUT scope queen.report_scope)
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    v_span interval;
BEGIN
    scope.queue_ids := ARRAY(
        SELECT q.id FROM queen.queues q
        WHERE q.tenant_id = p_tenant AND (p_queue IS NULL OR q.name = p_queue)
          AND (p_namespace IS NULL OR q.namespace = p_namespace)
          AND (p_task IS NULL OR q.task = p_task)
        ORDER BY q.name);
    scope.broker := p_broker;
    scope.to_at := coalesce(p_to, date_trunc('minute', queen._clock()) + interval '1 minute');
    scope.from_at := coalesce(date_trunc('minute', p_from), scope.to_at - p_span);
    v_span := scope.to_at - scope.from_at - interval '2 minutes';  -- both ends were rounded outwards
    scope.minutes := CASE WHEN v_span <= '1 hour' THEN 1
                          WHEN v_span <= '6 hours' THEN 5
                          WHEN v_span <= '24 hours' THEN 15
                          WHEN v_span <= '7 days' THEN 60 ELSE 360 END;
END $$;

CREATE OR REPLACE FUNCTION queen._scope_queues(p_scope queen.report_scope)
RETURNS SETOF queen.queues
LANGUAGE sql STABLE AS $$ SELECT * FROM queen.queues q WHERE q.id = ANY (p_scope.queue_ids) $$;

CREATE OR REPLACE FUNCTION queen._scope_minutes(p_scope queen.report_scope)
RETURNS SETOF queen.broker_minutes
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.broker_minutes b
    WHERE b.minute >= p_scope.from_at AND b.minute < p_scope.to_at
      AND (p_scope.broker IS NULL OR b.broker = p_scope.broker)
$$;

CREATE OR REPLACE FUNCTION queen._single_bucket(p_scope queen.report_scope)
RETURNS queen.report_scope
LANGUAGE sql IMMUTABLE AS $$
    SELECT p_scope.queue_ids, p_scope.broker, p_scope.from_at, p_scope.to_at, NULL::integer
$$;

CREATE OR REPLACE FUNCTION queen._bucket(p_minutes integer, p_at timestamptz) RETURNS timestamptz
LANGUAGE sql IMMUTABLE AS $$
    SELECT coalesce(date_bin(make_interval(mins => p_minutes), p_at, 'epoch'), 'epoch')
$$;

CREATE OR REPLACE FUNCTION queen._iso_s(p_at timestamptz) RETURNS text
LANGUAGE sql STABLE AS $$ SELECT to_char(p_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"') $$;

-- A quotient with three decimals, or null if the divisor is zero.
CREATE OR REPLACE FUNCTION queen._ratio(p_dividend float8, p_divisor float8) RETURNS numeric
LANGUAGE sql IMMUTABLE AS $$
    SELECT trim_scale(round((p_dividend / nullif(p_divisor, 0))::numeric, 3))
$$;

CREATE OR REPLACE FUNCTION queen._time_range(p_scope queen.report_scope) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT jsonb_build_object('bucketMinutes', p_scope.minutes, 'timeRange', jsonb_build_object(
        'from', queen._iso_s(p_scope.from_at), 'to', queen._iso_s(p_scope.to_at)))
$$;

-- The buckets in which a broker was recording, and for how long. Rates are divided by this time,
-- so that a bucket that has just begun does not look like a drop in traffic.
CREATE OR REPLACE FUNCTION queen._recorded(p_scope queen.report_scope)
RETURNS TABLE (bucket timestamptz, seconds float8)
LANGUAGE sql STABLE AS $$
    SELECT queen._bucket(p_scope.minutes, m.minute), sum(m.seconds)
    FROM (SELECT b.minute, extract(epoch FROM max(b.ended_at) - min(b.began_at))::float8 AS seconds
          FROM queen._scope_minutes(p_scope) b GROUP BY b.minute) m
    GROUP BY 1
$$;

-- Traffic per bucket. p_split is 'none', 'queue', or 'broker' (each queue on each broker). Without
-- a split, a recorded bucket that had no traffic gets a row of zeros. Returns the newest 10,000
-- rows, the busiest first, and sets `truncated` if there were more.
CREATE OR REPLACE FUNCTION queen._traffic(p_scope queen.report_scope, p_split text)
RETURNS TABLE (bucket timestamptz, queue queen.queues, broker text, partitions bigint,
               truncated boolean, traffic jsonb)
LANGUAGE sql STABLE SET enable_seqscan = off AS $$
    WITH sums AS (
        SELECT queen._bucket(p_scope.minutes, m.minute) AS bucket,
               CASE WHEN p_split <> 'none' THEN m.queue_id END AS queue_id,
               CASE WHEN p_split = 'broker' THEN m.broker END AS broker,
               sum(m.push_requests) AS pushes, sum(m.push_messages) AS pushed,
               sum(m.pop_requests) AS pops, sum(m.pop_messages) AS popped,
               sum(m.pop_empty) AS empty, sum(m.ack_requests) AS acks,
               sum(m.ack_completed) AS completed, sum(m.ack_failed) AS failed,
               sum(m.dead_letters) AS dead, sum(m.transactions) AS transactions,
               sum(m.lag_sum_ms) AS lag_sum, max(m.lag_max_ms) AS lag_max,
               sum(m.parked_seconds) AS parked, max(m.partitions) AS partitions
        FROM unnest(p_scope.queue_ids) AS u (id),
             LATERAL (SELECT * FROM queen.queue_minutes m
                      -- Row comparisons keep the planner off the index on minute alone.
                      WHERE (m.queue_id, m.minute) >= (u.id, p_scope.from_at)
                        AND (m.queue_id, m.minute) < (u.id, p_scope.to_at) OFFSET 0) m
        WHERE p_scope.broker IS NULL OR m.broker = p_scope.broker
        GROUP BY 1, 2, 3),
    joined AS MATERIALIZED (  -- a full join is never a nested loop
        SELECT * FROM queen._recorded(p_scope) r FULL JOIN sums s USING (bucket))
    SELECT t.bucket, (SELECT q FROM queen.queues q WHERE q.id = t.queue_id), t.broker, t.partitions,
           t.total > 10000, jsonb_build_object(
        'pushRequests', coalesce(t.pushes, 0), 'pushMessages', coalesce(t.pushed, 0),
        'popRequests', coalesce(t.pops, 0), 'popMessages', coalesce(t.popped, 0),
        'popEmpty', coalesce(t.empty, 0), 'ackRequests', coalesce(t.acks, 0),
        'ackMessages', coalesce(t.completed + t.failed, 0),
        'ackSuccess', coalesce(t.completed, 0), 'ackFailed', coalesce(t.failed, 0),
        'dlqCount', coalesce(t.dead, 0), 'transactions', coalesce(t.transactions, 0),
        'pushPerSecond', queen._ratio(coalesce(t.pushed, 0), t.seconds),
        'popPerSecond', queen._ratio(coalesce(t.popped, 0), t.seconds),
        'ackPerSecond', queen._ratio(coalesce(t.completed + t.failed, 0), t.seconds),
        'emptyPerSecond', queen._ratio(coalesce(t.empty, 0), t.seconds),
        'parkedCount', queen._ratio(coalesce(t.parked, 0), t.seconds),
        'avgLagMs', queen._ratio(t.lag_sum, t.popped),
        'maxLagMs', CASE WHEN t.popped > 0 THEN round(t.lag_max::numeric, 3) END)
    FROM (SELECT j.*, count(*) OVER () AS total FROM joined j
          WHERE j.seconds IS NOT NULL AND (p_split = 'none' OR j.queue_id IS NOT NULL)
          ORDER BY j.bucket DESC, j.pushed + j.popped DESC LIMIT 10000) t
$$;

-- Resource use per bucket, summed over brokers.
CREATE OR REPLACE FUNCTION queen._resource_use(p_scope queen.report_scope)
RETURNS TABLE (bucket timestamptz, resources jsonb)
LANGUAGE sql STABLE SET enable_nestloop = off AS $$
    SELECT r.bucket, jsonb_build_object(
        'queenCpuUserPct', queen._ratio(100 * sum(b.cpu_user_seconds), r.seconds),
        'queenCpuSysPct', queen._ratio(100 * sum(b.cpu_system_seconds), r.seconds),
        'queenRssMb', queen._ratio(sum(b.rss_byte_seconds) / 2 ^ 20, r.seconds),
        'dbPoolSize', queen._ratio(sum(b.pool_size_seconds), r.seconds),
        'dbPoolActive', queen._ratio(sum(b.pool_active_seconds), r.seconds),
        'dbPoolIdle', queen._ratio(sum(b.pool_size_seconds - b.pool_active_seconds), r.seconds),
        'minFreeSlots', min(b.pool_min_free),
        'jobsDone', sum(b.statements), 'dbErrors', sum(b.db_errors),
        'avgEventLoopLagMs', queen._ratio(sum(b.loop_lag_sum_ms), sum(b.loop_lags)),
        'maxEventLoopLagMs', max(b.loop_lag_max_ms) FILTER (WHERE b.loop_lags > 0))
    FROM queen._recorded(p_scope) r
    JOIN queen._scope_minutes(p_scope) b ON queen._bucket(p_scope.minutes, b.minute) = r.bucket
    GROUP BY r.bucket, r.seconds
$$;

-- Traffic and resource use as one array, newest first.
CREATE OR REPLACE FUNCTION queen._points(p_scope queen.report_scope) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT coalesce(jsonb_agg(t.traffic || r.resources || jsonb_build_object(
        'timestamp', queen._iso_s(t.bucket),
        'ingested', t.traffic -> 'pushMessages', 'ingestedPerSecond', t.traffic -> 'pushPerSecond',
        'processed', t.traffic -> 'ackMessages', 'processedPerSecond', t.traffic -> 'ackPerSecond')
        ORDER BY t.bucket DESC), '[]')
    FROM queen._traffic(p_scope, 'none') t JOIN queen._resource_use(p_scope) r USING (bucket)
$$;

-- The sum of one counter over the result of _points; null if nothing was recorded.
CREATE OR REPLACE FUNCTION queen._sum_points(p_points jsonb, p_key text) RETURNS numeric
LANGUAGE sql IMMUTABLE AS $$
    SELECT sum((p.point -> p_key)::numeric) FROM jsonb_array_elements(p_points) AS p (point)
$$;

CREATE OR REPLACE FUNCTION queen._brokers(p_scope queen.report_scope) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT coalesce(jsonb_agg(jsonb_build_object(
        'hostname', b.broker, 'workerId', 0, 'lastSeen', queen._iso_ms(b.seen))
        ORDER BY b.broker), '[]')
    FROM (SELECT m.broker, max(m.ended_at) AS seen FROM queen._scope_minutes(p_scope) m
          GROUP BY m.broker) b
$$;

CREATE OR REPLACE FUNCTION queen._queue_lag(p_queue text, p_traffic jsonb) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT jsonb_build_object('queueName', p_queue, 'popCount', p_traffic -> 'popMessages',
        'avgLagMs', p_traffic -> 'avgLagMs', 'maxLagMs', p_traffic -> 'maxLagMs')
$$;

-- p_interval is minute, hour or day.
CREATE OR REPLACE FUNCTION queen.report_pushes_v1(p_scope queen.report_scope, p_interval text)
RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
BEGIN
    p_scope.minutes := CASE p_interval WHEN 'minute' THEN 1 WHEN 'hour' THEN 60 ELSE 1440 END;
    RETURN (queen._time_range(p_scope) -> 'timeRange') || (
        SELECT jsonb_build_object(
            'interval', p_interval, 'truncated', bool_or(t.truncated) IS TRUE,
            'dataPoints', coalesce(jsonb_agg(jsonb_build_object(
                'timestamp', queen._iso_s(t.bucket), 'messages', t.traffic -> 'pushMessages')
                ORDER BY t.bucket), '[]'))
        FROM queen._traffic(p_scope, 'none') t);
END $$;

CREATE OR REPLACE FUNCTION queen.report_queue_lag_v1(p_scope queen.report_scope) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT coalesce(jsonb_agg(queen._queue_lag((t.queue).name, t.traffic) || jsonb_build_object(
        'bucketMinutes', p_scope.minutes, 'bucketTime', queen._iso_s(t.bucket))
        ORDER BY t.bucket DESC, (t.queue).name), '[]')
    FROM queen._traffic(p_scope, 'queue') t
$$;

-- The backlog of a scope's only queue, or of one of its groups, at the end of each bucket in which it changed. The last
-- change before the range counts for the first bucket.
CREATE OR REPLACE FUNCTION queen._backlog_history(p_scope queen.report_scope, p_group text) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT coalesce(jsonb_agg(jsonb_build_object('bucket', queen._iso_s(h.bucket), 'messages', h.backlog)
                              ORDER BY h.bucket), '[]')
    FROM (SELECT DISTINCT ON (1) queen._bucket(p_scope.minutes, greatest(b.minute, p_scope.from_at)) AS bucket,
                 b.backlog
          FROM (SELECT b.minute, b.backlog FROM queen.queue_backlogs b
                WHERE p_group IS NULL AND b.queue_id = p_scope.queue_ids[1]
                  AND b.minute >= coalesce((SELECT max(e.minute) FROM queen.queue_backlogs e
                                            WHERE e.queue_id = p_scope.queue_ids[1] AND e.minute <= p_scope.from_at),
                                           p_scope.from_at)
                UNION ALL
                SELECT b.minute, b.backlog FROM queen.group_backlogs b
                WHERE b.queue_id = p_scope.queue_ids[1] AND b.consumer_group = p_group) b
          WHERE cardinality(p_scope.queue_ids) = 1 AND b.minute < p_scope.to_at
          ORDER BY 1, b.minute DESC) h
$$;

CREATE OR REPLACE FUNCTION queen.report_queue_ops_v1(p_scope queen.report_scope, p_group text DEFAULT NULL)
RETURNS jsonb
LANGUAGE sql STABLE SET enable_nestloop = off AS $$
    SELECT queen._time_range(p_scope) || jsonb_build_object(
        'series', coalesce(jsonb_agg(t.traffic || jsonb_build_object(
            'bucket', queen._iso_s(t.bucket), 'queueName', (t.queue).name,
            'partitionCount', t.partitions, 'partitionsCreated', coalesce(c.created, 0),
            'partitionsDeleted', NULL) ORDER BY t.bucket, (t.queue).name), '[]'),
        'queues', coalesce(jsonb_agg(DISTINCT (t.queue).name), '[]'),
        'backlog', queen._backlog_history(p_scope, p_group), 'truncated', bool_or(t.truncated) IS TRUE)
    FROM queen._traffic(p_scope, 'queue') t
    LEFT JOIN (SELECT p.queue_id, queen._bucket(p_scope.minutes, p.created_at) AS bucket,
                      count(*) AS created
               FROM unnest(p_scope.queue_ids) AS u (id),
                    LATERAL (SELECT p.queue_id, p.created_at FROM queen.log_partitions p
                             WHERE p.queue_id = u.id AND p.last_write_at >= p_scope.from_at
                             OFFSET 0) p
               WHERE p.created_at >= p_scope.from_at AND p.created_at < p_scope.to_at
               GROUP BY 1, 2) c ON c.queue_id = (t.queue).id AND c.bucket = t.bucket
$$;

CREATE OR REPLACE FUNCTION queen.report_parked_v1(p_scope queen.report_scope) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT queen._time_range(p_scope) || jsonb_build_object(
        'series', coalesce(jsonb_agg(jsonb_build_object(
            'bucket', queen._iso_s(t.bucket), 'queueName', (t.queue).name, 'hostname', t.broker,
            'workerId', 0, 'parkedCount', t.traffic -> 'parkedCount')
            ORDER BY t.bucket, (t.queue).name, t.broker), '[]'),
        'replicas', queen._brokers(p_scope), 'truncated', bool_or(t.truncated) IS TRUE)
    FROM queen._traffic(p_scope, 'broker') t
$$;

CREATE OR REPLACE FUNCTION queen.report_workload_v1(p_scope queen.report_scope) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT queen._time_range(p_scope) || jsonb_build_object(
        'rows', coalesce(jsonb_agg(t.traffic || jsonb_build_object(
            'queueName', (t.queue).name, 'namespace', coalesce((t.queue).namespace, ''),
            'task', coalesce((t.queue).task, '')) ORDER BY t.ordinality), '[]'),
        'truncated', bool_or(t.truncated) IS TRUE)
    FROM queen._traffic(queen._single_bucket(p_scope), 'queue') WITH ORDINALITY t
$$;

CREATE OR REPLACE FUNCTION queen.report_workers_v1(p_scope queen.report_scope) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT queen._time_range(p_scope) || jsonb_build_object(
        'timeSeries', p.points, 'pointCount', jsonb_array_length(p.points),
        'workers', queen._brokers(p_scope),
        'queues', (SELECT coalesce(jsonb_agg(queen._queue_lag((t.queue).name, t.traffic)
                                             ORDER BY (t.queue).name), '[]')
                   FROM queen._traffic(queen._single_bucket(p_scope), 'queue') t),
        'summary', jsonb_build_object(
            'totalPushMessages', queen._sum_points(p.points, 'pushMessages'),
            'totalPopMessages', queen._sum_points(p.points, 'popMessages'),
            'totalAckMessages', queen._sum_points(p.points, 'ackMessages'),
            'totalPushRequests', queen._sum_points(p.points, 'pushRequests'),
            'totalPopRequests', queen._sum_points(p.points, 'popRequests'),
            'totalAckRequests', queen._sum_points(p.points, 'ackRequests'),
            'totalAckFailed', queen._sum_points(p.points, 'ackFailed'),
            'totalDlq', queen._sum_points(p.points, 'dlqCount'),
            'totalDbErrors', queen._sum_points(p.points, 'dbErrors'),
            'pendingMessages', (SELECT sum(s.backlog - s.processing) FROM queen.queue_stats s
                                WHERE s.queue_id = ANY (p_scope.queue_ids))))
    FROM queen._points(p_scope) AS p (points)
$$;

CREATE OR REPLACE FUNCTION queen.report_system_v1(p_scope queen.report_scope) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT queen._time_range(p_scope) || jsonb_build_object(
        'replicas', coalesce(jsonb_agg(b.broker || jsonb_build_object('timeSeries', (
            SELECT jsonb_agg(r.resources || jsonb_build_object('timestamp', queen._iso_s(r.bucket))
                             ORDER BY r.bucket)
            FROM queen._resource_use(ROW('{}', b.broker ->> 'hostname', p_scope.from_at,
                                         p_scope.to_at, p_scope.minutes)) r))), '[]'))
    FROM jsonb_array_elements(queen._brokers(p_scope)) AS b (broker)
$$;

-- Messages that retention removed from the queues that still exist. Older rows name a partition.
CREATE OR REPLACE FUNCTION queen.report_retention_v1(p_scope queen.report_scope) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT queen._time_range(p_scope) || jsonb_build_object(
        'series', coalesce(jsonb_agg(jsonb_build_object(
            'bucket', queen._iso_s(r.bucket), 'retentionMsgs', coalesce(r.old, 0),
            'completedRetentionMsgs', coalesce(r.completed, 0),
            'evictionMsgs', coalesce(r.evicted, 0), 'totalMsgs', r.total) ORDER BY r.bucket), '[]'))
    FROM (SELECT queen._bucket(p_scope.minutes, h.executed_at) AS bucket,
                 sum(h.messages_deleted) AS total,
                 sum(h.messages_deleted) FILTER (WHERE h.retention_type = 'retention') AS old,
                 sum(h.messages_deleted)
                     FILTER (WHERE h.retention_type = 'completed_retention') AS completed,
                 sum(h.messages_deleted)
                     FILTER (WHERE h.retention_type = 'max_wait_time_eviction') AS evicted
          FROM queen.retention_history h
          WHERE h.executed_at >= p_scope.from_at AND h.executed_at < p_scope.to_at
            AND coalesce(h.queue_id, (SELECT p.queue_id FROM queen.log_partitions p
                                      WHERE p.id = h.partition_id))
                IN (SELECT unnest(p_scope.queue_ids)) IS TRUE  -- a hashed filter, never a join
          GROUP BY 1) r
$$;
