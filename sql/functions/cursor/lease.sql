-- Starts leases.

-- Leases the batches of the claims with the verdict `took`, and returns those claims with their attempt. If
-- two pops took the same cursor, only one of them is returned. A claim without a batch_start is empty, and is
-- not a delivery.
CREATE OR REPLACE FUNCTION queen._lease_batches(p_claims queen.claimed_v2[], p_pops queen.pop[], p_now timestamptz)
RETURNS queen.claimed_v2[]
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_leased  queen.claimed_v2[] := '{}';
    v_claim   queen.claimed_v2;
    v_n       integer;
    v_attempt integer;
BEGIN
    FOR v_n, v_attempt IN
        WITH leased AS (
            UPDATE queen.log_consumers k SET
                worker_id = (p_pops[c.pop]).lease, lease_acquired_at = p_now,
                lease_expires_at = p_now + c.lease_ms * interval '1 ms',
                batch_end = c.batch_end, lease_conflated = c.conflates,
                prior_attempt_offset = k.attempt_offset, prior_attempt_count = k.attempt_count,
                attempt_offset = coalesce(c.batch_start, k.attempt_offset),
                attempt_count = CASE WHEN c.batch_start IS NULL THEN k.attempt_count
                                     WHEN k.attempt_offset = c.batch_start THEN k.attempt_count + 1 ELSE 1 END
            FROM unnest(p_claims) WITH ORDINALITY c,
                 queen._cursor(c.partition_id, (p_pops[c.pop]).consumer_group) s
            WHERE c.verdict = 'took' AND NOT (p_pops[c.pop]).auto_ack AND k.ctid = s.tid
              -- Retention may have deleted the batch just before the cursor was locked.
              AND (c.batch_start IS NULL OR EXISTS (
                       SELECT FROM queen.log_segments g
                       WHERE g.partition_id = c.partition_id AND g.base_offset = c.base_offset OFFSET 0))
            RETURNING c.ordinality, k.attempt_count, k.worker_id, k.partition_id, k.consumer_group),
        indexed AS (
            INSERT INTO queen.log_leases SELECT l.worker_id, l.partition_id, l.consumer_group FROM leased l)
        SELECT l.ordinality, l.attempt_count FROM leased l
    LOOP
        v_claim := p_claims[v_n];
        v_claim.attempt := v_attempt;
        v_leased := array_append(v_leased, v_claim);
    END LOOP;
    RETURN v_leased;
END $$;

-- Records that the messages up to p_last are delivered one at a time, and the deliveries that the one at
-- p_first has had.
CREATE OR REPLACE FUNCTION queen._narrow_batch(
    p_cursor queen.log_consumers, p_first bigint, p_last bigint, p_attempts integer)
RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    UPDATE queen.log_consumers c SET narrowed_to = p_last, attempt_offset = p_first, attempt_count = p_attempts
    WHERE c.ctid = (SELECT k.tid FROM queen._cursor(p_cursor.partition_id, p_cursor.consumer_group) k);
END $$;
