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

-- Keeps two usual kinds of pop from the cumulative claim, most of whose cost is the start of its large plan: those whose
-- only candidate is empty, and those whose queue delivers individually. o_empty is the result of the first kind.
CREATE OR REPLACE FUNCTION queen._sort_pops(
    p_pops queen.pop_v2[], p_candidates queen.candidate[], p_active integer[], p_offers queen.offers,
    OUT o_empty queen.pop_result, OUT o_individual integer[], OUT o_others integer[])
LANGUAGE plpgsql AS $$
BEGIN
    SELECT array_agg(queen._batch_limits(i, true, false, o.conflate IS TRUE, q.delay_s, q.window_s, q.min_wait_ms))
               FILTER (WHERE e.id IS NOT NULL),
           array_agg(queen._new_verdict(i, o.first_candidate, p_candidates[o.first_candidate], e.id, 'empty',
                                        p_shared => false, p_wait_ms => 250, p_last_offset => e.last_offset))
               FILTER (WHERE e.id IS NOT NULL),
           array_agg(i) FILTER (WHERE q.individual), array_agg(i) FILTER (WHERE q.individual IS NOT TRUE AND e.id IS NULL)
    INTO o_empty.limits, o_empty.verdicts, o_individual, o_others
    FROM unnest(p_active) i CROSS JOIN LATERAL (SELECT (p_pops[i]).*) o
    LEFT JOIN LATERAL (
        SELECT q.id, q.ack_mode = 'individual' AS individual, q.delayed_processing AS delay_s,
               q.window_buffer AS window_s, q.min_pop_wait_time AS min_wait_ms
        FROM queen.queues q
        WHERE q.tenant_id = o.tenant AND q.name = (p_candidates[o.first_candidate]).queue
          AND (SELECT NOT m.conflation FROM queen.consumer_groups_metadata m
               WHERE m.queue_id = q.id AND m.consumer_group = o.consumer_group LIMIT 1)
        OFFSET 0) q ON true
    LEFT JOIN LATERAL (
        SELECT p.id, p.last_offset
        FROM queen._partition_by_name(q.id, (p_candidates[o.first_candidate]).partition) p,
             queen._cursor(p.id, o.consumer_group) c
        WHERE NOT q.individual AND o.first_candidate = o.last_candidate AND p_offers.want_load[i] IS NOT TRUE
          AND c.committed >= p.last_offset AND c.delivered_to IS NULL AND c.lease_expires_at IS NULL
        OFFSET 0) e ON true;
END $$;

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
        v_done := queen._sort_pops(p_pops, p_candidates, p_active, p_offers);
        v_result := v_done.o_empty;
        p_active := v_done.o_individual;
        v_others := v_done.o_others;
    END IF;
    IF v_others IS NOT NULL THEN
        v_done := queen._claim_batches(p_pops, p_candidates, v_others, p_offers);
        v_result := queen._merged(v_result, v_done.o_result);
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
