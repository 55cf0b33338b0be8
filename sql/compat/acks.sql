-- The acks and lease extensions of brokers of earlier releases.

CREATE OR REPLACE FUNCTION queen.log_renew_lease_v1(
    p_worker text, p_seconds integer, p_pids uuid[] DEFAULT NULL, p_tenant uuid DEFAULT NULL)
RETURNS jsonb
LANGUAGE sql AS $$
    SELECT jsonb_build_object('renewed', r.o_renewed, 'expiresAt', queen._iso(r.o_earliest))
    FROM queen._renew_lease(p_tenant, p_worker, p_seconds, p_pids) r
$$;

-- Completes whole leased batches, for many consumers at once. Batch i runs from p_firsts[i] to
-- p_lasts[i]. Returns a row for each batch that it completed, numbered from 1.
--
-- It never waits. It leaves a batch alone if the cursor is locked, the lease is not live and the
-- worker's, part of the batch was acknowledged before, or the partition is another tenant's. The
-- broker then calls log_ack_by_hash_v1, which waits and reports the reason for each message.
CREATE OR REPLACE FUNCTION queen.log_ack_batches_v1(
    p_tenants uuid[], p_pids uuid[], p_groups text[], p_workers text[], p_firsts bigint[],
    p_lasts bigint[])
RETURNS TABLE (n integer, acked bigint, conflated bigint, queue text, partition text)
LANGUAGE plpgsql
SET plan_cache_mode = force_generic_plan SET jit = off SET enable_seqscan = off
SET enable_bitmapscan = off SET enable_hashjoin = off SET enable_mergejoin = off
SET enable_memoize = off AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    RETURN QUERY
    UPDATE queen.log_consumers c SET
        committed = c.batch_end, total_consumed = c.total_consumed + a.acked - a.conflated,
        worker_id = NULL, lease_expires_at = NULL, lease_acquired_at = NULL, batch_end = NULL,
        attempt_offset = NULL, attempt_count = 0, prior_attempt_offset = NULL,
        prior_attempt_count = 0, batch_retry_count = 0, retry_offset = NULL
    FROM (SELECT i, p.queue, p.partition, k.tid, k.acked,
                 CASE WHEN k.lease_conflated THEN k.acked - 1 ELSE 0 END AS conflated
          FROM generate_subscripts(p_pids, 1) i,
               queen._partition_names(p_pids[i]) p,
               LATERAL (SELECT k.ctid AS tid, k.batch_end - k.committed AS acked, k.lease_conflated
                        FROM queen.log_consumers k
                        WHERE p.tenant_id = p_tenants[i] AND k.partition_id = p_pids[i]
                          AND k.consumer_group BETWEEN p_groups[i] AND p_groups[i]
                          AND k.worker_id = p_workers[i] AND k.lease_expires_at > v_now
                          AND k.committed < p_firsts[i] AND k.batch_end = p_lasts[i]
                        ORDER BY k.consumer_group DESC LIMIT 1
                        FOR UPDATE SKIP LOCKED) k
          OFFSET 0) a
    WHERE c.ctid = a.tid
    RETURNING a.i, a.acked, a.conflated, a.queue, a.partition;
END $$;

-- The positions of an outcome, counted from 0.
CREATE OR REPLACE FUNCTION queen._items_with(p_outcomes text[], p_outcome text) RETURNS integer[]
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    IF p_outcome = ANY (p_outcomes) THEN
        RETURN ARRAY(SELECT n - 1 FROM unnest(array_positions(p_outcomes, p_outcome)) n);
    END IF;
    RETURN '{}';
END $$;

CREATE OR REPLACE FUNCTION queen._hashes_with(p_outcomes text[], p_outcome text, p_hashes bytea[])
RETURNS text[]
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    IF p_outcome = ANY (p_outcomes) THEN
        RETURN ARRAY(SELECT encode(a.hash, 'hex') FROM unnest(p_outcomes, p_hashes) AS a (outcome, hash)
                     WHERE a.outcome = p_outcome);
    END IF;
    RETURN '{}';
END $$;

-- Calls _ack. The p_letter_* arrays are the messages for dead letters. A caller that cannot read any
-- more of them passes p_last, or null for p_letter_offsets.
--
-- The result has `outcomes`, one for each ack. Brokers of earlier releases read the same from the lists
-- whose names end in Items and Hashes. `ok` is false if `error` is set, and `letters` is _ack's `wanted`.
CREATE OR REPLACE FUNCTION queen.log_ack_by_hash_v1(
    p_pid uuid, p_group text, p_worker text, p_hashes bytea[], p_statuses text[],
    p_tenant uuid DEFAULT NULL, p_errors text[] DEFAULT NULL,
    p_letter_offsets bigint[] DEFAULT NULL, p_letter_ids uuid[] DEFAULT NULL,
    p_letter_txns text[] DEFAULT NULL, p_letter_traces uuid[] DEFAULT NULL,
    p_letter_producers text[] DEFAULT NULL, p_letter_payloads bytea[] DEFAULT NULL,
    p_letter_encrypted boolean[] DEFAULT NULL, p_letter_times timestamptz[] DEFAULT NULL,
    p_last boolean DEFAULT false, p_offsets bigint[] DEFAULT NULL)
RETURNS jsonb
LANGUAGE plpgsql
SET plan_cache_mode = force_generic_plan SET jit = off SET enable_seqscan = off AS $$
DECLARE
    v_ack  record;
    v_done text[];
BEGIN
    p_hashes := queen._given(p_hashes);
    PERFORM queen._require_lengths(cardinality(p_hashes), coalesce(cardinality(p_statuses), 0),
                                   nullif(cardinality(p_errors), 0), cardinality(p_offsets)),
            queen._require_statuses(p_statuses);
    v_ack := queen._ack(
        p_tenant, p_pid, p_group, coalesce(p_worker, ''), p_hashes, queen._given(p_offsets),
        p_statuses, p_errors,
        queen._failed_messages(
            array_fill(p_pid, ARRAY[coalesce(cardinality(p_letter_offsets), 0)]), p_letter_offsets,
            p_letter_ids, p_letter_txns, p_letter_traces, p_letter_producers, p_letter_payloads,
            p_letter_encrypted, p_letter_times),
        p_last OR p_letter_offsets IS NULL, false);
    v_done := CASE WHEN v_ack.acked IS NULL THEN '{}' ELSE array_replace(v_ack.outcomes, 'lost', 'stale') END;
    RETURN jsonb_build_object(
        'ok', v_ack.error IS NULL, 'outcomes', v_done, 'letters', v_ack.wanted, 'off', v_ack.head,
        'acked', coalesce(v_ack.acked, 0), 'completed', coalesce(v_ack.completed, 0),
        'leaseReleased', v_ack.released IS TRUE, 'freed', v_ack.freed IS TRUE,
        'covered', v_ack.covered IS TRUE, 'filed', coalesce(v_ack.filed, '{}'),
        'dlq', v_ack.wanted IS NOT NULL OR v_done && '{filed,rejected}',
        'dropped', 'dropped' = ANY (v_done),
        'filedItems', queen._items_with(v_done, 'filed'),
        'rejectedItems', queen._items_with(v_done, 'rejected'),
        'noopHashes', queen._hashes_with(v_done, 'noop', p_hashes),
        'staleHashes', queen._hashes_with(v_done, 'stale', p_hashes),
        'unresolvedHashes', queen._hashes_with(v_done, 'unresolved', p_hashes))
        || jsonb_strip_nulls(jsonb_build_object(
            'error', v_ack.error, 'queue', v_ack.queue, 'partition', v_ack.partition,
            'repeated', nullif(v_ack.repeated AND v_ack.error IS NULL, false),
            'conflated', nullif(v_ack.conflated, 0),
            'droppedItems', nullif(queen._items_with(v_done, 'dropped'), '{}'),
            'redeliveredItems', nullif(queen._items_with(v_done, 'redelivered'), '{}')));
END $$;
