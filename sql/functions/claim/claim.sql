-- Chooses the general path of each pop. docs/internals/architecture.md has a table of the paths.
--
-- Pops differ only in who picks the candidate partitions: the client, a candidate source, or a scan. A claim skips a
-- cursor that is locked, and it locks only the cursors that it reaches. Assumes READ COMMITTED.

-- Whether two pops of one queue have the same cursors and settings.
CREATE OR REPLACE FUNCTION queen._pops_alike(a queen.pop_v2, b queen.pop_v2) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT (a.tenant, a.consumer_group, a.conflate, a.skip_window, a.max_deliveries)
           IS NOT DISTINCT FROM (b.tenant, b.consumer_group, b.conflate, b.skip_window, b.max_deliveries)
$$;

-- Claims messages for the pops at the positions p_active. result.sql describes the result. A pop without a row of
-- limits was not served and should be sent again: another pop took its partition, or the result was large enough.
--
-- p_unordered is a hint that the queues have no ordering.
CREATE OR REPLACE FUNCTION queen._claim_pops(
    p_pops queen.pop_v2[], p_candidates queen.candidate[], p_active integer[], p_offers queen.offers, p_unordered boolean)
RETURNS queen.pop_result
LANGUAGE plpgsql AS $$
DECLARE
    v_result queen.pop_result;
    v_others integer[];
    v_bytes  bigint;  -- of the cumulative claim
    v_done   record;
BEGIN
    IF NOT p_unordered THEN
        -- The cumulative claim would pass these on too, but the start of its large plan is costly.
        SELECT array_agg(i) FILTER (WHERE q.individual), array_agg(i) FILTER (WHERE q.individual IS NULL)
        INTO p_active, v_others
        FROM unnest(p_active) i LEFT JOIN LATERAL (
            SELECT true AS individual FROM queen.queues q
            WHERE q.tenant_id = (p_pops[i]).tenant AND q.name = (p_candidates[(p_pops[i]).first_candidate]).queue
              AND q.ack_mode = 'individual'
              AND (SELECT NOT m.conflation FROM queen.consumer_groups_metadata m
                   WHERE m.queue_id = q.id AND m.consumer_group = (p_pops[i]).consumer_group LIMIT 1)
            OFFSET 0) q ON true;
    END IF;
    IF v_others IS NOT NULL THEN
        v_done := queen._claim_batches(p_pops, p_candidates, v_others, p_offers);
        v_result := v_done.o_result;
        v_bytes := v_done.o_bytes;
        p_pops := v_done.p_pops;
        p_active := p_active || v_done.o_individual;
    END IF;

    IF p_active IS NOT NULL THEN
        v_done := queen._claim_in_stages(p_pops, p_candidates, p_active, p_offers,
                                         queen._result_bytes() - coalesce(v_bytes, 0), p_only_unordered => p_unordered);
        v_result := queen._merged(v_result, v_done.o_result);
        IF v_done.o_skipped IS NOT NULL THEN  -- the hint was wrong for these
            v_result := queen._merged(v_result, queen._claim_pops(p_pops, p_candidates, v_done.o_skipped, p_offers,
                                                                  p_unordered => false));
        END IF;
    END IF;
    RETURN v_result;
END $$;
