-- A shortcut for first deliveries from one cursor without ordering, priorities, tracked jobs or limits. It has the
-- effect of functions/claim with half of the statements, which are most of the cost of a job that arrives alone.

-- Serves the first pops, for as long as each can take its batch from one segment of the first pop's first candidate.
CREATE OR REPLACE FUNCTION queen._lease_plainly(p_pops queen.pop[], p_candidates queen.candidate[])
RETURNS queen.pop_result
LANGUAGE plpgsql AS $$
DECLARE
    v_now     timestamptz := queen._clock();
    v_pop     queen.pop := p_pops[1];
    v_place   queen.candidate := p_candidates[v_pop.first_candidate];
    v_at      record;
    v_segment record;
    v_count   integer;
    v_seconds integer;
    v_offsets int8multirange;
    v_claims  queen.granted[];
    v_limits  queen.pop_limits[];
    v_states  queen.verdict[];
    v_next    bigint;
    v_last    bigint;
    v_due     timestamptz;
BEGIN
    SELECT p.id, p.last_offset, q.lease_time, q.min_pop_wait_time, q.has_weights, k.* INTO v_at
    FROM (SELECT q.id, q.lease_time, q.min_pop_wait_time, q.has_weights FROM queen.queues q
          WHERE q.tenant_id = v_pop.tenant AND q.name = v_place.queue AND q.ordering = 'none'
            AND queen._is_unlimited(q, v_now) AND NOT queen._is_stopped(q) AND q.delayed_processing = 0
            AND q.window_buffer = 0
          LIMIT 1) q,
         LATERAL (SELECT FROM queen.consumer_groups_metadata m
                  WHERE m.queue_id = q.id AND m.consumer_group = v_pop.consumer_group AND NOT m.conflation LIMIT 1) m,
         queen._partition_by_name(q.id, v_place.partition) p,
         LATERAL (SELECT k.ctid AS tid, k.consumer_group, k.lease_expires_at,
                         coalesce(k.delivered_to, k.committed) + 1 AS first
                  FROM queen.log_consumers k
                  WHERE k.partition_id = p.id AND k.consumer_group BETWEEN v_pop.consumer_group AND v_pop.consumer_group
                    AND coalesce(k.delivered_to, k.committed) BETWEEN coalesce(p.jobs_to, -1) AND p.last_offset - 1
                    AND k.full_until IS NULL AND NOT queen._is_limited(k, v_now)
                    AND CASE WHEN k.unfinished IS NULL THEN k.lease_expires_at IS NULL AND k.attempt_offset IS NULL
                             ELSE k.shared AND queen._is_live(k.lease_expires_at, v_now) END
                  ORDER BY k.consumer_group DESC LIMIT 1 FOR UPDATE SKIP LOCKED) k;
    IF NOT FOUND THEN
        RETURN NULL;
    END IF;
    v_next := v_at.first;
    FOR i IN 1..cardinality(p_pops) LOOP
        v_pop := p_pops[i];
        EXIT WHEN v_pop.auto_ack OR v_next > v_at.last_offset OR i > 1 AND (
            p_candidates[v_pop.first_candidate] <> v_place OR v_pop.consumer_group <> v_at.consumer_group
            OR v_pop.tenant <> (p_pops[1]).tenant);
        IF i = 1 OR v_next > v_last THEN
            SELECT g.base_offset, g.end_offset, octet_length(g.blob) <= 66000 AND g.only_group IS NULL AS plain,
                   CASE WHEN g.distinct_since IS NOT NULL THEN queen._uncompressed_size(g.blob) END AS bytes
            INTO v_segment FROM queen.log_segments g WHERE g.partition_id = v_at.id AND g.base_offset <= v_next
            ORDER BY g.base_offset DESC LIMIT 1;
            v_last := v_segment.end_offset;
        END IF;
        v_count := least(v_pop.messages, v_last - v_next + 1);
        EXIT WHEN (v_segment.plain AND v_count > 0 AND (v_count = 1 OR v_segment.bytes <= v_pop.bytes)
                   AND (v_count = v_pop.messages OR v_last = v_at.last_offset
                        AND (v_pop.partitions = 1 OR v_pop.first_candidate = v_pop.last_candidate))) IS NOT TRUE;
        v_seconds := queen._lease_seconds(v_pop.lease_seconds, v_at.lease_time);
        v_due := least(v_due, v_at.lease_expires_at, v_now + v_seconds * interval '1 s');
        v_offsets := int8multirange(int8range(v_next, v_next + v_count));
        v_claims[i] := queen._run_claim(
            i, v_pop.first_candidate, v_at.id, 'delivered', v_seconds, v_offsets, v_count,
            v_segment.base_offset + (i > 1 AND v_next > v_segment.base_offset)::integer, NULL);
        v_next := v_next + v_count;
        v_states[i] := queen._new_verdict(
            i, v_pop.first_candidate, v_place, v_at.id, 'took', p_shared => true,
            p_wait_ms => ceil(date_part('epoch', v_due - v_now) * 1000)::bigint, p_last_offset => v_at.last_offset,
            p_drained => v_next > v_at.last_offset);
        v_limits[i] := ROW(i, true, false, v_pop.conflate IS TRUE, 0, 0, v_at.min_pop_wait_time, true, false, false,
                           false, v_at.has_weights, NULL)::queen.pop_limits;
    END LOOP;
    IF v_claims IS NOT NULL THEN
        INSERT INTO queen.log_runs (partition_id, consumer_group, priority, last_offset, offsets, state, lease,
                                    visible_at, first_at, charged_at, attempts, failures, expiries)
        SELECT c.partition_id, v_at.consumer_group, 0, c.batch_end, c.offsets, 'leased', (p_pops[c.pop]).lease,
               v_now + c.lease_ms * interval '1 ms', v_now, v_now, 1, 0, 0
        FROM unnest(v_claims) c;
        UPDATE queen.log_consumers k SET
            delivered_to = v_next - 1, unfinished = coalesce(k.unfinished, 0) + v_next - v_at.first, shared = true,
            lease_expires_at = v_due, claims = (k.claims + 1) % 1000000
        WHERE k.ctid = v_at.tid;
    END IF;
    RETURN ROW(v_limits, v_states, v_claims)::queen.pop_result;
END $$;
