-- Cheap checks for pending work. They take no lock.

-- Whether partitions of these queues hold work for a group that no live lease covers. An expired
-- lease counts. Says yes too often rather than not: a group not registered with one of the queues
-- is pending, because the pop that registers it is still owed.
CREATE OR REPLACE FUNCTION queen._any_pending(p_qids uuid[], p_group text) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    PERFORM 1 FROM unnest(p_qids) AS u (qid)
    WHERE NOT EXISTS (SELECT 1 FROM queen.consumer_groups_metadata m
                      WHERE m.queue_id = u.qid AND m.consumer_group = p_group);
    IF FOUND THEN
        RETURN true;
    END IF;
    RETURN EXISTS (
        SELECT 1
        FROM unnest(p_qids) AS u (qid)
        CROSS JOIN LATERAL (
            SELECT 1
            FROM queen.log_partitions p
            LEFT JOIN queen.log_consumers c
              ON c.partition_id = p.id AND c.consumer_group = p_group
            WHERE p.queue_id = u.qid AND NOT (SELECT queen._is_stopped(q) FROM queen.queues q WHERE q.id = u.qid)
              AND p.last_write_at >= (SELECT queen._scan_floor(u.qid, p_group, v_now))
              AND (c.partition_id IS NULL OR p.last_offset > c.committed)
              AND NOT queen._is_held(c, p.last_offset, v_now)
            LIMIT 1) l);
END $$;

-- Probe of a wildcard scope. An unknown queue is pending: the pop creates it.
CREATE OR REPLACE FUNCTION queen.log_has_pending_v1(
    p_queue text, p_group text,
    p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001')
RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_qid uuid := (SELECT q.id FROM queen.queues q
                   WHERE q.tenant_id = p_tenant AND q.name = p_queue);
BEGIN
    RETURN v_qid IS NULL OR queen._any_pending(ARRAY[v_qid], p_group);
END $$;

-- The same probe for recently written partitions only.
CREATE OR REPLACE FUNCTION queen.log_recent_has_pending_v1(p_queue text, p_group text, p_tenant uuid)
RETURNS boolean
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET enable_mergejoin = off SET enable_hashjoin = off AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_qid   uuid := (SELECT q.id FROM queen.queues q
                     JOIN queen.consumer_groups_metadata m ON m.queue_id = q.id
                     WHERE q.tenant_id = p_tenant AND q.name = p_queue AND m.consumer_group = p_group
                     LIMIT 1);
    v_floor timestamptz := greatest(queen._scan_floor(v_qid, p_group, v_now),
                                    queen._recent_floor(v_qid));
BEGIN
    RETURN v_qid IS NULL OR EXISTS (SELECT FROM queen._claimable(v_qid, 0, 0, p_group, v_now) c
                                    WHERE c.last_write_at >= v_floor);
END $$;

-- Probe of a pinned scope. What retention took does not count; no such partition, or no cursor in
-- it yet, is pending.
CREATE OR REPLACE FUNCTION queen.log_partition_has_pending_v1(
    p_queue text, p_partition text, p_group text,
    p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001')
RETURNS boolean
LANGUAGE sql VOLATILE SET enable_sort = off SET enable_seqscan = off AS $$
    SELECT coalesce((
        SELECT NOT queen._is_stopped(q) AND (c.tid IS NULL
            OR (p.last_offset > greatest(c.committed, p.log_start - 1)
                AND NOT queen._is_held(c.whole, p.last_offset, queen._clock())))
        FROM queen.queues q
        CROSS JOIN LATERAL queen._partition_by_name(q.id, p_partition) p
        LEFT JOIN LATERAL queen._cursor(p.id, p_group) c ON true
        WHERE q.tenant_id = p_tenant AND q.name = p_queue), true)
$$;

-- Probe of a discovery scope. Labels the group is not registered with are pending.
CREATE OR REPLACE FUNCTION queen.log_discover_has_pending_v1(
    p_namespace text, p_task text, p_group text,
    p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001')
RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_ns   text := coalesce(p_namespace, '');
    v_task text := coalesce(p_task, '');
BEGIN
    PERFORM 1 FROM queen.consumer_groups_metadata m
    WHERE m.tenant_id = p_tenant AND m.consumer_group = p_group AND m.queue_id IS NULL
      AND m.partition_name = '' AND m.namespace = v_ns AND m.task = v_task;
    RETURN NOT FOUND OR queen._any_pending(
        ARRAY(SELECT q.id FROM queen._labelled_queues(p_tenant, v_ns, v_task) q), p_group);
END $$;
