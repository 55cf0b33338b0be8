-- Validates and converts the parallel arrays in which the broker sends acks.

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
    IF NOT p_statuses <@ ARRAY['completed', 'failed', 'retry', 'dlq', 'postponed'] THEN
        RAISE EXCEPTION 'unknown ack status; allowed: completed, failed, retry, dlq, postponed'
            USING ERRCODE = '22023';
    END IF;
END $$;

-- A caller may send -1 for no offset, and a hash of zeros for no id.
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
