-- The functions that brokers of schema 8 call and this release does not.

CREATE OR REPLACE FUNCTION queen.recent_writes_v1(p_process uuid, p_queues queen.watched_queue[], p_limit integer)
RETURNS TABLE (n bigint, since timestamptz, names text[], ids uuid[], last_offsets bigint[])
LANGUAGE sql STABLE AS $$
    SELECT w.n, w.since, w.names, w.ids, w.last_offsets FROM queen.recent_writes_v2(p_process, p_queues, p_limit) w
$$;

-- One event for each queue and group.
CREATE OR REPLACE FUNCTION queen.log_hotlist_repairs_v1()
RETURNS TABLE (tenant_id uuid, queue_name text, consumer_group text, partition_name text,
               repair_at timestamptz, partition_id uuid, waits boolean)
LANGUAGE sql STABLE ROWS 10 AS $$
    SELECT r.tenant_id, r.queue_name, r.consumer_group, r.partition_name, r.repair_at, p.*
    FROM queen.hotlist_repairs r, queen.changed_partition_v1(r.tenant_id, r.queue_name, r.partition_name) p
$$;
