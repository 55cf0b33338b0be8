-- The short path of the cumulative claim.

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
