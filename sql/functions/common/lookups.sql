-- Single-row lookups for the data path. The planner inlines these functions.
--
-- Partition and cursor rows are updated all the time. While another session holds a snapshot open,
-- as pg_dump does, their old versions cannot be removed, and a lookup by equality visits them all.
-- An index orders equal keys by heap position, and new versions go to the end of a growing table.
-- These lookups therefore scan backwards and stop at the first visible row. They say BETWEEN
-- because the planner ignores the direction of a column that is compared for equality.
--
-- Callers write the row through its address, `tid`, which is stable while they hold the row lock.
--
-- The data path's functions pin their plans to nested loops over indexes. A cached plan may have
-- been made while the tables were empty, and planning on every call costs more than the call.

-- Its fields are null if there is no such queue.
CREATE OR REPLACE FUNCTION queen._queue(p_tenant uuid, p_name text) RETURNS queen.queues
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT q FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_name COLLATE "default");
END $$;

CREATE OR REPLACE FUNCTION queen._partition_by_name(p_queue_id uuid, p_name text)
RETURNS TABLE (id uuid, last_offset bigint, log_start bigint, newest_at timestamptz, jobs_to bigint)
LANGUAGE sql STABLE AS $$
    SELECT p.id, p.last_offset, p.log_start, p.newest_at, p.jobs_to FROM queen.log_partitions p
    WHERE p.queue_id = p_queue_id AND p.name BETWEEN p_name AND p_name
    ORDER BY p.name DESC LIMIT 1
$$;

CREATE OR REPLACE FUNCTION queen._partition_names(p_id uuid)
RETURNS TABLE (tenant_id uuid, queue text, partition text)
LANGUAGE sql STABLE AS $$
    SELECT q.tenant_id, q.name::text, p.name
    FROM (SELECT p.queue_id, p.name FROM queen.log_partitions p
          WHERE p.id BETWEEN p_id AND p_id ORDER BY p.id DESC LIMIT 1) p,
         LATERAL (SELECT q.tenant_id, q.name FROM queen.queues q WHERE q.id = p.queue_id LIMIT 1) q
$$;

CREATE OR REPLACE FUNCTION queen._cursor(p_pid uuid, p_group text)
RETURNS TABLE (tid tid, committed bigint, lease_expires_at timestamptz, delivered_to bigint,
               whole queen.log_consumers)
LANGUAGE sql STABLE AS $$
    SELECT c.ctid, c.committed, c.lease_expires_at, c.delivered_to, c
    FROM queen.log_consumers c
    WHERE c.partition_id = p_pid AND c.consumer_group BETWEEN p_group AND p_group
    ORDER BY c.consumer_group DESC LIMIT 1
$$;

-- The id of one queue, or with a null name those of all queues of the tenant.
CREATE OR REPLACE FUNCTION queen._queue_ids(p_tenant uuid, p_name text) RETURNS uuid[]
LANGUAGE sql STABLE AS $$
    SELECT ARRAY(SELECT q.id FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_name
                 UNION ALL
                 SELECT q.id FROM queen.queues q WHERE q.tenant_id = p_tenant AND p_name IS NULL)
$$;

-- The id of a partition, or null. Without statistics every index that begins with queue_id looks
-- equally good; the range and the order leave only the one on the name.
CREATE OR REPLACE FUNCTION queen._partition_id(p_qid uuid, p_name text) RETURNS uuid
LANGUAGE sql STABLE STRICT SET enable_sort = off AS $$
    SELECT p.id FROM queen._partition_by_name(p_qid, p_name) p
$$;

-- The partitions of a queue. If p_pids is not null, only those, which must belong to the queue.
CREATE OR REPLACE FUNCTION queen._partitions_of(p_qid uuid, p_pids uuid[])
RETURNS SETOF queen.log_partitions
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.log_partitions l WHERE p_pids IS NULL AND l.queue_id = p_qid
    UNION ALL
    SELECT l.* FROM unnest(p_pids) AS u (id),
                    LATERAL (SELECT * FROM queen.log_partitions l WHERE l.id = u.id OFFSET 0) l
    WHERE p_pids IS NOT NULL
$$;

CREATE OR REPLACE FUNCTION queen._find_partition(p_tenant uuid, p_queue text, p_name text)
RETURNS TABLE (id uuid, last_offset bigint, log_start bigint)
LANGUAGE sql STABLE AS $$
    SELECT p.id, p.last_offset, p.log_start
    FROM queen.queues q, queen._partition_by_name(q.id, p_name) p
    WHERE q.tenant_id = p_tenant AND q.name = p_queue
$$;
