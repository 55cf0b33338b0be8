-- The flat statements of cumulative queues. Each serves the usual requests of a statement and reads each row once. It
-- has the effect of the general function, which gets the other requests.
--
-- If a cursor has changed since the statement began, its lock finds a row that the UPDATE cannot see. Its request is
-- then not served.

-- Leases first deliveries that lie in one segment of each pop's first candidate. The limit on a segment's stored size
-- bounds the result.
CREATE OR REPLACE FUNCTION queen._lease_flat_batches(
    p_pops queen.pop_v2[], p_candidates queen.candidate[], p_want_load boolean[], p_cached bytea,
    OUT o_taken queen.taken[], OUT o_segments queen.claimed_segment[])
LANGUAGE plpgsql AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    WITH leased AS (
        UPDATE queen.log_consumers k SET
            worker_id = b.lease, lease_acquired_at = v_now, lease_expires_at = v_now + b.lease_ms * interval '1 ms',
            batch_end = b.last, lease_conflated = false, expiries = NULL, attempt_offset = b.first, attempt_count = 1,
            prior_attempt_offset = k.attempt_offset, prior_attempt_count = k.attempt_count
        FROM (SELECT k.tid, o.ordinality AS pop, o.lease, k.first, p.last_offset,
                     least(k.first + o.messages - 1, p.last_offset) AS last,
                     queen._lease_seconds(o.lease_seconds, q.lease_time) * 1000::bigint AS lease_ms,
                     queen._segment_row(p.id, g.base_offset, g.end_offset, g.created_at, g.blob, p_cached) AS segment
              FROM unnest(p_pops) WITH ORDINALITY o,
                   LATERAL (SELECT q.id, q.lease_time, queen._lifetime(q) AS lifetime FROM queen.queues q
                            WHERE q.tenant_id = o.tenant AND q.name = (p_candidates[o.first_candidate]).queue
                              AND q.ack_mode <> 'individual' AND queen._delivers_at_once(q) AND NOT q.has_group_segments
                              AND (SELECT NOT m.conflation FROM queen.consumer_groups_metadata m
                                   WHERE m.queue_id = q.id AND m.consumer_group = o.consumer_group LIMIT 1)
                            OFFSET 0) q,
                   LATERAL (SELECT p.id, p.last_offset
                            FROM queen._partition_by_name(q.id, (p_candidates[o.first_candidate]).partition) p) p,
                   LATERAL (SELECT k.ctid AS tid, k.committed + 1 AS first FROM queen.log_consumers k
                            WHERE k.partition_id = p.id AND k.consumer_group BETWEEN o.consumer_group AND o.consumer_group
                              AND k.committed < p.last_offset AND queen._is_idle(k, v_now)
                              AND NOT queen._redelivers_next(k) AND k.retry_offset IS NULL
                            ORDER BY k.consumer_group DESC LIMIT 1 FOR UPDATE SKIP LOCKED) k,
                   LATERAL (SELECT g.base_offset, g.end_offset, g.created_at, g.blob, g.distinct_since, g.only_group
                            FROM queen.log_segments g WHERE g.partition_id = p.id AND g.base_offset <= k.first
                            ORDER BY g.base_offset DESC LIMIT 1) g
              WHERE o.messages > 0 AND o.bytes > 0 AND o.conflate IS NOT TRUE AND NOT o.auto_ack
                AND (o.messages = 1 OR o.partitions = 1 OR o.first_candidate = o.last_candidate)
                AND g.only_group IS NULL
                -- The segment alone holds the batch, as _batch would cut it.
                AND g.end_offset >= least(k.first + o.messages - 1, p.last_offset) AND octet_length(g.blob) <= 66000
                AND (o.messages = 1 OR g.end_offset = k.first
                     OR g.distinct_since IS NOT NULL AND queen._uncompressed_size(g.blob) <= o.bytes)
                -- Retention may have deleted it just before the cursor was locked.
                AND (q.lifetime IS NULL OR queen._still_stored(p.id, g.base_offset))
              OFFSET 0) b
        WHERE k.ctid = b.tid
        RETURNING k.worker_id, k.partition_id, k.consumer_group, b.segment,
                  ROW(b.pop, k.partition_id, b.first, b.last, b.last_offset - b.last, b.lease_ms,
                      CASE WHEN p_want_load[b.pop] AND b.last < b.last_offset
                           THEN queen._stored_at(k.partition_id, b.last + 1) END)::queen.taken AS taken),
    indexed AS (INSERT INTO queen.log_leases SELECT l.worker_id, l.partition_id, l.consumer_group FROM leased l)
    SELECT ARRAY(SELECT l.taken FROM leased l), ARRAY(SELECT l.segment FROM leased l) INTO o_taken, o_segments;
END $$;

-- Completes the next messages of batches that have had no failure. It applies at most one completion to each cursor.
--
-- It reads neither the queue nor the partition, so the results lack their names. The broker has them from the delivery,
-- which it finds only under the delivery's tenant.
CREATE OR REPLACE FUNCTION queen._complete_flat_batches(
    p_completions queen.completion[], OUT o_results queen.ack_result[])
LANGUAGE plpgsql AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    WITH completed AS (
        UPDATE queen.log_consumers k SET
            committed = b.last, total_consumed = k.total_consumed + b.count, last_error = NULL,
            worker_id = CASE WHEN NOT b.ends THEN k.worker_id END,
            lease_expires_at = CASE WHEN NOT b.ends THEN k.lease_expires_at END,
            lease_acquired_at = CASE WHEN NOT b.ends THEN k.lease_acquired_at END,
            batch_end = CASE WHEN NOT b.ends THEN k.batch_end END,
            attempt_offset = CASE WHEN NOT b.ends THEN b.last + 1 END,
            attempt_count = CASE WHEN NOT b.ends THEN k.attempt_count ELSE 0 END,
            prior_attempt_offset = NULL, prior_attempt_count = 0
        FROM (SELECT c.ordinality AS n, k.*
              FROM unnest(p_completions) WITH ORDINALITY c,
                   LATERAL (SELECT k.ctid AS tid, upper(c.offsets) - 1 AS last, upper(c.offsets) > k.batch_end AS ends,
                                   upper(c.offsets) - lower(c.offsets) AS count
                            FROM queen.log_consumers k
                            WHERE k.partition_id = c.partition_id
                              AND k.consumer_group BETWEEN c.consumer_group AND c.consumer_group
                              AND queen._is_leased_by(k, c.lease, v_now) AND NOT k.lease_conflated
                              AND lower(c.offsets) = k.committed + 1 AND upper(c.offsets) - 1 <= k.batch_end
                              AND k.retry_offset IS NULL AND k.batch_retry_count = 0 AND k.expired_to IS NULL
                            ORDER BY k.consumer_group DESC LIMIT 1 FOR UPDATE SKIP LOCKED) k
              WHERE NOT c.individual AND c.offsets @> range_merge(c.offsets) OFFSET 0) b
        WHERE k.ctid = b.tid
        RETURNING queen._new_ack_result(b.n::integer, '', '', b.count, p_released => b.ends, p_covered => b.ends) AS result)
    SELECT ARRAY(SELECT c.result FROM completed c) INTO o_results;
END $$;
