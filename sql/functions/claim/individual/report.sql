-- The report stage. functions/claim/result.sql lists the states of a verdict.

-- The state of a candidate that has given a pop nothing.
CREATE OR REPLACE FUNCTION queen._state_without_messages(
    q queen.queues, p_key queen.reached_key, c queen.log_consumers, p_now timestamptz,
    OUT o_state text, OUT o_wait_ms bigint)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_held boolean := queen._is_held(c, p_key.last_offset, p_now);
BEGIN
    IF p_key.tid IS NULL AND NOT v_held THEN
        o_state := CASE WHEN NOT p_key.pending THEN 'empty' WHEN q.ordering = 'none' THEN 'locked' ELSE 'leased' END;
        o_wait_ms := CASE o_state WHEN 'locked' THEN 20 ELSE 250 END;
        RETURN;
    END IF;
    o_state := CASE WHEN coalesce(c.shared, q.ordering = 'none' AND queen._is_limited(c, p_now)) THEN 'hidden'
                    WHEN c.unfinished > 0 OR v_held THEN 'leased' ELSE 'empty' END;
    o_wait_ms := queen._held_ms(c, p_now);
    IF c.shared AND queen._takes_new(c, q) AND NOT v_held THEN
        o_wait_ms := least(o_wait_ms, 1000);  -- the queue's delay holds new messages back
    END IF;
END $$;

-- Gives a verdict to each visit of a round, unless its pop had no room for the key's messages. p_taken has the messages
-- of each visit, and the other arguments are those after the fill stage.
CREATE OR REPLACE FUNCTION queen._report(
    q queen.queues, r queen.claim_round_v2, p_keys queen.reached_key[], p_quotas integer[], p_taken integer[],
    p_pops queen.pop_v2[], OUT o_verdicts queen.verdict[], OUT o_reported integer[])
LANGUAGE plpgsql AS $$
DECLARE
    v_at      record;
    v_cursor  queen.log_consumers;
    v_verdict queen.verdict;
    v_pop     queen.pop_v2;
    v_missed  record;
    v_visit   integer;
BEGIN
    FOR v_at IN
        SELECT k.ordinality::integer AS key, k.id, k.last_offset, k.jobs_to, k.shared, k.available, k.running,
               (k.limits).running AS running_limit, c.whole AS cursor,
               k.last_offset - coalesce(c.done, -1) AS backlog,
               (SELECT g.created_at FROM queen.log_segments g
                WHERE r.want_load AND c.done < k.last_offset AND g.partition_id = k.id AND g.base_offset <= c.done + 1
                ORDER BY g.base_offset DESC LIMIT 1) AS oldest
        FROM unnest(p_keys) WITH ORDINALITY k
        LEFT JOIN LATERAL (
            SELECT c.whole, CASE WHEN (c.whole).top_priority IS NULL AND ((c.whole).shared OR k.available > 0)
                                 THEN coalesce(c.delivered_to, c.committed) ELSE c.committed END AS done
            FROM queen._cursor(k.id, r.consumer_group) c OFFSET 0) c ON true
    LOOP
        v_cursor := v_at.cursor;
        v_verdict := queen._new_verdict(
            p_pop => NULL, p_place => NULL, p_candidate => ROW(q.name, r.names[v_at.key]), p_pid => v_at.id,
            p_state => 'took', p_shared => v_at.shared, p_wait_ms => queen._held_ms(v_cursor, r.at),
            p_last_offset => v_at.last_offset, p_limited => queen._is_limited(v_cursor, r.at),
            p_drained => CASE
                WHEN v_at.shared
                THEN v_cursor.committed >= v_at.last_offset OR queen._is_held(v_cursor, v_at.last_offset, r.at)
                ELSE v_at.backlog <= 0 AND coalesce(v_cursor.unfinished, 0) <= p_taken[array_position(r.keys, v_at.key)]
            END);
        IF v_cursor.top_priority > 0 OR v_at.available = 0 AND v_at.jobs_to > v_cursor.committed AND q.ordering = 'none'
        THEN
            v_verdict.waiting_priority := queen._waiting_priority(v_at.id, r.consumer_group, r.at);
        END IF;
        IF r.want_load THEN
            v_verdict := queen._with_load(
                v_verdict, p_backlog => greatest(v_at.backlog, 0), p_oldest => coalesce(v_at.oldest, r.at),
                p_running => coalesce(v_at.running, CASE WHEN v_at.available = 0 AND v_cursor.unfinished > 0
                                                         THEN queen._running_in(v_cursor, r.at) ELSE 0 END),
                p_running_limit => v_at.running_limit,
                p_weight => CASE WHEN q.has_weights THEN queen._key_weight(q, r.names[v_at.key]) END);
        END IF;
        FOREACH v_visit IN ARRAY array_positions(r.keys, v_at.key) LOOP
            v_verdict.pop := r.visitors[v_visit];
            v_verdict.candidate := r.places[v_visit];
            IF p_taken[v_visit] IS NULL THEN
                v_pop := p_pops[v_verdict.pop];
                CONTINUE WHEN v_at.available > 0 AND (
                    least(r.bytes_left, r.allowed, p_quotas[v_at.key]) <= 0
                    OR v_verdict.pop = ANY (r.started) AND least(v_pop.messages, v_pop.bytes) <= 0);
                -- An earlier pop has ended the key's delivery in this round, so this one needs another.
                CONTINUE WHEN p_taken[array_position(r.keys, v_at.key)] > 0 AND v_cursor.committed < v_at.last_offset
                              AND NOT queen._is_held(v_cursor, v_at.last_offset, r.at);
                v_missed := queen._state_without_messages(q, p_keys[v_at.key], v_cursor, r.at);
                v_verdict.state := v_missed.o_state;
                v_verdict.wait_ms := v_missed.o_wait_ms;
                v_verdict.shared := v_verdict.state IN ('hidden', 'locked');
            ELSIF r.want_load AND NOT (p_pops[v_verdict.pop]).auto_ack THEN
                v_verdict.running := v_verdict.running + p_taken[v_visit];
            END IF;
            o_verdicts := array_append(o_verdicts, v_verdict);
            o_reported := array_append(o_reported, v_verdict.pop);
        END LOOP;
    END LOOP;
END $$;

-- The result for the pops at the positions p_served while another transaction has their queue's limit.
CREATE OR REPLACE FUNCTION queen._locked_out(
    q queen.queues, p_limits queen.pop_limits, p_pops queen.pop_v2[], p_candidates queen.candidate[],
    p_served integer[], OUT o_result queen.pop_result)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_place integer;
BEGIN
    FOREACH p_limits.pop IN ARRAY p_served LOOP
        v_place := (p_pops[p_limits.pop]).first_candidate;
        o_result.limits := array_append(o_result.limits, p_limits);
        o_result.verdicts := array_append(o_result.verdicts, queen._new_verdict(
            p_limits.pop, v_place, p_candidates[v_place], queen._partition_id(q.id, (p_candidates[v_place]).partition),
            'locked', q.ordering = 'none', 20));
    END LOOP;
END $$;
