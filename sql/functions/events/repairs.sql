-- Notifies all brokers of partitions that have become deliverable without a push.

-- The time of the last event for each partition, and under '' for the whole queue. A row with one event lists none.
CREATE OR REPLACE FUNCTION queen._repair_events(r queen.hotlist_repairs) RETURNS jsonb
LANGUAGE sql STABLE AS $$ SELECT coalesce(r.events, jsonb_build_object(coalesce(r.partition_name, ''), r.repair_at)) $$;

-- Records an offset change event, from which every broker learns that an operator moved a group's
-- cursors. There is one row per queue and group. It keeps the events of different partitions, because
-- a reader may have seen none of them. Too many merge into one for the whole queue, and partition_name
-- does so at once. Readers compare the times, so repair_at advances even if the clock was set back.
CREATE OR REPLACE FUNCTION queen._note_repair(
    p_tenant uuid, p_queue text, p_group text, p_partition text, p_reason text)
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    c_events CONSTANT integer := 64;  -- each poll reads them all; a guess
    v_now    timestamptz := queen._clock();
BEGIN
    INSERT INTO queen.hotlist_repairs AS r
        (tenant_id, queue_name, consumer_group, partition_name, repair_at, reason)
    VALUES (p_tenant, p_queue, p_group, p_partition, v_now, p_reason)
    ON CONFLICT (tenant_id, queue_name, consumer_group) DO UPDATE SET
        partition_name = CASE WHEN r.partition_name = excluded.partition_name
                                OR r.repair_at < v_now - interval '1 hour'
                              THEN excluded.partition_name END,
        (repair_at, events) = (
            SELECT n.at, CASE WHEN p_partition IS NOT NULL AND o.count BETWEEN 1 AND c_events - 1
                              THEN o.events || jsonb_build_object(p_partition, n.at) END
            FROM greatest(v_now, r.repair_at + interval '1 microsecond') AS n (at),
                 (SELECT count(*), jsonb_object_agg(e.key, e.value) AS events
                  FROM jsonb_each_text(queen._repair_events(r)) e
                  WHERE e.value::timestamptz >= v_now - interval '1 hour') o),
        reason = excluded.reason;
END $$;

-- Removes repairs older than an hour: the last thing a transaction does. Whoever writes one that
-- goes here waits for that transaction, which then waits for nobody; one that is being written is
-- left to the next.
CREATE OR REPLACE FUNCTION queen._prune_repairs(p_now timestamptz) RETURNS void
LANGUAGE sql AS $$
    DELETE FROM queen.hotlist_repairs r
    WHERE r.ctid = ANY (ARRAY(SELECT o.ctid FROM queen.hotlist_repairs o
                              WHERE o.repair_at < p_now - interval '1 hour'
                              FOR UPDATE SKIP LOCKED))
$$;

-- What a broker needs to announce a change of one partition. The id is null if there is none of that name. `waits`
-- says that the queue has a delay or a window, so that a mark would be late.
CREATE OR REPLACE FUNCTION queen.changed_partition_v1(
    p_tenant uuid, p_queue text, p_partition text, OUT partition_id uuid, OUT waits boolean)
LANGUAGE plpgsql STABLE SET enable_seqscan = off AS $$
DECLARE
    v_queue queen.queues := queen._queue(p_tenant, p_queue);
BEGIN
    partition_id := queen._partition_id(v_queue.id, p_partition);
    waits := (v_queue.delayed_processing > 0 OR v_queue.window_buffer > 0) IS TRUE;
END $$;

-- Every offset change event. A null partition_name means the whole queue.
CREATE OR REPLACE FUNCTION queen.log_hotlist_repairs_v2()
RETURNS TABLE (tenant_id uuid, queue_name text, consumer_group text, partition_name text,
               repair_at timestamptz, partition_id uuid, waits boolean)
LANGUAGE sql STABLE ROWS 10 SET enable_seqscan = off AS $$
    SELECT r.tenant_id, r.queue_name, r.consumer_group, nullif(e.key, ''), e.value::timestamptz, p.*
    FROM queen.hotlist_repairs r, jsonb_each_text(queen._repair_events(r)) e,
         queen.changed_partition_v1(r.tenant_id, r.queue_name, nullif(e.key, '')) p
$$;
