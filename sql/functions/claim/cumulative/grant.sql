-- Writes the batches that the cumulative claim has decided on, and makes the result.

-- _lease_batches for pops of which some have auto-ack. It consumes their batches.
CREATE OR REPLACE FUNCTION queen._consume_or_lease(
    p_claims queen.granted[], p_pops queen.pop_v2[], p_conflating integer[], p_now timestamptz)
RETURNS queen.granted[]
LANGUAGE plpgsql AS $$
DECLARE
    v_leased   queen.granted[];
    v_consumed queen.granted[];
    v_passed   queen.settlement[];
    v_cursors  text[];
    v_claim    queen.granted;
    v_group    text;
BEGIN
    FOREACH v_claim IN ARRAY p_claims LOOP
        v_group := (p_pops[v_claim.pop]).consumer_group;
        IF cardinality(p_pops) > 1 THEN
            CONTINUE WHEN v_claim.partition_id::text || v_group = ANY (v_cursors);
            v_cursors := array_append(v_cursors, v_claim.partition_id::text || v_group);
        END IF;
        IF (p_pops[v_claim.pop]).auto_ack THEN
            v_consumed := array_append(v_consumed, v_claim);
            v_passed := array_append(v_passed, queen._new_settlement(v_claim.partition_id, v_group, v_claim.batch_end,
                                                                     v_claim.messages));
        ELSE
            v_leased := array_append(v_leased, v_claim);
        END IF;
    END LOOP;
    IF v_passed IS NOT NULL THEN
        PERFORM queen._settle(v_passed);
    END IF;
    IF v_leased IS NOT NULL THEN
        v_leased := queen._lease_batches(v_leased, p_pops, p_conflating, p_now);
    END IF;
    RETURN v_leased || v_consumed;
END $$;

-- Removes each verdict `took` that has lost its claim, and the limits of a pop that then has no verdict.
CREATE OR REPLACE FUNCTION queen._without_lost_claims(INOUT p_result queen.pop_result)
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    p_result.verdicts := ARRAY(
        SELECT v FROM unnest(p_result.verdicts) v
        WHERE v.state <> 'took' OR (v.pop, v.candidate) IN (SELECT c.pop, c.candidate FROM unnest(p_result.claims) c));
    p_result.limits := ARRAY(SELECT l FROM unnest(p_result.limits) l
                             WHERE l.pop = ANY (ARRAY(SELECT v.pop FROM unnest(p_result.verdicts) v)));
END $$;

-- The verdicts of a result, with the backlog behind each batch for the pops that ask for it.
CREATE OR REPLACE FUNCTION queen._with_backlogs(p_result queen.pop_result, p_pops queen.pop_v2[], p_offers queen.offers)
RETURNS queen.verdict[]
LANGUAGE plpgsql AS $$
DECLARE
    v_verdicts queen.verdict[];
    v_verdict  queen.verdict;
    v_claim    queen.granted;
    v_ends     bigint[];  -- by candidate
    v_load     record;
BEGIN
    FOREACH v_claim IN ARRAY coalesce(p_result.claims, '{}') LOOP
        v_ends[v_claim.candidate] := v_claim.batch_end;
    END LOOP;
    FOREACH v_verdict IN ARRAY coalesce(p_result.verdicts, '{}') LOOP
        IF p_offers.want_load[v_verdict.pop] THEN
            v_load := queen.log_backlogs_v1(ARRAY[v_verdict.partition_id], (p_pops[v_verdict.pop]).consumer_group,
                                            coalesce(v_ends[v_verdict.candidate], -1));
            v_verdict := queen._with_load(v_verdict, v_load.messages[1], v_load.oldest[1]);
        END IF;
        v_verdicts := array_append(v_verdicts, v_verdict);
    END LOOP;
    RETURN v_verdicts;
END $$;

-- If two pops took the same cursor, only one of them keeps its claim.
CREATE OR REPLACE FUNCTION queen._grant_batches(
    p_visits queen.batch_visits, p_pops queen.pop_v2[], p_offers queen.offers, p_now timestamptz,
    OUT o_result queen.pop_result)
LANGUAGE plpgsql AS $$
BEGIN
    o_result := ROW(p_visits.limits, p_visits.verdicts, CASE
        WHEN p_visits.claims IS NULL THEN NULL
        WHEN p_visits.consumes THEN queen._consume_or_lease(p_visits.claims, p_pops, p_visits.conflating, p_now)
        ELSE queen._lease_batches(p_visits.claims, p_pops, p_visits.conflating, p_now) END)::queen.pop_result;
    IF p_visits.restricted OR cardinality(o_result.claims) IS DISTINCT FROM cardinality(p_visits.claims) THEN
        o_result := queen._without_lost_claims(o_result);
    END IF;
    IF true = ANY (p_offers.want_load) THEN
        o_result.verdicts := queen._with_backlogs(o_result, p_pops, p_offers);
    END IF;
END $$;
