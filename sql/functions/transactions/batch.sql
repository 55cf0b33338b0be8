-- Many simple transactions in one statement.
--
-- The input consists of units, and each unit is applied whole or not at all. A unit has completions of
-- cumulative batches, segments, and stream cycles with their state changes. No two completions share a cursor,
-- and no two segments a partition.
--
-- A unit that cannot be applied changes nothing and is reported without a reason. The broker then calls
-- log_transaction_v3 for each of its transactions.

-- The units of the cycles that cannot take the locks of stream_cycle_v3 at once.
CREATE OR REPLACE FUNCTION queen._blocked_cycles(p_cycles queen.unit_cycle[]) RETURNS integer[]
LANGUAGE plpgsql AS $$
BEGIN
    RETURN ARRAY(
        SELECT c.unit FROM (SELECT u.unit, (u.cycle).* FROM unnest(p_cycles) u) c
        WHERE CASE WHEN EXISTS (SELECT FROM queen.stream_queries q
                                WHERE q.id = c.query_id AND q.tenant_id = c.tenant
                                FOR KEY SHARE SKIP LOCKED)
                   THEN pg_try_advisory_xact_lock(queen._stream_lock(c.query_id, c.partition_id))
                        AND EXISTS (SELECT FROM queen.queues q
                                    WHERE q.id = (SELECT p.queue_id FROM queen.log_partitions p
                                                  WHERE p.id = c.partition_id)
                                      AND q.tenant_id = c.tenant
                                    FOR KEY SHARE SKIP LOCKED) END IS NOT TRUE);
END $$;

-- The partition of a segment, or null if it does not exist. With p_cached, the broker's id is believed.
CREATE OR REPLACE FUNCTION queen._partition_of(p_segment queen.segment_v2, p_cached boolean) RETURNS uuid
LANGUAGE plpgsql STABLE AS $$
BEGIN
    IF p_cached AND p_segment.range_partition <> '00000000-0000-0000-0000-000000000000' THEN
        RETURN p_segment.range_partition;
    END IF;
    RETURN (SELECT p.id FROM queen._find_partition(p_segment.tenant, p_segment.queue, p_segment.partition) p);
END $$;

-- Waits for the row locks of partitions, and then of cursors, in the lock order.
CREATE OR REPLACE FUNCTION queen._await_batch_locks(p_partitions uuid[], p_completions queen.unit_completion[])
RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM FROM (SELECT id FROM unnest(p_partitions) id ORDER BY id OFFSET 0) w,
         LATERAL (SELECT FROM queen.log_partitions p WHERE p.id BETWEEN w.id AND w.id
                  ORDER BY p.id DESC LIMIT 1 FOR NO KEY UPDATE) l;
    PERFORM FROM (SELECT (u.completion).* FROM unnest(p_completions) u
                  ORDER BY partition_id, consumer_group OFFSET 0) w,
         LATERAL (SELECT FROM queen.log_consumers c
                  WHERE c.partition_id = w.partition_id AND c.consumer_group = w.consumer_group
                    AND w.tenant = (SELECT p.tenant_id FROM queen._partition_names(w.partition_id) p)
                  FOR UPDATE OF c) l;
END $$;

-- Locks what it can of the partitions p_ids, which are those of p_segments, and of the completions' cursors.
-- Returns the units that lack a lock or have a completion that does not apply. A partition that does not exist
-- is created later, by the append.
CREATE OR REPLACE FUNCTION queen._unready_units(
    p_completions queen.unit_completion[], p_segments queen.unit_segment_v2[], p_ids uuid[], p_now timestamptz)
RETURNS integer[]
LANGUAGE plpgsql AS $$
BEGIN
    RETURN ARRAY(
        SELECT (p_segments[s.n]).unit FROM unnest(p_ids) WITH ORDINALITY AS s (id, n)
        WHERE s.id IS NOT NULL
          AND (SELECT true FROM queen.log_partitions p WHERE p.id BETWEEN s.id AND s.id
               ORDER BY p.id DESC LIMIT 1 FOR NO KEY UPDATE SKIP LOCKED) IS NULL
        UNION ALL
        SELECT r.unit FROM (SELECT u.unit, u.must_release, (u.completion).* FROM unnest(p_completions) u) r
        WHERE (SELECT true FROM queen.log_consumers k
               WHERE k.partition_id = r.partition_id AND k.consumer_group BETWEEN r.consumer_group AND r.consumer_group
                 AND queen._holds_run(k, r.lease, lower(r.offsets), upper(r.offsets) - 1, p_now)
                 AND (k.batch_end = upper(r.offsets) - 1 OR NOT r.must_release)
                 AND r.tenant = (SELECT p.tenant_id FROM queen._partition_names(r.partition_id) p)
               ORDER BY k.consumer_group DESC LIMIT 1 FOR UPDATE OF k SKIP LOCKED) IS NULL);
END $$;

-- Appends the segments of the units that are not in p_failed, and adds those units whose segments were not
-- stored. Raises QTXN1 if it could store only some segments of a unit.
CREATE OR REPLACE FUNCTION queen._append_units(
    p_segments queen.unit_segment_v2[], p_wait boolean, INOUT p_failed integer[], OUT o_pushes queen.append_result[])
LANGUAGE plpgsql AS $$
DECLARE
    v_segments queen.segment_v2[] := '{}';
    v_lost     integer[] := '{}';  -- the unit of each segment, until it is stored
    v_stored   integer[] := '{}';
    v_result   queen.append_result;
BEGIN
    o_pushes := '{}';
    FOR i IN 1..cardinality(p_segments) LOOP
        CONTINUE WHEN (p_segments[i]).unit = ANY (p_failed);
        v_segments := array_append(v_segments, (p_segments[i]).segment);
        v_lost := array_append(v_lost, (p_segments[i]).unit);
    END LOOP;
    IF v_lost = '{}' THEN
        RETURN;
    END IF;
    FOREACH v_result IN ARRAY queen.log_append_v3(v_segments, p_wait, NULL) LOOP
        CONTINUE WHEN v_result.status <> 'queued';
        o_pushes := array_append(o_pushes, v_result);
        v_stored := array_append(v_stored, v_lost[v_result.n]);
        v_lost[v_result.n] := NULL;
    END LOOP;
    v_lost := array_remove(v_lost, NULL);
    IF v_lost && v_stored THEN
        RAISE EXCEPTION 'QTXN: a transaction was stored in part' USING ERRCODE = 'QTXN1';
    END IF;
    p_failed := p_failed || v_lost;
END $$;

-- Without p_wait, a unit fails if one of its rows is locked. With it, the call waits briefly, and raises
-- 55P03 after that. `must_release` requires a completion to end its batch.
--
-- Returns the failed units, and the results of the others' completions and segments in input order.
CREATE OR REPLACE FUNCTION queen.log_transactions_v3(
    p_completions queen.unit_completion[], p_segments queen.unit_segment_v2[], p_cycles queen.unit_cycle[],
    p_wait boolean, OUT failed integer[], OUT acks queen.ack_result[], OUT pushes queen.append_result[])
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_memoize = off SET lock_timeout = '10ms' AS $$
DECLARE
    v_ids         uuid[] := '{}';
    v_now         timestamptz;
    v_appended    record;
    v_completions queen.completion[] := '{}';
    v_result      queen.ack_result;
BEGIN
    failed := CASE WHEN cardinality(p_cycles) > 0 THEN queen._blocked_cycles(p_cycles) ELSE '{}' END;
    FOR i IN 1..cardinality(p_segments) LOOP
        v_ids[i] := queen._partition_of((p_segments[i]).segment, NOT p_wait);
    END LOOP;
    IF p_wait THEN
        PERFORM set_config('lock_timeout', '100ms', true);
        PERFORM queen._await_batch_locks(v_ids, p_completions);
    END IF;
    v_now := queen._clock();
    v_appended := queen._append_units(p_segments, p_wait,
                                      failed || queen._unready_units(p_completions, p_segments, v_ids, v_now));
    failed := v_appended.p_failed;
    pushes := v_appended.o_pushes;

    FOR i IN 1..cardinality(p_completions) LOOP
        CONTINUE WHEN (p_completions[i]).unit = ANY (failed);
        v_completions := array_append(v_completions, (p_completions[i]).completion);
    END LOOP;
    IF cardinality(v_completions) > 0 THEN
        acks := queen._complete(v_completions, v_now);
        IF cardinality(acks) <> cardinality(v_completions) THEN
            RAISE EXCEPTION 'QMULTI: two runs share a cursor' USING ERRCODE = '22023';
        END IF;
        FOREACH v_result IN ARRAY acks LOOP
            acks[v_result.n] := v_result;
        END LOOP;
    END IF;
    IF cardinality(p_cycles) > 0 THEN
        PERFORM queen._change_state(ARRAY(SELECT unnest(c.changes) FROM unnest(p_cycles) c
                                          WHERE c.unit <> ALL (failed)));
    END IF;
END $$;
