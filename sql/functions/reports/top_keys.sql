-- The busiest and the longest-waiting keys of a queue.
--
-- The cost does not grow with a large queue. The statistics refresh reads its active keys anyway, and stores the
-- leading ones in large_queue_stats.top_keys. A report reads only those again.

-- {busiest, longestWaiting, rankedAt, partial} for queue mode. Null for an unknown queue.
CREATE OR REPLACE FUNCTION queen.top_keys_v1(p_tenant uuid, p_queue text) RETURNS jsonb
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE
    c_scanned CONSTANT integer := 2000;  -- as in _is_large_queue
    v_now     timestamptz := queen._clock();
    v_queue   queen.queues := queen._queue(p_tenant, p_queue);
    v_qid     uuid := v_queue.id;
    v_pids    uuid[];
    v_ranked  timestamptz;
BEGIN
    IF v_qid IS NULL THEN
        RETURN NULL;
    END IF;
    SELECT ARRAY(SELECT DISTINCT unnest(l.top_keys)), l.scanned_at INTO v_pids, v_ranked
    FROM queen.large_queue_stats l WHERE l.queue_id = v_qid AND l.top_keys IS NOT NULL;
    IF NOT FOUND THEN
        v_pids := ARRAY(SELECT p.id FROM queen.log_partitions p WHERE p.queue_id = v_qid LIMIT c_scanned + 1);
    END IF;
    RETURN (
        WITH keys AS MATERIALIZED (
            SELECT f.name, f.backlog, f.processing, queen._runnable_since(f.pid, f.cursor, f.done, v_now, true) AS since
            FROM queen._group_figures(v_qid, queen._queue_mode(), v_now, v_pids) f WHERE f.backlog > 0),
        ranked AS (
            SELECT k.*, row_number() OVER (ORDER BY k.backlog DESC, k.name) AS by_backlog,
                   CASE WHEN k.since IS NOT NULL THEN row_number() OVER (ORDER BY k.since, k.name) END AS by_wait
            FROM keys k),
        listed AS (
            SELECT r.by_backlog, r.by_wait, jsonb_build_object(
                       'key', r.name, 'backlog', r.backlog, 'running', r.processing,
                       'weight', queen._key_weight(v_queue, r.name),
                       'waitSeconds', round(extract(epoch FROM greatest(v_now, r.since) - r.since))) AS entry
            FROM ranked r WHERE least(r.by_backlog, r.by_wait) <= queen._top_key_count())
        SELECT jsonb_build_object(
            'rankedAt', queen._iso_ms(v_ranked), 'partial', cardinality(v_pids) > c_scanned,
            'busiest', ARRAY(SELECT l.entry FROM listed l WHERE l.by_backlog <= queen._top_key_count()
                             ORDER BY l.by_backlog),
            'longestWaiting', ARRAY(SELECT l.entry FROM listed l WHERE l.by_wait <= queen._top_key_count()
                                    ORDER BY l.by_wait)));
END $$;
