-- Starts cumulative leases, and those of the flat claim without ordering. grant.sql starts the others.

-- Leases cumulative batches, and returns the claims that it has leased. Of two claims on one cursor, it leases one.
-- p_conflating are the candidates whose groups conflate. A claim without a batch_start is empty, and is not a delivery.
CREATE OR REPLACE FUNCTION queen._lease_batches(
    p_claims queen.granted[], p_pops queen.pop_v2[], p_conflating integer[], p_now timestamptz,
    OUT o_leased queen.granted[])
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    WITH leased AS (
        UPDATE queen.log_consumers k SET
            worker_id = (p_pops[c.pop]).lease, lease_acquired_at = p_now,
            lease_expires_at = p_now + c.lease_ms * interval '1 ms',
            batch_end = c.batch_end, lease_conflated = (c.candidate = ANY (p_conflating)) IS TRUE,
            prior_attempt_offset = k.attempt_offset, prior_attempt_count = k.attempt_count,
            attempt_offset = coalesce(c.batch_start, k.attempt_offset),
            attempt_count = CASE WHEN c.batch_start IS NULL THEN k.attempt_count
                                 ELSE queen._next_attempt(k.attempt_offset, k.attempt_count, c.batch_start) END,
            expiries = nullif(queen._expiries_at(k, c.batch_start), 0)
        FROM unnest(p_claims) c, queen._cursor(c.partition_id, (p_pops[c.pop]).consumer_group) s
        WHERE k.ctid = s.tid
          -- Retention may have deleted the batch just before the cursor was locked.
          AND (c.batch_start IS NULL OR EXISTS (
                   SELECT FROM queen.log_segments g
                   WHERE g.partition_id = c.partition_id AND g.base_offset = c.base_offset OFFSET 0))
        RETURNING c AS claim, k.worker_id, k.partition_id, k.consumer_group),
    indexed AS (
        INSERT INTO queen.log_leases SELECT l.worker_id, l.partition_id, l.consumer_group FROM leased l)
    SELECT array_agg(l.claim) INTO o_leased FROM leased l;
END $$;

-- Records that the messages up to p_last are delivered one at a time, and the deliveries that the one at
-- p_first has had.
CREATE OR REPLACE FUNCTION queen._narrow_batch(
    p_cursor queen.log_consumers, p_first bigint, p_last bigint, p_attempts integer)
RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    UPDATE queen.log_consumers c SET narrowed_to = p_last, attempt_offset = p_first, attempt_count = p_attempts,
                                     expiries = CASE WHEN c.attempt_offset = p_first THEN c.expiries END
    WHERE c.ctid = (SELECT k.tid FROM queen._cursor(p_cursor.partition_id, p_cursor.consumer_group) k);
END $$;

-- Leases consecutive new messages of the cursor at p_row, for which _delivers_new_next is true. p_leases is parallel to
-- p_taken, and p_due is the cursor's deadline afterwards.
CREATE OR REPLACE FUNCTION queen._lease_new_messages(
    p_row tid, p_group text, p_taken queen.taken[], p_leases text[], p_due timestamptz, p_tracks boolean, p_keyed boolean,
    p_now timestamptz)
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_last queen.taken := p_taken[cardinality(p_taken)];
BEGIN
    WITH leased AS (
        INSERT INTO queen.log_runs (partition_id, consumer_group, priority, last_offset, offsets, state, lease, visible_at,
                                    first_at, charged_at, attempts, failures, expiries)
        SELECT t.partition_id, p_group, 0, t.last, int8multirange(int8range(t.first, t.last + 1)), 'leased',
               p_leases[t.pop], p_now + t.lease_ms * interval '1 ms', p_now, p_now, 1, 0, 0
        FROM unnest(p_taken) t)
    UPDATE queen.log_consumers k SET
        unfinished = coalesce(k.unfinished, 0) + v_last.last - coalesce(k.delivered_to, k.committed),
        delivered_to = v_last.last, shared = true, lease_expires_at = p_due, claims = (k.claims + 1) % 1000000,
        tracks = CASE WHEN k.tracks OR p_tracks THEN true END,
        served_at = CASE WHEN p_keyed THEN queen._turn_time(p_now, (v_last.last - v_last.first + 1)::integer, 1, 1) END
    WHERE k.ctid = p_row;
END $$;
