-- The `positions` array of a transaction, which sets or deletes cursors.
--
-- log_transaction_v3 calls three steps, so that its locks follow the lock order:
-- _prepare_positions before the pushes, _lock_transaction_cursors before the acks, and
-- _apply_positions last.
-- Errors: QPOS0 if a queue does not exist, QPOS1 if an offset is beyond the end of its partition.

-- The array as rows, numbered from 0, with the ids of the queues and partitions that exist.
CREATE OR REPLACE FUNCTION queen._position_ops(p_tenant uuid, p_positions queen.position_change[])
RETURNS TABLE (n bigint, queue text, part text, grp text, next_offset bigint, metadata text,
               mode text, qid uuid, waits boolean, pid uuid, last_offset bigint)
LANGUAGE sql STABLE AS $$
    SELECT o.ordinality - 1, o.queue, o.partition, o.consumer_group, o.next_offset, o.metadata, o.mode, q.id,
           q.waits, p.id, p.last_offset
    FROM unnest(p_positions) WITH ORDINALITY o
    LEFT JOIN LATERAL (SELECT q.id, q.delayed_processing > 0 OR q.window_buffer > 0 AS waits
                       FROM queen.queues q
                       WHERE q.tenant_id = p_tenant AND q.name = o.queue LIMIT 1) q ON true
    LEFT JOIN LATERAL queen._partition_by_name(q.id, o.partition) p ON true
$$;

-- Takes the group, queue and partition locks of a seek, and creates missing partitions. It includes
-- the transaction's pushes (p_queues, p_partitions) and dead letters, which share the lock order.
CREATE OR REPLACE FUNCTION queen._prepare_positions(
    p_tenant uuid, p_positions queen.position_change[], p_queues text[], p_partitions text[], p_letter_pids uuid[])
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_tenants uuid[] := array_fill(p_tenant, ARRAY[cardinality(p_queues)]);
    v_qids    uuid[];
    v_pids    uuid[];
    v_missing record;
BEGIN
    PERFORM queen._provision_queues(v_tenants, p_queues);
    PERFORM queen._lock_groups(p_tenant, ARRAY(SELECT DISTINCT queen._group_lock(o.qid, o.grp)
                                               FROM queen._position_ops(p_tenant, p_positions) o));
    v_qids := ARRAY(
        SELECT q.id FROM queen.queues q
        WHERE q.tenant_id = p_tenant AND q.name = ANY (p_queues || ARRAY(
            SELECT o.queue FROM queen._position_ops(p_tenant, p_positions) o
            UNION SELECT l.queue FROM unnest(p_letter_pids) pid, queen._partition_names(pid) l))
        ORDER BY q.name FOR KEY SHARE);
    SELECT o.n, o.queue INTO v_missing FROM queen._position_ops(p_tenant, p_positions) o
    WHERE (o.qid = ANY (v_qids)) IS NOT TRUE ORDER BY o.n LIMIT 1;
    IF FOUND THEN
        RAISE EXCEPTION 'positions[%]: queue ''%'' does not exist', v_missing.n, v_missing.queue
            USING ERRCODE = 'QPOS0';
    END IF;

    SELECT v_tenants || array_agg(p_tenant), p_queues || array_agg(o.queue),
           p_partitions || array_agg(o.part)
    INTO v_tenants, p_queues, p_partitions
    FROM queen._position_ops(p_tenant, p_positions) o
    WHERE o.next_offset IS NOT NULL OR o.pid IS NOT NULL;
    PERFORM queen._provision(v_tenants, p_queues, p_partitions);
    v_pids := ARRAY(SELECT DISTINCT unnest(queen._partition_ids(v_tenants, p_queues, p_partitions)));
    IF cardinality(v_pids) <> (
        SELECT count(*) FROM (SELECT FROM queen.log_partitions p WHERE p.id = ANY (v_pids)
                              ORDER BY p.id FOR KEY SHARE) locked) THEN
        RAISE EXCEPTION 'QVANISHED: a partition was deleted' USING ERRCODE = '40001';
    END IF;
END $$;

-- Sets one cursor as a seek does, or deletes it if p_offset is null. Returns whether that may have
-- made messages available. Moving an unleased cursor forward, the usual case, does not.
CREATE OR REPLACE FUNCTION queen._set_position(
    p_pid uuid, p_group text, p_offset bigint, p_metadata text)
RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
    v_forward boolean := (SELECT c.committed < p_offset AND c.lease_expires_at IS NULL
                          FROM queen._cursor(p_pid, p_group) c);
BEGIN
    IF p_offset IS NULL THEN
        DELETE FROM queen.log_consumers c WHERE c.partition_id = p_pid AND c.consumer_group = p_group;
        RETURN FOUND;
    END IF;
    -- The update only locks a cursor that another transaction has just created.
    INSERT INTO queen.log_consumers (partition_id, consumer_group) VALUES (p_pid, p_group)
    ON CONFLICT (partition_id, consumer_group) DO UPDATE SET created_at = excluded.created_at WHERE false;
    PERFORM queen._reposition(ARRAY[p_pid], p_group, ARRAY[p_offset - 1]);
    IF p_metadata IS NULL THEN
        DELETE FROM queen.position_metadata m
        WHERE m.partition_id = p_pid AND m.consumer_group = p_group;
    ELSE
        INSERT INTO queen.position_metadata VALUES (p_pid, p_group, p_metadata)
        ON CONFLICT (partition_id, consumer_group) DO UPDATE SET metadata = excluded.metadata;
    END IF;
    RETURN v_forward IS NOT TRUE;
END $$;

-- Applies the positions in order. Returns the offset changes that it recorded for other brokers.
CREATE OR REPLACE FUNCTION queen._apply_positions(p_tenant uuid, p_positions queen.position_change[])
RETURNS queen.moved_cursor[]
LANGUAGE plpgsql AS $$
DECLARE
    v_op      record;
    v_scope   record;
    v_changed queen.position_change[] := '{}';
    v_moved   queen.moved_cursor[] := '{}';
BEGIN
    FOR v_op IN SELECT * FROM queen._position_ops(p_tenant, p_positions) o ORDER BY o.n LOOP
        IF v_op.next_offset > v_op.last_offset + 1 THEN
            RAISE EXCEPTION 'positions[%]: offset must be at most %, the end of the partition',
                v_op.n, v_op.last_offset + 1 USING ERRCODE = 'QPOS1';
        END IF;
        IF queen._set_position(v_op.pid, v_op.grp, v_op.next_offset, v_op.metadata) THEN
            v_changed := array_append(v_changed, p_positions[v_op.n + 1]);
        END IF;
        -- Pops create the group's other cursors from this subscription.
        IF v_op.mode <> '' AND v_op.next_offset IS NOT NULL AND v_op.grp <> queen._queue_mode() THEN
            INSERT INTO queen.consumer_groups_metadata
                (tenant_id, consumer_group, queue_id, subscription_mode, subscription_timestamp)
            SELECT p_tenant, v_op.grp, v_op.qid, s.mode,
                   CASE s.mode WHEN 'new' THEN queen._after_stored(ARRAY[v_op.qid], s.at) ELSE s.at END
            FROM queen._subscription(v_op.mode, '') s
            WHERE NOT EXISTS (SELECT FROM queen.consumer_groups_metadata m
                              WHERE m.queue_id = v_op.qid AND m.consumer_group = v_op.grp)
            ON CONFLICT DO NOTHING;
        END IF;
    END LOOP;
    FOR v_scope IN
        SELECT o.queue, o.grp, o.qid, o.waits,
               CASE WHEN count(*) = 1 THEN min(o.part) END AS part,
               CASE WHEN count(*) = 1 THEN min(o.pid::text) END AS pid
        FROM queen._position_ops(p_tenant, v_changed) o
        GROUP BY o.queue, o.grp, o.qid, o.waits ORDER BY o.queue COLLATE "C", o.grp
    LOOP
        DELETE FROM queen.consumer_watermarks w
        WHERE w.queue_id = v_scope.qid AND w.consumer_group = v_scope.grp;
        PERFORM queen._note_repair(p_tenant, v_scope.queue, v_scope.grp, v_scope.part, 'position');
        v_moved := array_append(v_moved, ROW(v_scope.queue, v_scope.grp, v_scope.waits, v_scope.part,
                                             v_scope.pid)::queen.moved_cursor);
    END LOOP;
    PERFORM queen._prune_repairs(queen._clock());
    RETURN v_moved;
END $$;
