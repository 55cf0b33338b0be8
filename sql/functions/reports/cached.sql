-- Reports from the cached statistics.

-- list_queues_v1 from the statistics, with statsAge beside it; what is not counted (names, labels,
-- options, which queues there are) is as of now. A queue younger than its statistics has zeros.
CREATE OR REPLACE FUNCTION queen.list_queues_cached_v1(p_tenant uuid) RETURNS jsonb
LANGUAGE plpgsql STABLE SET enable_seqscan = off AS $$
DECLARE
    v_now  timestamptz := queen._clock();
    v_rows jsonb;
BEGIN
    SELECT jsonb_agg(queen._queue_row(q, f.partitions, f.bytes, f.segments, f.total, f.backlog,
                                      f.processing, f.dead, f.dead_kept, f.dropped)
                     ORDER BY q.created_at DESC, q.name)
    INTO v_rows
    FROM queen._newest_queues(p_tenant) q
    LEFT JOIN LATERAL (SELECT * FROM queen.queue_stats s WHERE s.queue_id = q.id OFFSET 0) f ON true;
    RETURN queen._queue_list(p_tenant, v_rows)
        || jsonb_build_object('statsAge', queen._stats_age(v_now, p_tenant));
END $$;

-- resources_overview_v1 from the statistics. Of several queues the median is that of their medians,
-- each as often as it has partitions behind.
CREATE OR REPLACE FUNCTION queen.resources_overview_cached_v1(p_tenant uuid) RETURNS jsonb
LANGUAGE plpgsql STABLE SET enable_seqscan = off AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_qids  uuid[] := ARRAY(SELECT q.id FROM queen.queues q WHERE q.tenant_id = p_tenant);
    v_names record;
    v_is    record;
    v_ages  jsonb;
    v_lags  jsonb;
BEGIN
    SELECT count(DISTINCT nullif(q.namespace, '')) AS namespaces,
           count(DISTINCT nullif(q.task, '')) AS tasks
    INTO v_names
    FROM queen.queues q WHERE q.tenant_id = p_tenant;
    SELECT coalesce(sum(s.partitions), 0) AS partitions, sum(s.total) AS total,
           sum(s.backlog) AS backlog, sum(s.processing) AS processing, sum(s.dead) AS dead,
           sum(s.dead_kept) AS dead_kept, sum(s.dropped) AS dropped, sum(s.behind) AS behind,
           sum(s.backlog)::numeric / nullif(sum(s.behind), 0) AS lag_mean,
           min(s.lag_min) AS lag_min, max(s.lag_max) AS lag_max,
           max(t.at - s.waits_oldest) AS oldest, min(t.at - s.waits_newest) AS newest,
           sum(extract(epoch FROM t.at - s.waits_mean) * s.behind) / nullif(sum(s.behind), 0)
               AS mean_age,
           sum(r.pushed) AS pushed, sum(r.consumed) AS consumed
    INTO v_is
    FROM queen.queue_stats s
    CROSS JOIN LATERAL (SELECT coalesce(s.as_of, v_now) AS at) t
    CROSS JOIN LATERAL (
        SELECT * FROM (SELECT 1) one
        LEFT JOIN queen._rates(s, t.at, s.pushed, s.consumed) g ON true) r
    WHERE s.queue_id = ANY (v_qids);
    v_lags := queen._spread_of(v_is.lag_mean, (
        SELECT min(m.lag_median) FROM (
            SELECT s.lag_median, sum(s.behind) OVER (ORDER BY s.lag_median) AS upto
            FROM queen.queue_stats s WHERE s.queue_id = ANY (v_qids) AND s.behind > 0) m
        WHERE m.upto * 2 >= v_is.behind), v_is.lag_min, v_is.lag_max);
    v_ages := queen._spread_of(v_is.mean_age, extract(epoch FROM (
        SELECT max(m.age) FROM (
            SELECT a.age, sum(s.behind) OVER (ORDER BY a.age DESC NULLS LAST) AS upto
            FROM queen.queue_stats s, LATERAL (SELECT coalesce(s.as_of, v_now) - s.waits_median AS age) a
            WHERE s.queue_id = ANY (v_qids) AND s.behind > 0) m
        WHERE m.upto * 2 >= v_is.behind)), extract(epoch FROM v_is.newest),
        extract(epoch FROM v_is.oldest));
    RETURN jsonb_build_object(
        'queues', cardinality(v_qids), 'partitions', v_is.partitions,
        'namespaces', v_names.namespaces, 'tasks', v_names.tasks,
        'messages', queen._message_stats(v_is.total, v_is.backlog, v_is.processing, v_is.dead,
                                         v_is.dead_kept, v_is.dropped),
        'lag', jsonb_build_object('time', v_ages, 'offset', v_lags),
        'throughput', jsonb_build_object(
            'ingestedPerSecond', trim_scale(round(v_is.pushed, 3)),
            'processedPerSecond', trim_scale(round(v_is.consumed, 3))),
        'timestamp', queen._iso_ms(v_now), 'statsAge', queen._stats_age(v_now, p_tenant));
END $$;

-- For the page of metrics: {counts: {name: n}, deadLetters, queues: [{queue, deadLetters}], groups:
-- [{queue, group, behind, age}], conditions, suspended, age}. Counts are as of the last flush of each broker, the
-- rest as of the last refresh, age seconds ago. One line a name, over all tenants; p_most lines at most.
CREATE OR REPLACE FUNCTION queen.cluster_figures_v1(p_most integer) RETURNS jsonb
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET jit = off AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    RETURN jsonb_build_object(
        'counts', (SELECT coalesce(jsonb_object_agg(c.name, c.value), '{}')
                   FROM queen.cluster_counts c),
        'deadLetters', (SELECT coalesce(sum(s.dead), 0) FROM queen.queue_stats s),
        'queues', (SELECT coalesce(jsonb_agg(to_jsonb(l)), '[]') FROM (
            SELECT q.name AS queue, sum(s.dead) AS "deadLetters"
            FROM queen.queue_stats s JOIN queen.queues q ON q.id = s.queue_id
            WHERE s.dead > 0
            GROUP BY q.name ORDER BY sum(s.dead) DESC, q.name LIMIT p_most) l),
        'groups', (SELECT coalesce(jsonb_agg(to_jsonb(l)), '[]') FROM (
            SELECT q.name AS queue, g.consumer_group AS "group", sum(g.backlog) AS behind,
                   greatest(max(extract(epoch FROM coalesce(s.as_of, v_now) - g.since) - q.delayed_processing), 0)
                       AS age
            FROM queen.queues q CROSS JOIN queen._group_waits(q.id) g
            LEFT JOIN queen.queue_stats s ON s.queue_id = q.id AND s.as_of IS NOT NULL
            GROUP BY q.name, g.consumer_group
            ORDER BY sum(g.backlog) DESC, q.name, g.consumer_group LIMIT p_most) l),
        'workers', (SELECT coalesce(jsonb_object_agg(w.state, w.count), '{}')
                    FROM (SELECT queen._worker_state(w, v_now) AS state, count(*) FROM queen.workers w GROUP BY 1) w
                    WHERE w.state IS NOT NULL),
        'conditions', queen._condition_series(4 * p_most, v_now), 'losses', queen._loss_series(p_most),
        'suspended', queen._suspended_series(p_most, v_now), 'oldestSnapshot', queen._oldest_snapshot_seconds(),
        'age', nullif(queen._stats_age(v_now), -1));
END $$;
