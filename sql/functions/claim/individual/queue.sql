-- The claim of queues that deliver message by message. This file divides a statement's pops into rounds, and applies
-- the limit of each queue. round.sql runs a round.

-- Claims for the pops at the positions p_active, from their first candidates on, until the claims have p_bytes.
--
-- With p_only_unordered, it skips the pops whose queue or group is unknown, has ordering or conflates.
CREATE OR REPLACE FUNCTION queen._claim_in_stages(
    p_pops queen.pop_v2[], p_candidates queen.candidate[], p_active integer[], p_offers queen.offers, p_bytes bigint,
    p_only_unordered boolean, OUT o_result queen.pop_result, OUT o_skipped integer[])
LANGUAGE plpgsql AS $$
DECLARE
    v_round queen.claim_round_v2;
    v_first queen.pop_v2;
    v_pop   queen.pop_v2;
    v_name  text;
    v_alike integer[];  -- the pops that go to the same queue as v_first, in the same way
    v_n     integer;
    v_scope record;
    v_done  record;
BEGIN
    v_round.bytes_left := p_bytes;
    WHILE p_active <> '{}' AND v_round.bytes_left > 0 LOOP
        v_first := p_pops[p_active[1]];
        v_name := (p_candidates[v_first.first_candidate]).queue;
        v_alike := p_active[:1];
        p_active := p_active[2:];
        FOREACH v_n IN ARRAY p_active LOOP
            v_pop := p_pops[v_n];
            CONTINUE WHEN NOT queen._pops_alike(v_pop, v_first)
                          OR (p_candidates[v_pop.first_candidate]).queue IS DISTINCT FROM v_name;
            v_alike := array_append(v_alike, v_n);
            p_active := array_remove(p_active, v_n);
        END LOOP;
        SELECT q AS queue, q.ordering, (SELECT m.conflation FROM queen.consumer_groups_metadata m
                                        WHERE m.queue_id = q.id AND m.consumer_group = v_first.consumer_group LIMIT 1)
        INTO v_scope FROM queen.queues q WHERE q.tenant_id = v_first.tenant AND q.name = v_name LIMIT 1;
        IF p_only_unordered AND (v_scope.ordering = 'none' AND NOT v_scope.conflation) IS NOT TRUE THEN
            o_skipped := o_skipped || v_alike;
            CONTINUE;
        END IF;
        v_done := queen._claim_queue(v_scope.queue, v_scope.conflation, p_candidates, v_alike, p_offers, v_round,
                                     p_pops);
        o_result := CASE WHEN o_result.limits IS NULL THEN v_done.o_result
                         ELSE queen._merged(o_result, v_done.o_result) END;
        EXIT WHEN p_active = '{}' AND v_done.o_unfilled IS NULL;
        p_active := p_active || v_done.o_unfilled;
        v_round := v_done.r;
        p_pops := v_done.p_pops;
    END LOOP;
END $$;

-- Serves the pops at the positions p_served from the queue q, within its limit. p_conflation is null for a group that
-- is not registered. o_unfilled are the pops that go on to another queue.
CREATE OR REPLACE FUNCTION queen._claim_queue(
    q queen.queues, p_conflation boolean, p_candidates queen.candidate[], p_served integer[], p_offers queen.offers,
    INOUT r queen.claim_round_v2, INOUT p_pops queen.pop_v2[], OUT o_result queen.pop_result, OUT o_unfilled integer[])
LANGUAGE plpgsql AS $$
DECLARE
    v_pop     queen.pop_v2 := p_pops[p_served[1]];
    v_limits  queen.pop_limits;
    v_limited boolean;
    v_limit   record;
    v_until   timestamptz;
    v_done    record;
BEGIN
    r.at := queen._clock();
    v_limits := queen._pop_limits(q, v_pop, p_conflation, r.at);
    r.consumer_group := v_pop.consumer_group;
    r.individual := q.ack_mode = 'individual' AND NOT v_limits.conflates;
    r.want_load := true = ANY (p_offers.want_load);
    r.allowed := NULL;
    v_limited := queen._limits_groups(q, r.at) AND NOT queen._is_stopped(q);
    IF v_limited THEN
        IF NOT pg_try_advisory_xact_lock(queen._limit_lock(q.id, r.consumer_group)) THEN
            o_result := queen._locked_out(q, v_limits, p_pops, p_candidates, p_served);
            RETURN;
        END IF;
        v_limit := queen._queue_room(q, queen._group_limit(q, r.consumer_group), true, r.at);
        r.allowed := v_limit.o_room;
    END IF;

    v_done := queen._run_rounds(q, p_candidates, p_served, p_offers, r, p_pops);
    o_result := v_done.o_result;
    o_unfilled := v_done.o_unfilled;
    p_pops := v_done.p_pops;
    r := v_done.r;

    IF v_limited THEN
        v_until := queen._spend_limit(q, v_limit.p_limit, v_limit.o_room, v_limit.o_until,
                                      coalesce(o_result.claims, '{}'), p_pops, r.at);
        IF v_limit.o_held_by = 'running' THEN  -- a lease may end without an announcement
            v_until := least(v_until, r.at + interval '1 s');
        END IF;
        v_limits.full_ms := CASE WHEN v_until IS NOT NULL
                                 THEN greatest(ceil(date_part('epoch', v_until - r.at) * 1000), 1) END;
    END IF;
    FOREACH v_limits.pop IN ARRAY p_served LOOP
        IF v_until IS NOT NULL OR v_limits.pop = ANY (v_done.o_reported) THEN
            o_result.limits := array_append(o_result.limits, v_limits);
        END IF;
    END LOOP;
END $$;

-- Pops that are not spread over keys begin with one round for all their first candidates. Each pop then has rounds of
-- its own, until it is full or has reached all its candidates in this queue. o_reported are the pops with a verdict.
CREATE OR REPLACE FUNCTION queen._run_rounds(
    q queen.queues, p_candidates queen.candidate[], p_served integer[], p_offers queen.offers,
    INOUT r queen.claim_round_v2, INOUT p_pops queen.pop_v2[],
    OUT o_result queen.pop_result, OUT o_reported integer[], OUT o_unfilled integer[])
LANGUAGE plpgsql AS $$
DECLARE
    v_together boolean := cardinality(p_served) > 1 AND NOT q.keyed
                          AND p_offers.counts[(p_pops[p_served[1]]).first_candidate] IS NULL;
    v_waiting  integer[] := CASE WHEN v_together THEN p_served END;
    v_pop      queen.pop_v2;
    v_n        integer;
    v_places   integer[];
    v_done     record;
BEGIN
    WHILE v_waiting <> '{}' AND least(r.bytes_left, r.allowed) > 0 LOOP
        v_done := queen._claim_round(q, queen._round_of_pops(r, p_pops, p_candidates, v_waiting), p_pops, o_result);
        o_result := v_done.p_result;
        o_reported := o_reported || v_done.o_reported;
        p_pops := v_done.p_pops;
        r := v_done.r;
        FOREACH v_n IN ARRAY v_done.o_reported LOOP
            v_waiting := array_remove(v_waiting, v_n);
        END LOOP;
    END LOOP;
    FOREACH v_n IN ARRAY p_served LOOP
        v_pop := p_pops[v_n];
        CONTINUE WHEN v_together AND least(v_pop.messages, v_pop.bytes) <= 0;
        v_places := '{}';
        FOR i IN v_pop.first_candidate + v_together::integer..v_pop.last_candidate LOOP
            IF (p_candidates[i]).queue <> q.name THEN
                v_pop.first_candidate := i;
                p_pops[v_n] := v_pop;
                o_unfilled := array_append(o_unfilled, v_n);
                EXIT;
            END IF;
            v_places := array_append(v_places, i);
        END LOOP;
        WHILE v_places <> '{}' AND least(r.bytes_left, r.allowed) > 0 LOOP
            v_done := queen._claim_round(q, queen._round_of_pop(q, r, v_n, p_candidates, v_places, p_offers), p_pops,
                                         o_result);
            o_result := v_done.p_result;
            o_reported := o_reported || v_done.o_reported;
            p_pops := v_done.p_pops;
            r := v_done.r;
            IF least((p_pops[v_n]).messages, (p_pops[v_n]).bytes) <= 0 THEN
                o_unfilled := nullif(array_remove(o_unfilled, v_n), '{}');
                EXIT;
            END IF;
            v_places := r.places[v_done.o_reached + 1:];
        END LOOP;
    END LOOP;
END $$;

-- The round that follows r.
CREATE OR REPLACE FUNCTION queen._next_round(
    r queen.claim_round_v2, p_visitors integer[], p_places integer[], p_keys integer[], p_names text[],
    p_demands integer[] DEFAULT NULL, p_counts integer[] DEFAULT NULL, p_spreads boolean DEFAULT false,
    p_by_priority boolean DEFAULT false)
RETURNS queen.claim_round_v2
LANGUAGE sql IMMUTABLE AS $$
    SELECT ROW(r.consumer_group, r.at, r.individual, r.want_load, p_visitors, p_places, p_keys, p_names, p_demands,
               p_counts, p_spreads, p_by_priority, r.allowed, r.bytes_left, r.started)::queen.claim_round_v2
$$;

-- The round in which several pops visit their first candidates.
CREATE OR REPLACE FUNCTION queen._round_of_pops(
    INOUT r queen.claim_round_v2, p_pops queen.pop_v2[], p_candidates queen.candidate[], p_served integer[])
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    v_places  integer[];
    v_keys    integer[];
    v_names   text[];
    v_demands integer[];
    v_key     integer;
BEGIN
    FOR i IN 1..cardinality(p_served) LOOP
        v_places[i] := (p_pops[p_served[i]]).first_candidate;
        v_key := array_position(v_names, (p_candidates[v_places[i]]).partition);
        IF v_key IS NULL THEN
            v_names := array_append(v_names, (p_candidates[v_places[i]]).partition);
            v_key := cardinality(v_names);
        END IF;
        v_keys[i] := v_key;
        v_demands[v_key] := least(coalesce(v_demands[v_key], 0)::bigint + greatest((p_pops[p_served[i]]).messages, 1),
                                  1000000);
    END LOOP;
    r := queen._next_round(r, p_served, v_places, v_keys, v_names, p_demands => v_demands);
END $$;

-- The round in which the pop p_n visits the candidates at p_places.
CREATE OR REPLACE FUNCTION queen._round_of_pop(
    q queen.queues, INOUT r queen.claim_round_v2, p_n integer, p_candidates queen.candidate[], p_places integer[],
    p_offers queen.offers)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_counted     boolean := p_offers.counts[p_places[1]] IS NOT NULL;
    v_by_priority boolean := p_offers.ignore_priority[p_n] IS NOT TRUE;
    v_keys        integer[];
    v_names       text[];
    v_counts      integer[];
    v_total       bigint := 0;
BEGIN
    IF v_counted AND v_by_priority AND cardinality(p_places) > 1 THEN
        p_places := queen._urgent_first(q, r, p_candidates, p_places);
    END IF;
    FOR i IN 1..cardinality(p_places) LOOP
        v_keys[i] := i;
        v_names[i] := (p_candidates[p_places[i]]).partition;
        v_counts[i] := p_offers.counts[p_places[i]];
        v_total := v_total + abs(v_counts[i]);
    END LOOP;
    IF v_total > r.allowed THEN
        v_counts := queen._scaled_counts(v_counts, v_total, r.allowed);
    END IF;
    r := queen._next_round(
        r, array_fill(p_n, ARRAY[cardinality(p_places)]), p_places, v_keys, v_names,
        p_counts => CASE WHEN v_counted THEN v_counts END,
        p_spreads => (q.keyed OR v_counted) AND cardinality(p_places) > 1, p_by_priority => v_by_priority);
END $$;

-- Cuts counts whose sum is p_total down to about p_allowed, in proportion. The largest give up what rounding adds.
CREATE OR REPLACE FUNCTION queen._scaled_counts(INOUT p_counts integer[], p_total bigint, p_allowed bigint)
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    v_excess  bigint := -p_allowed;
    v_largest integer;
    v_count   integer;
BEGIN
    FOR i IN 1..cardinality(p_counts) LOOP
        v_count := (abs(p_counts[i]) * p_allowed + p_total - 1) / p_total;
        p_counts[i] := sign(p_counts[i]) * v_count;
        v_excess := v_excess + v_count;
        v_largest := greatest(v_largest, v_count);
    END LOOP;
    FOR i IN REVERSE cardinality(p_counts)..1 LOOP
        EXIT WHEN v_excess = 0 OR v_largest = 1;
        CONTINUE WHEN abs(p_counts[i]) < v_largest;
        p_counts[i] := sign(p_counts[i]) * (v_largest - 1);
        v_excess := v_excess - 1;
    END LOOP;
END $$;

-- Moves the candidates with higher priorities to the front. A pop with counts would otherwise not reach a spare one.
CREATE OR REPLACE FUNCTION queen._urgent_first(
    q queen.queues, r queen.claim_round_v2, p_candidates queen.candidate[], p_places integer[])
RETURNS integer[]
LANGUAGE plpgsql STABLE AS $$
BEGIN
    PERFORM FROM queen.log_priorities p ORDER BY p.partition_id DESC LIMIT 1;
    IF NOT FOUND THEN
        RETURN p_places;
    END IF;
    RETURN ARRAY(
        SELECT u.place FROM unnest(p_places) WITH ORDINALITY AS u (place, n)
        ORDER BY (SELECT queen._waiting_priority(p.id, r.consumer_group, r.at)
                  FROM queen._partition_by_name(q.id, (p_candidates[u.place]).partition) p,
                       queen._any_priority(p.id, p.jobs_to >= p.log_start)) DESC NULLS LAST, u.n);
END $$;
