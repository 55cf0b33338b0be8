-- The claim of partitions that are delivered message by message. A candidate can have several claims, one for
-- each run. Their verdicts:
--
--   individual  the pop has leased the messages, and the partition is hidden for lease_ms
--   shared      the same with `ordering: none`: other pops can go on claiming the partition
--   last, last_shared
--               the same for the last delivery of a message whose lease has expired before. It may
--               be what kills its consumers, so the pop gets nothing else.
--   exhausted   the messages have reached maxDeliveries; the broker must dead-letter them under the pop's lease
--   leased      the oldest unfinished message is hidden for lease_ms
--   hidden      `ordering: none`: nothing is visible for lease_ms, unless a message is pushed; or the
--               key has reached a limit
--   locked      another transaction has the queue's limit or an unordered cursor, and the pop should wait for it
--   empty       as in functions/pop/claim.sql
--
-- Rows with the candidate 0 are notes for the broker. A broker of schema 7 skips them.
--
--   keyed       the queue's pops are spread over its partitions
--   limited     the queue has limits, and with lease_ms it has no room for that long
--   held        the partition has delivered up to a limit, and has no room for lease_ms

-- Prepares a locked cursor for a claim: it passes the messages that have expired since their last delivery,
-- fills in the columns that are null without runs, and sorts the new messages up to p_jobs_to by priority.
CREATE OR REPLACE FUNCTION queen._open_cursor(
    INOUT p_cursor queen.log_consumers, p_queue queen.queues, p_jobs_to bigint, p_now timestamptz)
LANGUAGE plpgsql AS $$
BEGIN
    IF p_cursor.unfinished > 0 AND queen._may_redeliver(p_cursor, p_now) AND queen._lifetime(p_queue) > 0 THEN
        p_cursor := queen._drop_expired(
            p_cursor, queen._expired_until(p_cursor.partition_id, queen._lifetime(p_queue), p_cursor.committed,
                                           p_cursor.delivered_to, p_now),
            CASE WHEN queen._max_wait(p_queue) = queen._lifetime(p_queue) THEN p_queue END);
    END IF;
    IF p_cursor.unfinished IS NULL THEN
        p_cursor := queen._opened(p_cursor, p_queue.ordering = 'none');
    END IF;
    IF p_jobs_to > p_cursor.delivered_to AND p_cursor.shared AND queen._takes_new(p_cursor, p_queue) THEN
        p_cursor := queen._sort_by_priority(p_cursor, queen._last_due(p_cursor, p_queue, p_jobs_to, p_now), p_now);
    END IF;
END $$;

-- The last offset up to p_last that the queue's delay lets an open cursor deliver.
CREATE OR REPLACE FUNCTION queen._last_due(c queen.log_consumers, q queen.queues, p_last bigint, p_now timestamptz)
RETURNS bigint
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN q.delayed_processing = 0 OR p_last <= c.delivered_to THEN p_last ELSE queen._offset_until(
        c.partition_id, queen._older(p_now, q.delayed_processing), c.delivered_to, p_last) END
$$;

-- Whether a cursor delivers new messages. After a change of mode, those of the old mode finish first.
CREATE OR REPLACE FUNCTION queen._takes_new(c queen.log_consumers, q queen.queues) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT q.ack_mode = 'individual' AND c.shared = (q.ordering = 'none') $$;

-- Serves the pops at the positions p_order from one locked cursor, with at most p_most messages. p_jobs_to is that of
-- its partition, and the other arguments are those of _share. Returns the claims, and what to pass to _write_runs.
-- o_cursor is null if there is nothing to write.
CREATE OR REPLACE FUNCTION queen._deliver(
    p_cursor queen.log_consumers, p_queue queen.queues, p_jobs_to bigint, p_base queen.claimed_v2, p_pops queen.pop[],
    p_order integer[], p_started integer[], p_room bigint, p_most bigint, p_now timestamptz,
    OUT o_claims queen.claimed_v2[], OUT o_cursor queen.log_consumers, OUT o_rows queen.log_runs[])
LANGUAGE plpgsql AS $$
DECLARE
    v_wanted bigint := 0;
    v_runs   queen.log_runs[];
    v_chosen record;
    v_found  record;
    v_n      integer;
    v_due    boolean := queen._may_redeliver(p_cursor, p_now);
    v_limits queen.key_limits;
    v_leased bigint := 0;
    v_until  timestamptz;  -- the end of the first lease
    v_spent  bigint := 0;
    v_claim  queen.claimed_v2;
BEGIN
    o_claims := '{}';
    o_rows := '{}';
    p_cursor := queen._open_cursor(p_cursor, p_queue, p_jobs_to, p_now);
    v_due := v_due OR queen._may_redeliver(p_cursor, p_now);
    p_order := CASE WHEN p_cursor.shared THEN p_order ELSE p_order[:1] END;
    FOREACH v_n IN ARRAY p_order LOOP
        v_wanted := least(v_wanted + greatest((p_pops[v_n]).messages, 1), 1000000);
    END LOOP;
    v_wanted := least(v_wanted, p_most);
    IF queen._limits_keys(p_queue) THEN
        v_limits := queen._key_limits(p_queue, p_base.partition);
        v_limits.running := CASE WHEN p_cursor.shared THEN v_limits.running END;
        IF p_cursor.unfinished > 0 AND p_cursor.unfinished + v_wanted >= v_limits.running THEN
            v_found := queen._leased_in(p_cursor, p_now);
            v_leased := v_found.o_messages;
            v_until := v_found.o_until;
        END IF;
        v_wanted := least(v_wanted, queen._key_room(p_cursor, v_limits, v_leased, p_now));
        IF v_wanted <= 0 THEN
            v_until := CASE WHEN v_leased >= v_limits.running THEN v_until END;
            o_cursor := queen._charged(p_cursor, v_limits, 0, v_until, p_now);
            RETURN;
        END IF;
    END IF;
    v_runs := queen._next_runs(p_cursor, p_queue, p_base.last_offset, v_wanted, v_due, p_now);
    v_chosen := queen._pieces(v_runs, v_wanted, queen._older(p_now, p_queue.delayed_processing));
    o_claims := queen._share(
        p_base, p_queue, p_cursor.shared, v_runs, v_chosen.o_pieces,
        CASE WHEN v_chosen.o_unchecked THEN queen._repeated_ids(p_cursor.partition_id, v_chosen.o_pieces)
             ELSE '{}' END,
        p_pops, p_order, p_started, p_room);
    -- The cursor may be newer than p_jobs_to, which was read before its lock.
    IF (p_jobs_to > p_cursor.committed OR p_cursor.delivered_to > p_base.last_offset)
       AND p_cursor.consumer_group = '__QUEUE_MODE__' THEN
        v_found := queen._claims_with_jobs(o_claims, p_pops);
        IF v_found.o_cancelled IS NOT NULL THEN
            o_claims := '{}';
            o_cursor := queen._open_cursor(queen._drop_cancelled(p_cursor, p_queue, v_found.o_cancelled, p_now),
                                           p_queue, NULL, p_now);
            RETURN;
        END IF;
        o_claims := v_found.p_claims;
    END IF;
    IF p_cursor.top_priority IS NOT NULL OR v_due THEN
        o_claims := queen._with_waiting_priority(o_claims, v_runs);
    END IF;
    IF o_claims <> '{}' OR v_chosen.o_void <> '{}' OR v_due AND v_chosen.o_pieces = '{}' THEN
        v_found := queen._lease_runs(p_cursor, v_runs, v_chosen.o_void, o_claims, p_pops, p_now);
        o_cursor := v_found.p_cursor;
        o_rows := v_found.o_rows;
    END IF;
    IF o_claims <> '{}' AND (v_limits.running IS NOT NULL OR v_limits.gap IS NOT NULL) THEN
        FOREACH v_claim IN ARRAY o_claims LOOP
            v_spent := v_spent + CASE WHEN v_claim.verdict = 'exhausted' THEN 0 ELSE v_claim.messages END;
            v_leased := v_leased + CASE WHEN (p_pops[v_claim.pop]).auto_ack THEN 0 ELSE v_claim.messages END;
            v_until := least(v_until, p_now + v_claim.lease_ms * interval '1 ms');
        END LOOP;
        v_until := CASE WHEN v_leased >= v_limits.running
                             AND (o_cursor.delivered_to < p_base.last_offset OR o_cursor.unfinished > v_leased)
                        THEN v_until END;
        o_cursor := queen._charged(o_cursor, v_limits, v_spent, v_until, p_now);
    END IF;
END $$;

-- The claim of a pop that gets nothing from a candidate. p_locked is its cursor if the pop has locked it, and p_seen as
-- it was read.
CREATE OR REPLACE FUNCTION queen._verdict_without_messages(
    INOUT p_claim queen.claimed_v2, p_locked queen.log_consumers, p_seen queen.log_consumers, p_queue queen.queues,
    p_pending boolean, p_jobs_to bigint, p_now timestamptz)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_cursor queen.log_consumers := CASE WHEN p_locked.partition_id IS NULL THEN p_seen ELSE p_locked END;
    v_held   boolean := queen._is_held(v_cursor, p_claim.last_offset, p_now);
BEGIN
    IF p_locked.partition_id IS NOT NULL OR v_held THEN
        p_claim.verdict := CASE
            WHEN coalesce(v_cursor.shared, p_queue.ordering = 'none' AND queen._is_limited(v_cursor, p_now))
                THEN 'hidden'
            WHEN v_cursor.unfinished > 0 OR v_held THEN 'leased' ELSE 'empty' END;
        p_claim.lease_ms := queen._held_ms(v_cursor, p_now);
        IF v_cursor.shared AND queen._takes_new(v_cursor, p_queue) AND NOT v_held THEN
            p_claim.lease_ms := least(p_claim.lease_ms, 1000);  -- the queue's delay holds new messages back
        END IF;
    ELSIF p_pending AND p_queue.ordering = 'none' THEN
        p_claim.verdict := 'locked';
        p_claim.lease_ms := 20;
    ELSIF p_pending THEN
        p_claim.verdict := 'leased';
    END IF;
    IF p_claim.verdict IN ('hidden', 'locked') AND p_jobs_to > p_seen.committed THEN
        p_claim.waiting_priority := queen._waiting_priority(p_claim.partition_id, p_seen.consumer_group, p_now);
    END IF;
END $$;

-- The claims of the pops at the positions p_served while another transaction has their queue's limit.
CREATE OR REPLACE FUNCTION queen._locked_out(
    q queen.queues, p_claim queen.claimed_v2, p_pops queen.pop[], p_candidates queen.candidate[], p_served integer[])
RETURNS queen.claimed_v2[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_claims queen.claimed_v2[] := '{}';
BEGIN
    p_claim.verdict := 'locked';
    p_claim.lease_ms := 20;
    FOREACH p_claim.pop IN ARRAY p_served LOOP
        p_claim.candidate := (p_pops[p_claim.pop]).first_candidate;
        p_claim.partition := (p_candidates[p_claim.candidate]).partition;
        p_claim.partition_id := queen._partition_id(q.id, p_claim.partition);
        v_claims := array_append(v_claims, p_claim);
    END LOOP;
    RETURN v_claims;
END $$;
