-- The statement of the common ack and the common pop. Waiting acks and pops share it, and so its commit.

-- Applies the completions, and then serves the pops. The first row has the results of both, and each further row has a
-- segment of the claims. p_cached is explained at _claimed_segments, and p_offers may be null.
--
-- Without p_wait, it waits for nothing. With it, it first waits briefly for the cursors of the completions and
-- of each pop's first candidate. The broker passes that only for the requests of a single queue.
--
-- p_shared is a hint that all pops are for queues without ordering.
CREATE OR REPLACE FUNCTION queen.log_consume_v4(
    p_completions queen.completion[], p_pops queen.pop[], p_candidates queen.candidate[], p_offers queen.offers,
    p_wait boolean, p_cached bytea, p_shared boolean)
RETURNS TABLE (acks queen.ack_result[], result queen.pop_result, segment queen.claimed_segment)
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_memoize = off SET work_mem = '256MB' AS $$
DECLARE
    v_active integer[];
    v_done   record;
BEGIN
    IF p_wait THEN
        PERFORM queen._await_consumers(p_completions, p_pops, p_candidates);
    END IF;
    IF cardinality(p_completions) > 0 THEN
        acks := queen._complete(p_completions, false, queen._clock());
    END IF;
    IF p_shared AND cardinality(p_pops) > 0 AND p_offers IS NULL THEN
        result := queen._lease_plainly(p_pops, p_candidates);
    END IF;
    FOR i IN coalesce(cardinality(result.limits), 0) + 1..cardinality(p_pops) LOOP
        v_active := array_append(v_active, i);
    END LOOP;
    IF p_shared AND v_active IS NOT NULL THEN
        v_done := queen._claim_individually(p_pops, p_candidates, v_active, p_offers, queen._result_bytes(), true);
        result := queen._merged(result, v_done.o_result);
        v_active := v_done.o_others;
    END IF;
    IF v_active IS NOT NULL THEN
        result := queen._merged(result, queen._serve_pops(p_pops, p_candidates, v_active, p_offers));
    END IF;
    RETURN NEXT;
    IF result.claims IS NOT NULL THEN
        RETURN QUERY SELECT NULL::queen.ack_result[], NULL::queen.pop_result, s
                     FROM queen._claimed_segments(result.claims, p_cached) s;
    END IF;
END $$;

CREATE OR REPLACE FUNCTION queen._await_consumers(
    p_completions queen.completion[], p_pops queen.pop[], p_candidates queen.candidate[])
RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM queen._await_limits(array_agg(q.id), array_agg(o.consumer_group))
    FROM unnest(p_pops) o, LATERAL (SELECT q.id FROM queen.queues q
                                    WHERE q.tenant_id = o.tenant AND q.name = (p_candidates[o.first_candidate]).queue
                                      AND queen._limits_groups(q, queen._clock()) LIMIT 1) q;
    PERFORM queen._await_cursors(array_agg(w.pid), array_agg(w.grp))
    FROM (SELECT c.partition_id, c.consumer_group
          FROM (SELECT DISTINCT c.tenant, c.partition_id, c.consumer_group FROM unnest(p_completions) c) c,
               queen._partition_names(c.partition_id) n
          WHERE n.tenant_id = c.tenant
          UNION ALL
          SELECT p.id, o.consumer_group
          FROM (SELECT DISTINCT o.tenant, o.consumer_group, (p_candidates[o.first_candidate]).*
                FROM unnest(p_pops) o) o,
               queen._find_partition(o.tenant, o.queue, o.partition) p) AS w (pid, grp);
END $$;
