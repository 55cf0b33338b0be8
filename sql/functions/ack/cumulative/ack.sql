-- Acknowledges messages of a cumulative cursor.

-- Decides where the cursor goes. It moves to the highest completed offset, but not past a message that
-- is redelivered. p_offsets is null for the acks that do not apply.
--
-- Nacks are handled in offset order, and `dlq` wins over `failed` and `retry`. A `retry` stops the
-- cursor, and so does a `failed` with retries left, which uses one. Any other nack is passed, as a dead
-- letter or by dropping its message. After that, a message that the call does not mention stops the
-- cursor, unless a completed message follows it.
--
--   p_available  the offsets of the messages that the broker has read
--   p_final      the broker cannot read more, so a dead letter without its message stops the cursor
--   p_newest     the lease is conflated, and a newer message than the one that failed starts afresh
CREATE OR REPLACE FUNCTION queen._plan_ack(
    p_cursor queen.log_consumers, p_queue queen.queues, p_acks queen.ack_v2[], p_offsets bigint[], p_statuses text[],
    p_available bigint[], p_final boolean, p_newest boolean, OUT o_plan queen.ack_plan)
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    c_ranks     CONSTANT text[] := '{dlq,failed,retry}';
    -- The count of deliveries is a message's own only if it was delivered alone.
    v_attempts  integer := CASE WHEN p_cursor.batch_end = p_cursor.attempt_offset THEN p_cursor.attempt_count
                                ELSE 0 END;
    v_completed bigint;
    v_nack      record;
    v_stopped   boolean := false;  -- at that nack
    v_used      integer;
    v_fate      text;
    v_dropped   bigint[] := '{}';  -- an array in a row would be copied for each addition
    v_filed     bigint[] := '{}';
    v_retries   integer[];
BEGIN
    o_plan.target := p_cursor.committed;
    o_plan.passed := false;
    o_plan.missing := false;
    SELECT greatest(max(a.pos), o_plan.target) INTO v_completed
    FROM unnest(p_offsets, p_statuses) AS a (pos, status) WHERE a.status = 'completed';
    FOR v_nack IN
        SELECT n.pos, c_ranks[n.rank] AS status, n.own_limit, l.pos IS NOT NULL AS available
        FROM (SELECT a.pos, min(array_position(c_ranks, a.status)) AS rank, min((p_acks[a.n]).retry_limit) AS own_limit
              FROM unnest(p_offsets, p_statuses) WITH ORDINALITY AS a (pos, status, n)
              WHERE a.pos IS NOT NULL AND a.status <> 'completed'
              GROUP BY a.pos) n
        LEFT JOIN unnest(p_available) AS l (pos) ON l.pos = n.pos
        ORDER BY n.pos
    LOOP
        v_stopped := true;
        o_plan.head := coalesce(o_plan.head, v_nack.pos);
        o_plan.target := greatest(o_plan.target, least(v_completed, v_nack.pos - 1));
        v_used := CASE WHEN o_plan.passed OR o_plan.target >= p_cursor.retry_offset
                            OR p_newest AND v_nack.pos > p_cursor.retry_offset
                       THEN 0 ELSE p_cursor.batch_retry_count END;
        v_fate := queen._fate(p_queue, v_nack.status, v_used, v_attempts, v_nack.own_limit);
        IF v_nack.status = 'retry' OR o_plan.passed AND o_plan.target < v_nack.pos - 1 THEN
            EXIT;
        ELSIF v_fate = 'retry' THEN
            o_plan.charge := v_nack.pos;
            EXIT;
        ELSIF v_fate = 'drop' THEN
            v_dropped := array_append(v_dropped, v_nack.pos);
        ELSIF p_final AND NOT v_nack.available THEN
            o_plan.rejected := v_nack.pos;
            EXIT;
        ELSE
            o_plan.missing := o_plan.missing OR NOT v_nack.available;
            v_filed := array_append(v_filed, v_nack.pos);
            v_retries := array_append(v_retries, v_used);
        END IF;
        v_stopped := false;
        o_plan.passed := true;
        o_plan.target := v_nack.pos;
    END LOOP;
    IF NOT v_stopped THEN
        o_plan.target := greatest(o_plan.target, v_completed);
    END IF;
    o_plan.dropped := v_dropped;
    o_plan.filed := v_filed;
    o_plan.filed_retries := v_retries;
END $$;

-- Refines the outcomes `applied` by what the plan does with each message:
--
--   filed        it became a dead letter
--   rejected     it should have, but cannot be read and stays
--   dropped      it ran out of retries, and the queue keeps no dead letters
--   redelivered  it is completed, but follows a message that is redelivered
CREATE OR REPLACE FUNCTION queen._planned_outcomes(
    p_outcomes text[], p_offsets bigint[], p_statuses text[], p_target bigint, p_filed bigint[],
    p_dropped bigint[], p_rejected bigint)
RETURNS text[]
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    RETURN ARRAY(
        SELECT CASE
            WHEN a.status = 'completed' AND a.pos > p_target THEN 'redelivered'
            WHEN a.status IN ('completed', 'retry') THEN a.outcome
            WHEN a.pos = p_rejected THEN 'rejected'
            WHEN a.pos IN (SELECT unnest(p_filed)) THEN 'filed'
            WHEN a.pos IN (SELECT unnest(p_dropped)) THEN 'dropped'
            ELSE a.outcome END
        FROM unnest(p_outcomes, p_offsets, p_statuses) AS a (outcome, pos, status));
END $$;

-- Finds the messages of a set of acks, and decides which of them apply. `late` is that of _late_acks.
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
    IF v_repeated AND NOT ('noop' = ALL (v_outcomes) AND (p_once OR 'completed' = ALL (v_statuses))) THEN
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
        ELSIF p_cursor.batch_end IS NULL
              AND (v_statuses[i] = 'retry' OR v_statuses[i] = 'failed' AND v_offsets[i] <= p_cursor.retry_offset) THEN
            -- The message was not delivered since its last nack, so this one uses no retry.
            v_statuses[i] := 'retry';
            v_outcomes[i] := CASE WHEN p_once THEN 'undelivered' ELSE 'applied' END;
        END IF;
    END LOOP;
    RETURN ROW(v_outcomes, v_offsets, v_statuses, v_late, v_repeated)::queen.screened_acks;
END $$;

-- Adds the retry delay, the refund and the error to a settlement that ends a lease with a nack. The first nack that is
-- redelivered decides. p_passed is that of _plan_ack.
CREATE OR REPLACE FUNCTION queen._with_retry_delay(
    INOUT p_settlement queen.settlement, p_cursor queen.log_consumers, p_queue queen.queues, p_acks queen.ack_v2[],
    p_offsets bigint[], p_passed boolean, p_now timestamptz)
LANGUAGE plpgsql AS $$
DECLARE
    v_nack record;
BEGIN
    SELECT a.delay_ms, a.status, a.retry_limit, queen._kept_error(p_acks[a.ordinality]) AS error
    INTO v_nack FROM unnest(p_acks) WITH ORDINALITY a
    WHERE p_offsets[a.ordinality] > p_settlement.committed AND a.status <> 'completed'
    ORDER BY p_offsets[a.ordinality] LIMIT 1;
    p_settlement.error := v_nack.error;
    p_settlement.refund := CASE WHEN p_settlement.charge IS NULL THEN queen._postpones(v_nack.status)
                                ELSE v_nack.retry_limit IS NOT NULL AND p_queue.max_deliveries > 0 END IS TRUE;
    p_settlement.hold := nullif(p_now + coalesce(
        queen._ack_delay(v_nack.delay_ms),
        CASE WHEN p_settlement.charge IS NOT NULL THEN queen._retry_delay(
            p_queue, CASE WHEN p_settlement.charge <= p_cursor.retry_offset AND NOT p_passed
                          THEN p_cursor.batch_retry_count ELSE 0 END) END), p_now);
END $$;

-- _ack for one set and a locked cumulative cursor. It fills in p_result.
CREATE OR REPLACE FUNCTION queen._ack_batch(
    INOUT p_result queen.ack_result, p_cursor queen.log_consumers, p_queue queen.queues, p_log_start bigint,
    p_last_offset bigint, p_acks queen.ack_v2[], p_messages queen.failed_message[], p_final boolean, p_once boolean)
LANGUAGE plpgsql AS $$
DECLARE
    v_now     timestamptz := queen._clock();
    v_held    boolean := queen._is_leased(p_cursor, v_now);
    v_delayed boolean := queen._is_delayed(p_cursor, v_now);
    v_newest  boolean := v_held AND p_cursor.lease_conflated;
    v_first   bigint := CASE WHEN v_newest THEN p_cursor.batch_end
                             ELSE greatest(p_cursor.committed + 1, p_log_start) END;
    v_acks    queen.screened_acks := queen._screen_acks(p_cursor, p_log_start, p_last_offset, p_acks, v_held, p_once);
    v_read    bigint[] := ARRAY(SELECT m."offset" FROM unnest(p_messages) m
                                WHERE m.partition_id = p_cursor.partition_id);
    v_failed  bigint[] := queen._late_nacks(v_acks.late, v_acks.statuses);
    v_plan    queen.ack_plan;
    v_acked   bigint;
    v_change  queen.settlement;
BEGIN
    IF 'extend' = ANY (v_acks.statuses) THEN
        p_result.error := 'the lease of one message can change only with ackMode individual';
        RETURN;
    END IF;
    p_result.outcomes := v_acks.outcomes;
    p_result.repeated := v_acks.repeated;
    IF v_acks.offsets IS NOT NULL THEN
        v_plan := queen._plan_ack(p_cursor, p_queue, p_acks, v_acks.offsets, v_acks.statuses, v_read, p_final,
                                  v_newest);
    END IF;
    IF v_plan.missing OR NOT (p_final OR v_failed <@ v_read) THEN
        p_result.wanted := v_failed || v_plan.filed;
        RETURN;
    END IF;
    IF v_acks.late IS NOT NULL THEN
        p_result.outcomes := queen._apply_late_acks(p_cursor, p_queue, p_acks, v_acks, p_messages, v_read, p_once);
    END IF;
    IF v_acks.offsets IS NULL THEN
        p_result.error := 'invalid or expired lease';
        RETURN;
    END IF;

    v_acked := v_plan.target - p_cursor.committed;
    p_result.conflated := CASE WHEN v_newest AND v_acked > 0 THEN v_acked - 1 ELSE 0 END;
    v_change := queen._new_settlement(
        p_cursor.partition_id, p_cursor.consumer_group, v_plan.target, p_consumed => v_acked - p_result.conflated,
        -- A retry delay ends with the message that started it.
        p_release => NOT v_acks.repeated AND coalesce(CASE
            WHEN v_delayed THEN v_plan.charge IS NOT NULL
                                OR v_plan.target >= coalesce(p_cursor.retry_offset, p_cursor.committed + 1)
            ELSE v_plan.head IS NOT NULL OR v_plan.target >= p_cursor.batch_end END, false),
        p_reset => v_plan.passed OR v_newest AND coalesce(v_plan.head > p_cursor.retry_offset, false),
        p_charge => v_plan.charge, p_implied_lease => coalesce(p_cursor.worker_id, ''),
        p_implied => queen._span(v_first, v_plan.target) - queen._set_of(v_acks.offsets));
    IF v_plan.head IS NOT NULL AND v_change.release THEN
        v_change := queen._with_retry_delay(v_change, p_cursor, p_queue, p_acks, v_acks.offsets, v_plan.passed, v_now);
    END IF;
    p_result.completed := greatest(v_plan.target - v_first + 1 - cardinality(v_plan.filed || v_plan.dropped), 0);
    p_result.released := v_change.release AND p_cursor.batch_end IS NOT NULL;
    p_result.covered := v_change.release AND v_held AND v_plan.head IS NULL AND v_acked > 0;
    p_result.freed := v_change.release AND v_delayed AND v_change.hold IS NULL;
    IF v_change.release OR v_acked > 0 THEN
        PERFORM queen._settle(ARRAY[v_change]);
    END IF;
    IF NOT isempty(v_change.implied) THEN
        PERFORM queen._add_implied(
            ARRAY[v_change], ARRAY[queen._implied_until(p_cursor.lease_expires_at, p_queue.lease_time, v_now)], '{1}');
    END IF;
    IF v_plan.head IS NOT NULL THEN
        PERFORM queen._give_up(p_cursor, p_queue, p_acks, v_acks.offsets, p_messages, v_plan.filed,
                               v_plan.filed_retries,
                               ARRAY(SELECT pos FROM unnest(v_plan.dropped) pos WHERE pos >= p_log_start), v_plan.head);
        p_result.outcomes := queen._planned_outcomes(p_result.outcomes, v_acks.offsets, v_acks.statuses,
                                                     v_plan.target, v_plan.filed, v_plan.dropped, v_plan.rejected);
    END IF;
END $$;
