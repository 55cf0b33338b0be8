-- The first stage of an ack of a cumulative cursor: finds the messages, and decides which acks apply.

-- Whether acks under a lease that has ended can still succeed, because the cursor has passed all their messages.
-- Outside a transaction, none of them may be a nack.
CREATE OR REPLACE FUNCTION queen._acks_are_settled(p_outcomes text[], p_statuses text[], p_once boolean) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT 'noop' = ALL (p_outcomes) AND (p_once OR 'completed' = ALL (p_statuses)) $$;

-- Whether a nack is for a message that has not been delivered since its last one. It then uses no retry.
CREATE OR REPLACE FUNCTION queen._nacks_undelivered(p_cursor queen.log_consumers, p_status text, p_offset bigint)
RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT p_cursor.batch_end IS NULL
           AND (p_status = 'retry' OR p_status = 'failed' AND p_offset <= p_cursor.retry_offset)
$$;

-- The result has no offsets if the whole set is rejected for its lease. `late` is that of _late_acks.
CREATE OR REPLACE FUNCTION queen._screen_acks(
    p_cursor queen.log_consumers, p_log_start bigint, p_last_offset bigint, p_acks queen.ack_v2[], p_held boolean,
    p_once boolean)
RETURNS queen.screened_acks
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_lease    text := (p_acks[1]).lease;
    v_repeated boolean := v_lease <> '' AND NOT (p_held AND p_cursor.worker_id = v_lease);
    v_hashes   bytea[];
    v_given    bigint[];
    v_statuses text[];
    v_offsets  bigint[];
    v_outcomes text[];
    v_late     bigint[];
BEGIN
    SELECT array_agg(a.hash), array_agg(a."offset"), array_agg(a.status) INTO v_hashes, v_given, v_statuses
    FROM unnest(p_acks) a;
    v_offsets := queen._ack_offsets(p_cursor, p_log_start, v_lease, p_held, v_hashes, v_given);
    v_outcomes := queen._ack_outcomes(p_cursor, p_last_offset, p_held, v_hashes, v_given, v_offsets);
    IF NOT p_held THEN
        v_outcomes := queen._stale_after_gap(p_cursor, p_log_start, v_outcomes, v_offsets);
    END IF;
    IF 'noop' = ANY (v_outcomes) THEN
        v_late := queen._late_acks(p_cursor, v_lease, v_outcomes, v_offsets, v_statuses);
    END IF;
    IF v_repeated AND NOT queen._acks_are_settled(v_outcomes, v_statuses, p_once) THEN
        RETURN ROW(v_outcomes, NULL, v_statuses, CASE WHEN NOT p_once THEN v_late END, v_repeated)::queen.screened_acks;
    END IF;
    FOR i IN 1..cardinality(v_outcomes) LOOP
        IF queen._lacks_lease(v_statuses[i], v_lease) THEN
            v_outcomes[i] := 'lost';
        END IF;
        IF queen._postpones(v_statuses[i]) THEN
            v_statuses[i] := 'retry';
        END IF;
        IF v_outcomes[i] <> 'applied' THEN
            IF p_once AND v_late[i] IS NOT NULL THEN
                v_outcomes[i] := 'applied';
            END IF;
            v_offsets[i] := NULL;
        ELSIF queen._nacks_undelivered(p_cursor, v_statuses[i], v_offsets[i]) THEN
            v_statuses[i] := 'retry';
            v_outcomes[i] := CASE WHEN p_once THEN 'undelivered' ELSE 'applied' END;
        END IF;
    END LOOP;
    RETURN ROW(v_outcomes, v_offsets, v_statuses, v_late, v_repeated)::queen.screened_acks;
END $$;
