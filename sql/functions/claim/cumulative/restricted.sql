-- Adjusts the cumulative claims of queues that have maxDeliveries, or segments for a single group.
-- Other queues never get here.

-- Moves a batch past the segments of other groups at its start, and ends it before the next one. A
-- conflating group gets the newest of its own messages instead. The cursor is not written.
CREATE OR REPLACE FUNCTION queen._own_batch(INOUT p_claim queen.claimed_v2, p_cursor queen.log_consumers,
                                            p_now timestamptz)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_pid   uuid := p_cursor.partition_id;
    v_group text := p_cursor.consumer_group;
    v_start bigint := queen._first_for_group(v_pid, v_group, p_claim.batch_start, p_claim.last_offset);
BEGIN
    IF v_start > p_claim.batch_start THEN
        IF p_claim.conflates THEN
            v_start := coalesce((SELECT g.end_offset FROM queen.log_segments g
                                 WHERE g.partition_id = v_pid AND g.base_offset < p_claim.batch_start
                                   AND coalesce(g.only_group = v_group, true)
                                 ORDER BY g.base_offset DESC LIMIT 1), -1);
            v_start := CASE WHEN v_start > p_cursor.committed THEN v_start ELSE p_claim.batch_end + 1 END;
        END IF;
        p_claim.batch_start := v_start;
        p_claim.base_offset := (SELECT s.base_offset FROM queen._next_segment(v_pid, v_start) s);
        SELECT b.batch_end INTO p_claim.batch_end
        FROM queen._batch(v_pid, p_claim.base_offset, v_start, queen._older(p_now, p_claim.delay_s),
                          p_claim.messages, greatest(p_claim.bytes, 1), true, true) b;
    END IF;
    IF p_claim.batch_end IS NOT NULL THEN
        p_claim.batch_end := least(p_claim.batch_end, (
            SELECT min(g.base_offset) - 1 FROM queen.log_segments g
            WHERE g.partition_id = v_pid AND g.base_offset BETWEEN v_start AND p_claim.batch_end
              AND g.only_group <> v_group));
    END IF;
    p_claim.messages := nullif(p_claim.batch_end - v_start + 1, 0);
END $$;

-- Applies maxDeliveries to a batch. One that comes back is delivered one message at a time, which finds the
-- message at fault. Only a message that came back alone is exhausted.
CREATE OR REPLACE FUNCTION queen._limit_batch(
    INOUT p_claim queen.claimed_v2, p_cursor queen.log_consumers, p_max_deliveries integer, OUT o_exhausted boolean)
LANGUAGE plpgsql AS $$
DECLARE
    v_first bigint := p_claim.batch_start;
BEGIN
    IF p_cursor.attempt_offset = v_first AND p_cursor.attempt_count > 0 THEN
        o_exhausted := p_cursor.attempt_count >= p_max_deliveries
                       AND (v_first <= p_cursor.narrowed_to OR v_first = p_cursor.batch_end);
        PERFORM queen._narrow_batch(p_cursor, v_first, greatest(p_cursor.narrowed_to, p_cursor.batch_end, v_first),
                                    p_cursor.attempt_count);
    ELSIF v_first <= p_cursor.narrowed_to THEN  -- it was part of the failed batch
        PERFORM queen._narrow_batch(p_cursor, v_first, p_cursor.narrowed_to, 1);
    ELSE
        RETURN;
    END IF;
    p_claim.batch_end := v_first;
    p_claim.messages := 1;
END $$;

-- _apply_claims with those adjustments. The broker must dead-letter a message with the verdict `exhausted`
-- under the pop's lease.
CREATE OR REPLACE FUNCTION queen._apply_restricted_claims(
    p_claims queen.claimed_v2[], p_pops queen.pop[], p_now timestamptz)
RETURNS queen.claimed_v2[]
LANGUAGE plpgsql AS $$
DECLARE
    v_claims    queen.claimed_v2[] := '{}';
    v_exhausted integer[] := '{}';
    v_taken     text[] := '{}';
    v_claim     queen.claimed_v2;
    v_pop       queen.pop;
    v_queue     queen.queues;
    v_cursor    queen.log_consumers;
    v_limited   record;
BEGIN
    FOREACH v_claim IN ARRAY p_claims LOOP
        IF v_claim.verdict = 'took' THEN
            v_pop := p_pops[v_claim.pop];
            CONTINUE WHEN v_claim.partition_id::text || v_pop.consumer_group = ANY (v_taken);
            v_taken := array_append(v_taken, v_claim.partition_id::text || v_pop.consumer_group);
            SELECT * INTO v_queue FROM queen.queues q WHERE q.tenant_id = v_pop.tenant AND q.name = v_claim.queue;
            v_cursor := queen._locked_cursor(v_claim.partition_id, v_pop.consumer_group);
            IF v_queue.has_group_segments THEN
                v_claim := queen._own_batch(v_claim, v_cursor, p_now);
                IF (v_claim.messages IS NULL OR NOT v_claim.conflates)
                   AND v_claim.batch_start - 1 > v_cursor.committed THEN
                    v_cursor := queen._skip(v_cursor, 0, v_claim.batch_start - 1);
                END IF;
            END IF;
            IF v_claim.messages IS NULL THEN
                v_claim.verdict := 'empty';
                v_claim.base_offset := NULL;
            ELSIF v_queue.max_deliveries > 0 AND NOT v_pop.auto_ack THEN
                v_limited := queen._limit_batch(v_claim, v_cursor, v_queue.max_deliveries);
                v_claim := v_limited.p_claim;
                IF v_limited.o_exhausted THEN
                    v_exhausted := array_append(v_exhausted, v_claim.candidate);
                END IF;
            END IF;
        END IF;
        v_claims := array_append(v_claims, v_claim);
    END LOOP;
    p_claims := '{}';
    FOREACH v_claim IN ARRAY queen._apply_claims(v_claims, p_pops, p_now) LOOP
        IF v_claim.candidate = ANY (v_exhausted) THEN
            v_claim.verdict := 'exhausted';
            v_claim.attempt := v_claim.attempt - 1;
        END IF;
        p_claims := array_append(p_claims, v_claim);
    END LOOP;
    RETURN p_claims;
END $$;
