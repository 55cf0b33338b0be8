-- Adjusts the cumulative claims that have a limit on deliveries, or whose queue has segments for a single group, and
-- counts the expired messages that a redelivery passes. Other claims never get here.

-- Moves a batch past the segments of other groups at its start, and ends it before the next one. A
-- conflating group gets the newest of its own messages instead. The cursor is not written.
CREATE OR REPLACE FUNCTION queen._own_batch(
    INOUT p_claim queen.granted, p_cursor queen.log_consumers, p_last_offset bigint, p_conflates boolean,
    p_bytes bigint, p_due timestamptz)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_pid   uuid := p_cursor.partition_id;
    v_group text := p_cursor.consumer_group;
    v_start bigint := queen._first_for_group(v_pid, v_group, p_claim.batch_start, p_last_offset);
BEGIN
    IF v_start > p_claim.batch_start THEN
        IF p_conflates THEN
            v_start := coalesce((SELECT g.end_offset FROM queen.log_segments g
                                 WHERE g.partition_id = v_pid AND g.base_offset < p_claim.batch_start
                                   AND coalesce(g.only_group = v_group, true)
                                 ORDER BY g.base_offset DESC LIMIT 1), -1);
            v_start := CASE WHEN v_start > p_cursor.committed THEN v_start ELSE p_claim.batch_end + 1 END;
        END IF;
        p_claim.batch_start := v_start;
        p_claim.base_offset := (SELECT s.base_offset FROM queen._next_segment(v_pid, v_start) s);
        SELECT b.batch_end INTO p_claim.batch_end
        FROM queen._batch(v_pid, p_claim.base_offset, v_start, p_due, p_claim.messages, greatest(p_bytes, 1), true,
                          true) b;
    END IF;
    IF p_claim.batch_end IS NOT NULL THEN
        p_claim.batch_end := least(p_claim.batch_end, (
            SELECT min(g.base_offset) - 1 FROM queen.log_segments g
            WHERE g.partition_id = v_pid AND g.base_offset BETWEEN v_start AND p_claim.batch_end
              AND g.only_group <> v_group));
    END IF;
    p_claim.messages := nullif(p_claim.batch_end - v_start + 1, 0);
END $$;

-- Counts the delivery of a leased batch, and applies the limit on deliveries. A batch that comes back is delivered one
-- message at a time, which finds the message at fault. Only a message that came back alone is exhausted.
CREATE OR REPLACE FUNCTION queen._limit_batch(
    INOUT p_claim queen.granted, p_cursor queen.log_consumers, q queen.queues, p_pop queen.pop_v2)
LANGUAGE plpgsql AS $$
DECLARE
    v_first   bigint := p_claim.batch_start;
    v_limit   integer := queen._delivery_limit(q, p_pop);
    v_counted integer;
BEGIN
    p_claim.attempt := queen._next_attempt(p_cursor.attempt_offset, p_cursor.attempt_count, v_first);
    v_counted := queen._counted_deliveries(q, p_claim.attempt - 1, queen._expiries_at(p_cursor, v_first));
    IF v_limit = 0 THEN
        RETURN;
    ELSIF v_counted > 0 THEN
        IF v_counted >= v_limit AND (v_first <= p_cursor.narrowed_to OR v_first = p_cursor.batch_end) THEN
            p_claim.kind := 'exhausted';
            p_claim.attempt := p_cursor.attempt_count;
        END IF;
        PERFORM queen._narrow_batch(p_cursor, v_first, greatest(p_cursor.narrowed_to, p_cursor.batch_end, v_first),
                                    p_cursor.attempt_count);
    ELSIF v_first <= p_cursor.narrowed_to THEN  -- it was part of the failed batch
        p_claim.attempt := greatest(p_claim.attempt, 2);
        PERFORM queen._narrow_batch(p_cursor, v_first, p_cursor.narrowed_to, p_claim.attempt - 1);
    ELSE
        RETURN;
    END IF;
    p_claim.batch_end := v_first;
    p_claim.messages := 1;
END $$;

-- Makes those adjustments to each claim, and keeps only the first claim of a cursor. The claims are in the order of
-- their verdicts.
CREATE OR REPLACE FUNCTION queen._restrict_batches(
    INOUT p_visits queen.batch_visits, p_pops queen.pop_v2[], p_now timestamptz)
LANGUAGE plpgsql AS $$
DECLARE
    v_verdicts  queen.verdict[] := p_visits.verdicts;
    v_claims    queen.granted[];
    v_taken     text[];
    v_n         integer := 0;  -- of the current claim
    v_verdict   queen.verdict;
    v_claim     queen.granted;
    v_pop       queen.pop_v2;
    v_queue     queen.queues;
    v_cursor    queen.log_consumers;
    v_conflates boolean;
BEGIN
    FOR i IN 1..cardinality(v_verdicts) LOOP
        v_verdict := v_verdicts[i];
        CONTINUE WHEN v_verdict.state <> 'took';
        v_n := v_n + 1;
        v_claim := p_visits.claims[v_n];
        v_pop := p_pops[v_claim.pop];
        CONTINUE WHEN v_claim.partition_id::text || v_pop.consumer_group = ANY (v_taken);
        v_taken := array_append(v_taken, v_claim.partition_id::text || v_pop.consumer_group);
        v_queue := queen._queue(v_pop.tenant, v_verdict.queue);
        v_cursor := queen._locked_cursor(v_claim.partition_id, v_pop.consumer_group);
        v_conflates := (v_claim.candidate = ANY (p_visits.conflating)) IS TRUE;
        IF v_claim.batch_start > v_cursor.committed + 1 AND NOT v_conflates THEN
            PERFORM queen._pass_expired(v_cursor, v_claim.batch_start - 1);
        END IF;
        IF v_queue.has_group_segments THEN
            v_claim := queen._own_batch(v_claim, v_cursor, v_verdict.last_offset, v_conflates, p_visits.sizes[v_n],
                                        queen._older(p_now, v_queue.delayed_processing));
            IF (v_claim.messages IS NULL OR NOT v_conflates) AND v_claim.batch_start - 1 > v_cursor.committed THEN
                v_cursor := queen._skip(v_cursor, 0, v_claim.batch_start - 1);
            END IF;
        END IF;
        IF v_claim.messages IS NULL THEN
            v_verdict.state := 'empty';
        ELSE
            IF NOT v_pop.auto_ack THEN
                v_claim := queen._limit_batch(v_claim, v_cursor, v_queue, v_pop);
            END IF;
            v_claims := array_append(v_claims, v_claim);
        END IF;
        v_verdict.drained := (v_claim.batch_end >= v_verdict.last_offset) IS TRUE;
        v_verdicts[i] := v_verdict;
    END LOOP;
    p_visits.verdicts := v_verdicts;
    p_visits.claims := v_claims;
END $$;
