-- Moves cursors without a delivery.

-- A stored run as several, if it has so many gaps that each change of it would be slow.
CREATE OR REPLACE FUNCTION queen._in_blocks(p_run queen.log_runs) RETURNS SETOF queen.log_runs
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    v_key bigint := p_run.last_offset;
    v_end bigint := upper(p_run.offsets);
BEGIN
    IF pg_column_size(p_run.offsets) < 6000 THEN
        RETURN NEXT p_run;
        RETURN;
    END IF;
    FOR p_run.offsets IN SELECT range_agg(u.r) FROM unnest(p_run.offsets) WITH ORDINALITY AS u (r, n)
                         GROUP BY u.n / 128
    LOOP
        p_run.last_offset := CASE WHEN upper(p_run.offsets) = v_end THEN v_key ELSE upper(p_run.offsets) - 1 END;
        RETURN NEXT p_run;
    END LOOP;
END $$;

-- Takes some messages out of the runs of a cursor without an ack, and returns the cursor. With p_spare_leased,
-- those under a live lease stay. It also skips undelivered messages if they come next.
CREATE OR REPLACE FUNCTION queen._skip_runs(
    p_cursor queen.log_consumers, p_skipped int8multirange, p_spare_leased boolean, p_now timestamptz)
RETURNS queen.log_consumers
LANGUAGE plpgsql AS $$
DECLARE
    v_run  queen.log_runs;
    v_runs queen.log_runs[] := '{}';
    v_next int8range := (SELECT r FROM unnest(p_skipped) r WHERE r @> p_cursor.delivered_to + 1);
BEGIN
    FOR v_run IN SELECT * FROM queen._runs_among(p_cursor, p_skipped) r
                 WHERE NOT (p_spare_leased AND queen._run_is_leased(r, p_now))
    LOOP
        IF p_cursor.tracks THEN
            PERFORM queen._keep_attempts(v_run, v_run.offsets * p_skipped);
        END IF;
        p_cursor.unfinished := p_cursor.unfinished - queen._size(v_run.offsets * p_skipped);
        p_cursor.full_until := NULL;
        v_run.offsets := v_run.offsets - p_skipped;
        FOR v_run IN SELECT * FROM queen._in_blocks(v_run) LOOP
            v_runs := array_append(v_runs, v_run);
        END LOOP;
    END LOOP;
    IF v_next IS NULL AND v_runs = '{}' THEN
        RETURN p_cursor;
    END IF;
    p_cursor.delivered_to := coalesce(upper(v_next) - 1, p_cursor.delivered_to);
    PERFORM queen._write_runs(ARRAY[p_cursor], v_runs, p_now);
    RETURN queen._locked_cursor(p_cursor.partition_id, p_cursor.consumer_group);
END $$;

-- Finishes the messages from p_first to p_last without an ack, and returns the cursor. A cumulative cursor
-- moves to p_last, and keeps a lease that reaches further.
CREATE OR REPLACE FUNCTION queen._skip(p_cursor queen.log_consumers, p_first bigint, p_last bigint)
RETURNS queen.log_consumers
LANGUAGE plpgsql AS $$
BEGIN
    IF p_cursor.unfinished IS NOT NULL THEN
        RETURN queen._skip_runs(p_cursor, queen._span(p_first, p_last), false, queen._clock());
    END IF;
    PERFORM queen._settle(ARRAY[queen._new_settlement(
        p_cursor.partition_id, p_cursor.consumer_group, p_last,
        p_release => (p_cursor.batch_end > p_last) IS NOT TRUE, p_reset => true)]);
    RETURN queen._locked_cursor(p_cursor.partition_id, p_cursor.consumer_group);
END $$;

-- Sets the cursors of a group to new positions, and forgets their leases, counts and runs. The arrays are
-- parallel. Returns the number of cursors.
CREATE OR REPLACE FUNCTION queen._reposition(p_pids uuid[], p_group text, p_committed bigint[])
RETURNS bigint
LANGUAGE plpgsql AS $$
DECLARE
    v_moved bigint;
BEGIN
    PERFORM queen._note_lost_messages(p.queue_id, p.id, k.committed + 1, u.committed)
    FROM unnest(p_pids, p_committed) AS u (pid, committed), queen._cursor(u.pid, p_group) k,
         LATERAL (SELECT p.id, p.queue_id, p.jobs_to FROM queen.log_partitions p WHERE p.id = u.pid LIMIT 1) p
    WHERE p_group = queen._queue_mode() AND k.committed < least(u.committed, coalesce(p.jobs_to, -1));
    DELETE FROM queen.log_implied i WHERE i.ctid = ANY (ARRAY(
        SELECT l.ctid FROM unnest(p_pids, p_committed) AS u (pid, committed), LATERAL (
            SELECT l.ctid FROM queen.log_implied l
            WHERE l.partition_id = u.pid AND l.consumer_group = p_group AND l.last_offset > u.committed OFFSET 0) l));
    UPDATE queen.log_consumers c SET
        committed = u.committed,
        worker_id = NULL, lease_expires_at = NULL, lease_acquired_at = NULL, batch_end = NULL,
        lease_conflated = false, batch_retry_count = 0, retry_offset = NULL,
        attempt_offset = NULL, attempt_count = 0, prior_attempt_offset = NULL,
        prior_attempt_count = 0, expired_to = NULL, narrowed_to = NULL,
        delivered_to = NULL, unfinished = NULL, shared = NULL, top_priority = NULL, full_until = NULL,
        tracks = NULL, last_error = NULL
    FROM unnest(p_pids, p_committed) AS u (pid, committed), queen._cursor(u.pid, p_group) k
    WHERE c.ctid = k.tid;
    GET DIAGNOSTICS v_moved = ROW_COUNT;
    RETURN v_moved;
END $$;

-- Records in the leased cursors of a partition that the messages up to p_offset have expired. _settle
-- skips them when the batch is done.
CREATE OR REPLACE FUNCTION queen._expire_behind_leases(p_pid uuid, p_offset bigint, p_is_loss boolean) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_at record;
BEGIN
    FOR v_at IN SELECT k.consumer_group, p_offset - greatest(k.batch_end, k.expired_to) AS messages
                FROM queen.log_consumers k
                WHERE k.partition_id = p_pid AND k.batch_end < p_offset AND k.expired_to IS DISTINCT FROM p_offset
                FOR NO KEY UPDATE SKIP LOCKED
    LOOP
        UPDATE queen.log_consumers c SET expired_to = p_offset
        WHERE c.partition_id = p_pid AND c.consumer_group = v_at.consumer_group;
        PERFORM queen._note_loss(p_pid, v_at.consumer_group, v_at.messages) WHERE p_is_loss;
    END LOOP;
END $$;

-- Copies the counts of a run to its jobs among p_offsets, whose messages leave it without an ack.
CREATE OR REPLACE FUNCTION queen._keep_attempts(p_run queen.log_runs, p_offsets int8multirange) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    IF p_run.first_at IS NOT NULL THEN
        UPDATE queen.jobs j SET started_at = least(j.started_at, p_run.first_at), attempts = p_run.attempts,
                                attempt_at = queen._attempt_start(j, p_run)
        WHERE j.ctid = ANY (ARRAY(SELECT a.tid FROM queen._jobs_in(p_run.partition_id, p_offsets) a));
    END IF;
END $$;

-- For a claim that passes the expired messages up to p_offset of a locked, cumulative cursor. The cursor moves only
-- with the next ack, so expired_to keeps them from counting twice.
CREATE OR REPLACE FUNCTION queen._pass_expired(c queen.log_consumers, p_offset bigint) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_lost bigint := p_offset - queen._passed_to(c);
BEGIN
    IF v_lost > 0 THEN
        UPDATE queen.log_consumers k SET expired_to = p_offset
        WHERE k.partition_id = c.partition_id AND k.consumer_group = c.consumer_group;
        PERFORM queen._note_loss(c.partition_id, c.consumer_group, v_lost);
    END IF;
END $$;

-- The offset that a cursor would have reached if it had finished and lost its messages in order.
CREATE OR REPLACE FUNCTION queen._passed_to(c queen.log_consumers) RETURNS bigint
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN greatest(c.delivered_to - c.unfinished, c.committed, c.expired_to,
                    (SELECT p.log_start - 1 FROM queen.log_partitions p WHERE p.id = c.partition_id LIMIT 1));
END $$;
