-- Acknowledges messages of a cumulative cursor. screen.sql and plan.sql have the first two stages.

-- Whether the plan ends the cursor's lease or, if p_delayed, its retry delay. That ends with the message that started it.
CREATE OR REPLACE FUNCTION queen._plan_releases(p_cursor queen.log_consumers, p_plan queen.ack_plan, p_delayed boolean)
RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_delayed THEN p_plan.charge IS NOT NULL
                                    OR p_plan.target >= coalesce(p_cursor.retry_offset, p_cursor.committed + 1)
                ELSE p_plan.head IS NOT NULL OR p_plan.target >= p_cursor.batch_end END IS TRUE
$$;

-- Whether the next message gets a full retry limit.
CREATE OR REPLACE FUNCTION queen._plan_resets(p_cursor queen.log_consumers, p_plan queen.ack_plan, p_newest boolean)
RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT p_plan.passed OR p_newest AND (p_plan.head > p_cursor.retry_offset) IS TRUE $$;

-- Adds the retry delay, the refund and the error to a settlement that ends a lease with a nack. The first nack that is
-- redelivered decides. p_passed is that of _plan_ack.
CREATE OR REPLACE FUNCTION queen._with_retry_delay(
    INOUT p_settlement queen.settlement, p_cursor queen.log_consumers, p_queue queen.queues, p_acks queen.ack_v2[],
    p_offsets bigint[], p_passed boolean, p_now timestamptz)
LANGUAGE plpgsql AS $$
DECLARE
    v_charged boolean := p_settlement.charge IS NOT NULL;
    v_again   boolean := p_settlement.charge <= p_cursor.retry_offset AND NOT p_passed;  -- the same message has failed
    v_nack    record;
    v_delay   interval;
BEGIN
    SELECT a.delay_ms, a.status, a.retry_limit, queen._kept_error(p_acks[a.ordinality]) AS error
    INTO v_nack FROM unnest(p_acks) WITH ORDINALITY a
    WHERE p_offsets[a.ordinality] > p_settlement.committed AND a.status <> 'completed'
    ORDER BY p_offsets[a.ordinality] LIMIT 1;
    p_settlement.error := v_nack.error;
    v_delay := queen._ack_delay(v_nack.delay_ms);
    IF v_charged THEN
        p_settlement.refund := (v_nack.retry_limit IS NOT NULL AND p_queue.max_deliveries > 0) IS TRUE;
        v_delay := coalesce(
            v_delay, queen._retry_delay(p_queue, CASE WHEN v_again THEN p_cursor.batch_retry_count ELSE 0 END));
    ELSE
        p_settlement.refund := queen._postpones(v_nack.status) IS TRUE;
    END IF;
    p_settlement.hold := nullif(p_now + v_delay, p_now);
END $$;

-- The last stage: moves the cursor, gives up the nacks that it passes, and fills in p_result.
CREATE OR REPLACE FUNCTION queen._apply_plan(
    INOUT p_result queen.ack_result, p_cursor queen.log_consumers, p_queue queen.queues, p_log_start bigint,
    p_acks queen.ack_v2[], p_screened queen.screened_acks, p_plan queen.ack_plan, p_messages queen.failed_message[],
    p_now timestamptz)
LANGUAGE plpgsql AS $$
DECLARE
    v_held     boolean := queen._is_leased(p_cursor, p_now);
    v_delayed  boolean := queen._is_delayed(p_cursor, p_now);
    v_newest   boolean := v_held AND p_cursor.lease_conflated;
    v_has_nack boolean := p_plan.head IS NOT NULL;
    v_first    bigint := CASE WHEN v_newest THEN p_cursor.batch_end
                              ELSE greatest(p_cursor.committed + 1, p_log_start) END;
    v_acked    bigint := p_plan.target - p_cursor.committed;
    v_change   queen.settlement;
BEGIN
    p_result.conflated := CASE WHEN v_newest AND v_acked > 0 THEN v_acked - 1 ELSE 0 END;
    v_change := queen._new_settlement(
        p_cursor.partition_id, p_cursor.consumer_group, p_plan.target, p_consumed => v_acked - p_result.conflated,
        p_release => NOT p_screened.repeated AND queen._plan_releases(p_cursor, p_plan, v_delayed),
        p_reset => queen._plan_resets(p_cursor, p_plan, v_newest), p_charge => p_plan.charge,
        p_implied_lease => coalesce(p_cursor.worker_id, ''),
        p_implied => queen._span(v_first, p_plan.target) - queen._set_of(p_screened.offsets));
    IF v_has_nack AND v_change.release THEN
        v_change := queen._with_retry_delay(v_change, p_cursor, p_queue, p_acks, p_screened.offsets, p_plan.passed, p_now);
    END IF;

    IF v_change.release OR v_acked > 0 THEN
        PERFORM queen._settle(ARRAY[v_change]);
    END IF;
    IF NOT isempty(v_change.implied) THEN
        PERFORM queen._add_implied(
            ARRAY[v_change], ARRAY[queen._implied_until(p_cursor.lease_expires_at, p_queue.lease_time, p_now)], '{1}');
    END IF;
    IF v_has_nack THEN
        PERFORM queen._give_up(p_cursor, p_queue, p_acks, p_screened.offsets, p_messages, p_plan.filed,
                               p_plan.filed_retries,
                               ARRAY(SELECT pos FROM unnest(p_plan.dropped) pos WHERE pos >= p_log_start), p_plan.head);
        p_result.outcomes := queen._planned_outcomes(p_result.outcomes, p_screened.offsets, p_screened.statuses,
                                                     p_plan.target, p_plan.filed, p_plan.dropped, p_plan.rejected);
    END IF;

    p_result.completed := greatest(p_plan.target - v_first + 1 - cardinality(p_plan.filed || p_plan.dropped), 0);
    p_result.released := v_change.release AND p_cursor.batch_end IS NOT NULL;
    p_result.covered := v_change.release AND v_held AND NOT v_has_nack AND v_acked > 0;
    p_result.freed := v_change.release AND v_delayed AND v_change.hold IS NULL;
END $$;

-- _ack for one set and a locked cumulative cursor. It fills in p_result. If a dead letter needs a message that the
-- broker has not read, it writes nothing, and asks for that message in `wanted`.
CREATE OR REPLACE FUNCTION queen._ack_batch(
    INOUT p_result queen.ack_result, p_cursor queen.log_consumers, p_queue queen.queues, p_log_start bigint,
    p_last_offset bigint, p_acks queen.ack_v2[], p_messages queen.failed_message[], p_final boolean, p_once boolean)
LANGUAGE plpgsql AS $$
DECLARE
    v_now        timestamptz := queen._clock();
    v_held       boolean := queen._is_leased(p_cursor, v_now);
    v_screened   queen.screened_acks := queen._screen_acks(p_cursor, p_log_start, p_last_offset, p_acks, v_held, p_once);
    v_rejected   boolean := v_screened.offsets IS NULL;
    v_read       bigint[] := ARRAY(SELECT m."offset" FROM unnest(p_messages) m
                                   WHERE m.partition_id = p_cursor.partition_id);
    v_late_nacks bigint[] := queen._late_nacks(v_screened.late, v_screened.statuses);
    v_lacks_late boolean := NOT (p_final OR v_late_nacks <@ v_read);
    v_plan       queen.ack_plan;
BEGIN
    IF 'extend' = ANY (v_screened.statuses) THEN
        p_result.error := 'the lease of one message can change only with ackMode individual';
        RETURN;
    END IF;
    p_result.outcomes := v_screened.outcomes;
    p_result.repeated := v_screened.repeated;
    IF NOT v_rejected THEN
        v_plan := queen._plan_ack(p_cursor, p_queue, p_acks, v_screened.offsets, v_screened.statuses, v_read, p_final,
                                  v_held AND p_cursor.lease_conflated);
    END IF;
    IF v_plan.missing OR v_lacks_late THEN
        p_result.wanted := v_late_nacks || v_plan.filed;
        RETURN;
    END IF;
    IF v_screened.late IS NOT NULL THEN
        p_result.outcomes := queen._apply_late_acks(p_cursor, p_queue, p_acks, v_screened, p_messages, v_read, p_once);
    END IF;
    IF v_rejected THEN
        p_result.error := 'invalid or expired lease';
        RETURN;
    END IF;
    p_result := queen._apply_plan(p_result, p_cursor, p_queue, p_log_start, p_acks, v_screened, v_plan, p_messages, v_now);
END $$;
