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

-- For the pop p_n of a registered group that does not conflate: whether its queue delivers individually, and its
-- claim, if that is a plain first delivery from one segment of its first candidate, in a cumulative queue. It
-- then locks the cursor. The limit on the segment's stored size bounds a statement's result. The planner inlines
-- this.
CREATE OR REPLACE FUNCTION queen._first_batch(
    p_n integer, p_pop queen.pop, p_candidate queen.candidate, p_now timestamptz)
RETURNS TABLE (individual boolean, claim queen.claimed_v2)
LANGUAGE sql STABLE AS $$
    SELECT q.individual, b.claim
    FROM (SELECT q.id, q.lease_time, q.min_pop_wait_time, q.ack_mode = 'individual' AS individual,
                 q.ack_mode <> 'individual' AND NOT (queen._is_stopped(q) OR q.has_group_segments)
                     AND q.delayed_processing = 0 AND q.window_buffer = 0 AS plain,
                 q.max_deliveries > 0 OR queen._lifetime(q) > 0 AS checks_redeliveries
          FROM queen.queues q WHERE q.tenant_id = p_pop.tenant AND q.name = p_candidate.queue LIMIT 1) q
    CROSS JOIN LATERAL (SELECT FROM queen.consumer_groups_metadata m
                        WHERE m.queue_id = q.id AND m.consumer_group = p_pop.consumer_group AND NOT m.conflation
                        LIMIT 1) m
    LEFT JOIN LATERAL (
        SELECT ROW(p_n, p_pop.first_candidate, p_candidate.queue, p_candidate.partition, p.id, 'took',
                   queen._lease_seconds(p_pop.lease_seconds, q.lease_time) * 1000::bigint, p.last_offset,
                   true, false, p_pop.conflate IS TRUE,  -- registered, conflates and conflict
                   0, 0, q.min_pop_wait_time, k.first, least(k.first + p_pop.messages - 1, g.end_offset), g.base_offset,
                   least(p_pop.messages, g.end_offset - k.first + 1),
                   0, NULL, NULL, NULL, NULL, NULL, NULL)::queen.claimed_v2 AS claim
        FROM queen._partition_by_name(q.id, p_candidate.partition) p,
             LATERAL (SELECT k.committed + 1 AS first
                      FROM queen.log_consumers k
                      WHERE k.partition_id = p.id
                        AND k.consumer_group BETWEEN p_pop.consumer_group AND p_pop.consumer_group
                        AND k.committed < p.last_offset AND queen._is_idle(k, p_now)
                        AND (q.checks_redeliveries
                             AND greatest(k.attempt_offset, k.narrowed_to) > k.committed) IS NOT TRUE
                      ORDER BY k.consumer_group DESC LIMIT 1 FOR UPDATE SKIP LOCKED) k,
             LATERAL (SELECT * FROM queen.log_segments g WHERE g.partition_id = p.id AND g.base_offset <= k.first
                      ORDER BY g.base_offset DESC LIMIT 1) g
        WHERE q.plain AND NOT p_pop.auto_ack AND p_pop.messages > 0 AND p_pop.bytes > 0
          AND 1 IN (p_pop.partitions, p_pop.messages, p_pop.last_candidate - p_pop.first_candidate + 1)
          AND g.only_group IS NULL AND octet_length(g.blob) <= 66000
          -- The segment alone holds the batch, as _batch would cut it.
          AND g.end_offset >= least(k.first + p_pop.messages - 1, p.last_offset)
          AND (p_pop.messages = 1 OR g.end_offset = k.first
               OR g.distinct_since IS NOT NULL AND queen._uncompressed_size(g.blob) <= p_pop.bytes)
        OFFSET 0) b ON true
$$;
