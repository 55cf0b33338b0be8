-- The statement of the common ack and the common pop. Waiting acks and pops share it, and so its commit.

-- Applies the completions, and then serves the pops. The flat statements take the usual ones of each, and the general
-- functions the others. The first row has all results and the segments of `taken`, and each further row has a segment
-- of `result`. p_cached is explained at _segment_row, and p_offers may be null.
--
-- Without p_wait, it waits for nothing. With it, it waits briefly for the cursors of the completions and
-- of each pop's first candidate. The broker passes that only for the requests of a single queue. p_only is their
-- partition if they all need the same cursor, and otherwise null.
--
-- p_shared is a hint that all pops are for queues without ordering. p_general is needed if a pop has auto-ack. It skips
-- the flat statements whose results have a form of their own.
CREATE OR REPLACE FUNCTION queen.consume(
    p_completions queen.completion[], p_pops queen.pop_v2[], p_candidates queen.candidate[], p_offers queen.offers,
    p_wait boolean, p_only queen.candidate, p_cached bytea, p_shared boolean, p_general boolean)
RETURNS TABLE (acks queen.ack_result[], result queen.pop_result, segment queen.claimed_segment, taken queen.taken[],
               segments queen.claimed_segment[], key queen.taken_key)
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_memoize = off SET work_mem = '256MB' AS $$
DECLARE
    v_active integer[];
    v_leased integer[];
    v_found  record;
BEGIN
    IF p_wait THEN
        PERFORM queen._await_consumers(p_completions, p_pops, p_candidates, p_only);
    END IF;
    IF cardinality(p_completions) > 0 THEN
        acks := CASE WHEN p_general OR (p_completions[1]).individual THEN '{}'
                     ELSE queen._complete_flat_batches(p_completions) END;
        IF cardinality(acks) < cardinality(p_completions) THEN
            acks := queen._complete(p_completions, queen._clock(), acks);
        END IF;
    END IF;
    IF cardinality(p_pops) > 0 AND NOT p_general THEN
        IF p_shared THEN
            v_found := queen._lease_flat_runs(p_pops, p_candidates, p_offers, p_cached);
            key := v_found.o_key;
        ELSE
            v_found := queen._lease_flat_batches(p_pops, p_candidates, p_offers.want_load, p_cached);
        END IF;
        taken := v_found.o_taken;
        segments := v_found.o_segments;
    END IF;
    IF cardinality(p_pops) = coalesce(cardinality(taken), 0) THEN
        RETURN NEXT;
        RETURN;
    END IF;

    FOR i IN 1..cardinality(p_pops) LOOP
        v_active := array_append(v_active, i);
    END LOOP;
    FOR i IN 1..coalesce(cardinality(taken), 0) LOOP
        v_active := array_remove(v_active, (taken[i]).pop);
    END LOOP;
    IF p_general THEN
        v_found := queen._lease_ciphertext(p_pops, p_candidates);
        p_pops := v_found.p_pops;
        v_leased := v_found.o_leased;
    END IF;
    result := queen._claim_pops(p_pops, p_candidates, v_active, p_offers, p_shared);
    IF v_leased IS NOT NULL THEN
        result := queen._unconfirmed(result, v_leased);
    END IF;
    RETURN NEXT;
    IF result.claims IS NOT NULL THEN
        RETURN QUERY SELECT NULL::queen.ack_result[], NULL::queen.pop_result, s, NULL::queen.taken[],
                            NULL::queen.claimed_segment[], NULL::queen.taken_key
                     FROM queen._claimed_segments(result.claims, p_cached) s;
    END IF;
END $$;
