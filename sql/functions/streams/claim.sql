-- Lets a runner close the windows of partitions that receive no more messages. It lists the partitions
-- that have state, leases the idle ones with an empty batch, and commits a cycle under that lease.

-- One page of the partitions in which a query has state, as JSON: {partitions, next}. A page examines
-- p_limit partitions and leaves out those whose state changed in the last p_untouched_ms. Returns no row
-- for an unknown query.
CREATE OR REPLACE FUNCTION queen.stream_partitions_v1(
    p_tenant uuid, p_query uuid, p_after uuid, p_limit integer, p_untouched_ms bigint)
RETURNS SETOF text
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_until timestamptz := queen._clock() - p_untouched_ms * interval '1 ms';
BEGIN
    RETURN QUERY
    WITH RECURSIVE page (n, id) AS (
        SELECT 0, p_after
      UNION ALL
        SELECT p.n + 1, s.partition_id
        FROM page p, LATERAL (SELECT s.partition_id FROM queen.stream_state s
                              WHERE s.query_id = p_query AND s.partition_id > p.id
                              ORDER BY s.partition_id LIMIT 1) s
        WHERE p.n <= p_limit)
    SELECT json_build_object(
        'success', true,
        'partitions', ARRAY(
            SELECT json_build_object('partition_id', p.id, 'partition', n.partition)
            FROM page p, queen._partition_names(p.id) n
            WHERE p.n BETWEEN 1 AND p_limit
              AND (p_untouched_ms = 0 OR NOT EXISTS (
                       SELECT FROM queen.stream_state s
                       WHERE s.query_id = p_query AND s.partition_id = p.id AND s.updated_at > v_until
                       OFFSET 0))
            ORDER BY p.n),
        'next', (SELECT p.id FROM page p
                 WHERE p.n = p_limit AND EXISTS (SELECT FROM page m WHERE m.n > p_limit)))::text
    FROM queen.stream_queries q WHERE q.id = p_query AND q.tenant_id = p_tenant;
END $$;

-- Leases a partition with an empty batch, if nobody holds it and the group has consumed all of it.
-- Like a pop, it never waits. Returns claimed, busy or backlog.
CREATE OR REPLACE FUNCTION queen._claim_idle(
    p_pid uuid, p_last_offset bigint, p_group text, p_worker text, p_now timestamptz, p_lease_s integer)
RETURNS text
LANGUAGE plpgsql AS $$
DECLARE
    v_claim queen.granted;
    v_pop   queen.pop_v2;
BEGIN
    SELECT 1, p_pid, p_lease_s * 1000::bigint, k.committed, p_group, p_worker
    INTO v_claim.pop, v_claim.partition_id, v_claim.lease_ms, v_claim.batch_end, v_pop.consumer_group, v_pop.lease
    FROM queen.log_consumers k
    WHERE k.partition_id = p_pid AND k.consumer_group = p_group
      AND k.committed >= p_last_offset AND queen._is_idle(k, p_now)
    FOR UPDATE SKIP LOCKED;
    IF FOUND THEN
        PERFORM queen._lease_batches(ARRAY[v_claim], ARRAY[v_pop], NULL, p_now);
        RETURN 'claimed';
    END IF;
    RETURN coalesce((SELECT 'busy' FROM queen._cursor(p_pid, p_group) c
                     WHERE queen._is_live(c.lease_expires_at, p_now) OR c.committed >= p_last_offset), 'backlog');
END $$;

-- Claims partitions of a query's source queue under one new lease, and returns the response as JSON.
-- Returns no row for an unknown query.
CREATE OR REPLACE FUNCTION queen.stream_claim_v1(
    p_tenant uuid, p_query uuid, p_pids uuid[], p_group text, p_lease_s integer)
RETURNS SETOF text
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_now    timestamptz := queen._clock();
    v_worker text := gen_random_uuid();
    v_queue  record;
BEGIN
    SELECT q.id, queen._lease_seconds(p_lease_s, q.lease_time) AS lease_s INTO v_queue
    FROM queen.stream_queries s
    LEFT JOIN queen.queues q ON q.tenant_id = s.tenant_id AND q.name = s.source_queue
    WHERE s.id = p_query AND s.tenant_id = p_tenant;
    IF NOT FOUND THEN
        RETURN;
    END IF;
    RETURN NEXT json_build_object(
        'success', true, 'lease_id', v_worker, 'lease_seconds', v_queue.lease_s,
        'now_ms', floor(extract(epoch FROM v_now) * 1000)::bigint,
        'partitions', ARRAY(
            SELECT json_build_object(
                'partition_id', w.id, 'partition', coalesce(p.name, ''),
                'status', CASE WHEN p.name IS NULL THEN 'missing' ELSE queen._claim_idle(
                    w.id, p.last_offset, p_group, v_worker, v_now, v_queue.lease_s) END)
            FROM unnest(p_pids) AS w (id)
            LEFT JOIN LATERAL (SELECT p.name, p.last_offset FROM queen.log_partitions p
                               WHERE p.id = w.id AND (p.queue_id = v_queue.id) IS TRUE
                               LIMIT 1) p ON true))::text;
END $$;
