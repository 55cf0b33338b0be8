-- The short path of the cumulative claim, for a pop that needs one segment. It has the effect of the general claim,
-- most of whose cost is the start of its large plan.

-- A row for a pop of a registered group that does not conflate. The columns from `id` on are null unless its batch
-- lies in one segment of p_candidate, in a cumulative queue. The cursor is then locked. The limit on the segment's
-- stored size bounds a statement's result. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._short_batch(p_pop queen.pop_v2, p_candidate queen.candidate, p_now timestamptz)
RETURNS TABLE (individual boolean, min_wait_ms integer, id uuid, last_offset bigint, first bigint, last bigint,
               base_offset bigint, attempt integer, failures integer, lease_ms bigint)
LANGUAGE sql STABLE AS $$
    SELECT q.individual, q.min_pop_wait_time, b.*
    FROM (SELECT q.id, q.lease_time, q.min_pop_wait_time, q.ack_mode = 'individual' AS individual,
                 q.ack_mode <> 'individual' AND queen._delivers_at_once(q) AND NOT q.has_group_segments AS plain,
                 queen._delivery_limit(q, p_pop) > 0 OR queen._lifetime(q) > 0 AS checks_redeliveries
          FROM queen.queues q WHERE q.tenant_id = p_pop.tenant AND q.name = p_candidate.queue LIMIT 1) q
    CROSS JOIN LATERAL (SELECT FROM queen.consumer_groups_metadata m
                        WHERE m.queue_id = q.id AND m.consumer_group = p_pop.consumer_group AND NOT m.conflation
                        LIMIT 1) m
    LEFT JOIN LATERAL (
        SELECT p.id, p.last_offset, k.first, least(k.first + p_pop.messages - 1, g.end_offset) AS last, g.base_offset,
               k.attempt, k.failures, queen._lease_seconds(p_pop.lease_seconds, q.lease_time) * 1000::bigint AS lease_ms
        FROM queen._partition_by_name(q.id, p_candidate.partition) p,
             LATERAL (SELECT k.committed + 1 AS first,
                             queen._next_attempt(k.attempt_offset, k.attempt_count, k.committed + 1) AS attempt,
                             CASE WHEN k.retry_offset = k.committed + 1 THEN k.batch_retry_count ELSE 0 END AS failures
                      FROM queen.log_consumers k
                      WHERE k.partition_id = p.id
                        AND k.consumer_group BETWEEN p_pop.consumer_group AND p_pop.consumer_group
                        AND k.committed < p.last_offset AND queen._is_idle(k, p_now)
                        AND (q.checks_redeliveries AND queen._redelivers_next(k)) IS NOT TRUE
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

-- Serves those of the pops at the positions p_active that it can. Of the rest, o_individual have their first candidate
-- in a queue that delivers individually.
CREATE OR REPLACE FUNCTION queen._claim_short_batches(
    p_pops queen.pop_v2[], p_candidates queen.candidate[], p_active integer[], p_offers queen.offers,
    OUT o_result queen.pop_result, OUT o_individual integer[], OUT o_others integer[])
LANGUAGE plpgsql AS $$
DECLARE
    v_now    timestamptz := queen._clock();
    v_visits queen.batch_visits;
    v_limits queen.pop_limits;
BEGIN
    SELECT array_agg(queen._batch_limits(
               i, p_registered => true, p_conflates => false, p_conflict => (p_pops[i]).conflate IS TRUE,
               p_delay_s => 0, p_window_s => 0, p_min_wait_ms => s.min_wait_ms)) FILTER (WHERE s.id IS NOT NULL),
           array_agg(queen._new_verdict(
               i, o.place, p_candidates[o.place], s.id, 'took', p_shared => false, p_wait_ms => s.lease_ms,
               p_last_offset => s.last_offset, p_drained => s.last >= s.last_offset)) FILTER (WHERE s.id IS NOT NULL),
           array_agg(queen._batch_claim(i, o.place, s.id, s.lease_ms, s.first, s.last, s.base_offset,
                                        s.last - s.first + 1, s.attempt, s.failures)) FILTER (WHERE s.id IS NOT NULL),
           array_agg(i) FILTER (WHERE s.individual), array_agg(i) FILTER (WHERE s.individual IS NOT TRUE)
    INTO v_visits.limits, v_visits.verdicts, v_visits.claims, o_individual, o_others
    FROM unnest(p_active) i
    CROSS JOIN LATERAL (SELECT (p_pops[i]).first_candidate AS place) o
    LEFT JOIN LATERAL queen._short_batch(p_pops[i], p_candidates[o.place], v_now) s ON true;
    IF v_visits.claims IS NOT NULL THEN
        o_result := queen._grant_batches(v_visits, p_pops, p_offers, v_now);
        FOREACH v_limits IN ARRAY o_result.limits LOOP
            o_others := array_remove(o_others, v_limits.pop);
        END LOOP;
    END IF;
END $$;
