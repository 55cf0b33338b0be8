-- Applies timer operations, pushes, acks and positions together, or none of them.
--
-- Lock order: timers, the locks of a push, all cursors by partition and group, leaves. A transaction
-- that brings dead letters locks their queues FOR KEY SHARE before any partition.
--
-- Besides the errors of pushes and timers, it raises these, with JSON in DETAIL:
--
--   23505  QDUP   A message is in the dedup window. [{s, i, off}]: the positions of the segment and of
--                 the message in it, and the offset of the original.
--   QFRM0  QFORM  A segment has the wrong encryption mode. [{s, encrypted}]: the mode that it needs.
--   QTXN0  QTXN   An ack or a required lease was rejected. [{n, error}] or [{lease}]. `error` is an
--                 error of _ack, or noop, stale, unresolved, mismatch, undelivered or dlq.
--   QDLQ0  QDLQ   The broker has to read messages for dead letters and call again.
--                 [{partitionId, offsets}]

-- Locks the queues that get dead letters. Queue creation comes first in the lock order.
CREATE OR REPLACE FUNCTION queen._lock_dead_letter_queues(
    p_tenant uuid, p_pids uuid[], p_queues text[], p_partitions text[])
RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    IF cardinality(p_queues) > 0 THEN
        PERFORM queen._provision(array_fill(p_tenant, ARRAY[cardinality(p_queues)]), p_queues,
                                 p_partitions);
    END IF;
    PERFORM FROM queen.queues q
    WHERE q.tenant_id = p_tenant
      AND q.id IN (SELECT p.queue_id FROM queen.log_partitions p WHERE p.id = ANY (p_pids))
    ORDER BY q.tenant_id, q.name
    FOR KEY SHARE;
END $$;

-- Rolls the transaction back unless log_push_multi_v1 has stored every segment.
CREATE OR REPLACE FUNCTION queen._require_stored(p_pushes jsonb) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_detail jsonb;
BEGIN
    -- This comes first, because such a segment was not checked for duplicates.
    IF p_pushes @> '[{"status": "form"}]' THEN
        SELECT jsonb_agg(jsonb_build_object('s', p.n - 1, 'encrypted', p.result -> 'encrypted')
                         ORDER BY p.n)
        INTO v_detail
        FROM jsonb_array_elements(p_pushes) WITH ORDINALITY AS p (result, n)
        WHERE p.result ->> 'status' = 'form';
        RAISE EXCEPTION 'QFORM: % segments are not as their queues want them',
            jsonb_array_length(v_detail) USING ERRCODE = 'QFRM0', DETAIL = v_detail::text;
    END IF;
    IF p_pushes @> '[{"status": "duplicate"}]' THEN
        SELECT jsonb_agg(jsonb_build_object('s', p.n - 1, 'i', d -> 'i', 'off', d -> 'off')
                         ORDER BY p.n, d -> 'i')
        INTO v_detail
        FROM jsonb_array_elements(p_pushes) WITH ORDINALITY AS p (result, n)
        CROSS JOIN LATERAL jsonb_array_elements(p.result -> 'dups') d
        WHERE p.result ->> 'status' = 'duplicate';
        RAISE EXCEPTION 'QDUP: % pushed before', jsonb_array_length(v_detail)
            USING ERRCODE = '23505', DETAIL = v_detail::text;
    END IF;
END $$;

-- The arguments are those of log_push_multi_v1, of log_ack_v1 with a partition, group and
-- lease for each ack, of log_timers_apply_v1 and of positions.sql. p_leases are the required leases.
--
-- Returns {pushes, acks}, from log_push_multi_v1 and _apply_acks. Positions add `moved`. Timers add
-- `timers`, as [{status, txn, id, at}], and `now`; both times are in microseconds since 1970.
CREATE OR REPLACE FUNCTION queen.log_transaction_v1(
    p_tenant uuid,
    p_queues text[], p_partitions text[], p_counts integer[], p_hashes bytea[],
    p_verified bigint[], p_blobs bytea[],
    p_vouch_pids uuid[], p_vouch_from bigint[], p_vouch_upto bigint[], p_vouch_at timestamptz[],
    p_ack_pids uuid[], p_ack_groups text[], p_ack_workers text[], p_ack_hashes bytea[],
    p_ack_statuses text[], p_ack_errors text[], p_leases text[],
    p_letter_pids uuid[] DEFAULT '{}', p_letter_offsets bigint[] DEFAULT '{}',
    p_letter_ids uuid[] DEFAULT '{}', p_letter_txns text[] DEFAULT '{}',
    p_letter_traces uuid[] DEFAULT '{}', p_letter_producers text[] DEFAULT '{}',
    p_letter_payloads bytea[] DEFAULT '{}', p_letter_encrypted boolean[] DEFAULT '{}',
    p_letter_times timestamptz[] DEFAULT '{}', p_last boolean DEFAULT false,
    p_encrypted boolean[] DEFAULT NULL,
    p_timer_kinds text[] DEFAULT '{}', p_timer_queues text[] DEFAULT '{}',
    p_timer_keys text[] DEFAULT '{}', p_timer_txns text[] DEFAULT '{}',
    p_timer_partitions text[] DEFAULT '{}', p_timer_delays bigint[] DEFAULT '{}',
    p_timer_ids uuid[] DEFAULT '{}', p_timer_payloads bytea[] DEFAULT '{}',
    p_timer_zstd boolean[] DEFAULT '{}', p_timer_encrypted boolean[] DEFAULT '{}',
    p_timer_producer text DEFAULT NULL, p_suspects text[] DEFAULT NULL,
    p_positions jsonb DEFAULT NULL, p_ack_offsets bigint[] DEFAULT NULL,
    p_ack_delays integer[] DEFAULT NULL, p_timer_schedules jsonb DEFAULT NULL)
RETURNS jsonb
LANGUAGE plpgsql
-- A plan made while the tables are small stays when they have grown. Joins are left alone: those
-- over hashes need theirs.
SET enable_seqscan = off SET plan_cache_mode = force_generic_plan SET jit = off AS $$
DECLARE
    v_result jsonb := '{"pushes": [], "acks": []}';
    v_timers jsonb;
BEGIN
    PERFORM queen._require_lengths(
                coalesce(cardinality(p_ack_pids), 0), coalesce(cardinality(p_ack_groups), 0),
                coalesce(cardinality(p_ack_workers), 0), coalesce(cardinality(p_ack_hashes), 0),
                coalesce(cardinality(p_ack_statuses), 0), coalesce(cardinality(p_ack_errors), 0),
                cardinality(p_ack_offsets), cardinality(p_ack_delays)),
            queen._require_lengths(cardinality(p_letter_pids), cardinality(p_letter_offsets)),
            queen._require_statuses(p_ack_statuses),
            set_config('lock_timeout', queen._push_lock_timeout(), true);

    IF cardinality(p_timer_kinds) > 0 THEN
        SELECT jsonb_agg(jsonb_build_object(
                   'status', t.status, 'txn', t.txn, 'id', t.message_id,
                   'at', (extract(epoch FROM t.deliver_at) * 1000000)::bigint) ORDER BY t.n)
        INTO v_timers
        FROM queen.log_timers_apply_v1(
                 p_tenant, p_timer_kinds, p_timer_queues, p_timer_keys, p_timer_txns,
                 p_timer_partitions, p_timer_delays, p_timer_ids, p_timer_payloads, p_timer_zstd,
                 p_timer_encrypted, p_timer_producer, p_timer_schedules)
             WITH ORDINALITY AS t (status, txn, message_id, deliver_at, left_us, n);
    END IF;
    IF p_positions IS NOT NULL THEN
        PERFORM queen._prepare_positions(p_tenant, p_positions, p_queues, p_partitions, p_letter_pids);
    END IF;
    IF cardinality(p_letter_pids) > 0 THEN
        PERFORM queen._lock_dead_letter_queues(p_tenant, p_letter_pids, p_queues, p_partitions);
    END IF;

    IF cardinality(p_queues) > 0 THEN
        v_result['pushes'] := queen.log_push_multi_v1(
            p_queues, p_partitions, p_counts, p_hashes, p_verified, p_blobs,
            array_fill(p_tenant, ARRAY[cardinality(p_queues)]),
            p_vouch_pids, p_vouch_from, p_vouch_upto, p_vouch_at, p_encrypted, p_suspects);
        PERFORM queen._require_stored(v_result -> 'pushes');
    END IF;

    IF p_positions IS NOT NULL THEN
        PERFORM queen._lock_position_cursors(p_tenant, p_positions, p_ack_pids, p_ack_groups);
    END IF;
    IF cardinality(p_ack_pids) > 0 OR cardinality(p_leases) > 0 THEN
        PERFORM queen._lock_ack_cursors(p_tenant, p_ack_pids, p_ack_groups);
        p_ack_workers := queen._ack_leases(p_tenant, p_ack_pids, p_ack_groups, p_ack_workers, p_leases,
                                           p_ack_hashes, p_ack_offsets);
        v_result['acks'] := queen._apply_acks(
            p_tenant, p_ack_pids, p_ack_groups, p_ack_workers, queen._given(p_ack_hashes),
            queen._given(p_ack_offsets), p_ack_statuses, p_ack_errors,
            queen._failed_messages(p_letter_pids, p_letter_offsets, p_letter_ids, p_letter_txns,
                                   p_letter_traces, p_letter_producers, p_letter_payloads,
                                   p_letter_encrypted, p_letter_times),
            p_last, p_ack_delays);
    END IF;

    IF p_positions IS NOT NULL THEN
        v_result['moved'] := queen._apply_positions(p_tenant, p_positions);
    END IF;
    IF v_timers IS NOT NULL THEN
        v_result := v_result || jsonb_build_object(
            'timers', v_timers, 'now', (extract(epoch FROM queen._clock()) * 1000000)::bigint);
    END IF;
    RETURN v_result;
END $$;
