-- Shortcuts for the plain case of one cursor without ordering: first deliveries, and completions of whole leases,
-- without priorities, tracked jobs or limits. They have the effect of the general functions with half of their
-- statements, which is most of the cost of a job that arrives alone. Each returns null if it has done nothing.

-- Applies all completions or none. The caller knows that each names every message of its lease.
CREATE OR REPLACE FUNCTION queen._complete_plainly(p_completions queen.completion[]) RETURNS queen.ack_result[]
LANGUAGE plpgsql AS $$
DECLARE
    v_first   queen.completion := p_completions[1];
    v_at      record;
    v_count   bigint := 0;
    v_offsets int8multirange;
    v_results queen.ack_result[];
BEGIN
    FOR i IN 2..cardinality(p_completions) LOOP
        IF ((p_completions[i]).partition_id, (p_completions[i]).consumer_group, (p_completions[i]).tenant)
           <> (v_first.partition_id, v_first.consumer_group, v_first.tenant) THEN
            RETURN NULL;
        END IF;
    END LOOP;
    SELECT n.name::text AS queue, p.name AS partition, n.max_running > 0 AS frees, k.* INTO v_at
    FROM (SELECT p.queue_id, p.name FROM queen.log_partitions p
          WHERE p.id BETWEEN v_first.partition_id AND v_first.partition_id ORDER BY p.id DESC LIMIT 1) p,
         LATERAL (SELECT q.tenant_id, q.name, q.max_running FROM queen.queues q WHERE q.id = p.queue_id LIMIT 1) n,
         LATERAL (SELECT k.ctid AS tid, k.unfinished FROM queen.log_consumers k
                  WHERE n.tenant_id = v_first.tenant AND k.partition_id = v_first.partition_id
                    AND k.consumer_group BETWEEN v_first.consumer_group AND v_first.consumer_group
                    AND k.shared AND k.tracks IS NULL AND k.top_priority IS NULL AND k.full_until IS NULL
                    AND queen._is_live(k.lease_expires_at, queen._clock())
                  ORDER BY k.consumer_group DESC LIMIT 1 FOR UPDATE SKIP LOCKED) k;
    IF NOT FOUND THEN
        RETURN NULL;
    END IF;
    FOR v_offsets IN
        DELETE FROM queen.log_runs r WHERE r.ctid = ANY (CAST((
            SELECT CASE WHEN count(DISTINCT o.tid) = count(*) THEN array_agg(o.tid) END
            FROM unnest(p_completions) c LEFT JOIN LATERAL (
                SELECT o.ctid AS tid FROM queen.log_runs o
                WHERE o.partition_id = c.partition_id AND o.consumer_group = c.consumer_group AND o.priority = 0
                  AND o.last_offset = upper(c.offsets) - 1 AND (o.lease = c.lease AND o.offsets = c.offsets) IS TRUE
                LIMIT 1) o ON true) AS tid[]))
        RETURNING r.offsets
    LOOP
        v_count := v_count + queen._size(v_offsets);
    END LOOP;
    IF v_count = 0 THEN
        RETURN NULL;
    ELSIF v_count = v_at.unfinished THEN
        UPDATE queen.log_consumers k SET
            committed = k.delivered_to, delivered_to = NULL, unfinished = NULL, shared = NULL,
            lease_expires_at = NULL, total_consumed = k.total_consumed + v_count
        WHERE k.ctid = v_at.tid;
    ELSE
        UPDATE queen.log_consumers k SET
            committed = (SELECT lower(r.offsets) - 1
                         FROM queen._runs_from(k.partition_id, k.consumer_group, 0, k.committed + 1) r LIMIT 1),
            unfinished = k.unfinished - v_count, total_consumed = k.total_consumed + v_count
        WHERE k.ctid = v_at.tid;
    END IF;
    FOR i IN 1..cardinality(p_completions) LOOP
        v_results[i] := queen._new_ack_result(i, v_at.queue, v_at.partition, queen._size((p_completions[i]).offsets),
                                              p_released => true, p_covered => true, p_freed => v_at.frees);
    END LOOP;
    RETURN v_results;
END $$;

-- Serves the first pops, for as long as each can take its batch from one segment of the first pop's first candidate.
CREATE OR REPLACE FUNCTION queen._lease_plainly(p_pops queen.pop[], p_candidates queen.candidate[])
RETURNS queen.claimed_v2[]
LANGUAGE plpgsql AS $$
DECLARE
    v_now     timestamptz := queen._clock();
    v_pop     queen.pop := p_pops[1];
    v_place   queen.candidate := p_candidates[v_pop.first_candidate];
    v_at      record;
    v_segment record;
    v_claim   queen.claimed_v2;
    v_claims  queen.claimed_v2[];
    v_next    bigint;
    v_last    bigint;
    v_due     timestamptz;
BEGIN
    SELECT p.id, p.last_offset, q.lease_time, q.min_pop_wait_time, k.* INTO v_at
    FROM (SELECT q.id, q.lease_time, q.min_pop_wait_time FROM queen.queues q
          WHERE q.tenant_id = v_pop.tenant AND q.name = v_place.queue AND q.ordering = 'none'
            AND queen._is_unlimited(q, v_now) AND NOT queen._is_stopped(q) AND q.delayed_processing = 0
            AND q.window_buffer = 0
          LIMIT 1) q,
         LATERAL (SELECT FROM queen.consumer_groups_metadata m
                  WHERE m.queue_id = q.id AND m.consumer_group = v_pop.consumer_group AND NOT m.conflation LIMIT 1) m,
         queen._partition_by_name(q.id, v_place.partition) p,
         LATERAL (SELECT k.ctid AS tid, k.consumer_group, coalesce(k.delivered_to, k.committed) + 1 AS first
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
        v_claim := queen._new_claim(
            v_place.queue, v_place.partition, v_at.id, 'shared',
            queen._lease_seconds(v_pop.lease_seconds, v_at.lease_time) * 1000::bigint, v_at.last_offset, true, false,
            v_at.min_pop_wait_time, i, v_pop.first_candidate, v_pop.conflate IS TRUE, p_batch_start => v_next,
            p_batch_end => least(v_next + v_pop.messages - 1, v_last), p_attempt => 1,
            -- The claim before it has brought this segment.
            p_base_offset => v_segment.base_offset + (i > 1 AND v_next > v_segment.base_offset)::integer);
        v_claim.messages := v_claim.batch_end - v_next + 1;
        EXIT WHEN (v_segment.plain AND v_claim.messages > 0
                   AND (v_claim.messages = 1 OR v_segment.bytes <= v_pop.bytes)
                   AND (v_claim.messages = v_pop.messages OR v_last = v_at.last_offset
                        AND (v_pop.partitions = 1 OR v_pop.first_candidate = v_pop.last_candidate))) IS NOT TRUE;
        v_claim.offsets := queen._span(v_next, v_claim.batch_end);
        v_claim.priority := 0;
        v_claim.failures := 0;
        v_claims[i] := v_claim;
        v_next := v_claim.batch_end + 1;
        v_due := least(v_due, v_now + v_claim.lease_ms * interval '1 ms');
    END LOOP;
    IF v_claims IS NOT NULL THEN
        INSERT INTO queen.log_runs (partition_id, consumer_group, priority, last_offset, offsets, state, lease,
                                    visible_at, first_at, attempts, failures, expiries)
        SELECT c.partition_id, v_at.consumer_group, 0, c.batch_end, c.offsets, 'leased', (p_pops[c.pop]).lease,
               v_now + c.lease_ms * interval '1 ms', v_now, 1, 0, 0
        FROM unnest(v_claims) c;
        UPDATE queen.log_consumers k SET
            delivered_to = v_next - 1, unfinished = coalesce(k.unfinished, 0) + v_next - v_at.first, shared = true,
            lease_expires_at = least(k.lease_expires_at, v_due), claims = (k.claims + 1) % 1000000
        WHERE k.ctid = v_at.tid;
    END IF;
    RETURN v_claims;
END $$;
