-- The queue option maxPending. Brokers poll these functions, so a push itself counts nothing.

-- The queues that have a limit.
CREATE OR REPLACE FUNCTION queen.limited_queues_v1() RETURNS TABLE (tenant_id uuid, queue text)
LANGUAGE plpgsql STABLE SET enable_seqscan = off AS $$
BEGIN
    RETURN QUERY SELECT q.tenant_id, q.name::text FROM queen.queues q WHERE q.max_pending > 0;
END $$;

-- How many more messages may be pending in a queue; null if it has no limit. Pending messages are defined in
-- statistics/counts.sql, and the cost is that of the queue's partitions.
CREATE OR REPLACE FUNCTION queen._room_for_pending(q queen.queues) RETURNS bigint
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_now  timestamptz := queen._clock();
    v_qids uuid[] := ARRAY[q.id];
    v_pids uuid[];
BEGIN
    IF (q.max_pending > 0) IS NOT TRUE THEN
        RETURN NULL;
    END IF;
    v_pids := queen._partitions_with_backlog(q.id, v_now);
    RETURN (SELECT q.max_pending - coalesce(sum(f.backlog - f.processing), 0)
            FROM queen._queue_figures(v_qids, v_now, v_pids) f);
END $$;

-- Whether each queue has reached its limit, in input order.
CREATE OR REPLACE FUNCTION queen.queues_full_v1(p_tenants uuid[], p_queues text[]) RETURNS SETOF boolean
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
    FOR i IN 1..cardinality(p_queues) LOOP
        RETURN NEXT (queen._room_for_pending(queen._queue(p_tenants[i], p_queues[i])) <= 0) IS TRUE;
    END LOOP;
END $$;
