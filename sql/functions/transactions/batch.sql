-- Many simple transactions in one statement.
--
-- The input consists of units, and each unit is applied whole or not at all. A unit has runs of completed
-- messages (log_complete_v1), segments (log_append_v1), and stream cycles with their state changes. No two
-- runs share a cursor, and no two segments a partition.
--
-- A unit that cannot be applied changes nothing and is reported without a reason. The broker then calls
-- log_transaction_v1 for each of its transactions.

-- The units of the cycles that cannot take the locks of stream_cycle_v1 at once.
CREATE OR REPLACE FUNCTION queen._blocked_cycles(
    p_units integer[], p_tenants uuid[], p_queries uuid[], p_pids uuid[])
RETURNS integer[]
LANGUAGE plpgsql AS $$
BEGIN
    RETURN ARRAY(
        SELECT c.unit FROM unnest(p_units, p_tenants, p_queries, p_pids) AS c (unit, tenant, query, pid)
        WHERE CASE WHEN EXISTS (SELECT FROM queen.stream_queries q
                                WHERE q.id = c.query AND q.tenant_id = c.tenant
                                FOR KEY SHARE SKIP LOCKED)
                   THEN pg_try_advisory_xact_lock(queen._stream_lock(c.query, c.pid))
                        AND EXISTS (SELECT FROM queen.queues q
                                    WHERE q.id = (SELECT p.queue_id FROM queen.log_partitions p
                                                  WHERE p.id = c.pid)
                                      AND q.tenant_id = c.tenant
                                    FOR KEY SHARE SKIP LOCKED) END IS NOT TRUE);
END $$;

-- Waits for the row locks of partitions, and then of cursors, in the lock order.
CREATE OR REPLACE FUNCTION queen._await_batch_locks(
    p_partitions uuid[], p_tenants uuid[], p_pids uuid[], p_groups text[])
RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM FROM (SELECT id FROM unnest(p_partitions) id ORDER BY id OFFSET 0) w,
         LATERAL (SELECT FROM queen.log_partitions p WHERE p.id BETWEEN w.id AND w.id
                  ORDER BY p.id DESC LIMIT 1 FOR NO KEY UPDATE) l;
    PERFORM FROM (SELECT * FROM unnest(p_tenants, p_pids, p_groups) AS r (tenant, pid, grp)
                  ORDER BY r.pid, r.grp OFFSET 0) w,
         LATERAL (SELECT FROM queen.log_consumers c
                  WHERE c.partition_id = w.pid AND c.consumer_group = w.grp
                    AND w.tenant = (SELECT p.tenant_id FROM queen._partition_names(w.pid) p)
                  FOR UPDATE OF c) l;
END $$;

-- Each group of arrays is parallel. p_must_release requires a run to end its batch. p_state_cycles are
-- positions in the arrays of the cycles.
--
-- Without p_wait, a unit fails if one of its rows is locked. With it, the call waits briefly, and raises
-- 55P03 after that. It raises QTXN1 if it could store only some segments of a unit.
--
-- Returns the failed units. The other results have an element for each run, and then for each segment,
-- of the applied units, in input order.
CREATE OR REPLACE FUNCTION queen.log_transactions_v1(
    p_run_units integer[], p_run_tenants uuid[], p_pids uuid[], p_groups text[], p_workers text[],
    p_firsts bigint[], p_lasts bigint[], p_must_release boolean[],
    p_segment_units integer[], p_tenants uuid[], p_queues text[], p_partitions text[], p_hashes bytea[],
    p_verified bigint[], p_blobs bytea[], p_range_pids uuid[], p_range_from bigint[],
    p_range_upto bigint[], p_range_at timestamptz[], p_encrypted boolean[], p_suspects text[],
    p_cycle_units integer[], p_cycle_tenants uuid[], p_queries uuid[], p_cycle_pids uuid[],
    p_state_cycles integer[], p_keys text[], p_values text[], p_window_ends bigint[],
    p_wait boolean,
    OUT o_failed integer[],
    OUT o_queues text[], OUT o_partitions text[], OUT o_completed bigint[], OUT o_released boolean[],
    OUT o_pids uuid[], OUT o_bases bigint[], OUT o_times timestamptz[], OUT o_windows integer[],
    OUT o_trusted boolean[], OUT o_tips bigint[], OUT o_tip_times timestamptz[], OUT o_above bytea[],
    OUT o_below bytea[])
LANGUAGE plpgsql
SET plan_cache_mode = force_generic_plan SET jit = off SET enable_seqscan = off
SET enable_bitmapscan = off SET enable_hashjoin = off SET enable_mergejoin = off
SET enable_memoize = off SET lock_timeout = '10ms' AS $$
DECLARE
    v_ids    uuid[] := p_range_pids;
    v_now    timestamptz;
    v_stored integer[];  -- positions of segments
    v_lost   integer[];  -- the units of the others
BEGIN
    o_failed := '{}';
    IF p_cycle_units <> '{}' THEN
        o_failed := queen._blocked_cycles(p_cycle_units, p_cycle_tenants, p_queries, p_cycle_pids);
    END IF;
    IF p_wait THEN
        PERFORM set_config('lock_timeout', '100ms', true);
        v_ids := queen._partition_ids(p_tenants, p_queues, p_partitions);
        PERFORM queen._await_batch_locks(v_ids, p_run_tenants, p_pids, p_groups);
    ELSIF '00000000-0000-0000-0000-000000000000' = ANY (v_ids) THEN
        v_ids := queen._partition_ids(p_tenants, p_queues, p_partitions, v_ids);
    END IF;

    -- A partition that does not exist is created by the append, once the unit's runs are known to be valid.
    v_now := queen._clock();
    o_failed := o_failed || ARRAY(
        SELECT s.unit FROM unnest(p_segment_units, v_ids) AS s (unit, id)
        WHERE s.id IS NOT NULL
          AND (SELECT true FROM queen.log_partitions p WHERE p.id BETWEEN s.id AND s.id
               ORDER BY p.id DESC LIMIT 1 FOR NO KEY UPDATE SKIP LOCKED) IS NULL
        UNION ALL
        SELECT r.unit
        FROM unnest(p_run_units, p_run_tenants, p_pids, p_groups, p_workers, p_firsts, p_lasts,
                    p_must_release) AS r (unit, tenant, pid, grp, worker, first, last, must_release)
        WHERE (SELECT true FROM queen.log_consumers k
               WHERE k.partition_id = r.pid AND k.consumer_group BETWEEN r.grp AND r.grp
                 AND queen._holds_run(k, r.worker, r.first, r.last, v_now)
                 AND (k.batch_end = r.last OR NOT r.must_release)
                 AND r.tenant = (SELECT p.tenant_id FROM queen._partition_names(r.pid) p)
               ORDER BY k.consumer_group DESC LIMIT 1 FOR UPDATE OF k SKIP LOCKED) IS NULL);

    IF p_segment_units && o_failed THEN
        SELECT array_agg(s.unit), array_agg(s.tenant), array_agg(s.queue), array_agg(s.part),
               array_agg(s.hashes), array_agg(s.verified), array_agg(s.blob), array_agg(s.pid),
               array_agg(s.since), array_agg(s.upto), array_agg(s.at), array_agg(s.encrypted),
               array_agg(s.suspects)
        INTO p_segment_units, p_tenants, p_queues, p_partitions, p_hashes, p_verified, p_blobs,
             p_range_pids, p_range_from, p_range_upto, p_range_at, p_encrypted, p_suspects
        FROM unnest(p_segment_units, p_tenants, p_queues, p_partitions, p_hashes, p_verified, p_blobs,
                    p_range_pids, p_range_from, p_range_upto, p_range_at, p_encrypted, p_suspects)
             AS s (unit, tenant, queue, part, hashes, verified, blob, pid, since, upto, at, encrypted,
                   suspects)
        WHERE s.unit <> ALL (o_failed);
    END IF;
    IF p_segment_units <> '{}' THEN
        SELECT coalesce(array_agg(a.n), '{}'), array_agg(a.partition_id), array_agg(a.base_offset),
               array_agg(a.created_at), array_agg(a.dedup_window), array_agg(a.trusted),
               array_agg(a.tip), array_agg(a.tip_at), array_agg(a.above), array_agg(a.below)
        INTO v_stored, o_pids, o_bases, o_times, o_windows, o_trusted, o_tips, o_tip_times, o_above, o_below
        FROM (SELECT * FROM queen.log_append_v1(
                  p_tenants, p_queues, p_partitions, p_hashes, p_blobs, p_encrypted, p_range_pids,
                  p_range_from, p_range_upto, p_range_at, p_suspects, p_wait, NULL, p_verified) a
              WHERE a.status = 'queued' ORDER BY a.n) a;
        IF cardinality(v_stored) < cardinality(p_segment_units) THEN
            v_lost := ARRAY(SELECT p_segment_units[i] FROM generate_subscripts(p_segment_units, 1) i
                            WHERE i <> ALL (v_stored));
            IF v_lost && ARRAY(SELECT p_segment_units[i] FROM unnest(v_stored) i) THEN
                RAISE EXCEPTION 'QTXN: a transaction was stored in part' USING ERRCODE = 'QTXN1';
            END IF;
            o_failed := o_failed || v_lost;
        END IF;
    END IF;

    IF p_run_units && o_failed THEN
        SELECT array_agg(r.tenant), array_agg(r.pid), array_agg(r.grp), array_agg(r.worker),
               array_agg(r.first), array_agg(r.last)
        INTO p_run_tenants, p_pids, p_groups, p_workers, p_firsts, p_lasts
        FROM unnest(p_run_units, p_run_tenants, p_pids, p_groups, p_workers, p_firsts, p_lasts)
             AS r (unit, tenant, pid, grp, worker, first, last)
        WHERE r.unit <> ALL (o_failed);
    END IF;
    IF p_pids <> '{}' THEN
        SELECT array_agg(c.queue), array_agg(c.partition), array_agg(c.completed), array_agg(c.released)
        INTO o_queues, o_partitions, o_completed, o_released
        FROM (SELECT * FROM queen.log_complete_v1(p_run_tenants, p_pids, p_groups, p_workers, p_firsts,
                                                  p_lasts, true, v_now) c ORDER BY c.n) c;
        IF cardinality(o_queues) IS DISTINCT FROM cardinality(p_pids) THEN
            RAISE EXCEPTION 'QMULTI: two runs share a cursor' USING ERRCODE = '22023';
        END IF;
    END IF;

    IF p_keys <> '{}' THEN
        PERFORM queen._change_state(array_agg(p_queries[s.cycle]), array_agg(p_cycle_pids[s.cycle]),
                                    array_agg(s.key), array_agg(s.value), array_agg(s.window_end))
        FROM unnest(p_state_cycles, p_keys, p_values, p_window_ends) AS s (cycle, key, value, window_end)
        WHERE p_cycle_units[s.cycle] <> ALL (o_failed);
    END IF;
END $$;
