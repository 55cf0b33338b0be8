-- Finds the messages that acks name.
--
-- A message is identified by its offset. A transaction id may repeat in a partition, but the claim
-- never puts two messages with one id into a batch. An id therefore names the message of the caller's
-- batch. An id that is not in the batch is a resend if it occurs before the cursor.

-- The offset of each ack's message; null for an id that is not found. p_worker is the caller's lease,
-- or '' for none, and p_held says whether anybody holds a live lease.
CREATE OR REPLACE FUNCTION queen._ack_offsets(
    p_cursor queen.log_consumers, p_log_start bigint, p_worker text, p_held boolean,
    p_hashes bytea[], p_offsets bigint[])
RETURNS bigint[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_pid   uuid := p_cursor.partition_id;
    v_next  bigint := greatest(p_cursor.committed + 1, p_log_start);
    v_floor bigint := p_cursor.committed - queen._ack_reach();
    v_lease text;
    v_span  int8range;
    v_ahead bigint[];
BEGIN
    IF p_worker IN ('', p_cursor.worker_id) THEN
        -- A conflated batch delivered only its last message.
        p_offsets := queen._locate(
            v_pid, p_hashes, p_offsets,
            CASE WHEN p_cursor.lease_conflated THEN p_cursor.batch_end ELSE v_next END,
            p_cursor.batch_end);
    END IF;
    IF array_position(p_offsets, NULL) IS NULL THEN
        RETURN p_offsets;
    END IF;
    v_lease := coalesce(nullif(p_worker, ''), queen._implying_lease(v_pid, p_cursor.consumer_group, NULL));
    SELECT range_merge(range_agg(i.offsets)) INTO v_span FROM queen.log_implied i
    WHERE i.partition_id = v_pid AND i.consumer_group = p_cursor.consumer_group AND i.last_offset > v_floor
      AND i.lease = v_lease;
    IF v_span IS NOT NULL THEN
        p_offsets := queen._locate(v_pid, p_hashes, p_offsets, greatest(lower(v_span), v_floor + 1), upper(v_span) - 1);
    END IF;
    p_offsets := queen._locate_before(v_pid, p_cursor.committed, p_hashes, p_offsets);
    v_ahead := queen._locate(v_pid, p_hashes, p_offsets, p_cursor.committed + 1,
                             v_next + queen._ack_reach() - 1);
    IF p_worker = '' AND NOT p_held AND v_ahead IS DISTINCT FROM p_offsets THEN
        -- Such an ack completes a message that nobody holds, so it must not be a resend
        -- of any age. This is the only search that is not bounded.
        v_ahead := queen._locate(v_pid, p_hashes, queen._locate(v_pid, p_hashes, p_offsets, 0, v_floor),
                                 p_cursor.committed + 1, v_next + queen._ack_reach() - 1);
    END IF;
    RETURN v_ahead;
END $$;

-- Decides for each ack whether it can apply. p_given are the offsets that the caller sent, and
-- p_offsets those of _ack_offsets.
--
--   applied     its message is ahead of the cursor and, under a live lease, was delivered with it
--   noop        its message is completed
--   stale       its message is not in the leased batch or, without one, see _stale_after_gap
--   unresolved  no such message was found
--   mismatch    the message at its offset has another transaction id
--
-- An ack with neither an id nor an offset names the empty batch of a stream claim.
CREATE OR REPLACE FUNCTION queen._ack_outcomes(
    p_cursor queen.log_consumers, p_last_offset bigint, p_held boolean, p_hashes bytea[],
    p_given bigint[], p_offsets bigint[])
RETURNS text[]
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN ARRAY(
        SELECT CASE
            WHEN a.hash IS NULL AND a.pos IS NULL AND p_held AND p_cursor.batch_end <= p_cursor.committed
                THEN 'applied'
            WHEN (a.pos BETWEEN 0 AND p_last_offset) IS NOT TRUE THEN 'unresolved'
            WHEN a.given IS NOT NULL AND a.hash IS NOT NULL
                 AND a.hash <> queen._hash_at(p_cursor.partition_id, a.pos) THEN 'mismatch'
            WHEN a.pos <= p_cursor.committed THEN 'noop'
            WHEN p_held AND (a.pos > p_cursor.batch_end
                             OR p_cursor.lease_conflated AND a.pos < p_cursor.batch_end) THEN 'stale'
            ELSE 'applied' END
        FROM unnest(p_hashes, p_given, p_offsets) AS a (hash, given, pos));
END $$;

-- Rejects the acks without a live lease that would pass a message that was neither delivered nor named.
CREATE OR REPLACE FUNCTION queen._stale_after_gap(
    c queen.log_consumers, p_log_start bigint, p_outcomes text[], p_offsets bigint[])
RETURNS text[]
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    v_seen  bigint := greatest(c.committed, c.batch_end, c.expired_to, c.attempt_offset - 1, p_log_start - 1);
    v_named int8multirange := queen._set_of(ARRAY(
        SELECT a.pos FROM unnest(p_outcomes, p_offsets) AS a (outcome, pos) WHERE a.outcome = 'applied'));
    v_gap   bigint := lower(int8multirange(int8range(v_seen + 1, NULL)) - v_named);
BEGIN
    RETURN ARRAY(SELECT CASE WHEN a.outcome = 'applied' AND a.pos > v_gap THEN 'stale' ELSE a.outcome END
                 FROM unnest(p_outcomes, p_offsets) AS a (outcome, pos));
END $$;
