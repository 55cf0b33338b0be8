-- The statement of the common ack and the common pop. Waiting acks and pops share it, and so its commit.

-- Applies the completions, and then serves the pops. The first row has the results of both, and each further row has a
-- segment of the claims. p_cached is explained at _claimed_segments, and p_offers may be null.
--
-- Without p_wait, it waits for nothing. With it, it waits briefly for the cursors of the completions and
-- of each pop's first candidate. The broker passes that only for the requests of a single queue.
--
-- p_shared is a hint that all pops are for queues without ordering. ciphertext.sql explains p_confirms.
CREATE OR REPLACE FUNCTION queen.log_consume_v5(
    p_completions queen.completion[], p_pops queen.pop_v2[], p_candidates queen.candidate[], p_offers queen.offers,
    p_wait boolean, p_cached bytea, p_shared boolean, p_confirms boolean DEFAULT false)
RETURNS TABLE (acks queen.ack_result[], result queen.pop_result, segment queen.claimed_segment)
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_memoize = off SET work_mem = '256MB' AS $$
DECLARE
    v_active integer[];
    v_leased integer[];
    v_found  record;
BEGIN
    -- Several requests take their locks together, in the lock order. A single one tries its short path first.
    IF p_wait AND cardinality(p_completions) + cardinality(p_pops) > 1 THEN
        PERFORM queen._await_consumers(p_completions, p_pops, p_candidates);
        p_wait := false;
    END IF;
    IF cardinality(p_completions) > 0 THEN
        acks := queen._complete(p_completions, p_now => queen._clock(), p_wait => p_wait);
    END IF;
    FOR i IN 1..cardinality(p_pops) LOOP
        v_active := array_append(v_active, i);
    END LOOP;
    IF p_confirms THEN
        v_found := queen._lease_ciphertext(p_pops, p_candidates);
        p_pops := v_found.p_pops;
        v_leased := v_found.o_leased;
    END IF;
    IF v_active IS NOT NULL THEN
        result := queen._claim_pops(p_pops, p_candidates, v_active, p_offers, p_shared, p_wait);
    END IF;
    IF v_leased IS NOT NULL THEN
        result := queen._unconfirmed(result, v_leased);
    END IF;
    RETURN NEXT;
    IF result.claims IS NOT NULL THEN
        RETURN QUERY SELECT NULL::queen.ack_result[], NULL::queen.pop_result, s
                     FROM queen._claimed_segments(result.claims, p_cached) s;
    END IF;
END $$;
