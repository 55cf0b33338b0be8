-- The second stage of an ack of a cumulative cursor: plans its effects, and writes nothing.

-- One nack for each message, in offset order. `dlq` wins over `failed`, and that over `retry`.
-- p_available has the offsets of the messages that the broker has read.
CREATE OR REPLACE FUNCTION queen._deciding_nacks(
    p_acks queen.ack_v2[], p_offsets bigint[], p_statuses text[], p_available bigint[])
RETURNS TABLE (pos bigint, status text, own_limit integer, available boolean)
LANGUAGE sql IMMUTABLE AS $$
    SELECT n.pos, n.status, n.own_limit, l.pos IS NOT NULL
    FROM (SELECT a.pos, min((p_acks[a.n]).retry_limit) AS own_limit,
                 (array_agg(a.status ORDER BY array_position('{dlq,failed,retry}', a.status)))[1] AS status
          FROM unnest(p_offsets, p_statuses) WITH ORDINALITY AS a (pos, status, n)
          WHERE a.pos IS NOT NULL AND a.status <> 'completed'
          GROUP BY a.pos) n
    LEFT JOIN unnest(p_available) AS l (pos) ON l.pos = n.pos
    ORDER BY n.pos
$$;

-- The retries that the message at p_offset has used. The cursor counts those of one message, so a later message starts
-- afresh once the plan has passed that one, or if a conflated lease has skipped it.
CREATE OR REPLACE FUNCTION queen._used_retries(
    p_cursor queen.log_consumers, p_plan queen.ack_plan, p_offset bigint, p_newest boolean)
RETURNS integer
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_plan.passed OR p_plan.target >= p_cursor.retry_offset THEN 0
                WHEN p_newest AND p_offset > p_cursor.retry_offset THEN 0
                ELSE p_cursor.batch_retry_count END
$$;

-- Whether a message that no ack covers lies between the last nack that the plan has passed and p_offset.
CREATE OR REPLACE FUNCTION queen._follows_unmentioned(p_plan queen.ack_plan, p_offset bigint) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT p_plan.passed AND p_plan.target < p_offset - 1 $$;

-- Decides where the cursor goes. It moves to the highest completed offset, but not past a message that
-- is redelivered. p_offsets is null for the acks that do not apply.
--
-- Nacks are handled in offset order. A `retry` stops the
-- cursor, and so does a `failed` with retries left, which uses one. Any other nack is passed, as a dead
-- letter or by dropping its message. After that, a message that the call does not mention stops the
-- cursor, unless a completed message follows it.
--
--   p_final      the broker cannot read more, so a dead letter without its message stops the cursor
--   p_newest     the lease is conflated
CREATE OR REPLACE FUNCTION queen._plan_ack(
    p_cursor queen.log_consumers, p_queue queen.queues, p_acks queen.ack_v2[], p_offsets bigint[], p_statuses text[],
    p_available bigint[], p_final boolean, p_newest boolean, OUT o_plan queen.ack_plan)
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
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
    FOR v_nack IN SELECT * FROM queen._deciding_nacks(p_acks, p_offsets, p_statuses, p_available) LOOP
        v_stopped := true;
        o_plan.head := coalesce(o_plan.head, v_nack.pos);
        o_plan.target := greatest(o_plan.target, least(v_completed, v_nack.pos - 1));
        v_used := queen._used_retries(p_cursor, o_plan, v_nack.pos, p_newest);
        v_fate := queen._fate(p_queue, v_nack.status, v_used, v_attempts, v_nack.own_limit);
        IF v_nack.status = 'retry' OR queen._follows_unmentioned(o_plan, v_nack.pos) THEN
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
