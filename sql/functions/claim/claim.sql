-- Chooses the path of each pop.

-- Has the effect of _claim_among, for pops whose candidates are in one queue each. Most of that function's cost is the
-- start of its large plan, so the usual pops go round it.
CREATE OR REPLACE FUNCTION queen._serve_pops(
    p_pops queen.pop[], p_candidates queen.candidate[], p_active integer[], p_offers queen.offers)
RETURNS queen.pop_result
LANGUAGE plpgsql AS $$
DECLARE
    v_now        timestamptz := queen._clock();
    v_batches    queen.claimed_v2[];
    v_individual integer[];
    v_others     integer[];
    v_result     queen.pop_result;
BEGIN
    SELECT array_agg(s.claim) FILTER (WHERE (s.claim).verdict = 'took'),
           array_agg(i) FILTER (WHERE s.individual), array_agg(i) FILTER (WHERE s.individual IS NOT TRUE)
    INTO v_batches, v_individual, v_others
    FROM unnest(p_active) i
    LEFT JOIN LATERAL queen._first_batch(i, p_pops[i], p_candidates[(p_pops[i]).first_candidate], v_now) s ON true;
    IF v_batches IS NOT NULL THEN
        v_batches := queen._lease_batches(v_batches, p_pops, v_now);
        v_result := queen._batch_result(v_batches, p_pops, p_offers);
        FOR i IN 1..cardinality(v_batches) LOOP
            v_others := array_remove(v_others, (v_batches[i]).pop);
        END LOOP;
    END IF;
    IF v_individual IS NOT NULL THEN
        v_result := queen._merged(v_result, (queen._claim_individually(
            p_pops, p_candidates, v_individual, p_offers, queen._result_bytes(), false)).o_result);
    END IF;
    IF v_others <> '{}' THEN
        v_result := queen._merged(v_result, queen._claim_among(p_pops, p_candidates, v_others, p_offers));
    END IF;
    RETURN v_result;
END $$;

-- Claims messages for the pops at the positions p_active. A pop visits its candidates in order until it has its
-- messages, its partitions or its bytes. functions/claim/individual/report.sql describes the result.
--
-- A pop that has taken a cumulative batch ends at a partition that delivers individually. A pop without a row of limits
-- was not served and should be sent again: another pop took its partition, or the result was large enough already.
CREATE OR REPLACE FUNCTION queen._claim_among(
    p_pops queen.pop[], p_candidates queen.candidate[], p_active integer[], p_offers queen.offers)
RETURNS queen.pop_result
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_bitmapscan = off SET enable_hashjoin = off
SET enable_mergejoin = off SET enable_memoize = off SET enable_sort = off AS $$
DECLARE
    v_now    timestamptz := queen._clock();
    v_walk   record := queen._walk_candidates(p_pops, p_candidates, p_active, v_now);
    v_claims queen.claimed_v2[] := v_walk.o_claims;
    v_claim  queen.claimed_v2;
    v_pop    queen.pop;
    v_result queen.pop_result;
BEGIN
    IF v_walk.o_emptied IS NOT NULL THEN
        PERFORM queen._settle(v_walk.o_emptied);
    END IF;
    IF v_walk.o_bytes > queen._result_bytes() THEN
        v_claims := ARRAY(
            SELECT s.c
            FROM (SELECT c, sum(c.bytes) OVER (ORDER BY c.pop RANGE BETWEEN UNBOUNDED PRECEDING
                                                                        AND 1 PRECEDING) AS before
                  FROM unnest(v_claims) c) s
            WHERE coalesce(s.before, 0) < queen._result_bytes());
    END IF;
    v_claims := CASE WHEN v_walk.o_restricted THEN queen._apply_restricted_claims(v_claims, p_pops, v_now)
                     ELSE queen._apply_claims(v_claims, p_pops, v_now) END;
    v_result := queen._batch_result(v_claims, p_pops, p_offers);
    IF v_walk.o_individual IS NULL THEN
        RETURN v_result;
    END IF;
    p_active := '{}';
    FOREACH v_claim IN ARRAY v_walk.o_individual LOOP
        v_pop := p_pops[v_claim.pop];
        v_pop.first_candidate := v_claim.candidate;
        p_pops[v_claim.pop] := v_pop;
        p_active := array_append(p_active, v_claim.pop);
    END LOOP;
    RETURN queen._merged(v_result, (queen._claim_individually(
        p_pops, p_candidates, p_active, p_offers, queen._result_bytes() - v_walk.o_bytes, false)).o_result);
END $$;
