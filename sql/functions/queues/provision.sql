-- Finds and creates the queues and partitions that a request names.

-- The ids of named partitions, in input order; null for one that does not exist. An id that is
-- given in p_known, other than all zeros, is not looked up.
CREATE OR REPLACE FUNCTION queen._partition_ids(
    p_tenants uuid[], p_queues text[], p_partitions text[], p_known uuid[] DEFAULT NULL)
RETURNS uuid[]
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan SET enable_sort = off AS $$
BEGIN
    RETURN ARRAY(
        SELECT coalesce(nullif(w.known, '00000000-0000-0000-0000-000000000000'),
                        (SELECT p.id FROM queen.queues q, queen._partition_by_name(q.id, w.part) p
                         WHERE q.tenant_id = w.tenant AND q.name = w.queue))
        FROM unnest(p_tenants, p_queues, p_partitions, p_known) AS w (tenant, queue, part, known));
END $$;

-- Whoever sets a timer shares this advisory lock, so that keep_deleted_v1 can wait for those under way.
CREATE OR REPLACE FUNCTION queen._deletion_stripe(p_tenant uuid, p_queue text) RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT (uuid_hash(p_tenant) # hashtext(p_queue)) & 63 $$;

-- Keeps pushes and timers from creating a queue for a minute. A producer that believes in the queue, as an SQS
-- client does, would otherwise bring it back with other settings. Configuring the queue lifts this.
CREATE OR REPLACE FUNCTION queen.keep_deleted_v1(p_tenant uuid, p_queue text) RETURNS void
LANGUAGE sql SET lock_timeout = '1s' AS $$
    SELECT pg_advisory_xact_lock(queen._lock_number('deletion'), queen._deletion_stripe(p_tenant, p_queue));
    INSERT INTO queen.deleted_queues VALUES (p_tenant, p_queue, queen._clock() + interval '1 minute')
    ON CONFLICT (tenant_id, name) DO UPDATE SET until = excluded.until
$$;

CREATE OR REPLACE FUNCTION queen._kept_deleted(p_tenant uuid, p_queues text[]) RETURNS SETOF text
LANGUAGE sql STABLE AS $$
    SELECT d.name FROM queen.deleted_queues d
    WHERE d.tenant_id = p_tenant AND d.name = ANY (p_queues) AND d.until > queen._clock()
$$;

-- Raises QDEL0 if one of the queues is kept deleted.
CREATE OR REPLACE FUNCTION queen._reject_deleted(p_tenant uuid, p_queues text[]) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_queue text := (SELECT queen._kept_deleted(p_tenant, p_queues) LIMIT 1);
BEGIN
    IF v_queue IS NOT NULL THEN
        RAISE EXCEPTION 'queue "%" has just been deleted; configure it to create it again', v_queue
            USING ERRCODE = 'QDEL0';
    END IF;
END $$;

-- Creates the named queues that do not exist. Without p_wait, it leaves out those that another
-- transaction may be creating, those that are kept deleted, and those of a frozen tenant. A queue that was
-- declared gets its declared options. p_tracked marks the queues that get a tracked job, and so need individual acks.
CREATE OR REPLACE FUNCTION queen._provision_queues(
    p_tenants uuid[], p_queues text[], p_wait boolean DEFAULT true, p_tracked boolean[] DEFAULT NULL)
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_new   record;
    v_names text[];
BEGIN
    FOR v_new IN
        SELECT w.tenant, array_agg(w.queue) AS names, array_agg(w.queue) FILTER (WHERE w.tracked) AS tracked
        FROM (SELECT u.tenant, u.queue, bool_or(u.tracked) AS tracked
              FROM unnest(p_tenants, p_queues, p_tracked) AS u (tenant, queue, tracked) GROUP BY 1, 2) w
        WHERE NOT EXISTS (SELECT 1 FROM queen.queues q
                          WHERE q.tenant_id = w.tenant AND q.name = w.queue OFFSET 0)
        GROUP BY w.tenant ORDER BY w.tenant
    LOOP
        IF EXISTS (SELECT FROM queen.frozen_tenants f WHERE f.tenant_id = v_new.tenant) THEN
            CONTINUE WHEN NOT p_wait;
            PERFORM queen._raise_frozen();
        END IF;
        v_names := queen._lock_new_queues(v_new.tenant, v_new.names, p_wait);
        IF p_wait THEN
            PERFORM queen._reject_deleted(v_new.tenant, v_names);
        END IF;
        v_names := ARRAY(SELECT unnest(v_names) EXCEPT SELECT queen._kept_deleted(v_new.tenant, v_names));
        WITH created AS (
            INSERT INTO queen.queues (tenant_id, name, namespace, task, implicit, ack_mode)
            SELECT v_new.tenant, w.queue, l.namespace, l.task, true,
                   CASE WHEN w.queue = ANY (v_new.tracked) THEN 'individual' ELSE 'cumulative' END
            FROM unnest(v_names) AS w (queue), queen._labels(w.queue) l
            WHERE NOT EXISTS (SELECT 1 FROM queen.queues q
                              WHERE q.tenant_id = v_new.tenant AND q.name = w.queue OFFSET 0)
            ORDER BY w.queue
            ON CONFLICT (tenant_id, name) DO NOTHING RETURNING name)
        SELECT array_agg(c.name) INTO v_names FROM created c;
        PERFORM queen._restore_declared(v_new.tenant, v_names);
    END LOOP;
END $$;

-- Creates the named queues and partitions that do not exist. Inserts follow the order of their unique
-- keys, so that two callers cannot deadlock. Without p_wait, it leaves out the partitions of queues
-- that are being created or deleted.
CREATE OR REPLACE FUNCTION queen._provision(
    p_tenants uuid[], p_queues text[], p_partitions text[], p_wait boolean DEFAULT true,
    p_tracked boolean[] DEFAULT NULL)
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_ids uuid[] := queen._partition_ids(p_tenants, p_queues, p_partitions);
BEGIN
    IF array_position(v_ids, NULL) IS NULL THEN
        RETURN;
    END IF;
    IF EXISTS (SELECT FROM unnest(p_tenants, p_queues, p_partitions) AS w (tenant, queue, part)
               WHERE (w.tenant IS NOT NULL AND w.queue <> '' AND w.part <> '') IS NOT TRUE) THEN
        RAISE EXCEPTION 'QMULTI: empty tenant, queue or partition name' USING ERRCODE = '22023';
    END IF;
    PERFORM queen._provision_queues(p_tenants, p_queues, p_wait, p_tracked);
    INSERT INTO queen.log_partitions (queue_id, name, last_write_at)
    SELECT q.id, w.part, queen._clock()
    FROM unnest(p_tenants, p_queues, p_partitions, v_ids) AS w (tenant, queue, part, id),
         LATERAL (SELECT q.id FROM queen.queues q
                  WHERE q.tenant_id = w.tenant AND q.name = w.queue LIMIT 1) q
    WHERE w.id IS NULL
      AND (p_wait OR EXISTS (SELECT FROM queen.queues l WHERE l.id = q.id FOR KEY SHARE SKIP LOCKED))
    ORDER BY q.id, w.part
    ON CONFLICT DO NOTHING;  -- needed only during an upgrade, until the insert_key trigger exists
END $$;

-- _provision for a statement that tenants share. The one wait that cannot be skipped is for another
-- transaction's insert of the same partition. After a short time, this call then creates nothing.
CREATE OR REPLACE FUNCTION queen._try_provision(
    p_tenants uuid[], p_queues text[], p_partitions text[], p_tracked boolean[] DEFAULT NULL)
RETURNS void
LANGUAGE plpgsql SET lock_timeout = '10ms' AS $$
BEGIN
    PERFORM queen._provision(p_tenants, p_queues, p_partitions, false, p_tracked);
EXCEPTION WHEN lock_not_available THEN
    RETURN;
END $$;

-- What a queue does with job options: 0 nothing, 1 tracks jobs, 2 also has priorities. With p_create, a missing queue
-- is created so that it tracks jobs. Otherwise its result is null.
CREATE OR REPLACE FUNCTION queen.job_queue_mode_v1(p_tenant uuid, p_queue text, p_create boolean) RETURNS integer
LANGUAGE plpgsql SET enable_seqscan = off SET lock_timeout = '5s' AS $$
DECLARE
    q queen.queues := queen._queue(p_tenant, p_queue);
BEGIN
    IF q.id IS NULL AND p_create THEN
        PERFORM queen._provision_queues(ARRAY[p_tenant], ARRAY[p_queue], true, ARRAY[true]);
        q := queen._queue(p_tenant, p_queue);
    END IF;
    RETURN (q.ack_mode = 'individual')::integer + (q.ordering = 'none')::integer;
END $$;

-- Gives queues that were just created the options that they were declared with before their deletion.
CREATE OR REPLACE FUNCTION queen._restore_declared(p_tenant uuid, p_names text[]) RETURNS void
LANGUAGE plpgsql STRICT AS $$
DECLARE
    v_declared queen.queue_declarations;
BEGIN
    FOR v_declared IN UPDATE queen.queue_declarations d SET forget_at = NULL
                      WHERE d.tenant_id = p_tenant AND d.name = ANY (p_names) RETURNING d.*
    LOOP
        PERFORM queen._set_options(p_tenant, v_declared.name,
                                   v_declared.defaults || v_declared.options || '{"mode": "merge"}');
    END LOOP;
END $$;
