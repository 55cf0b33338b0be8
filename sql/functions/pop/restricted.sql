-- Adjusts the cumulative claims of queues that have maxDeliveries, or segments for a single group.
-- Other queues never get here.

-- The first offset from p_from on that is stored and meant for the group; p_last + 1 if there is none.
CREATE OR REPLACE FUNCTION queen._first_for_group(p_pid uuid, p_group text, p_from bigint, p_last bigint)
RETURNS bigint
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN coalesce((SELECT greatest(g.base_offset, p_from) FROM queen.log_segments g
                     WHERE g.partition_id = p_pid AND g.base_offset <= p_last
                       AND g.base_offset >= (SELECT f.base_offset FROM queen._next_segment(p_pid, p_from) f)
                       AND coalesce(g.only_group = p_group, true)
                     ORDER BY g.base_offset LIMIT 1), p_last + 1);
END $$;

-- Moves a batch past the segments of other groups at its start, and ends it before the next one. A
-- conflating group gets the newest of its own messages instead. The cursor is not written.
CREATE OR REPLACE FUNCTION queen._own_batch(INOUT p_claim queen.claim, p_cursor queen.log_consumers,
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

-- _apply_claims with those adjustments. Under maxDeliveries, a batch that comes back is delivered one
-- message at a time, which finds the message at fault. Only a message that came back alone gets the
-- verdict `exhausted`: the broker must then dead-letter it under the pop's lease.
CREATE OR REPLACE FUNCTION queen._apply_restricted_claims(
    p_claims queen.claim[], p_tenants uuid[], p_workers text[], p_auto_ack boolean[], p_limits boolean,
    p_now timestamptz)
RETURNS SETOF queen.claim_result
LANGUAGE plpgsql AS $$
DECLARE
    v_claims    queen.claim[] := '{}';
    v_exhausted integer[] := '{}';
    v_claim     queen.claim;
    v_queue     queen.queues;
    v_cursor    queen.log_consumers;
    v_old       queen.log_consumers;
    v_taken     tid[] := '{}';
    v_result    queen.claim_result;
BEGIN
    FOREACH v_claim IN ARRAY p_claims LOOP
        IF v_claim.verdict = 'took' THEN
            CONTINUE WHEN v_claim.cursor_row = ANY (v_taken);
            v_taken := array_append(v_taken, v_claim.cursor_row);
            SELECT * INTO v_queue FROM queen.queues q
            WHERE q.tenant_id = p_tenants[v_claim.pop] AND q.name = v_claim.queue;
            SELECT * INTO v_cursor FROM queen.log_consumers c WHERE c.ctid = v_claim.cursor_row;
            v_old := v_cursor;
            IF v_queue.has_group_segments THEN
                v_claim := queen._own_batch(v_claim, v_cursor, p_now);
                IF v_claim.messages IS NULL OR NOT v_claim.conflates THEN
                    v_cursor.committed := v_claim.batch_start - 1;
                END IF;
            END IF;
            IF v_claim.messages IS NULL THEN
                v_claim.verdict := 'empty';
                v_claim.base_offset := NULL;
            ELSIF p_limits AND v_queue.max_deliveries > 0 AND NOT p_auto_ack[v_claim.pop] THEN
                IF v_cursor.attempt_offset = v_claim.batch_start AND v_cursor.attempt_count > 0 THEN
                    IF v_cursor.attempt_count >= v_queue.max_deliveries
                       AND (v_claim.batch_start <= v_cursor.narrowed_to
                            OR v_claim.batch_start = v_cursor.batch_end) THEN
                        v_exhausted := array_append(v_exhausted, v_claim.candidate);
                    END IF;
                    v_cursor.narrowed_to := greatest(v_cursor.narrowed_to, v_cursor.batch_end,
                                                     v_claim.batch_start);
                ELSIF v_claim.batch_start <= v_cursor.narrowed_to THEN
                    v_cursor.attempt_offset := v_claim.batch_start;  -- it was part of the failed batch
                    v_cursor.attempt_count := 1;
                END IF;
                IF v_claim.batch_start <= v_cursor.narrowed_to THEN
                    v_claim.batch_end := v_claim.batch_start;
                    v_claim.messages := 1;
                END IF;
            END IF;
            IF v_cursor IS DISTINCT FROM v_old THEN
                UPDATE queen.log_consumers c SET
                    committed = v_cursor.committed, narrowed_to = v_cursor.narrowed_to,
                    attempt_offset = v_cursor.attempt_offset, attempt_count = v_cursor.attempt_count
                WHERE c.ctid = v_claim.cursor_row RETURNING c.ctid INTO v_claim.cursor_row;
            END IF;
        END IF;
        v_claims := array_append(v_claims, v_claim);
    END LOOP;
    FOR v_result IN SELECT * FROM queen._apply_claims(v_claims, p_workers, p_auto_ack, p_now) LOOP
        IF (v_result.claim).candidate = ANY (v_exhausted) THEN
            v_result.claim.verdict := 'exhausted';
            v_result.attempt := v_result.attempt - 1;
        END IF;
        RETURN NEXT v_result;
    END LOOP;
END $$;
