-- The ack as the broker calls it: parallel arrays in, JSON out.

-- Raises 22023 unless every array that is not null has p_length elements.
CREATE OR REPLACE FUNCTION queen._require_lengths(p_length integer, VARIADIC p_lengths integer[])
RETURNS void
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    IF p_length <> ANY (p_lengths) THEN
        RAISE EXCEPTION 'QMULTI: arrays of different length' USING ERRCODE = '22023';
    END IF;
END $$;

CREATE OR REPLACE FUNCTION queen._require_statuses(p_statuses text[]) RETURNS void
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    IF NOT p_statuses <@ ARRAY['completed', 'failed', 'retry', 'dlq'] THEN
        RAISE EXCEPTION 'unknown ack status; allowed: completed, failed, retry, dlq'
            USING ERRCODE = '22023';
    END IF;
END $$;

-- The broker cannot send null elements. It sends -1 for no offset, and a hash of zeros for no id.
CREATE OR REPLACE FUNCTION queen._given(p_offsets bigint[]) RETURNS bigint[]
LANGUAGE sql IMMUTABLE AS $$ SELECT array_replace(p_offsets, -1::bigint, NULL) $$;

CREATE OR REPLACE FUNCTION queen._given(p_hashes bytea[]) RETURNS bytea[]
LANGUAGE sql IMMUTABLE AS $$
    SELECT array_replace(coalesce(p_hashes, '{}'), '\x00000000000000000000000000000000', NULL)
$$;

CREATE OR REPLACE FUNCTION queen._failed_messages(
    p_pids uuid[], p_offsets bigint[], p_ids uuid[], p_txns text[], p_traces uuid[],
    p_producers text[], p_payloads bytea[], p_encrypted boolean[], p_times timestamptz[])
RETURNS queen.failed_message[]
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    IF coalesce(cardinality(p_offsets), 0) = 0 THEN
        RETURN '{}';
    END IF;
    PERFORM queen._require_lengths(cardinality(p_offsets), VARIADIC array_replace(ARRAY[
        cardinality(p_pids), cardinality(p_ids), cardinality(p_txns), cardinality(p_traces),
        cardinality(p_producers), cardinality(p_payloads), cardinality(p_encrypted),
        cardinality(p_times)], NULL, 0));
    RETURN ARRAY(SELECT m::queen.failed_message
                 FROM unnest(p_pids, p_offsets, p_ids, p_txns, p_traces, p_producers, p_payloads,
                             p_encrypted, p_times) m);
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
    p_last boolean DEFAULT false, p_offsets bigint[] DEFAULT NULL,
    p_delays integer[] DEFAULT NULL)
RETURNS jsonb
LANGUAGE plpgsql
SET plan_cache_mode = force_generic_plan SET jit = off SET enable_seqscan = off AS $$
DECLARE
    v_ack  record;
    v_done text[];
BEGIN
    p_hashes := queen._given(p_hashes);
    PERFORM queen._require_lengths(cardinality(p_hashes), coalesce(cardinality(p_statuses), 0),
                                   nullif(cardinality(p_errors), 0), cardinality(p_offsets),
                                   cardinality(p_delays)),
            queen._require_statuses(p_statuses);
    v_ack := queen._ack(
        p_tenant, p_pid, p_group, coalesce(p_worker, ''), p_hashes, queen._given(p_offsets),
        p_statuses, p_errors,
        queen._failed_messages(
            array_fill(p_pid, ARRAY[coalesce(cardinality(p_letter_offsets), 0)]), p_letter_offsets,
            p_letter_ids, p_letter_txns, p_letter_traces, p_letter_producers, p_letter_payloads,
            p_letter_encrypted, p_letter_times),
        p_last OR p_letter_offsets IS NULL, false, array_replace(p_delays, -1, NULL));
    v_done := CASE WHEN v_ack.acked IS NULL THEN '{}' ELSE v_ack.outcomes END;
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
