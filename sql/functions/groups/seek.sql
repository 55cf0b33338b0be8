-- Moves the cursors of a consumer group. groups.sql has the lock order.

-- The offset up to which a partition counts as finished after a seek to a time, to an offset, or else to the end.
CREATE OR REPLACE FUNCTION queen._seek_target(p queen.log_partitions, p_at timestamptz, p_offset bigint) RETURNS bigint
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN p_offset IS NOT NULL THEN greatest(p_offset, p.log_start) - 1
                WHEN p_at IS NULL OR p.newest_at < p_at THEN p.last_offset
                ELSE queen._offset_until(p.id, p_at - interval '1 microsecond', p.log_start - 1, p.last_offset) END
$$;

-- Moves a group's cursors in a queue, or in one partition of it. The target is the end, or just
-- before the first segment stored at or after p_at (the end if there is none). Missing cursors are
-- created, and retry and attempt counters are reset. Leases end, so their acks and extensions are
-- rejected, except that completing a message behind the new cursor is a no-op. Returns {error} if
-- nothing moved, or {partitionsUpdated, partitionId (for one partition), waits}.
--
-- The group need not exist yet. Its first pop registers it and keeps these cursors. In partitions that appear before
-- that pop, it starts no later than a seek of the whole queue would have placed it.
--
-- With p_offset, that message of the partition comes next, or the oldest if retention has removed it. The result then
-- has targetOffset, or with an error endOffset if the offset is too high.
--
-- As in the claim, the planner settings make each step a primary key lookup from the queue's
-- partitions, even with outdated statistics.
CREATE OR REPLACE FUNCTION queen._seek(
    p_tenant uuid, p_queue text, p_partition text, p_group text, p_to_end boolean,
    p_at timestamptz, p_offset bigint DEFAULT NULL)
RETURNS jsonb
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_memoize = off AS $$
DECLARE
    v_began timestamptz := queen._clock();
    v_queue record;
    v_pids  uuid[];
    v_pid   uuid;
    v_new   uuid[];
    v_moved bigint;
    v_next  bigint;
    v_end   bigint;
BEGIN
    IF num_nonnulls(nullif(p_to_end, false), p_at, p_offset) <> 1 THEN
        RETURN jsonb_build_object('error', 'Must specify toEnd=true or a timestamp');
    END IF;
    SELECT q.id INTO v_queue FROM queen.queues q
    WHERE q.tenant_id = p_tenant AND q.name = p_queue;
    IF FOUND THEN
        PERFORM pg_advisory_xact_lock(queen._group_lock(v_queue.id, p_group));
        SELECT q.id, q.delayed_processing > 0 OR q.window_buffer > 0 AS waits
        INTO v_queue
        FROM queen.queues q WHERE q.id = v_queue.id FOR KEY SHARE;
    END IF;
    IF NOT FOUND OR NOT EXISTS (SELECT 1 FROM queen.log_partitions p
                                WHERE p.queue_id = v_queue.id) THEN
        RETURN jsonb_build_object('error', 'Queue not found or has no partitions');
    END IF;
    IF p_partition IS NOT NULL THEN
        v_pid := queen._partition_id(v_queue.id, p_partition);
        IF v_pid IS NULL THEN
            RETURN jsonb_build_object('error', 'Partition not found');
        END IF;
        v_pids := ARRAY[v_pid];
    ELSE
        v_pids := ARRAY(SELECT p.id FROM queen.log_partitions p WHERE p.queue_id = v_queue.id);
    END IF;

    -- The lock waits for a running retention step; else a pop could lease what that step deletes.
    v_pids := ARRAY(SELECT p.id FROM queen.log_partitions p WHERE p.id = ANY (v_pids)
                    ORDER BY p.id FOR KEY SHARE);
    IF p_offset IS NOT NULL THEN
        SELECT greatest(p_offset, p.log_start), p.last_offset + 1 INTO v_next, v_end
        FROM queen.log_partitions p WHERE p.id = v_pid;
        IF NOT FOUND THEN
            RETURN jsonb_build_object('error', 'Partition not found');
        ELSIF v_next > v_end THEN
            RETURN jsonb_build_object('endOffset', v_end,
                                      'error', format('offset must be at most %s, the end of the partition', v_end));
        END IF;
    END IF;
    v_new := ARRAY(SELECT u.pid FROM unnest(v_pids) AS u (pid)
                   WHERE NOT EXISTS (SELECT 1 FROM queen.log_consumers c
                                     WHERE c.partition_id = u.pid AND c.consumer_group = p_group
                                     OFFSET 0));
    INSERT INTO queen.log_consumers (partition_id, consumer_group)
    SELECT n.pid, p_group FROM unnest(v_new) AS n (pid);
    PERFORM queen._lock_group_cursors(v_pids, p_group);
    v_moved := queen._reposition(v_pids, p_group, ARRAY(
        SELECT (SELECT queen._seek_target(p, p_at, p_offset) FROM queen.log_partitions p WHERE p.id = u.pid)
        FROM unnest(v_pids) AS u (pid)));

    INSERT INTO queen.group_seeks
    SELECT v_queue.id, p_group, least(p_at, v_began)
    WHERE p_partition IS NULL AND NOT EXISTS (SELECT FROM queen.consumer_groups_metadata m
                                              WHERE m.queue_id = v_queue.id AND m.consumer_group = p_group)
    ON CONFLICT (queue_id, consumer_group) DO UPDATE SET at = excluded.at;
    UPDATE queen.group_losses l SET cutoff = NULL WHERE p_partition IS NULL AND l.ctid = ANY (ARRAY(
        SELECT o.ctid FROM queen.group_losses o WHERE o.queue_id = v_queue.id AND o.consumer_group = p_group
        FOR UPDATE SKIP LOCKED));
    DELETE FROM queen.consumer_watermarks w
    WHERE w.queue_id = v_queue.id AND w.consumer_group = p_group;
    PERFORM queen._note_repair(p_tenant, p_queue, p_group, p_partition, 'seek');
    PERFORM queen._prune_repairs(queen._clock());
    RETURN jsonb_build_object('partitionsUpdated', v_moved, 'partitionId', v_pid,
                              'waits', v_queue.waits)
           || jsonb_strip_nulls(jsonb_build_object('targetOffset', v_next));
END $$;

-- What both seeks answer: {success, consumerGroup, queueName, partitionName, seekToEnd,
-- targetTimestamp, partitionsUpdated, updated, partitionId, waits}, or {success: false, error, ...}.
CREATE OR REPLACE FUNCTION queen._seek_answer(
    p_did jsonb, p_queue text, p_partition text, p_group text, p_to_end boolean,
    p_at timestamptz)
RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT jsonb_build_object(
               'success', NOT p_did ? 'error', 'consumerGroup', p_group, 'queueName', p_queue,
               'partitionName', p_partition, 'seekToEnd', coalesce(p_to_end, false),
               'targetTimestamp', queen._iso(p_at), 'partitionsUpdated', 0,
               'updated', NOT p_did ? 'error')
           || p_did
$$;

CREATE OR REPLACE FUNCTION queen.log_seek_consumer_group_v1(
    p_group text, p_queue text, p_to_end boolean DEFAULT false, p_at timestamptz DEFAULT NULL,
    p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001')
RETURNS jsonb
LANGUAGE sql AS $$
    SELECT queen._seek_answer(queen._seek(p_tenant, p_queue, NULL, p_group, p_to_end, p_at),
                              p_queue, NULL, p_group, p_to_end, p_at)
$$;

CREATE OR REPLACE FUNCTION queen.log_seek_partition_v1(
    p_group text, p_queue text, p_partition text, p_to_end boolean DEFAULT false,
    p_at timestamptz DEFAULT NULL,
    p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001', p_offset bigint DEFAULT NULL)
RETURNS jsonb
LANGUAGE sql AS $$
    SELECT queen._seek_answer(queen._seek(p_tenant, p_queue, p_partition, p_group, p_to_end, p_at, p_offset),
                              p_queue, p_partition, p_group, p_to_end, p_at)
$$;
