-- Applies acks.

-- Writes settlements to cumulative cursors, and returns the positions of those that it applied: one for each
-- cursor.
--
-- An incomplete batch keeps its attempt count at its first open offset, so that the next delivery
-- continues the count. The used retries are cleared when the batch is complete or the cursor passes
-- the message that used them. After a complete batch, the cursor jumps over the messages that have expired
-- behind it. The caller passes the implied messages to _add_implied.
CREATE OR REPLACE FUNCTION queen._settle(p_settlements queen.settlement[]) RETURNS integer[]
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_applied integer[];
BEGIN
    WITH applied AS (
        UPDATE queen.log_consumers c SET
            committed = greatest(s.committed, CASE WHEN s.committed >= c.batch_end THEN c.expired_to END),
            expired_to = CASE WHEN s.committed >= c.batch_end THEN NULL ELSE c.expired_to END,
            total_consumed = c.total_consumed + s.consumed,
            worker_id = CASE WHEN s.release THEN NULL ELSE c.worker_id END,
            lease_expires_at = CASE WHEN s.release THEN s.hold ELSE c.lease_expires_at END,
            lease_acquired_at = CASE WHEN s.release THEN NULL ELSE c.lease_acquired_at END,
            batch_end = CASE WHEN s.release THEN NULL ELSE c.batch_end END,
            attempt_offset = CASE WHEN s.committed = c.committed THEN c.attempt_offset
                                  WHEN s.reset THEN NULL
                                  WHEN s.committed < c.batch_end THEN s.committed + 1 END,
            attempt_count = CASE WHEN s.committed = c.committed OR NOT s.reset AND s.committed < c.batch_end
                                 THEN greatest(c.attempt_count - s.refund::integer, 0) ELSE 0 END,
            last_error = coalesce(s.error, CASE WHEN s.committed = c.committed THEN c.last_error END),
            prior_attempt_offset = NULL,
            prior_attempt_count = 0,
            batch_retry_count = CASE WHEN s.reset OR s.committed >= least(c.batch_end, c.retry_offset) THEN 0
                                     ELSE c.batch_retry_count END + (s.charge IS NOT NULL)::integer,
            retry_offset = greatest(s.charge, CASE
                WHEN s.reset OR s.committed >= least(c.batch_end, c.retry_offset) THEN NULL
                ELSE c.retry_offset END)
        FROM unnest(p_settlements) WITH ORDINALITY s
        WHERE c.ctid = coalesce(s.tid, (SELECT k.tid FROM queen._cursor(s.partition_id, s.consumer_group) k))
        RETURNING s.ordinality::integer AS n)
    SELECT array_agg(a.n) INTO v_applied FROM applied a;
    RETURN coalesce(v_applied, '{}');
END $$;

-- The cursor after p_count messages of its runs were acknowledged for good, for _write_runs.
CREATE OR REPLACE FUNCTION queen._finished(INOUT p_cursor queen.log_consumers, p_count bigint)
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    p_cursor.unfinished := p_cursor.unfinished - p_count;
    p_cursor.total_consumed := p_cursor.total_consumed + p_count;
    p_cursor.full_until := NULL;
END $$;

-- Cuts each run down to its part of p_rests, and counts p_counts messages of each cursor as finished.
CREATE OR REPLACE FUNCTION queen._write_completions(
    p_cursors tid[], p_counts integer[], p_runs tid[], p_rests int8multirange[])
RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    IF '{}' <> ANY (p_rests) THEN  -- these rows move, so the DELETE passes them
        UPDATE queen.log_runs r SET offsets = r.offsets * u.rest FROM unnest(p_runs, p_rests) AS u (tid, rest)
        WHERE r.ctid = u.tid AND r.offsets && u.rest;
    END IF;
    DELETE FROM queen.log_runs r WHERE r.ctid = ANY (p_runs);
    UPDATE queen.log_consumers k SET
        committed = CASE WHEN k.unfinished = u.count THEN k.delivered_to ELSE lower((queen._first_run(
            k.partition_id, k.consumer_group, k.top_priority, k.committed)).offsets) - 1 END,
        lease_expires_at = CASE WHEN k.unfinished > u.count THEN k.lease_expires_at END,
        delivered_to = CASE WHEN k.unfinished > u.count THEN k.delivered_to END,
        shared = CASE WHEN k.unfinished > u.count THEN k.shared END,
        top_priority = CASE WHEN k.unfinished > u.count THEN k.top_priority END,
        tracks = CASE WHEN k.unfinished > u.count THEN k.tracks END,
        unfinished = nullif(k.unfinished - u.count, 0), total_consumed = k.total_consumed + u.count, full_until = NULL
    FROM unnest(p_cursors, p_counts) AS u (tid, count) WHERE k.ctid = u.tid;
END $$;

-- The last step of _write_completions for one cursor. p_all says that it has no run left.
CREATE OR REPLACE FUNCTION queen._count_completed(p_cursor tid, p_count integer, p_all boolean) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    IF p_all THEN
        UPDATE queen.log_consumers k SET
            committed = k.delivered_to, total_consumed = k.total_consumed + p_count, lease_expires_at = NULL,
            delivered_to = NULL, shared = NULL, top_priority = NULL, tracks = NULL, unfinished = NULL, full_until = NULL
        WHERE k.ctid = p_cursor;
    ELSE
        UPDATE queen.log_consumers k SET
            committed = lower((queen._first_run(k.partition_id, k.consumer_group, k.top_priority,
                                                k.committed)).offsets) - 1,
            unfinished = k.unfinished - p_count, total_consumed = k.total_consumed + p_count, full_until = NULL
        WHERE k.ctid = p_cursor;
    END IF;
END $$;
