-- Chooses the path of each pop. docs/internals/architecture.md has a table of the paths.
--
-- Pops differ only in who picks the candidate partitions: the client, a candidate source, or a scan. A claim skips a
-- cursor that is locked, and it locks only the cursors that it reaches. Assumes READ COMMITTED.

-- Claims messages for the pops at the positions p_active. result.sql describes the result. A pop without a row of
-- limits was not served and should be sent again: another pop took its partition, or the result was large enough.
--
-- p_unordered is a hint that the queues have no ordering. With p_wait, pops that the short individual path does not
-- serve wait briefly for their first cursors.
CREATE OR REPLACE FUNCTION queen._claim_pops(
    p_pops queen.pop_v2[], p_candidates queen.candidate[], p_active integer[], p_offers queen.offers,
    p_unordered boolean, p_wait boolean)
RETURNS queen.pop_result
LANGUAGE plpgsql AS $$
DECLARE
    v_result queen.pop_result;
    v_bytes  bigint;  -- of the general cumulative claim
    v_done   record;
BEGIN
    IF p_unordered THEN
        v_result := queen._claim_new_messages(p_pops, p_candidates, p_active, p_offers);
        IF cardinality(v_result.limits) = cardinality(p_active) THEN
            RETURN v_result;
        END IF;
        p_active := p_active[coalesce(cardinality(v_result.limits), 0) + 1:];
    END IF;
    IF p_wait THEN
        PERFORM queen._await_consumers('{}', p_pops, p_candidates);
    END IF;

    IF NOT p_unordered THEN
        v_done := queen._claim_short_batches(p_pops, p_candidates, p_active, p_offers);
        v_result := v_done.o_result;
        p_active := v_done.o_individual;
        IF v_done.o_others <> '{}' THEN
            v_done := queen._claim_batches(p_pops, p_candidates, v_done.o_others, p_offers);
            v_result := queen._merged(v_result, v_done.o_result);
            v_bytes := v_done.o_bytes;
            p_pops := v_done.p_pops;
            p_active := p_active || v_done.o_individual;
        END IF;
    END IF;

    IF p_active IS NOT NULL THEN
        v_done := queen._claim_in_stages(p_pops, p_candidates, p_active, p_offers,
                                         queen._result_bytes() - coalesce(v_bytes, 0), p_only_unordered => p_unordered);
        v_result := queen._merged(v_result, v_done.o_result);
        IF v_done.o_skipped IS NOT NULL THEN  -- the hint was wrong for these
            v_result := queen._merged(v_result, queen._claim_pops(p_pops, p_candidates, v_done.o_skipped, p_offers,
                                                                  p_unordered => false, p_wait => false));
        END IF;
    END IF;
    RETURN v_result;
END $$;
