-- Completes cumulative batches, for many cursors at once.

-- Whether the messages from p_first to p_last are unacknowledged and were delivered under the live
-- lease p_worker. A conflated batch delivered only its last message.
CREATE OR REPLACE FUNCTION queen._holds_run(
    p_cursor queen.log_consumers, p_worker text, p_first bigint, p_last bigint, p_now timestamptz)
RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT queen._is_leased_by(p_cursor, p_worker, p_now)
           AND p_cursor.committed < p_first AND p_last <= p_cursor.batch_end
           AND (NOT p_cursor.lease_conflated OR p_first = p_cursor.batch_end)
$$;

-- The first message of a cumulative batch that is still open.
CREATE OR REPLACE FUNCTION queen._first_open(c queen.log_consumers, p_log_start bigint) RETURNS bigint
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN c.lease_conflated THEN c.batch_end ELSE greatest(c.committed + 1, p_log_start) END
$$;

-- _complete for cumulative cursors. It needs consecutive offsets for which _holds_run is true, and applies at
-- most one completion to each cursor.
CREATE OR REPLACE FUNCTION queen._complete_batches(p_completions queen.completion[], p_now timestamptz)
RETURNS queen.ack_result[]
LANGUAGE plpgsql AS $$
DECLARE
    v_settlements queen.settlement[];
    v_results     queen.ack_result[];  -- of those
    v_until       timestamptz[];       -- of those, or null if none implies messages
    v_applied     integer[];
BEGIN
    SELECT array_agg(queen._new_settlement(
               a.partition_id, a.consumer_group, a.last, p_consumed => a.last - k.committed - k.conflated,
               p_release => k.ends, p_implied => CASE WHEN k.open < a.first THEN queen._span(k.open, a.first - 1) END,
               p_implied_lease => a.lease, p_tid => k.tid)),
           array_agg(queen._new_ack_result(
               a.n::integer, q.name, p.name, p_completed => greatest(a.last - k.open + 1, 0),
               p_conflated => k.conflated, p_released => k.ends, p_covered => k.ends)),
           CASE WHEN bool_or(k.open < a.first)
                THEN array_agg(queen._implied_until(k.lease_expires_at, q.lease_time, p_now)) END
    INTO v_settlements, v_results, v_until
    FROM (SELECT c.*, c.ordinality AS n, lower(c.offsets) AS first, upper(c.offsets) - 1 AS last
          FROM unnest(p_completions) WITH ORDINALITY c
          WHERE NOT c.individual AND c.offsets @> range_merge(c.offsets) OFFSET 0) a,
         LATERAL (SELECT p.queue_id, p.name, p.log_start FROM queen.log_partitions p
                  WHERE p.id BETWEEN a.partition_id AND a.partition_id ORDER BY p.id DESC LIMIT 1) p,
         LATERAL (SELECT q.tenant_id, q.name, q.lease_time FROM queen.queues q WHERE q.id = p.queue_id LIMIT 1) q,
         LATERAL (SELECT k.ctid AS tid, k.committed, a.last = k.batch_end AS ends,
                         queen._first_open(k, p.log_start) AS open,
                         CASE WHEN k.lease_conflated THEN k.batch_end - k.committed - 1 ELSE 0 END AS conflated,
                         k.lease_expires_at
                  FROM queen.log_consumers k
                  WHERE q.tenant_id = a.tenant AND k.partition_id = a.partition_id
                    AND k.consumer_group BETWEEN a.consumer_group AND a.consumer_group
                    AND queen._holds_run(k, a.lease, a.first, a.last, p_now)
                  ORDER BY k.consumer_group DESC LIMIT 1 FOR UPDATE SKIP LOCKED) k;
    IF v_settlements IS NULL THEN
        RETURN '{}';
    END IF;
    v_applied := queen._settle(v_settlements);
    IF v_until IS NOT NULL THEN
        PERFORM queen._add_implied(v_settlements, v_until, v_applied);
    END IF;
    IF cardinality(v_applied) < cardinality(v_results) THEN
        v_results := ARRAY(SELECT v_results[n] FROM unnest(v_applied) n);
    END IF;
    RETURN v_results;
END $$;
