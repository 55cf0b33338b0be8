-- Late acks: the first acks of messages that the ack of a later one has completed. The cursor cannot go back, so a
-- late nack makes a dead letter.

-- The offset of each ack that is late, and null for each other ack. Returns null if none is late.
CREATE OR REPLACE FUNCTION queen._late_acks(
    p_cursor queen.log_consumers, p_lease text, p_outcomes text[], p_offsets bigint[], p_statuses text[])
RETURNS bigint[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_behind  bigint[] := ARRAY(
        SELECT CASE WHEN a.outcome = 'noop' AND NOT queen._lacks_lease(a.status, p_lease) THEN a.pos END
        FROM unnest(p_outcomes, p_offsets, p_statuses) AS a (outcome, pos, status));
    v_named   int8multirange := queen._set_of(v_behind);
    v_implied int8multirange := (
        SELECT range_agg(i.offsets)
        FROM queen._implied_among(p_cursor.partition_id, p_cursor.consumer_group, p_lease, v_named,
                                  queen._ack_reach()) i);
BEGIN
    IF v_implied IS NULL THEN
        RETURN NULL;
    END IF;
    RETURN ARRAY(SELECT CASE WHEN v_implied @> pos THEN pos END FROM unnest(v_behind) pos);
END $$;

-- The offsets of the late nacks, in ascending order. p_late is that of _late_acks.
CREATE OR REPLACE FUNCTION queen._late_nacks(p_late bigint[], p_statuses text[]) RETURNS bigint[]
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    IF p_late IS NULL THEN
        RETURN '{}';
    END IF;
    RETURN ARRAY(SELECT DISTINCT a.pos FROM unnest(p_late, p_statuses) AS a (pos, status)
                 WHERE a.pos IS NOT NULL AND a.status <> 'completed' ORDER BY 1);
END $$;

-- Makes dead letters of the late nacks whose messages are in p_read, and forgets the messages that now have their ack.
-- Returns the outcomes. Outside a transaction, that of such a nack is `late`, which is reported like `noop`.
CREATE OR REPLACE FUNCTION queen._apply_late_acks(
    p_cursor queen.log_consumers, p_queue queen.queues, p_acks queen.ack_v2[], p_screened queen.screened_acks,
    p_messages queen.failed_message[], p_read bigint[], p_once boolean)
RETURNS text[]
LANGUAGE plpgsql AS $$
DECLARE
    v_failed   bigint[] := queen._late_nacks(p_screened.late, p_screened.statuses);
    v_unread   int8multirange := queen._set_of(v_failed) - queen._set_of(p_read);
    v_filed    bigint[] := ARRAY(SELECT pos FROM unnest(v_failed) pos WHERE NOT v_unread @> pos);
    v_outcomes text[] := p_screened.outcomes;
    v_ack      queen.ack_v2;
BEGIN
    FOR i IN 1..cardinality(p_acks) LOOP
        CONTINUE WHEN p_screened.late[i] IS NULL OR p_screened.statuses[i] = 'completed';
        v_outcomes[i] := CASE WHEN v_unread @> p_screened.late[i] THEN 'noop' WHEN p_once THEN 'filed' ELSE 'late' END;
        v_ack := p_acks[i];
        v_ack.error := coalesce(nullif(v_ack.error, ''), 'Failed after a later message had been completed');
        p_acks[i] := v_ack;
    END LOOP;
    PERFORM queen._give_up(p_cursor, p_queue, p_acks, p_screened.late, p_messages, v_filed,
                           array_fill(0, ARRAY[cardinality(v_filed)]), '{}', v_filed[1]);
    PERFORM queen._remove_implied(p_cursor.partition_id, p_cursor.consumer_group,
                                  queen._set_of(p_screened.late) - v_unread, queen._ack_reach());
    RETURN v_outcomes;
END $$;
